/** The steps of a job. `srun` starts their processes itself; the primary shares out the job's CPUs and GPUs, and passes signals. */
import { SIGKILL, SIGTERM } from '../../../processes/signals.js';
import type { JobDeps } from '../job-deps.js';
import { elapsedMsOf, type Job, type Step } from '../records/job-record.js';

/** The names of steps that start ranks themselves. */
export const MPI_LAUNCHER = /^(mpi(run|exec)|hydra_|orted|prted)/;
const MAX_KEPT_SIGNALS = 16;
const STEP_KILL_WAIT_MS = 30_000;

export interface StepRequest {
  ranks: number;
  cpusPerRank: number;
  /** It has not limited itself to `cpusPerRank`. */
  usesAllCpus: boolean;
  /** It needs parts on which no other step holds CPUs, and then holds them all. */
  isWhole?: boolean;
  /** With neither, it shares all of the job's GPUs. */
  gpusPerPart?: number;
  gpusPerRank?: number;
  /** With neither, it holds none of the job's memory. */
  memoryMiB?: number;
  memoryPerCpuMiB?: number;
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

/** The CPUs that a step may use on a part of its job. */
export function cpusOfStep(job: Job, { ranks, cpusPerRank, threads }: Step, part: number): number {
  const { cpus } = job.run!.parts[part]!;
  return ranks[part] && (threads ? cpus : Math.min(cpus, ranks[part] * cpusPerRank));
}

/** The memory that a step has asked for on a part of its job. @returns undefined if only the job's limit applies */
export function memoryLimitOfStep(job: Job, step: Step, part: number): number | undefined {
  const limitMiB = step.memoryMiB || (step.memoryPerCpuMiB ?? 0) * cpusOfStep(job, step, part);
  return limitMiB > 0 && limitMiB < job.run!.parts[part]!.memoryMiB ? limitMiB : undefined;
}

/** The lowest that no running step has. */
export function freeMemoryTag(job: Job): number {
  const taken = new Set(runningSteps(job).map(({ memoryTag }) => memoryTag));
  let tag = 1;
  while (taken.has(tag)) tag++;
  return tag;
}

/** The step with the highest exit code, or else the highest signal. */
export const worstStepOf = ({ run }: Job): Step | undefined =>
  run?.steps
    .filter(({ number, exit }) => number !== undefined && exit)
    .sort((a, b) => b.exit!.code - a.exit!.code || b.exit!.signal - a.exit!.signal)[0];

/** What a part of the job has for a step. */
export interface StepRoom {
  readonly cpus: number;
  readonly memoryMiB: number;
  /** Another step holds CPUs there. */
  readonly isHeld: boolean;
  /** How many steps run there. */
  readonly steps: number;
  /** Their numbers, those that fewest steps use first. */
  readonly gpus: readonly number[];
}

/** By part. A step that overlaps may also have what others hold. */
export function roomsOf(job: Job, isOverlapping: boolean): StepRoom[] {
  const running = runningSteps(job);
  const holders = isOverlapping ? [] : running.filter((step) => !step.isOverlapping);
  return job.run!.parts.map(({ cpus, memoryMiB, gpus }, part) => {
    const usersOf = (gpu: number, steps: Step[]): number =>
      steps.filter((step) => step.gpus?.[part]?.includes(gpu)).length;
    const heldMiB = (step: Step): number =>
      step.ranks[part]! &&
      (step.memoryMiB ?? (step.memoryPerCpuMiB ?? 0) * step.ranks[part]! * step.cpusPerRank);
    const heldCpus = (step: Step): number =>
      step.ranks[part]! && (step.isWhole ? cpus : step.ranks[part]! * step.cpusPerRank);
    return {
      isHeld: holders.some((step) => step.ranks[part]! > 0),
      memoryMiB: holders.reduce((free, step) => free - heldMiB(step), memoryMiB),
      steps: running.filter((step) => step.ranks[part]! > 0).length,
      cpus: holders.reduce((free, step) => free - heldCpus(step), cpus),
      gpus: Array.from({ length: gpus }, (_, gpu) => gpu)
        .filter((gpu) => usersOf(gpu, holders) === 0)
        .sort((a, b) => usersOf(a, running) - usersOf(b, running)),
    };
  });
}

/** What a step gets of the rooms in which `placeStep` has put its ranks. */
export function allotmentOf(
  { cpusPerRank, usesAllCpus, isWhole, gpusPerPart, gpusPerRank, memoryMiB, memoryPerCpuMiB }: StepRequest,
  rooms: readonly StepRoom[],
  ranks: number[],
): Pick<
  Step,
  'ranks' | 'cpusPerRank' | 'threads' | 'isWhole' | 'gpus' | 'gpusPerRank' | 'memoryMiB' | 'memoryPerCpuMiB'
> {
  const threadsOn = ({ cpus }: StepRoom, part: number): number =>
    Math.max(cpusPerRank, Math.floor(cpus / (ranks[part] || 1)));
  const gpusOn = ({ gpus }: StepRoom, part: number): number[] =>
    gpus.slice(0, ranks[part] && (gpusPerPart ?? gpusPerRank! * ranks[part]));
  return {
    ranks,
    cpusPerRank,
    threads: usesAllCpus ? rooms.map(threadsOn) : undefined,
    isWhole: isWhole || undefined,
    gpus: (gpusPerPart ?? gpusPerRank) === undefined ? undefined : rooms.map(gpusOn),
    gpusPerRank,
    memoryMiB,
    memoryPerCpuMiB,
  };
}

/** Spreads the ranks evenly over the parts with most room, and then with fewest steps. @returns their number by part; null if they do not fit */
export function placeStep(request: StepRequest, rooms: readonly StepRoom[]): number[] | null {
  const {
    maxRanksPerPart,
    cpusPerRank,
    gpusPerPart = 0,
    gpusPerRank,
    memoryMiB = 0,
    memoryPerCpuMiB,
  } = request;
  const room = (part: number): number => {
    const { cpus: freeCpus, memoryMiB: freeMiB, gpus, isHeld } = rooms[part]!;
    if (gpus.length < gpusPerPart || freeMiB < memoryMiB || (request.isWhole && isHeld)) return 0;
    const cpus = memoryPerCpuMiB ? Math.min(freeCpus, freeMiB / memoryPerCpuMiB) : freeCpus;
    return Math.floor(
      Math.min(maxRanksPerPart, cpus / cpusPerRank, gpusPerRank ? gpus.length / gpusPerRank : cpus),
    );
  };
  if (request.layout) {
    const counts = rooms.map((_, part) => request.layout!.filter((each) => each === part).length);
    return counts.every((count, part) => count === 0 || count <= room(part)) ? counts : null;
  }
  const parts = request.candidates
    .filter((part) => room(part) > 0)
    .sort((a, b) => room(b) - room(a) || rooms[a]!.steps - rooms[b]!.steps)
    .slice(0, request.maxParts);
  if (parts.length < request.minParts || parts.reduce((sum, part) => sum + room(part), 0) < request.ranks)
    return null;
  const ranks = rooms.map(() => 0);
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
