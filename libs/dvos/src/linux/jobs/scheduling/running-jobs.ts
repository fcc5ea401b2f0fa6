/** The running jobs as the scheduler sees them: what they take of the DRVM's own room, and what moving them would cost. */
import { capabilitiesOf } from '@drvs/contracts';
import type { NodeAmounts, RunningJob } from '@drvs/policy';
import type { Steps } from '../../../driver/batches.js';
import type { Task } from '../../../supervisor/primary/task.js';
import type { RoomClaims } from '../drain/room-claims.js';
import type { JobDeps } from '../job-deps.js';
import { borrowedRooms, lessLoans } from '../loans/loans.js';
import { isRunning, isStopped, type Job, leftMsOf } from '../records/job-record.js';
import { heldPartsOf, tasksOf } from '../running/job-tasks.js';
import type { CapacityDeps } from './capacity.js';
import { countGpuTypes } from './gpu-types.js';
import type { NodeRules } from './node-rules.js';
import type { Preemption } from './preemption.js';

/** A task is moved for another job at most this often. */
export const MOVE_COOL_DOWN_MS = 600_000;
const MOVE_COST = capabilitiesOf('linux').migration!.cost;

/** Views that were made in the turns before a decision, so that the decision makes only those of the jobs that have changed. */
export interface PreparedViews {
  readonly areMovesHeld: boolean;
  readonly byJob: Map<Job, { view: RunningJob & { leftMs: number }; tasks: (Task | undefined)[] }>;
}

export class RunningJobs {
  readonly #movedAtMs = new WeakMap<Task, number>();

  constructor(
    private readonly deps: CapacityDeps & JobDeps,
    private readonly claims: RoomClaims,
    private readonly preemption: Preemption,
  ) {}

  noteMove(task: Task): void {
    this.#movedAtMs.set(task, performance.now());
  }

  *prepare(rules: NodeRules): Steps<PreparedViews> {
    const { table, jobs } = this.deps;
    const loans = borrowedRooms(this.deps);
    const prepared: PreparedViews = { areMovesHeld: this.claims.isAnyHeld, byJob: new Map() };
    for (const job of jobs.table.active()) {
      yield;
      if (job.state !== 'RUNNING' || loans.has(job.id)) continue;
      const [view, tasks] = [this.#viewOf(job, undefined, rules, prepared.areMovesHeld), tasksOf(table, job)];
      if (this.#areAtRest(tasks, view)) prepared.byJob.set(job, { view, tasks });
    }
    return prepared;
  }

  /** @param prepared must lack the jobs whose records have changed since. Their tasks may have changed. */
  list(rules: NodeRules, prepared?: PreparedViews): RunningJob[] {
    const loans = borrowedRooms(this.deps);
    const areMovesHeld = this.claims.isAnyHeld;
    const byJob = prepared?.areMovesHeld === areMovesHeld ? prepared.byJob : undefined;
    return this.deps.jobs.table
      .active()
      .filter(isRunning)
      .map((job) => {
        const known = job.state === 'RUNNING' && !loans.has(job.id) && byJob?.get(job);
        if (!known || !this.#areAtRest(known.tasks, known.view))
          return this.#viewOf(job, loans.get(job.id), rules, areMovesHeld);
        known.view.leftMs = this.#leftMsOf(job);
        return known.view;
      });
  }

  /** Whether the tasks run where the view has them, and nothing that `#viewOf` reads of a task sets them apart. */
  #areAtRest(tasks: readonly (Task | undefined)[], { parts }: RunningJob): boolean {
    return tasks.every(
      (task, position) => this.#isMovable(task) && task.record.node === parts[position]!.node,
    );
  }

  #isMovable(task: Task | undefined): task is Task {
    return (
      task?.state === 'running' &&
      !task.record.pinned &&
      task.destination === undefined &&
      this.deps.table.containersOf(task.pid).length === 0
    );
  }

  #staysRunning(job: Job): boolean {
    return job.state === 'RUNNING' && !this.preemption.isLeaving(job);
  }

  #leftMsOf(job: Job): number {
    if (isStopped(job)) return Number.POSITIVE_INFINITY;
    return this.#staysRunning(job) ? Math.max(0, leftMsOf(job)) : 0;
  }

  /** A task that is moving holds room on both nodes. A pass calls this for every running job, so it copies little. */
  #viewOf(
    job: Job,
    loans: readonly NodeAmounts[] | undefined,
    rules: NodeRules,
    areMovesHeld: boolean,
  ): RunningJob {
    const { table, jobs, peers, spec } = this.deps;
    const submission = jobs.table.submissionOf(job);
    const { isExclusive, nodes } = submission.request;
    const held = heldPartsOf(this.deps, job);
    // A job that a drain has taken off the nodes that it asked for may move again, as to make room for a saved one.
    const isOnAskedNode = nodes !== undefined && held.some(({ node }) => nodes.includes(node));
    const mayMove = this.#staysRunning(job) && !areMovesHeld && !loans && !isExclusive && !isOnAskedNode;
    const arriving: NodeAmounts[] = [];
    const own = held.map((part) => {
      const { pid, node, cpus, memoryMiB, gpus, scratchMiB } = part;
      const task = table.find(pid);
      const target = task?.destination === undefined ? node : peers.nameOf(task.destination);
      if (target !== node) arriving.push({ ...part, node: target });
      const gpuTypes = countGpuTypes(spec().linux, node, task?.record.reservation?.gpus ?? []);
      const pauseMs = mayMove && gpus === 0 ? this.#pauseMsOf(task) : undefined;
      return { node, cpus, memoryMiB, gpus, scratchMiB, gpuTypes, pauseMs };
    });
    return {
      id: job.id,
      user: submission.user,
      project: jobs.shares.payerOf(job, submission).project,
      excludedNodes: rules.excludedAfterStart(job, submission),
      parts: loans || arriving.length > 0 ? [...lessLoans(own, loans ?? []), ...arriving] : own,
      leftMs: this.#leftMsOf(job),
    };
  }

  #pauseMsOf(task: Task | undefined): number | undefined {
    if (!this.#isMovable(task)) return undefined;
    const movedAtMs = this.#movedAtMs.get(task);
    if (movedAtMs !== undefined && performance.now() < movedAtMs + MOVE_COOL_DOWN_MS) return undefined;
    return MOVE_COST.pauseMsFixed + (MOVE_COST.pauseMsPerMiB * task.memoryBytes) / 1_048_576;
  }
}
