import type { Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { announceNode } from './announce-node.js';
import { nodeRepository } from './node.repository.js';

/**
 * Opens a node again that was closed to what is new. A transaction of the system.
 * @param by whom the event names
 * @returns false when it was not closed
 */
export async function uncordon(tx: Transaction, nodeId: string, by: string): Promise<boolean> {
  const { count } = await nodeRepository.reviseIf(
    tx,
    { id: nodeId, wantedState: 'drained' },
    { wantedState: 'active' },
  );
  if (count === 0) return false;
  await announceNode(tx, nodeId);
  const { name } = await tx.node.findUniqueOrThrow({ where: { id: nodeId }, select: { name: true } });
  await recordEvent(tx, {
    kind: 'node.restored',
    nodeId,
    node: name,
    text: `${by} uncordoned ${name}`,
    data: { by },
  });
  return true;
}
