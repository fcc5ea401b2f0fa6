/** Takes running jobs off nodes without losing their work: each is moved or saved, and requeued only as a last resort. */
import { randomUUID } from 'node:crypto';
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import { occupy, placeJob, type RunningJob } from '@drvs/policy';
import { cachedForTurn } from '../../../driver/turn-cache.js';
import type { JobDeps } from '../job-deps.js';
import type { Job, Run } from '../records/job-record.js';
import type { SaveReason } from '../records/save-reason.js';
import { heldPartsOf } from '../running/job-tasks.js';
import type { Runs } from '../running/runs.js';
import type { CapacityDeps } from '../scheduling/capacity.js';
import { NodeRules } from '../scheduling/node-rules.js';
import { freeRooms } from '../scheduling/task-groups.js';
import type { JobSaves } from './job-save.js';

/** This long before the deadline, a job that is still there gets SIGTERM. */
const GRACE_MS = 3_000;
/** An attempt may freeze the job, so the pause after a failed one doubles. */
const FIRST_RETRY_MS = 5_000;
const MAX_RETRY_MS = 300_000;

export interface Eviction {
  /** The nodes that the job must leave, and to which it is not moved. */
  readonly nodes: readonly string[];
  readonly reason: SaveReason;
  /** What is tried first. A move needs free room on another node that the job may use. */
  readonly prefers: 'move' | 'save';
  /** Until the deadline, at which the job is requeued. One that may not be requeued is never ended. */
  readonly leftMs: number;
}

interface Progress {
  isLeaving?: boolean;
  retryAtMs?: number;
  pauseMs?: number;
  failure?: Localizable;
}

type Deps = CapacityDeps &
  JobDeps<'migrate'> & {
    saves: JobSaves;
    runs: Pick<Runs, 'stop'>;
    scheduling: { running(): RunningJob[] };
  };

export class Evictions {
  readonly #progress = new WeakMap<Run, Progress>();
  /** Shared by the evictions of one pass, since finding the free room takes time for every running job. */
  readonly #freeRooms = cachedForTurn(() => freeRooms(this.deps, this.deps.scheduling.running()));

  constructor(private readonly deps: Deps) {}

  /** Takes the next step, and returns at once. Call it on each pass for as long as the job has to leave; nothing is stored. */
  evict(job: Job, eviction: Eviction): void {
    if (job.state !== 'RUNNING') return;
    const progress = this.#progress.getOrInsert(job.run!, {});
    if (eviction.leftMs <= GRACE_MS && this.deps.jobs.table.submissionOf(job).mayRequeue) {
      const why = progress.failure ?? 'it was not saved in time';
      this.deps.runs.stop(job, 'PENDING', msg`requeued at ${eviction.reason.text}: ${why}`, 'recalled');
    } else if (!progress.isLeaving && performance.now() >= (progress.retryAtMs ?? 0))
      void this.#attempt(job, eviction, progress);
  }

  /** Whether an eviction is moving or saving the job now. */
  isLeaving({ run }: Job): boolean {
    return run !== undefined && this.#progress.get(run)?.isLeaving === true;
  }

  /** Why the last attempt left the job where it was. */
  failureOf({ run }: Job): Localizable | undefined {
    return run && this.#progress.get(run)?.failure;
  }

  async #attempt(job: Job, { nodes, reason, prefers }: Eviction, progress: Progress): Promise<void> {
    progress.isLeaving = true;
    try {
      if (prefers === 'save' || !(await this.#move(job, nodes))) await this.deps.saves.save(job, reason);
      progress.failure = undefined;
    } catch (error) {
      const hasLeft = prefers === 'save' && (await this.#move(job, nodes));
      progress.failure = hasLeft ? undefined : DrvsError.from(error).texts.message;
      progress.pauseMs = progress.pauseMs ? Math.min(MAX_RETRY_MS, 2 * progress.pauseMs) : FIRST_RETRY_MS;
      progress.retryAtMs = performance.now() + progress.pauseMs;
    }
    progress.isLeaving = false;
    this.deps.jobs.wake();
  }

  /** A failed move is announced by the migration itself. @returns whether the job has left the nodes */
  async #move(job: Job, nodes: readonly string[]): Promise<boolean> {
    const { deps } = this;
    if (job.state !== 'RUNNING') return true;
    const savedParts = heldPartsOf(deps, job).filter(({ node }) => nodes.includes(node));
    const rooms = this.#freeRooms().filter(({ node }) => !nodes.includes(node));
    const [request] = new NodeRules(deps).requestsOf(job, deps.jobs.table.submissionOf(job));
    const targets = placeJob({ ...request!, nodes: undefined, savedParts }, rooms);
    if (targets === null) return false;
    occupy(rooms, targets);
    const moves = await Promise.allSettled(
      savedParts.map(async ({ pid }, position) => deps.migrate(pid, targets[position]!.node, randomUUID())),
    );
    return moves.every(({ status }) => status === 'fulfilled');
  }
}
