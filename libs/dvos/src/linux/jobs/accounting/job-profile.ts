/**
 * A run's CPU and memory over its elapsed time. The history keeps thousands of runs in memory, so a point is two bytes:
 * the mean CPU and the peak memory, each as a share of the request. When the points run out, neighbours merge.
 */
import type { JobReport } from '@drvs/contracts';
import type { Run } from '../records/job-record.js';

const FIRST_STEP_MS = 2_000;
const MAX_POINTS = 120;
const MAX_MOVES = 20;
/** The value of a byte for all of the request. */
const WHOLE = 200;
/** No primary has measured this step. */
const UNKNOWN = 255;
/** A run's record is stored at least this often, so a failover leaves only a short gap. */
const STORE_EVERY_MS = 15 * 60_000;

interface Use {
  readonly cpus: number;
  readonly memoryMiB: number;
}

/** By run: its step in progress. */
const steps = new WeakMap<Run, { beganMs: number; lastMs: number; cpuMs: number; peakMiB: number }>();

/** @param reserved by the whole job. @returns whether the run should be stored */
export function recordUse(run: Run, elapsedMs: number, used: Use, reserved: Use): boolean {
  const step = steps.get(run) ?? { beganMs: elapsedMs, lastMs: elapsedMs, cpuMs: 0, peakMiB: 0 };
  const sinceMs = Math.max(0, elapsedMs - step.lastMs);
  const isDue = Math.floor(elapsedMs / STORE_EVERY_MS) > Math.floor(step.lastMs / STORE_EVERY_MS);
  step.lastMs += sinceMs;
  step.cpuMs += used.cpus * sinceMs;
  step.peakMiB = Math.max(step.peakMiB, used.memoryMiB);
  run.usedMiBSeconds = Math.round((run.usedMiBSeconds ?? 0) * 1_000 + used.memoryMiB * sinceMs) / 1_000;
  const stepMs = run.profile?.stepMs ?? FIRST_STEP_MS;
  const isOver = Math.floor(step.lastMs / stepMs) > Math.floor(step.beganMs / stepMs);
  if (isOver) {
    const cpus = step.cpuMs / (step.lastMs - step.beganMs);
    append(run, step, [byteOf(cpus / reserved.cpus), byteOf(step.peakMiB / reserved.memoryMiB)]);
  }
  steps.set(run, isOver ? { beganMs: step.lastMs, lastMs: step.lastMs, cpuMs: 0, peakMiB: 0 } : step);
  return isDue;
}

const byteOf = (share: number): number => Math.min(UNKNOWN - 1, Math.max(0, Math.round(share * WHOLE) || 0));

type Point = readonly [cpu: number, memory: number];

function pointsOf({ profile }: Run): Point[] {
  const bytes = Buffer.from(profile?.points ?? '', 'base64');
  return Array.from({ length: bytes.length / 2 }, (_, at) => [bytes[2 * at]!, bytes[2 * at + 1]!]);
}

function append(run: Run, { beganMs, lastMs }: { beganMs: number; lastMs: number }, point: Point): void {
  let [points, stepMs] = [pointsOf(run), run.profile?.stepMs ?? FIRST_STEP_MS];
  const fill = (untilMs: number, value: Point): void => {
    while (points.length < Math.floor(untilMs / stepMs)) {
      if (points.length < MAX_POINTS) points.push(value);
      else [points, stepMs] = [halved(points), 2 * stepMs];
    }
  };
  fill(beganMs, [UNKNOWN, UNKNOWN]);
  fill(lastMs, point);
  run.profile = { stepMs, points: Buffer.from(points.flat()).toString('base64') };
}

function halved(points: readonly Point[]): Point[] {
  return Array.from({ length: points.length / 2 }, (_, at) => {
    const [one, other] = [points[2 * at]!, points[2 * at + 1]!];
    if (one[0] === UNKNOWN || other[0] === UNKNOWN) return one[0] === UNKNOWN ? other : one;
    return [Math.round((one[0] + other[0]) / 2), Math.max(one[1], other[1])];
  });
}

/** @param to undefined if the job is saved */
export function recordMove(run: Run, atMs: number, from: string, to?: string): void {
  run.moves = [...(run.moves ?? []), { atMs, from, to }].slice(-MAX_MOVES);
}

export function samplesOf(run: Run | undefined, reserved: Use): Pick<JobReport, 'stepSeconds' | 'samples'> {
  const amount = (byte: number, whole: number): number | null =>
    byte === UNKNOWN ? null : (byte * whole) / WHOLE;
  return {
    stepSeconds: (run?.profile?.stepMs ?? FIRST_STEP_MS) / 1_000,
    samples: (run ? pointsOf(run) : []).map(([cpu, memory]) => ({
      cpus: amount(cpu, reserved.cpus),
      memoryMiB: amount(memory, reserved.memoryMiB),
    })),
  };
}
