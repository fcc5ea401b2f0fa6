import type { SliceRecord } from '../snapshot/cluster-snapshot.js';
import type { Workload } from './day-model.js';
import { cpusOf, type SimulatedJob } from './job-model.js';
import { QueueRun } from './queue-run.js';

/** The job queue of one DRVM in the simulated day. Its nodes are the slices that it began with, and share what it holds equally. */
export class DayQueue {
  readonly run: QueueRun;

  constructor(
    private readonly workload: Workload,
    private readonly jobs: readonly SimulatedJob[],
  ) {
    this.run = new QueueRun(jobs);
  }

  /** Its demand over its guarantee. As on a live cluster, that is its ceiling while a job waits. */
  get level(): number {
    const { slices } = this.workload;
    const { guaranteed, ceiling } = slices[0];
    return (
      (this.run.isWaiting ? ceiling.cpuMilli : (1_000 * this.run.runningCpus) / slices.length) /
      guaranteed.cpuMilli
    );
  }

  /**
   * Runs it on what its slices hold, and leaves what the jobs used as their demand, for the meter.
   * @returns how many CPU seconds more they would have used if none had ever waited
   */
  advance(fromMs: number, untilMs: number, slices: readonly SliceRecord[]): number {
    const cpus = slices.reduce((sum, { held }) => sum + held.cpuMilli, 0) / 1_000;
    const nodes = this.workload.slices.map(({ guaranteed: { memoryMiB } }, index, all) => ({
      node: `${index}`,
      cpus: Math.ceil(cpus / all.length),
      memoryMiB,
      gpus: 0,
    }));
    const usedMs = this.run.advance(untilMs, nodes, cpus);
    for (const { wanted, held } of slices)
      wanted.cpuMilli = Math.round((held.cpuMilli * usedMs) / (untilMs - fromMs) / cpus);
    return (workWithin(this.jobs, fromMs, untilMs) - usedMs) / 1_000;
  }
}

/** The CPU milliseconds of jobs that all start at once. */
const workWithin = (jobs: readonly SimulatedJob[], fromMs: number, untilMs: number): number =>
  jobs.reduce(
    (sum, job) =>
      sum +
      cpusOf(job) *
        Math.max(0, Math.min(untilMs, job.submittedAtMs + job.runMs) - Math.max(fromMs, job.submittedAtMs)),
    0,
  );
