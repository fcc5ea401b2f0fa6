import type pg from 'pg';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { recordDeletedPorts } from '../slices/outages.js';

/** A transaction, or the client itself for a write that stands alone. */
type Writer = Pick<Transaction, 'node' | '$executeRaw'>;
type Change = Omit<Prisma.NodeUpdateManyMutationInput, 'id' | 'generation'>;

const NEXT_GENERATION = { generation: { increment: 1 } };

/** Waits for no row lock. A node whose row is locked is marked on its channel instead (`heardWhileLocked`). */
const SEEN = {
  name: 'heartbeats-nodes',
  text: `WITH beat AS (
      SELECT * FROM jsonb_to_recordset($1::jsonb) AS b (node_id uuid, used jsonb)
    ), unlocked AS (
      SELECT beat.* FROM node JOIN beat ON beat.node_id = node.id FOR NO KEY UPDATE OF node SKIP LOCKED
    ), channels AS (
      SELECT node_id FROM agent_channel WHERE node_id IN (SELECT node_id FROM beat EXCEPT SELECT node_id FROM unlocked)
      FOR NO KEY UPDATE SKIP LOCKED
    ), marked_nodes AS (
      UPDATE node SET last_seen_at = $2, heard_at = NULL, used = coalesce(unlocked.used, node.used)
      FROM unlocked WHERE node.id = unlocked.node_id
    ), marked_channels AS (
      UPDATE agent_channel SET heard_at = $2 WHERE node_id IN (SELECT node_id FROM channels)
    )
    SELECT node.id::text FROM node JOIN beat ON beat.node_id = node.id`,
};

/** Part of the script that adjusts a restored database: a replacement can then enrol under a node's name at once. */
export const DISCONNECT_NODES = `UPDATE node SET last_seen_at = last_seen_at - interval '1 minute'`;

/** The writes to the table `node`, except the grace period that `ApiProcesses` grants after an outage. The caller owns the transaction. */
export const nodeRepository = {
  setMaintenanceAt: (tx: Transaction, id: string, maintenanceAt: Date | null): Promise<unknown> =>
    tx.node.updateMany({ where: { id }, data: { maintenanceAt } }),

  setRebootUntil: (tx: Writer, id: string, rebootUntil: Date | null): Promise<unknown> =>
    tx.node.updateMany({ where: { id }, data: { rebootUntil } }),

  create(tx: Writer, data: Prisma.NodeCreateInput): Promise<{ id: string }> {
    return tx.node.create({ data, select: { id: true } });
  },

  /** A change that clients and planners must notice: it raises the generation. Fails when the node is gone. */
  async revise(tx: Writer, id: string, change: Change): Promise<void> {
    await tx.node.update({ where: { id }, data: { ...change, ...NEXT_GENERATION } });
  },

  /** As `revise`, but changes nothing unless the node matches. */
  reviseIf(
    tx: Writer,
    where: Prisma.NodeWhereInput & { id: string },
    change: Change,
  ): Promise<{ count: number }> {
    return tx.node.updateMany({ where, data: { ...change, ...NEXT_GENERATION } });
  },

  async setInventory(tx: Writer, id: string, inventory: Prisma.InputJsonObject): Promise<void> {
    await tx.node.update({ where: { id }, data: { inventory }, select: { id: true } });
  },

  async setFoundTraits(tx: Writer, id: string, foundTraits: string[], poolGiB?: number): Promise<void> {
    await tx.node.update({ where: { id }, data: { foundTraits, poolGiB }, select: { id: true } });
  },

  /** @returns whether it has changed */
  async setWireGuardKey(tx: Writer, id: string, key: string | null): Promise<boolean> {
    const rows = await tx.$executeRaw`UPDATE node SET wire_guard_key = ${key}
      WHERE id = ${id}::uuid AND wire_guard_key IS DISTINCT FROM ${key}`;
    return rows > 0;
  },

  setCheckResult(tx: Writer, id: string, checkResult: Prisma.InputJsonArray): Promise<{ count: number }> {
    return tx.node.updateMany({ where: { id }, data: { checkResult, checkedAt: new Date() } });
  },

  async setHealth(tx: Writer, id: string, health: Prisma.InputJsonObject): Promise<void> {
    await tx.node.updateMany({ where: { id }, data: { health } });
  },

  async markSeen(tx: Writer, id: string): Promise<void> {
    await tx.node.updateMany({ where: { id }, data: { lastSeenAt: new Date(), heardAt: null } });
  },

  /** @returns the ids of those nodes that still exist */
  async recordHeartbeats(
    pool: pg.Pool,
    beats: readonly { node_id: string; used?: object }[],
  ): Promise<string[]> {
    const { rows } = await pool.query<{ id: string }>({
      ...SEEN,
      values: [JSON.stringify(beats), new Date()],
    });
    return rows.map(({ id }) => id);
  },

  /** The ids of nodes that were heard since then, although their `lastSeenAt` may be older. */
  async heardWhileLocked(pool: pg.Pool, since: Date): Promise<Set<string>> {
    const { rows } = await pool.query<{ id: string }>(
      'SELECT node_id::text AS id FROM agent_channel WHERE heard_at >= $1',
      [since],
    );
    return new Set(rows.map(({ id }) => id));
  },

  /**
   * Records since when each node has been above or below these CPU utilisations. It writes one row at a time: a
   * statement that waited for one locked node would hold the others, and their heartbeats would not be recorded.
   */
  async markLoad(
    writer: Pick<Transaction, '$queryRaw' | '$executeRaw'>,
    hotUtilisation: number,
    coldUtilisation: number,
  ): Promise<void> {
    const changed = await writer.$queryRaw<{ id: string; hot: boolean; cold: boolean }[]>`
      WITH load AS (
        SELECT n.id, n.hot_since, n.cold_since,
          coalesce(sum(s.used_cpu_milli), 0)
            / greatest(1, floor((i.total - i.reserved) * least(1, i.allocation_ratio))) AS utilisation
        FROM node n
        JOIN inventory i ON i.node_id = n.id AND i.class = 'cpuMilli'
        LEFT JOIN slice s ON s.node_id = n.id
        GROUP BY n.id, i.total, i.reserved, i.allocation_ratio
      ), marks AS (
        SELECT *, utilisation > ${hotUtilisation} AS hot, utilisation < ${coldUtilisation} AS cold FROM load
      )
      SELECT id::text, hot, cold FROM marks WHERE (hot, cold) <> (hot_since IS NOT NULL, cold_since IS NOT NULL)`;
    for (const { id, hot, cold } of changed)
      await writer.$executeRaw`
        UPDATE node SET hot_since = CASE WHEN ${hot} THEN coalesce(hot_since, now()) END,
          cold_since = CASE WHEN ${cold} THEN coalesce(cold_since, now()) END
        WHERE id = ${id}::uuid`;
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    await recordDeletedPorts(tx, id);
    await tx.node.delete({ where: { id } });
  },
};
