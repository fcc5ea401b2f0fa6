import type { NodePower, Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import type { PowerRecord } from './power-state.js';

type Change = Prisma.NodePowerUpdateManyMutationInput;

/** The writes to the table `node_power`. The caller owns the transaction. */
export const powerRepository = {
  /** Locks the node's row, after creating it with the defaults if there is none. */
  async lock(tx: Transaction, nodeId: string): Promise<NodePower> {
    await tx.$executeRaw`INSERT INTO node_power (node_id) VALUES (${nodeId}::uuid) ON CONFLICT DO NOTHING`;
    await tx.$queryRaw`SELECT 1 FROM node_power WHERE node_id = ${nodeId}::uuid FOR UPDATE`;
    return tx.nodePower.findUniqueOrThrow({ where: { nodeId } });
  },

  /** Raises the generation. */
  async revise(tx: Transaction, nodeId: string, change: Change): Promise<void> {
    await tx.nodePower.update({ where: { nodeId }, data: { ...change, generation: { increment: 1 } } });
  },

  setState(tx: Transaction, nodeId: string, record: PowerRecord, also: Change = {}): Promise<void> {
    return powerRepository.revise(tx, nodeId, { ...columnsOf(record), ...also });
  },

  /** False when the row has changed since it was read. */
  async advanceState(
    tx: Transaction,
    { nodeId, generation }: NodePower,
    record: PowerRecord,
  ): Promise<boolean> {
    const data = { ...columnsOf(record), generation: { increment: 1 } };
    return (await tx.nodePower.updateMany({ where: { nodeId, generation }, data })).count === 1;
  },

  async setInventoryAt(tx: Transaction, nodeId: string, inventoryAt: Date | null): Promise<void> {
    await tx.nodePower.updateMany({ where: { nodeId }, data: { inventoryAt } });
  },

  /** A reading of the driver's meter needs the row that names the driver; an agent's reading creates it. */
  async recordWatts(
    tx: Transaction,
    nodeId: string,
    watts: number,
    wattsSource: 'driver' | 'rapl' | 'command',
  ): Promise<void> {
    const data = { watts, wattsSource, wattsAt: new Date() };
    if (wattsSource === 'driver') await tx.nodePower.updateMany({ where: { nodeId }, data });
    else await tx.nodePower.upsert({ where: { nodeId }, create: { nodeId, ...data }, update: data });
  },

  async clearSecret(tx: Transaction, nodeId: string): Promise<void> {
    await tx.nodePower.update({ where: { nodeId }, data: { secret: null } });
  },
};

function columnsOf(record: PowerRecord): Change {
  return {
    state: record.state,
    since: new Date(record.sinceMs),
    lookedAt: new Date(record.lookedAtMs),
    leftMs: record.leftMs === null ? null : Math.round(record.leftMs),
    attempts: record.attempts,
    failures: record.failures,
    reason: record.reason.slice(0, 1_000),
    reasonText: record.reasonText ?? '',
    readOffAt: record.isReadOff ? new Date(record.sinceMs) : null,
  };
}
