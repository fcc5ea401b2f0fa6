import type { Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { announceNode } from './announce-node.js';
import { nodeRepository } from './node.repository.js';

/**
 * Closes a node to what is new; what is on it stays. Placements that counted on the node have ended when this goes on,
 * and later ones see it closed: both take the lock of its inventory. A transaction of the system.
 * @param by whom the event names
 * @returns false when it was closed already
 */
export async function cordon(tx: Transaction, nodeId: string, by: string): Promise<boolean> {
  await tx.$queryRaw`SELECT 1 FROM inventory WHERE node_id = ${nodeId}::uuid ORDER BY class FOR UPDATE`;
  const { count } = await nodeRepository.reviseIf(
    tx,
    { id: nodeId, wantedState: 'active' },
    { wantedState: 'drained' },
  );
  if (count === 0) return false;
  await announceNode(tx, nodeId);
  const { name } = await tx.node.findUniqueOrThrow({ where: { id: nodeId }, select: { name: true } });
  await recordEvent(tx, {
    kind: 'node.cordoned',
    nodeId,
    node: name,
    text: `${by} cordoned ${name}`,
    data: { by },
  });
  return true;
}
