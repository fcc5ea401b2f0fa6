/** Saves running jobs, for a drain or at their time limit. job-resume.ts continues them. */

import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type Localizable, msg, reviveMessage, type SavedJob, textFields } from '@drvs/contracts';
import { Deadline, poll } from '@drvs/drvmm-core/async';
import { logFailure } from '../../../driver/log-failure.js';
import type { Task } from '../../../supervisor/primary/task.js';
import { type CheckpointIds, reconcileSaved, type SaveDeps, saveTasks } from '../../migration/saved-tasks.js';
import type { Turns } from '../../migration/turns.js';
import { recordMove } from '../accounting/job-profile.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail } from '../records/job-detail.js';
import { elapsedMsOf, holdForOwner, isDisplaced, isSaved, type Job } from '../records/job-record.js';
import type { SaveReason } from '../records/save-reason.js';
import { charge, type EndDeps } from '../running/job-end.js';
import { allTasksOf, measure } from '../running/job-tasks.js';

/** How long a save waits for a job whose tasks are starting or moving. */
const SETTLE = { timeoutMs: 30_000, intervalMs: 50 };
/** A container that starts or ends during a save makes it begin again. */
const MAX_TRIES = 3;
/** For this long after a failed save, a drain tries to move the job instead. */
const REMEMBER_FAILURE_MS = 60_000;
const COMMIT_RETRY_MS = 1_000;

type Deps = SaveDeps & EndDeps & JobDeps<'whileUnderWay' | 'isStopping'> & { turns: Turns };

export class JobSaves {
  readonly #saving = new Map<Job, Promise<number>>();
  readonly #failures = new WeakMap<Job, { message: Localizable; until: Deadline }>();

  constructor(private readonly deps: Deps) {}

  /** Before the primary opens. */
  reconcile(): void {
    const { deps } = this;
    for (const job of deps.jobs.table.active().filter(({ run }) => run)) {
      const run = job.run!;
      const head = deps.table.find(run.parts[0]!.pid);
      if (!run.save && !head?.record.queued?.checkpoint) continue;
      const tasks = allTasksOf(deps, job).filter(({ state }) => state !== 'ended');
      // Releases up to 0.4 name the checkpoint only in the task's record.
      run.save ??= {
        nodes: [],
        checkpoints: Object.fromEntries(
          tasks.flatMap(({ pid, record }) =>
            record.queued?.checkpoint ? [[pid, record.queued.checkpoint]] : [],
          ),
        ),
      };
      for (const task of tasks) reconcileSaved(task, run.save.checkpoints?.[task.pid]);
    }
  }

  isSaving(job: Job): boolean {
    return this.#saving.has(job);
  }

  /** The jobs that a drain has saved. One that a person holds is left out, as nothing should wait for it. */
  list(): SavedJob[] {
    const displaced = this.deps.jobs.table
      .active()
      .filter((job) => isDisplaced(job) && job.run!.save!.cause === 'drain');
    return displaced.flatMap((job): SavedJob | [] => {
      const { id, detail } = job;
      if (job.state === 'RUNNING') return { job: id, state: this.isSaving(job) ? 'waiting' : 'resuming' };
      if (!job.isHeld) return { job: id, state: 'waiting', detail };
      return job.run!.save!.hasFailed ? { job: id, state: 'held', detail } : [];
    });
  }

  /** Why a drain should not try to save the job now. */
  obstacleOf(job: Job): Localizable | undefined {
    const failure = this.#failures.get(job);
    return this.#tieOf(job) ?? (failure?.until.hasPassed === false ? failure.message : undefined);
  }

  /**
   * Joins a save in progress.
   * @param reason undefined at the job's time limit
   * @returns the size of its checkpoints; 0 if it has ended or not started
   * @throws DrvsError, and then the job runs on
   */
  save(job: Job, reason?: SaveReason): Promise<number> {
    const saving =
      this.#saving.get(job) ??
      this.deps.whileUnderWay(() => this.#save(job, reason)).finally(() => this.#saving.delete(job));
    this.#saving.set(job, saving);
    return saving;
  }

  async #save(job: Job, reason: SaveReason | undefined): Promise<number> {
    const { deps } = this;
    const isSettled = (): boolean =>
      !deps.jobs.isBusy(job) && (job.state !== 'RUNNING' || allTasksOf(deps, job).every(isSteady));
    for (let tries = 1; ; tries++) {
      await poll(() => isSettled() || deps.signal.aborted, SETTLE);
      if (job.state !== 'RUNNING') return isSaved(job) ? (job.run!.save?.bytes ?? 0) : 0;
      if (!isSettled()) throw unsettled();
      const tasks = allTasksOf(deps, job);
      try {
        await deps.jobs.whileBusy([job], () =>
          deps.turns.take(tasks[0]!, () => this.#attempt(job, tasks, reason)),
        );
        return job.run?.save?.bytes ?? 0;
      } catch (error) {
        deps.signal.throwIfAborted();
        const isLost = holdIfLost(deps, job, tasks);
        const hasChanged = job.state !== 'RUNNING' || !this.#hasOnly(job, tasks);
        if (isLost || !hasChanged || tries === MAX_TRIES) throw this.#noteFailure(job, DrvsError.from(error));
      }
    }
  }

  async #attempt(job: Job, tasks: readonly Task[], reason: SaveReason | undefined): Promise<void> {
    const { deps } = this;
    const requireWanted = (): void => {
      if (deps.isStopping()) throw new DrvsError('StateConflict', 'the DRVM is stopping');
      if (job.state !== 'RUNNING' || !this.#hasOnly(job, tasks)) throw unsettled();
      const tie = this.#tieOf(job);
      if (tie) throw new DrvsError('StateConflict', tie);
    };
    requireWanted();
    job.run!.save = {
      ...(reason && { cause: reason.cause, ...textFields('reason', reason.text) }),
      nodes: [...new Set(tasks.map(({ record }) => record.node))],
    };
    await deps.jobs.table.save(job);
    if (!tasks.every(isSteady)) throw unsettled();
    const absent = tasks.find(({ index }) => !deps.nodes.hasJoined(index));
    if (absent) throw deps.peers.unreachable(absent.index);
    await saveTasks(deps, tasks, {
      requireWanted,
      commit: (ids, bytes) => commitSave(deps, job, ids, bytes),
    });
    if (job.state === 'RUNNING') queueSaved(deps, job);
  }

  /** Whether these are still the job's tasks, and none is ending. */
  #hasOnly(job: Job, tasks: readonly Task[]): boolean {
    const live = allTasksOf(this.deps, job).filter((task) => task.state !== 'ended' && !task.isTerminating);
    return live.length === tasks.length && live.every((task) => tasks.includes(task));
  }

  /** What ties a job to something that would not be saved with it. */
  #tieOf(job: Job): string | undefined {
    const { table, jobs } = this.deps;
    const { parts, steps, isBraked } = job.run!;
    const tasks = allTasksOf(this.deps, job);
    const pids = new Set(tasks.map(({ pid }) => pid));
    if (parts.some(({ gpus }) => gpus > 0)) return 'it has a GPU';
    if (tasks.some(({ record }) => record.application)) return 'it is an application that a person works in';
    if (jobs.table.submissionOf(job).service) return 'it is a service';
    if (isBraked) return 'a full disk has stopped it';
    if (
      jobs.table.submissionOf(job).kind === 'interactive' ||
      steps.some(({ exit, callerPid }) => !exit && !pids.has(callerPid))
    )
      return 'an srun, salloc or ssh outside the job is connected to it';
    if (tasks.some(({ record: { attached } }) => attached?.stdin && attached.inputEnd !== 0))
      return 'it reads its input from `drvs run`';
    if (table.alive().some(({ pid, record }) => pids.has(record.ppid) && !pids.has(pid)))
      return 'it has started other tasks with `on`';
    return undefined;
  }

  #noteFailure(job: Job, cause: DrvsError): DrvsError {
    this.#failures.set(job, { message: cause.texts.message, until: new Deadline(REMEMBER_FAILURE_MS) });
    const { message, hint } = cause.texts;
    // Other codes would make the caller take this for a failure of the primary.
    const code = cause.code === 'InsufficientResources' ? cause.code : 'StateConflict';
    return new DrvsError(code, msg`job ${this.deps.jobs.table.nameOf(job)} could not be saved: ${message}`, {
      hint,
      cause,
    });
  }
}

const isSteady = ({ state, destination }: Task): boolean => state === 'running' && destination === undefined;

const unsettled = (): DrvsError =>
  new DrvsError('OperationUnderWay', 'a task of the job is starting, moving or ending', {
    hint: 'Try again.',
  });

/** A write that fails may have reached the pool, so no task may run or end until one has succeeded. */
export async function commitSave(
  deps: JobDeps<'table' | 'files' | 'signal'>,
  job: Job,
  checkpoints: CheckpointIds | undefined,
  bytes = job.run!.save!.bytes,
): Promise<void> {
  measure(deps, job);
  Object.assign(job.run!.save!, { checkpoints, bytes });
  for (;;) {
    deps.signal.throwIfAborted();
    try {
      return await deps.jobs.table.save(job);
    } catch (error) {
      logFailure(`recording the checkpoints of job ${job.id}`)(error);
      await sleep(COMMIT_RETRY_MS);
    }
  }
}

/** Puts a job whose tasks are saved back into the queue. At its time limit it is charged, and gets its time anew. */
export function queueSaved(deps: EndDeps, job: Job): void {
  const run = job.run!;
  const { reason, reasonText } = run.save ?? {};
  measure(deps, job);
  recordMove(run, elapsedMsOf(job), run.parts[0]!.node);
  Object.assign(job, { state: 'PENDING', pid: run.parts[0]!.pid });
  if (reason === undefined) {
    charge(deps, job, { isLast: false });
    Object.assign(run, { savedAtMs: elapsedMsOf(job), isWarned: undefined });
  }
  setDetail(
    job,
    reason === undefined
      ? 'it was saved at its time limit, to continue from there'
      : msg`it was saved for ${reviveMessage(reason, reasonText)}, to continue from there`,
  );
  deps.jobs.table.saveLater(job);
}

/** A job that a save or a resume has lost starts again only when its owner releases it. A preemptible one expects to be requeued. */
export function holdIfLost({ jobs }: JobDeps, job: Job, tasks: readonly Task[]): boolean {
  const reason = tasks.find(({ record }) => record.ending?.cause === 'checkpoint-failed')?.record.ending
    ?.reason;
  if (!reason) return false;
  if (!jobs.table.submissionOf(job).isPreemptible) holdForOwner(job, reason);
  jobs.table.saveLater(job);
  return true;
}
