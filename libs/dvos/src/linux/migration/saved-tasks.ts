/**
 * Saves the tasks of one job to the pool, and later continues them, all or none (docs/internals/jobs.md).
 *
 *     save     record the intent ─▶ freeze and try a restore ─▶ store ─▶ commit the checkpoints ─▶ end the frozen tasks
 *     resume   record the nodes ─▶ restore and hold (restoration.ts) ─▶ withdraw the checkpoints ─▶ release
 *
 * While the checkpoints are committed, no copy of a task runs, and a slice that joins removes its copies. Before and after that,
 * each task is on record as moving to its own node, so a slice that joins lets its frozen or held copy run.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { failedBy } from '../../processes/ending.js';
import { requireCheckpointRoom } from '../../supervisor/files/pool-share.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { Attempt, type AttemptDeps } from './attempt.js';
import type { Checkpoints } from './checkpoints.js';
import type { Freeze } from './freeze.js';
import { Restoration } from './restoration.js';
import { failed, freezeAll, restoreIfRetired, revert, step, type Work } from './save-steps.js';
import { about, forEach } from './several-tasks.js';

/** Between requests to an agent that is restarting. */
const RETIRE_RETRY_MS = 500;
/** Begins the reason of a task that a failed save or resume has lost. */

export type SaveDeps = Parts<'table' | 'nodes' | 'files' | 'launcher'> &
  AttemptDeps & { freeze: Freeze; checkpoints: Checkpoints };

/** The ids of stored checkpoints, by pid. */
export type CheckpointIds = Record<string, string>;

/** The job's part in a save or a resume. */
export interface SaveRecord {
  /** Records or withdraws the checkpoints in one write. It rejects only when the primary has closed. */
  commit(checkpoints: CheckpointIds | undefined, bytes?: number): Promise<void>;
  /** @throws DrvsError to roll back */
  requireWanted(): void;
}

/** A node has refused a task before trying to restore it, so another node may take it. */
export class ResumeRefusal extends Error {
  constructor(
    readonly node: string,
    cause: DrvsError,
  ) {
    super(cause.message, { cause });
  }
}

export const HOLDS_LOCK = 'it holds a file lock, which another task could take meanwhile';

/** @param tasks all are running. @throws DrvsError, and then they run on unless their node is lost */
export async function saveTasks(deps: SaveDeps, tasks: readonly Task[], record: SaveRecord): Promise<void> {
  using resources = new DisposableStack();
  const newAttempt = (task: Task): Attempt => {
    const attempt = resources.use(new Attempt(deps, task));
    resources.use(deps.checkpoints.keep(attempt.id));
    task.state = 'migrating';
    markAsMoving(task);
    deps.table.saveLater(task);
    return attempt;
  };
  const all = tasks
    .toSorted((a, b) => a.memoryBytes - b.memoryBytes)
    .map((task): Work => ({ task, attempt: newAttempt(task) }));
  const requireSavable = (): void => {
    record.requireWanted();
    for (const { task, attempt, failure, holdsLocks } of all) {
      if (failure) throw about(task, failure);
      attempt.requireCurrent();
      if (holdsLocks) throw about(task, new DrvsError('StateConflict', HOLDS_LOCK));
    }
  };
  const beforeDump = async (): Promise<void> => {
    await deps.table.flush();
    requireCheckpointRoom(
      await deps.files.poolSpace(),
      all.reduce((sum, { expectedBytes = 0, bytes }) => sum + (bytes ? 0 : expectedBytes), 0),
    );
    requireSavable();
  };
  try {
    await freezeAll(
      all,
      { newAttempt, beforeDump, revert: (each) => revert(deps, each, 'checkpoint-failed') },
      deps.signal,
    );
    requireSavable();
    await step(all, ({ task, attempt }) => attempt.call(task.index, 'checkpoint.store', {}), deps.signal);
    // The output that the inits have handed over must be stored too.
    await deps.table.flush();
    requireCheckpointRoom(await deps.files.poolSpace(), 0);
    requireSavable();
    await commitAndRetire(deps, all, record);
  } catch (error) {
    await forEach(all, restoreIfRetired);
    await forEach(all, (each) => revert(deps, each, 'checkpoint-failed'));
    throw error;
  }
  for (const task of tasks) {
    task.record.pinned = undefined;
    task.settleUsage();
    deps.tasks.lose(task, 'saved');
    deps.table.saveLater(task);
  }
  await forEach(all, ({ task, attempt }) => attempt.discard(task.index, true));
  deps.nodes.routeLater();
}

/** A frozen task that does not end as asked may have run on, which makes its checkpoint stale. */
async function commitAndRetire(deps: SaveDeps, all: readonly Work[], record: SaveRecord): Promise<void> {
  for (const { task, attempt } of all) markAsSaved(task, attempt.id);
  await record.commit(
    Object.fromEntries(all.map(({ task, attempt }) => [task.pid, attempt.id])),
    all.reduce((sum, { bytes }) => sum + bytes!, 0),
  );
  await step(all, retire, deps.signal);
  const [stale] = failed(all);
  if (stale === undefined) return;
  await record.commit(undefined);
  for (const { task } of all.filter((each) => each.task.state !== 'ended')) {
    markAsMoving(task);
    if (task.state === 'lost') deps.tasks.abort(task, failedBy('checkpoint-failed', stale.failure!.message));
  }
  throw about(stale.task, stale.failure);
}

async function retire(each: Work): Promise<void> {
  const { task, attempt } = each;
  while (!attempt.isObsolete) {
    try {
      each.retiring = attempt.call(task.index, 'migration.retire', {});
      await each.retiring;
      return;
    } catch (error) {
      if (DrvsError.from(error).code !== 'NodeUnreachable') throw error;
      await sleep(RETIRE_RETRY_MS);
    }
  }
}

/**
 * @param tasks all are `starting`, on the nodes that their records name
 * @throws DrvsError or ResumeRefusal, and then none has run and all keep their checkpoints
 */
export async function resumeTasks(deps: SaveDeps, tasks: readonly Task[], record: SaveRecord): Promise<void> {
  using restoration = new Restoration(deps, tasks);
  await deps.freeze.outside(async () => {
    try {
      await holdAndWithdraw(deps, restoration, record);
    } catch (error) {
      await restoration.discard();
      throw error;
    }
    for (const task of tasks) {
      if (task.streams.inputOffset !== null) deps.launcher.feed(task, task.streams.inputOffset);
    }
    await restoration.release({
      onRunning: (task) => deps.tasks.finishMove(task),
      onFailure: (task, { message }) => deps.tasks.lose(task, failedBy('checkpoint-failed', message)),
    });
  }, tasks[0]);
  deps.checkpoints.collectGarbage();
}

async function holdAndWithdraw(
  { table, nodes }: SaveDeps,
  restoration: Restoration,
  record: SaveRecord,
): Promise<void> {
  const { all } = restoration;
  const requireCurrent = (): void => {
    record.requireWanted();
    restoration.requireCurrent();
  };
  requireCurrent();
  const stored = Object.fromEntries(all.map(({ task }) => [task.pid, task.record.queued!.checkpoint!]));
  await Promise.all(all.map(({ task }) => table.save(task)));
  await restoration.hold({
    checkpointOf: ({ pid }) => ({ stored: stored[pid]! }),
    onFailure({ task, failure }, failedStep) {
      const error = about(task, failure);
      throw failedStep === 'reserve' ? new ResumeRefusal(task.record.node, error) : error;
    },
  });
  await nodes.route();
  requireCurrent();
  await record.commit(undefined);
  try {
    requireCurrent();
  } catch (error) {
    await record.commit(stored);
    throw error;
  }
  for (const { task } of all) {
    task.state = 'migrating';
    markAsMoving(task);
  }
}

/** Before a new primary opens: makes a task's record agree with its job's, which may be ahead of it or behind it. */
export function reconcileSaved(task: Task, checkpoint: string | undefined): void {
  if (checkpoint !== undefined) {
    markAsSaved(task, checkpoint);
    task.streams.isOrphaned = true;
  } else if (task.record.queued?.checkpoint) markAsMoving(task);
}

function markAsSaved({ record }: Task, checkpoint: string): void {
  Object.assign(record, { queued: { checkpoint }, target: undefined });
}

function markAsMoving({ record }: Task): void {
  Object.assign(record, { queued: undefined, target: record.index, isMoveResumable: true });
}
