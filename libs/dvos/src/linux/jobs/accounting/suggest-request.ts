/** Suggests a request from what the runs of a submission have used. */
import type { JobState, JobSuggestion } from '@drvs/contracts';

/** A shorter run says little about what the work needs. */
const MIN_SECONDS = 10;
const MEMORY_MARGIN = 1.25;
const MEMORY_STEP_MIB = 32;
const TIME_MARGIN = 1.5;
const TIME_STEP_SECONDS = 300;
/** A new request is suggested only if it is at most this share of the old one. */
const WORTHWHILE = 0.7;
/** Of a CPU. Helper threads take this much without needing a CPU of their own. */
const CPU_SLACK = 0.2;

export interface EndedRun {
  readonly state: JobState;
  readonly hasMemoryKills: boolean;
  readonly elapsedSeconds: number;
  /** In its busiest sample. */
  readonly peakCpus: number;
  readonly peakMemoryMiB: number;
}

export interface Reserved {
  readonly ranks: number;
  readonly parts: number;
  readonly cpus: number;
  readonly memoryMiB: number;
  readonly limitSeconds: number | undefined;
}

/** The most that the DRVM accepts for such a job. */
export interface Allowed {
  /** @param wantedMiB of each part. @returns that, or the most below it */
  memoryMiB(wantedMiB: number): number;
  readonly limitSeconds: number;
}

export const NO_SUGGESTION: JobSuggestion = { cpus: null, memoryMiB: null, timeLimitSeconds: null };

const roundUp = (value: number, step: number): number => Math.ceil(value / step) * step;

/** @param runs one, or those of an array. Only if all have completed is their need known. */
export function suggestRequest(
  runs: readonly EndedRun[],
  reserved: Reserved,
  allowed: Allowed,
): JobSuggestion {
  const { ranks, parts, cpus, memoryMiB, limitSeconds = Number.POSITIVE_INFINITY } = reserved;
  const higher = (value: number, asked: number): number | null => (value > asked ? value : null);
  // A run that has lost a process often waits for it, so its time says nothing.
  const lacksTime = runs.some(({ state, hasMemoryKills }) => state === 'TIMEOUT' && !hasMemoryKills);
  if (!runs.every(({ state }) => state === 'COMPLETED'))
    return {
      cpus: null,
      memoryMiB: runs.some(({ hasMemoryKills }) => hasMemoryKills)
        ? higher(allowed.memoryMiB(Math.ceil((2 * memoryMiB) / parts)), memoryMiB / parts)
        : null,
      timeLimitSeconds: lacksTime
        ? higher(Math.min(2 * limitSeconds, allowed.limitSeconds), limitSeconds)
        : null,
    };
  const most = (name: Exclude<keyof EndedRun, 'state' | 'hasMemoryKills'>): number =>
    runs.reduce((highest, run) => Math.max(highest, run[name]), 0);
  if (most('elapsedSeconds') < MIN_SECONDS) return NO_SUGGESTION;
  const lower = (need: number, asked: number): number | null => (need <= WORTHWHILE * asked ? need : null);
  return {
    // Ranks are the program's own choice, and the peak of each node is not recorded.
    cpus: ranks === 1 ? lower(Math.max(1, Math.ceil(most('peakCpus') - CPU_SLACK)), cpus) : null,
    memoryMiB:
      parts === 1
        ? lower(roundUp(MEMORY_MARGIN * most('peakMemoryMiB'), MEMORY_STEP_MIB) + MEMORY_STEP_MIB, memoryMiB)
        : null,
    timeLimitSeconds: lower(roundUp(TIME_MARGIN * most('elapsedSeconds'), TIME_STEP_SECONDS), limitSeconds),
  };
}
