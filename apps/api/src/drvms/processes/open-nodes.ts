import { DrvsError, msg } from '@drvs/contracts';
import type { DrvmRow } from '../model/drvm-view.js';

/** Names of the nodes of a DRVM that take nothing new. */
export function closedNodes({ slices }: DrvmRow): string[] {
  return slices.filter(({ node }) => node.wantedState !== 'active').map(({ node }) => node.name);
}

/** A DRVM with no other node keeps starting programs until a drain has moved it. */
export function nodesToAvoid(drvm: DrvmRow): string[] {
  const hasOther = drvm.slices.some(
    ({ node, containerState }) => node.wantedState === 'active' && containerState === 'running',
  );
  return hasOther ? closedNodes(drvm) : [];
}

/** @throws DrvsError StateConflict */
export function requireOpen(closed: readonly string[], node: string, field: string): void {
  if (!closed.includes(node)) return;
  throw new DrvsError('StateConflict', msg`${node} is being drained and accepts no new work`, {
    hint: msg`Choose another node, or restore it first: drvs node restore ${node}`,
    field,
  });
}
