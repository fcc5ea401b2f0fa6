import { DVOS_CAPABILITIES } from '@drvs/contracts';
import { type QueueState, shareOf, type WaitingJob } from '../jobs/job-state.js';
import type { JobPart, NodeAmounts } from '../jobs/place-job.js';
import { type Schedule, scheduleJobs } from '../jobs/schedule-jobs.js';
import { cpusOf, type SimulatedJob } from './job-model.js';

/** A shorter job counts as this long in its slowdown (Feitelson et al. 1997). */
const SLOWDOWN_BOUND_MS = 10_000;
const { pauseMsFixed, pauseMsPerMiB } = DVOS_CAPABILITIES.linux.migration.cost;

interface Running {
  id: number;
  parts: JobPart[];
  workMs: number;
}

/** A job queue in virtual time. A move pauses a job as a stop-and-copy of all its requested memory would, and no job starts meanwhile. */
export class QueueRun {
  /** Of each job that has ended: its time in the system over its run time. */
  readonly slowdowns: number[] = [];
  moves = 0;
  readonly #waiting = new Map<number, WaitingJob>();
  readonly #usage = new Map<string, number>();
  #running: Running[] = [];
  #next = 0;
  #nowMs = 0;
  #movingUntilMs = 0;

  constructor(
    private readonly jobs: readonly SimulatedJob[],
    private readonly schedule: (state: QueueState) => Pick<Schedule, 'starts' | 'moves'> = scheduleJobs,
  ) {}

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  get runningCpus(): number {
    return this.#running.reduce((sum, { id }) => sum + cpusOf(this.jobs[id]), 0);
  }

  /** @param cpus what the jobs get together, if that is less than they hold. @returns the CPU milliseconds that they got */
  advance(untilMs: number, nodes: readonly NodeAmounts[], cpus = Number.POSITIVE_INFINITY): number {
    let deliveredMs = 0;
    while (this.#nowMs < untilMs) {
      for (; this.jobs[this.#next]?.submittedAtMs <= this.#nowMs; this.#next++)
        this.#waiting.set(this.#next, { ...this.jobs[this.#next], id: this.#next, count: 1 });
      if (this.isWaiting && this.#nowMs >= this.#movingUntilMs) this.#pass(nodes);
      const speed = Math.min(1, cpus / Math.max(1, this.runningCpus));
      const events = [untilMs, this.jobs[this.#next]?.submittedAtMs, this.#movingUntilMs].filter(
        (atMs) => atMs > this.#nowMs,
      );
      const stepMs = Math.ceil(
        this.#running.reduce(
          (least, { workMs }) => Math.min(least, workMs / speed),
          Math.min(...events) - this.#nowMs,
        ),
      );
      if (!Number.isFinite(stepMs)) break;
      deliveredMs += stepMs * speed * this.runningCpus;
      this.#nowMs += stepMs;
      for (const job of this.#running) job.workMs -= stepMs * speed;
      for (const job of this.#running.filter(({ workMs }) => workMs <= 0)) this.#end(job, nodes);
      this.#running = this.#running.filter(({ workMs }) => workMs > 0);
    }
    return deliveredMs;
  }

  #pass(nodes: readonly NodeAmounts[]): void {
    const running = this.#running.map(({ id, parts, workMs }) => {
      const { user, limitMs, runMs } = this.jobs[id];
      const movable = parts.map((part) => ({
        ...part,
        pauseMs: pauseMsFixed + pauseMsPerMiB * part.memoryMiB,
      }));
      return { id, user, parts: movable, leftMs: limitMs - runMs + workMs };
    });
    const { starts, moves } = this.schedule({
      nodes,
      running,
      waiting: [...this.#waiting.values()],
      usage: this.#usage,
    });
    for (const { id, parts } of starts) {
      this.#waiting.delete(id);
      this.#running.push({ id, parts, workMs: this.jobs[id].runMs });
    }
    for (const { id, part, to, pauseMs } of moves) {
      const job = this.#running.find((each) => each.id === id)!;
      job.parts[part].node = to;
      job.workMs += pauseMs;
      this.#movingUntilMs = Math.max(this.#movingUntilMs, this.#nowMs + pauseMs);
      this.moves++;
    }
  }

  #end({ id, parts }: Running, nodes: readonly NodeAmounts[]): void {
    const { user, runMs, submittedAtMs } = this.jobs[id];
    this.slowdowns.push(Math.max(1, (this.#nowMs - submittedAtMs) / Math.max(runMs, SLOWDOWN_BOUND_MS)));
    this.#usage.set(user, (this.#usage.get(user) ?? 0) + shareOf(parts, nodes) * runMs);
  }
}
