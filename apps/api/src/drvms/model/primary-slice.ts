import { DrvsError, msg } from '@drvs/contracts';

/** The slice whose container runs the DRVM's servers (PM, VFS, TTY) and serves calls about the whole DRVM. */
export function primarySliceOf<S extends { index: number }>(drvm: {
  name: string;
  homeIndex: number;
  slices: readonly S[];
}): S {
  const primary = drvm.slices.find(({ index }) => index === drvm.homeIndex);
  if (primary) return primary;
  throw new DrvsError('StateConflict', msg`the DRVM ${drvm.name} has no primary slice`, {
    hint: `Its primary was lost; see \`drvs events\`, then rebuild it or restore a snapshot of it.`,
  });
}
