import {
  capabilitiesOf,
  type ExitStatus,
  isFailureCause,
  NODE_DOWN_AFTER_MS,
  type OffsetRange,
  type RunView,
} from '@drvs/contracts';
import type { Run } from '../../gen/client.js';
import type { DrvmRow } from '../model/drvm-view.js';

const MAX_GRAPHQL_INT = 2 ** 31 - 1;

export function stateOfExit({ cause }: Pick<ExitStatus, 'cause'>): RunView['state'] {
  if (cause === 'drvm-stopped') return 'stopped';
  return isFailureCause(cause) ? 'lost' : 'exited';
}

/** No container is left that could report on its programs. This may pass: the node may only be cut off. */
export function isPrimaryLost({ state, replicas, dvos, homeIndex, slices }: DrvmRow): boolean {
  if (state === 'failed') return true;
  if (replicas > 1 || capabilitiesOf(dvos).pooledFiles) return false;
  const seenAt = slices.find(({ index }) => index === homeIndex)?.node.lastSeenAt;
  return state === 'degraded' && Date.now() - (seenAt?.getTime() ?? 0) > NODE_DOWN_AFTER_MS;
}

function shownState({ state }: Run, drvm: DrvmRow): RunView['state'] {
  if (state !== 'running') return state as RunView['state'];
  if (drvm.suspendedAt !== null) return 'suspended';
  if (drvm.state === 'stopped') return 'stopped';
  return isPrimaryLost(drvm) ? 'lost' : 'running';
}

/** The parts of a range of the run's output that are not superseded. */
export const currentPartsOf = (run: Run, whole: OffsetRange): OffsetRange[] =>
  (run.superseded as OffsetRange[]).reduce(
    (parts, cut) =>
      parts
        .flatMap(({ start, end }) => [
          { start, end: Math.min(end, cut.start) },
          { start: Math.max(start, cut.end), end },
        ])
        .filter(({ start, end }) => start < end),
    [whole],
  );

export function runViewOf(run: Run, drvm: DrvmRow): RunView {
  const { number, pid, command, startedBy, startedAt, exitCode, signal, reason, cause } = run;
  const outputBytes = Number(run.outputBytes);
  const keptBytes = Math.max(run.keptBytes, Number(run.storedBytes));
  const current = currentPartsOf(run, { start: outputBytes - keptBytes, end: outputBytes });
  const state = shownState(run, drvm);
  const endedAt = state === 'running' ? null : run.endedAt;
  const until = state === 'running' ? new Date() : endedAt;
  return {
    ...{ number, pid, command, startedBy, startedAt: startedAt.toISOString(), state },
    endedAt: endedAt?.toISOString() ?? null,
    durationMs: until && Math.max(0, until.getTime() - startedAt.getTime()),
    ...{ exitCode, signal, reason, cause, outputBytes },
    keptBytes: Math.min(keptBytes, MAX_GRAPHQL_INT),
    lostBytes: outputBytes - keptBytes,
    supersededBytes: current.reduce((left, { start, end }) => left - (end - start), keptBytes),
  };
}
