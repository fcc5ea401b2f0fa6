import type { JobRequest } from '@drvs/contracts';

export interface SimulatedJob {
  user: string;
  submittedAtMs: number;
  runMs: number;
  limitMs: number;
  request: JobRequest;
}

const MINUTE_MS = 60_000;
const MEDIAN_RUN_MS = 10 * MINUTE_MS;
const MAX_RUN_MS = 480 * MINUTE_MS;
const LIMIT_STEP_MS = 15 * MINUTE_MS;
const USERS = 8;
/** The others are MPI jobs, whose ranks run anywhere. */
const THREADED_SHARE = 0.7;

/** Standard normal, by Box and Muller. */
export function normal(random: () => number): number {
  return Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
}

export const cpusOf = ({ request }: SimulatedJob): number => request.ranks * request.cpusPerRank;

/** Jobs that arrive at random and would keep `meanCpus` busy, in the order of their arrival (docs/reference/simulation.md). */
export function syntheticJobs(
  { durationMs, meanCpus, nodeCpus }: Record<'durationMs' | 'meanCpus' | 'nodeCpus', number>,
  random: () => number,
): SimulatedJob[] {
  const jobs: SimulatedJob[] = [];
  for (let workMs = 0; workMs < durationMs * meanCpus; workMs += cpusOf(jobs.at(-1)!) * jobs.at(-1)!.runMs) {
    const isThreaded = random() < THREADED_SHARE;
    const cpus = 2 ** Math.floor(random() ** 2 * (Math.log2(nodeCpus) + (isThreaded ? 1 : 2)));
    const ranks = isThreaded ? 1 : cpus;
    const runMs = Math.ceil(Math.min(MAX_RUN_MS, MEDIAN_RUN_MS * Math.exp(1.5 * normal(random))));
    jobs.push({
      user: `user${Math.floor(random() ** 2 * USERS)}`,
      submittedAtMs: Math.floor(random() * durationMs),
      runMs,
      limitMs: Math.ceil((runMs * (1 + 4 * random())) / LIMIT_STEP_MS) * LIMIT_STEP_MS,
      request: {
        ranks,
        cpusPerRank: cpus / ranks,
        minParts: 1,
        maxParts: ranks,
        memoryPerCpuMiB: 256 * Math.ceil(8 * random()),
      },
    });
  }
  return jobs.sort((a, b) => a.submittedAtMs - b.submittedAtMs);
}
