import { type CordonView, type Localizable, textFields } from '@drvs/contracts';
import { Prisma } from '../../gen/client.js';
import { actorLabel, systemActor } from '../../platform/access/actor.js';
import { type Transaction, toJson } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { announceNode } from './announce-node.js';
import { lockInventories } from './inventory.repository.js';
import { nodeRepository } from './node.repository.js';
import { cordonOf } from './node-rules.js';

/** Only the cordons of this actor end automatically. */
export const HEALTH_CHECK = systemActor('health-check');
export const BY_HEALTH_CHECK = actorLabel(HEALTH_CHECK);

const CHANGES = {
  cordoned: { from: 'active', to: 'drained', kind: 'node.cordoned' },
  uncordoned: { from: 'drained', to: 'active', kind: 'node.restored' },
} as const;

/**
 * Closes a node to what is new; what is on it stays. Placements that counted on the node have ended when this goes on,
 * and later ones see it closed: both take the lock of its inventory. A transaction of the system.
 * Whoever cordons a node that a health check has cordoned takes that cordon over, so that a passing check no longer ends it.
 * @param by whom the event names
 * @param reason replaces an earlier one
 * @returns false when it was closed already
 */
export async function cordon(
  tx: Transaction,
  nodeId: string,
  by: string,
  reason?: Localizable,
): Promise<boolean> {
  await lockInventories(tx, [nodeId]);
  const isAutomatic = by === BY_HEALTH_CHECK;
  const given: CordonView | undefined =
    reason === undefined
      ? undefined
      : { ...textFields('reason', reason), by, at: new Date().toISOString(), isAutomatic };
  if (await change(tx, nodeId, by, 'cordoned', given)) return true;
  const node = await tx.node.findUnique({
    where: { id: nodeId },
    select: { wantedState: true, cordon: true },
  });
  const earlier = node && cordonOf(node);
  const revised = given ?? (earlier?.isAutomatic && !isAutomatic && { ...earlier, isAutomatic });
  if (node && revised) {
    await nodeRepository.revise(tx, nodeId, { cordon: toJson(revised) });
    await announceNode(tx, nodeId);
  }
  return false;
}

/**
 * Opens a node again that was closed to what is new. A transaction of the system.
 * @param by whom the event names
 * @returns false when it was not closed
 */
export function uncordon(tx: Transaction, nodeId: string, by: string): Promise<boolean> {
  return change(tx, nodeId, by, 'uncordoned');
}

async function change(
  tx: Transaction,
  nodeId: string,
  by: string,
  verb: keyof typeof CHANGES,
  given?: CordonView,
): Promise<boolean> {
  const { from, to, kind } = CHANGES[verb];
  const { count } = await nodeRepository.reviseIf(
    tx,
    { id: nodeId, wantedState: from },
    { wantedState: to, cordon: given ? toJson(given) : Prisma.DbNull },
  );
  if (count === 0) return false;
  await announceNode(tx, nodeId);
  const { name } = await tx.node.findUniqueOrThrow({ where: { id: nodeId }, select: { name: true } });
  const text = `${by} ${verb} ${name}${given ? `: ${given.reason}` : ''}`;
  await recordEvent(tx, { kind, nodeId, node: name, text, data: { by } });
  return true;
}
