import { DrvsError, msg } from '@drvs/contracts';
import { z } from 'zod';
import { type NodeRow, nodeState, occupies } from './node-view.js';

export const NodeRemoval = z.object({
  /** With what it holds: for a node that is lost. */
  force: z.enum(['true', 'false']).optional(),
  /** The node's name once more, with `force`. */
  confirm: z.string().max(100).optional(),
});

/** @throws DrvsError StateConflict or InvalidInput, unless what the node holds may go with it */
export function requireLost(
  node: NodeRow,
  holders: readonly string[],
  { force, confirm }: { force: boolean; confirm: string | null },
): void {
  const held = msg`the node ${node.name} holds slices of ${holders.join(', ')}`;
  const details = { drvms: holders };
  if (!force) {
    throw new DrvsError('StateConflict', held, {
      hint: 'Move them off with `drvs node drain`, or delete these DRVMs; if the node is lost for good, use `drvs node remove NODE --force`.',
      details,
    });
  }
  const state = nodeState(node, node.slices.filter(occupies).length, Date.now());
  if (state !== 'down' && state !== 'off') {
    throw new DrvsError('StateConflict', msg`${held}, and it is ${state}`, {
      hint: 'Only a node that is down or off can be removed by force: stop its agent first.',
      details,
    });
  }
  if (confirm === node.name) return;
  throw new DrvsError('InvalidInput', msg`${held}, which would be lost`, {
    field: 'confirm',
    hint: msg`Confirm by repeating the name of the node: confirm=${node.name}.`,
    details,
  });
}
