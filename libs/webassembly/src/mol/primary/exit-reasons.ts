/** Why the DVOS ends a process, and how an exit is reported. */
import { type ContainerEvent, DrvsError, msg } from '@drvs/contracts';
import { type Ending, endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import type { ProcessEntry } from '../servers/pm/table.js';

export const endText = (command: string, { signal, exitCode, reason }: Ending): string =>
  `${command} ended: ${signal ?? `exit code ${exitCode}`}${reason ? `, ${reason}` : ''}`;

/** Whether the process was ended by the failure of a container, and not by itself or a user. */
export const isLost = ({ reason }: Ending): boolean =>
  reason !== null &&
  (reason.startsWith(NODE_LOST) || [FORMER_LIFE.reason, JUST_STARTING, DAMAGED].includes(reason));

export const endData = (command: string, ending: Ending): ContainerEvent['data'] => ({
  command,
  ending: ending.signal ?? String(ending.exitCode),
  ...(isLost(ending) && { lost: ending.reason! }),
});

export const JUST_STARTING = 'it was only just starting when the home of the DRVM was lost';
export const DAMAGED = 'what a server of the DRVM knew of it was damaged when that was started again';
export const NODE_LOST = 'node lost';
export const MISSING = endingOfSignal(
  SIGKILL,
  'node lost: it exited while the primary of the DRVM moved or restarted, and its exit status is unknown',
);
export const FORMER_LIFE = endingOfSignal(SIGKILL, 'the DRVM’s home container was restarted');

/** What becomes of the processes that the journal knows as alive when a primary begins without them. */
export interface PreviousIncarnation {
  /** Default: FORMER_LIFE. */
  readonly ending?: Ending;
  /** Whether those that were started with `restart` begin again; `later`: under the next primary. Default: they do. */
  readonly restarts?: boolean | 'later';
}

export const alreadyEnded = ({ pid, ending }: ProcessEntry): DrvsError =>
  new DrvsError('NotFound', msg`process ${pid} has already exited (exit code ${ending?.exitCode})`);
