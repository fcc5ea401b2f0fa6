/**
 * Follows the jobs that have started, and ends them.
 *
 *     PENDING ─▶ RUNNING ─▶ COMPLETING ─▶ an end state
 *        ▲          │ saved      │ requeued
 *        └──────────┴────────────┘
 *
 * A job leaves COMPLETING only when all its tasks have ended, so two runs of it never overlap.
 */
import { DrvsError, type JobState, type Localizable, msg } from '@drvs/contracts';
import { logFailure } from '../../../driver/log-failure.js';
import { SIGCONT, SIGKILL, SIGTERM } from '../../../processes/signals.js';
import type { Task } from '../../../supervisor/primary/task.js';
import { type JobSaves, queueSaved } from '../drain/job-save.js';
import type { JobDeps } from '../job-deps.js';
import { type DetailCode, setDetail } from '../records/job-detail.js';
import {
  type Exit,
  elapsedMsOf,
  hasEnded,
  holdForOwner,
  isRunning,
  isSaved,
  type Job,
  leftMsOf,
  OOM_SIGNAL,
  repeats,
  type Step,
} from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import { type EndDeps, endJob, finishRun, reportMemoryKill } from './job-end.js';
import { measure, tasksOf } from './job-tasks.js';
import { enforceStepLimits, runningSteps, signalStep, worstStepOf } from './steps.js';

/** From SIGTERM to SIGKILL, as in Slurm's default. */
export const KILL_WAIT_MS = 30_000;
/** A job that cannot be saved at its limit is tried again for this long. */
const SAVE_WITHIN_MS = 60_000;
const SAVE_RETRY_MS = 2_000;
/** A job that is lost more often is held, as it may be the cause. */
const MAX_RESTARTS = 10;
const MAX_ENDED_STEPS = 100;

export class Runs {
  /** By run whose script has ended, or by its `stop`: whether its nodes have responded since, or are being asked. */
  readonly #nodeChecks = new WeakMap<object, 'asking' | 'passed'>();
  readonly #saveAgainAt = new WeakMap<Job, number>();

  constructor(
    private readonly deps: EndDeps & JobDeps<'tasks' | 'places'> & { saves: JobSaves },
    private readonly table: JobTable,
  ) {}

  /** Ends a job. @param state what follows; PENDING requeues it, and undefined leaves it to the exit code */
  stop(job: Job, state: JobState | undefined, detail?: Localizable, code?: DetailCode): void {
    if (hasEnded(job)) return;
    if (job.state === 'PENDING' && !isSaved(job)) {
      if (detail !== undefined) setDetail(job, detail, code);
      endJob(this.deps, job, state ?? 'CANCELLED');
      return;
    }
    const run = job.run!;
    // Only a cancellation overrides a requeue, and a requeue a time-out: programs ask for that on SIGTERM.
    const overrides =
      (run.stop?.state === (state === 'PENDING' ? 'TIMEOUT' : 'PENDING') &&
        ['CANCELLED', 'PENDING'].includes(state!)) ||
      (state === 'CANCELLED' && repeats(this.table.submissionOf(job)));
    if (run.stop && !overrides) return;
    if (!run.stop) this.#terminate(job);
    run.stop = { at: run.stop?.at ?? Date.now(), state };
    job.state = 'COMPLETING';
    if (detail !== undefined) setDetail(job, detail, code);
    this.table.saveLater(job);
    this.deps.jobs.wake();
  }

  /** An interactive job ends with the command that asked for it. */
  endStep(job: Job, step: Step, exit: Exit): void {
    const run = job.run!;
    Object.assign(step, { exit, endedAt: Date.now(), signals: [] });
    // `sacct` derives an exit code from the worst.
    const worst = worstStepOf(job);
    const forgotten = run.steps.filter((each) => each.exit && each !== worst).slice(0, 1 - MAX_ENDED_STEPS);
    run.steps = run.steps.filter((each) => !forgotten.includes(each));
    if (step.token === this.table.submissionOf(job).requestKey) {
      run.exit = exit.signal === OOM_SIGNAL ? { code: 0, signal: SIGKILL } : exit;
      this.stop(job, undefined);
    }
    this.table.saveLater(job);
    this.deps.jobs.wake();
  }

  #terminate(job: Job): void {
    for (const task of tasksOf(this.deps.table, job)) if (task?.state === 'starting') this.#kill(task);
    this.signal(job, SIGTERM, 'all');
    this.signal(job, SIGCONT, 'all');
  }

  /** A saved job gets the signal when it continues. Equal signals merge meanwhile, as in the kernel. */
  signal(job: Job, signal: number, target: 'script' | 'steps' | 'all'): void {
    const { kind } = this.table.submissionOf(job);
    const [head] = tasksOf(this.deps.table, job);
    const run = job.run!;
    if (kind === 'interactive' || (kind === 'batch' && target === 'steps')) {
      for (const step of runningSteps(job)) signalStep(this.deps, job, step, signal);
    } else if (isSaved(job) || (run.save && this.deps.jobs.isBusy(job))) {
      const others = run.pendingSignals?.filter((each) => each.signal !== signal || each.target !== target);
      run.pendingSignals = [...(others ?? []), { signal, target }];
      this.table.saveLater(job);
    } else if (head?.state === 'running' || head?.state === 'migrating')
      head.session.signal(signal, target === 'script' ? 'command' : 'all');
  }

  measure(all: readonly Job[]): void {
    for (const job of all) if (isRunning(job)) measure(this.deps, job);
  }

  supervise(all: readonly Job[]): void {
    const { table, jobs } = this.deps;
    for (const job of all.filter((each) => !jobs.isBusy(each))) {
      if (isRunning(job)) this.#supervise(job);
      else if (
        job.pid !== undefined &&
        [table.find(job.pid), ...tasksOf(table, job)].some((task) => !task?.record.queued)
      )
        this.stop(job, 'CANCELLED', 'its task was ended while it waited');
    }
  }

  /** Kills the tasks of jobs that were cancelled while they waited, and those that a failure left between the two journals. */
  killOrphans(tasks: readonly Task[]): void {
    for (const task of tasks.filter(({ record, state }) => record.job !== undefined && state !== 'ended')) {
      const job = this.table.find(task.record.job!);
      if (
        !job ||
        hasEnded(job) ||
        !(job.pid === task.pid || job.run?.parts.some(({ pid }) => pid === task.pid))
      )
        this.#kill(task);
    }
  }

  #supervise(job: Job): void {
    const run = job.run!;
    const tasks = tasksOf(this.deps.table, job);
    const [head] = tasks;
    if (head?.state === 'running') void reportMemoryKill(this.deps, job);
    this.#noticeEnd(job, tasks);
    if (head?.state === 'running') this.#deliverPendingSignals(job);
    if (run.stop) this.#windDown(job, tasks);
    else if (head!.record.queued) this.#waitAgain(job, head!);
    else if (head!.state !== 'ended') this.#enforceLimit(job);
  }

  #deliverPendingSignals(job: Job): void {
    for (const { signal, target } of job.run!.pendingSignals?.splice(0) ?? []) {
      this.signal(job, signal, target);
      this.table.saveLater(job);
    }
  }

  #windDown(job: Job, tasks: readonly (Task | undefined)[]): void {
    const [head] = tasks;
    const alive = tasks.filter((task) => task !== undefined && task.state !== 'ended') as Task[];
    const isInteractive = this.table.submissionOf(job).kind === 'interactive';
    const isOver =
      alive.length < tasks.length || head!.record.queued || (isInteractive && runningSteps(job).length === 0);
    if (isOver || Date.now() - job.run!.stop!.at > KILL_WAIT_MS) for (const task of alive) this.#kill(task);
    if (alive.length === 0 && this.#areKilledTasksGone(job, tasks))
      this.deps.jobs
        .whileBusy([job], () => finishRun(this.deps, job))
        .catch(logFailure(`ending job ${job.id}`));
  }

  /**
   * A killed task counts as ended after some seconds, also if its node was cut off before the signal arrived. A job that repeats
   * waits until that node has removed the task or is fenced, so that two copies never run.
   */
  #areKilledTasksGone(job: Job, tasks: readonly (Task | undefined)[]): boolean {
    const { places } = this.deps;
    if (!repeats(this.table.submissionOf(job))) return true;
    const killed = tasks.filter(
      (task) => task?.record.ending?.signal === 'SIGKILL' && places.has(task.index),
    );
    return this.#haveResponded(job.run!.stop!, killed as Task[], async ({ removed, index, pid }) => {
      await removed;
      await places.removeTask(index, pid);
    });
  }

  #noticeEnd(job: Job, tasks: readonly (Task | undefined)[]): void {
    const { kind, mayRequeue, service } = this.table.submissionOf(job);
    const run = job.run!;
    const ending = kind === 'interactive' ? undefined : tasks[0]?.record.ending;
    if (ending)
      run.exit = ending.signal
        ? { code: 0, signal: ending.exitCode - 128 }
        : { code: ending.exitCode, signal: 0 };
    if (run.stop) return;
    const lost = tasks.findIndex(
      (task) => task === undefined || (task.state === 'ended' && task.record.isInterrupted),
    );
    // A script may end by itself because one of the other tasks is being interrupted.
    const isInterrupted = lost >= 0 || (ending && tasks.some((task) => task?.record.isInterrupted));
    if (isInterrupted) {
      if (!service && (job.restarts ?? 0) - (job.recalls ?? 0) >= MAX_RESTARTS) holdForOwner(job);
      this.stop(
        job,
        mayRequeue ? 'PENDING' : 'NODE_FAIL',
        tasks[lost]?.record.ending?.reason ?? 'its node or the DRVM was stopped',
      );
    } else if (ending) {
      // Whether a silent node has lost its task, and so cut the script short, shows when it returns or is fenced.
      const others = tasks.flatMap((task) => (task!.state === 'ended' ? [] : [task!.index]));
      // A script can notice the loss of a node, and end, before the primary does.
      if (
        others.every((index) => this.deps.nodes.hasJoined(index)) &&
        this.#haveResponded(run, others, (index) => this.deps.places.measure(index))
      )
        this.stop(job, undefined);
    } else if (tasks.some((task) => task!.state === 'ended'))
      this.stop(job, 'FAILED', 'one of its tasks was killed');
  }

  /** Asks once for each `key`. After a failure, the next pass asks again. */
  #haveResponded<T>(key: object, subjects: readonly T[], ask: (subject: T) => Promise<unknown>): boolean {
    if (subjects.length === 0) return true;
    if (this.#nodeChecks.has(key)) return this.#nodeChecks.get(key) === 'passed';
    this.#nodeChecks.set(key, 'asking');
    Promise.all(subjects.map(ask)).then(
      () => {
        this.#nodeChecks.set(key, 'passed');
        this.deps.jobs.wake();
      },
      () => this.#nodeChecks.delete(key),
    );
    return false;
  }

  #enforceLimit(job: Job): void {
    const { warning, isSavedAtLimit } = this.table.submissionOf(job);
    const [run, leftMs] = [job.run!, leftMsOf(job)];
    enforceStepLimits(this.deps, job);
    // A warning that is due at once would find no step, and no handler in the script.
    const isWarningDue =
      warning && leftMs <= warning.seconds * 1_000 && elapsedMsOf(job) >= Math.min(leftMs, KILL_WAIT_MS);
    if (isWarningDue && !run.isWarned) {
      run.isWarned = true;
      this.signal(job, warning.signal, warning.isToScript ? 'script' : 'steps');
      this.table.saveLater(job);
    }
    if (leftMs > 0) return;
    if (!isSavedAtLimit || -leftMs > SAVE_WITHIN_MS) this.stop(job, 'TIMEOUT');
    else if (Date.now() >= (this.#saveAgainAt.get(job) ?? 0))
      this.deps.saves.save(job).catch((error: unknown) => {
        this.#saveAgainAt.set(job, Date.now() + SAVE_RETRY_MS);
        setDetail(job, msg`at its time limit, ${DrvsError.from(error).texts.message}`);
      });
  }

  /** After a failover: its tasks were saved, or its task has not left the queue. */
  #waitAgain(job: Job, head: Task): void {
    if (head.record.queued!.checkpoint) queueSaved(this.deps, job);
    else {
      Object.assign(job, { state: 'PENDING', pid: head.pid, run: undefined });
      this.table.saveLater(job);
    }
  }

  #kill(task: Task): void {
    if (!task.isTerminating) this.deps.tasks.kill(task.pid, 'KILL');
  }
}
