/** The steps of a job. `srun` starts their processes itself; the primary shares out the job's CPUs, and passes signals. */
import { SIGKILL, SIGTERM } from '../../processes/signals.js';
import type { JobDeps } from './job-deps.js';
import { elapsedMsOf, type Job, type Step } from './job-record.js';

const MAX_KEPT_SIGNALS = 16;
const STEP_KILL_WAIT_MS = 30_000;

export interface StepRequest {
  ranks: number;
  cpusPerRank: number;
  /** The positions of the job's parts that it may use. */
  candidates: readonly number[];
  minParts: number;
  maxParts: number;
  maxRanksPerPart: number;
  /** The part of each rank, if the user has laid them out. */
  layout?: readonly number[];
}

export const runningSteps = ({ run }: Job): Step[] =>
  run?.steps.filter(({ number, exit }) => number !== undefined && !exit) ?? [];

/** By part. */
export function freeCpusOf(job: Job): number[] {
  const steps = runningSteps(job).filter(({ isOverlapping }) => !isOverlapping);
  return job.run!.parts.map(({ cpus }, part) =>
    steps.reduce((free, step) => free - step.ranks[part]! * step.cpusPerRank, cpus),
  );
}

/** Spreads the ranks evenly over the parts with most room. @returns their number by part; null if they do not fit */
export function placeStep(request: StepRequest, freeCpus: readonly number[]): number[] | null {
  const room = (part: number): number =>
    Math.min(request.maxRanksPerPart, Math.floor(freeCpus[part]! / request.cpusPerRank));
  if (request.layout) {
    const counts = freeCpus.map((_, part) => request.layout!.filter((each) => each === part).length);
    return counts.every((count, part) => count === 0 || count <= room(part)) ? counts : null;
  }
  const parts = request.candidates
    .filter((part) => room(part) > 0)
    .sort((a, b) => room(b) - room(a))
    .slice(0, request.maxParts);
  if (parts.length < request.minParts || parts.reduce((sum, part) => sum + room(part), 0) < request.ranks)
    return null;
  const ranks = freeCpus.map(() => 0);
  for (let [turn, left] = [0, request.ranks]; left > 0; turn++) {
    const part = parts[turn % parts.length]!;
    if (ranks[part]! === room(part)) continue;
    ranks[part]!++;
    left--;
  }
  return ranks;
}

export function signalStep({ jobs }: JobDeps, job: Job, step: Step, signal: number): void {
  step.signals = [...step.signals, { position: (step.signals.at(-1)?.position ?? 0) + 1, signal }].slice(
    -MAX_KEPT_SIGNALS,
  );
  jobs.table.saveLater(job);
  jobs.wake();
}

export function enforceStepLimits(deps: JobDeps, job: Job): void {
  for (const step of runningSteps(job)) {
    const overMs = elapsedMsOf(job) - (step.deadlineMs ?? Number.POSITIVE_INFINITY);
    const due = overMs > STEP_KILL_WAIT_MS ? SIGKILL : SIGTERM;
    if (overMs > 0 && !step.signals.some(({ signal }) => signal === due)) signalStep(deps, job, step, due);
  }
}
