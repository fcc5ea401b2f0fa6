/**
 * `sbatch --requeue-checkpoint`: saves one task to the pool and ends it, and later continues it. As in a suspension, its
 * record names the checkpoint only while no copy of it can run.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { Attempt, type AttemptDeps, pinnedBy } from './attempt.js';
import type { Checkpoints } from './checkpoints.js';
import type { Freeze } from './freeze.js';
import type { Turns } from './turns.js';

/** A failure is reported this late, so that the next attempt does not follow at once. */
const RETRY_MS = 2_000;

type SaveDeps = Parts<'table' | 'nodes'> &
  AttemptDeps & { freeze: Freeze; checkpoints: Checkpoints; turns: Turns };

/** @throws DrvsError, and then the task runs on unless it is lost */
export async function saveTask(deps: SaveDeps, task: Task): Promise<void> {
  try {
    await deps.turns.take(task, async () => {
      using attempt = new Attempt(deps, task);
      await deps.checkpoints.whileKept(attempt.id, () => save(deps, task, attempt));
    });
  } catch (error) {
    await delay(RETRY_MS);
    throw error;
  }
}

async function save({ table, tasks }: SaveDeps, task: Task, attempt: Attempt): Promise<void> {
  const { index, record } = task;
  const refuse = (reason: string): DrvsError => new DrvsError('MigrationFailed', reason);
  const requireNoLocks = ({ holdsLocks }: { holdsLocks?: boolean }): void => {
    if (holdsLocks) throw refuse('it holds a file lock, which another task could take meanwhile');
  };
  if (table.alive().some((other) => other.record.ppid === task.pid))
    throw refuse('it has started other tasks with `on`');
  try {
    requireNoLocks(await attempt.call(index, 'migration.prepare', { task: attempt.identity }));
    attempt.requireCurrent();
    task.state = 'migrating';
    await attempt.disconnect();
    requireNoLocks(await attempt.watch([index], attempt.call(index, 'checkpoint.freeze', {})));
    await attempt.call(index, 'checkpoint.store', {});
    await attempt.call(index, 'migration.retire', {});
    attempt.requireCurrent();
  } catch (error) {
    if (!attempt.isObsolete) record.pinned = pinnedBy(error) ?? record.pinned;
    if (task.state === 'migrating') await revert(tasks, task, attempt);
    await attempt.discard(index, false);
    throw error;
  }
  record.pinned = undefined;
  record.queued = { checkpoint: attempt.id };
  task.settleUsage();
  tasks.lose(task, 'saved');
  table.saveLater(task);
  await attempt.discard(index, true);
}

async function revert(tasks: SaveDeps['tasks'], task: Task, attempt: Attempt): Promise<void> {
  try {
    await attempt.call(task.index, 'migration.revert', {});
    await attempt.connect();
    tasks.finishMove(task);
  } catch (error) {
    if (!attempt.isObsolete) tasks.lose(task, `checkpoint failed: ${DrvsError.from(error).message}`);
  }
}

/** On the node that its record names. After a failure, the record has the checkpoint if the task has not run. */
export async function resumeSaved(deps: SaveDeps, task: Task): Promise<void> {
  const { index, record } = task;
  const stored = record.queued!.checkpoint!;
  task.renewSession();
  using attempt = new Attempt(deps, task);
  try {
    await deps.freeze.outside(async () => {
      await attempt.call(index, 'checkpoint.reserve', { task: attempt.identity, stored });
      await attempt.watch([index], attempt.load(index, { stored }));
      attempt.requireCurrent();
      record.queued = undefined;
      await deps.table.save(task);
      attempt.requireCurrent();
      // From here on, a node that is cut off may be running it.
      task.state = 'running';
      await attempt.call(index, 'migration.release', {});
    });
    await attempt.connect();
  } catch (error) {
    if (attempt.isCutOff) return;
    await attempt.discard(index, true);
    throw error;
  }
  task.changes.notify();
  void deps.nodes.route();
  deps.checkpoints.collectGarbage();
  await attempt.discard(index, false);
}
