import type { Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { announceNode } from './announce-node.js';
import { lockInventories } from './inventory.repository.js';
import { nodeRepository } from './node.repository.js';

const CHANGES = {
  cordoned: { from: 'active', to: 'drained', kind: 'node.cordoned' },
  uncordoned: { from: 'drained', to: 'active', kind: 'node.restored' },
} as const;

/**
 * Closes a node to what is new; what is on it stays. Placements that counted on the node have ended when this goes on,
 * and later ones see it closed: both take the lock of its inventory. A transaction of the system.
 * @param by whom the event names
 * @returns false when it was closed already
 */
export async function cordon(tx: Transaction, nodeId: string, by: string): Promise<boolean> {
  await lockInventories(tx, [nodeId]);
  return change(tx, nodeId, by, 'cordoned');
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
): Promise<boolean> {
  const { from, to, kind } = CHANGES[verb];
  const { count } = await nodeRepository.reviseIf(tx, { id: nodeId, wantedState: from }, { wantedState: to });
  if (count === 0) return false;
  await announceNode(tx, nodeId);
  const { name } = await tx.node.findUniqueOrThrow({ where: { id: nodeId }, select: { name: true } });
  await recordEvent(tx, { kind, nodeId, node: name, text: `${by} ${verb} ${name}`, data: { by } });
  return true;
}
