/** What suspending and resuming all tasks of a DRVM have in common. */
import { DrvsError, msg } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import type { Task } from '../../supervisor/primary/task.js';

/** More would only slow each other down. */
const TASKS_AT_ONCE = 4;

/** The error, with the task that it concerns. */
export function about({ pid, command, record }: Task, cause: unknown): DrvsError {
  const {
    code,
    texts: { message, hint },
  } = DrvsError.from(cause);
  const known = code === 'MigrationFailed' ? 'StateConflict' : code;
  return new DrvsError(known, msg`process ${pid} (${command.slice(0, 60)}) on ${record.node}: ${message}`, {
    hint,
    details: { pid },
    cause,
  });
}

/** A few at a time. After a failure no more begin, and it rejects when those under way have ended. */
export const forEach = <T>(
  items: readonly T[],
  work: (item: T) => Promise<unknown>,
  atOnce = TASKS_AT_ONCE,
): Promise<void> => forEachConcurrently(atOnce, items, work);
