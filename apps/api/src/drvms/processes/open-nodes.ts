import { DrvsError, hasOldProcessFormat, msg, requireFeature } from '@drvs/contracts';
import type { DrvmRow } from '../state/drvm-view.js';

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

/** An old container would ignore the request, and run the program unprotected. @throws DrvsError StateConflict */
export function requireCurrentContainers({ name, slices }: DrvmRow): void {
  if (
    !slices.some(({ containerVersion }) => containerVersion !== null && hasOldProcessFormat(containerVersion))
  )
    return;
  throw new DrvsError(
    'StateConflict',
    msg`${name} still runs a version of DRVS that cannot replicate processes`,
    {
      hint: 'Finish the upgrade: drvs upgrade',
      field: 'replicate',
    },
  );
}

/** @throws DrvsError StateConflict */
export function requireOpen(closed: readonly string[], node: string, field: string): void {
  if (!closed.includes(node)) return;
  throw new DrvsError('StateConflict', msg`${node} is being drained and accepts no new work`, {
    hint: msg`Choose another node, or restore it first: drvs node restore ${node}`,
    field,
  });
}

/** @throws DrvsError StateConflict unless its kind has a job queue, and its primary's release too */
export function requireQueue({ name, dvos, slices, homeIndex }: DrvmRow): void {
  requireFeature(dvos, 'slurmJobs');
  if (
    !slices.some(({ index, containerVersion }) => index === homeIndex && containerVersion?.startsWith('0.2.'))
  )
    return;
  throw new DrvsError('StateConflict', msg`${name} runs a release without jobs`, {
    hint: 'Finish the upgrade: drvs upgrade',
  });
}
