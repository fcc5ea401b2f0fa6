/** The steps that save several tasks together: all those of a DRVM (suspension.ts), or those of one job (saved-tasks.ts). */
import { DrvsError, type FailureCause } from '@drvs/contracts';
import { unlessAborted, within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { failedBy } from '../../processes/ending.js';
import { askIdleLoginToLeave } from '../../supervisor/interactive/logins.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { type Attempt, notePinned, pinnedBy } from './attempt.js';
import { forEach } from './several-tasks.js';

/** CRIU also refuses states that last only a moment. */
const MAX_DUMPS = 3;
/** After a failure, for a frozen task that was being ended. */
const RETIRE_WAIT_MS = 10_000;

export interface Work {
  readonly task: Task;
  attempt: Attempt;
  /** Its init may have closed its link. */
  isTouched?: boolean;
  /** The size of its checkpoint, as estimated before the dump. */
  expectedBytes?: number;
  holdsLocks?: boolean;
  /** Of its checkpoint, once it is frozen. */
  bytes?: number;
  /** The request that ends its frozen copy, and so frees its file locks. */
  retiring?: Promise<object>;
  /** Why it cannot be saved. */
  failure?: DrvsError;
}

interface FreezeSteps {
  /** For a task that is tried again. */
  newAttempt(task: Task): Attempt;
  /** Throws to give up before more tasks are paused. */
  beforeDump(): void | Promise<void>;
  revert(each: Work): Promise<void>;
}

/** Dumps each task, tries a restore, and leaves the task frozen. Failures are noted as by `step`. */
export async function freezeAll(
  all: readonly Work[],
  steps: FreezeSteps,
  signal: AbortSignal,
  timeLimit?: AbortSignal,
): Promise<void> {
  for (let rest = all, dumps = 1; rest.length > 0; dumps++) {
    await step(rest, prepare, signal, timeLimit);
    await steps.beforeDump();
    await step(rest, dump, signal, timeLimit);
    if (dumps === MAX_DUMPS) break;
    rest = failed(rest).filter(({ isTouched, failure }) => isTouched && pinnedBy(failure));
    await forEach(rest, async (each) => {
      await steps.revert(each);
      if (each.attempt.isObsolete) return;
      Object.assign(each, { attempt: steps.newAttempt(each.task), isTouched: false, failure: undefined });
    });
  }
}

async function prepare(each: Work): Promise<void> {
  const { task, attempt } = each;
  const { bytes, holdsLocks } = await attempt.call(task.index, 'migration.prepare', {
    task: attempt.identity,
  });
  Object.assign(each, { expectedBytes: bytes, holdsLocks });
}

async function dump(each: Work, limit: AbortSignal): Promise<void> {
  const { task, attempt } = each;
  each.isTouched = true;
  await attempt.disconnect();
  limit.throwIfAborted();
  const { bytes, holdsLocks } = await attempt.watch(
    [task.index],
    attempt.call(task.index, 'checkpoint.freeze', {}),
  );
  Object.assign(each, { bytes, holdsLocks });
}

/** Lets a task run on. @param cause of the task's loss, if that fails */
export async function revert(
  { tasks, table }: Parts<'tasks' | 'table'>,
  { task, attempt, isTouched, failure }: Work,
  cause: FailureCause,
): Promise<void> {
  if (failure && !attempt.isObsolete) notePinned(task, failure);
  try {
    if (task.record.suspended) {
      task.record.suspended = undefined;
      await table.save(task);
    }
    if (isTouched) {
      await attempt.call(task.index, 'migration.revert', {});
      await attempt.connect();
    }
    tasks.finishMove(task);
    if (pinnedBy(failure)) void askIdleLoginToLeave(task);
  } catch (error) {
    if (!attempt.isObsolete) tasks.lose(task, failedBy(cause, DrvsError.from(error).message));
  }
  await attempt.discard(task.index, false);
}

/** Restores a task and holds it. Before any task runs again, each must have its file locks back. `revert` handles a failure. */
export async function restoreIfRetired({ task, attempt, retiring }: Work): Promise<void> {
  try {
    if (retiring && !attempt.isObsolete && (await within(RETIRE_WAIT_MS, retiring)))
      await attempt.watch([task.index], attempt.call(task.index, 'migration.restore', {}));
  } catch (error) {
    logFailure(`restoring task ${task.pid} after a failed save`)(error);
  }
}

/** A task that ends or is lost meanwhile is neither. */
export const isBeingSaved = ({ attempt, failure }: Work): boolean => !attempt.isObsolete && !failure;
export const failed = (all: readonly Work[]): Work[] =>
  all.filter(({ attempt, failure }) => !attempt.isObsolete && failure);

/** Notes each task's failure in its Work. `signal` fails the whole step, and `timeLimit` the tasks that are not done. */
export function step(
  all: readonly Work[],
  work: (each: Work, limit: AbortSignal) => Promise<unknown>,
  signal: AbortSignal,
  timeLimit = signal,
): Promise<void> {
  const limit = AbortSignal.any([signal, timeLimit]);
  return forEach(all, async (each) => {
    try {
      if (!isBeingSaved(each)) return;
      limit.throwIfAborted();
      await unlessAborted(work(each, limit), limit);
    } catch (error) {
      signal.throwIfAborted();
      each.failure = DrvsError.from(error);
    }
  });
}
