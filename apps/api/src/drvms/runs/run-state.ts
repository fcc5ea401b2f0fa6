import {
  capabilitiesOf,
  DrvsError,
  type ExitStatus,
  NODE_DOWN_AFTER_MS,
  type RunView,
} from '@drvs/contracts';
import type { Run } from '../../gen/client.js';
import type { DrvmRow } from '../state/drvm-view.js';

const MAX_GRAPHQL_INT = 2 ** 31 - 1;

/** How the kinds of DVOS word an end that a failure has caused. */
const FAILURE =
  /^(node lost|migration failed|checkpoint failed|suspension failed)|home (container|of the DRVM)|server of the DRVM/;

export function stateOfExit({ reason }: Pick<ExitStatus, 'reason'>): RunView['state'] {
  if (reason === 'the DRVM was stopped') return 'stopped';
  return FAILURE.test(reason ?? '') ? 'lost' : 'exited';
}

/** An agent that lacks the container also responds with NotFound. */
export function isUnknownProcess(error: unknown, pid: number): boolean {
  const { code, message } = DrvsError.from(error);
  return code === 'NotFound' && message.includes(`no process ${pid}`);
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
  if (drvm.state === 'stopped') return drvm.suspendedAt === null ? 'stopped' : 'running';
  return isPrimaryLost(drvm) ? 'lost' : 'running';
}

export function runViewOf(run: Run, drvm: DrvmRow): RunView {
  const { number, pid, command, startedBy, startedAt, exitCode, signal, reason } = run;
  const outputBytes = Number(run.outputBytes);
  const keptBytes = Math.max(run.keptBytes, Number(run.storedBytes));
  const state = shownState(run, drvm);
  const endedAt = state === 'running' ? null : run.endedAt;
  const until = state === 'running' ? new Date() : endedAt;
  return {
    ...{ number, pid, command, startedBy, startedAt: startedAt.toISOString(), state },
    endedAt: endedAt?.toISOString() ?? null,
    durationMs: until && Math.max(0, until.getTime() - startedAt.getTime()),
    ...{ exitCode, signal, reason, outputBytes },
    keptBytes: Math.min(keptBytes, MAX_GRAPHQL_INT),
    lostBytes: outputBytes - keptBytes,
  };
}
