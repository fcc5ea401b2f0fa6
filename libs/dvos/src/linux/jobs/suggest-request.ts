/** Suggests a request from what the runs of a submission have used. */
import type { JobState, JobSuggestion } from '@drvs/contracts';

/** Usage is sampled every second, so a shorter run says little about its peak. */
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

export const NO_SUGGESTION: JobSuggestion = { cpus: null, memoryMiB: null, timeLimitSeconds: null };

const roundUp = (value: number, step: number): number => Math.ceil(value / step) * step;

/** @param runs one, or those of an array. Only if all have completed is their need known. */
export function suggestRequest(runs: readonly EndedRun[], reserved: Reserved): JobSuggestion {
  const { ranks, parts, cpus, memoryMiB, limitSeconds = Number.POSITIVE_INFINITY } = reserved;
  const has = (wanted: JobState): boolean => runs.some(({ state }) => state === wanted);
  if (!runs.every(({ state }) => state === 'COMPLETED'))
    return {
      cpus: null,
      memoryMiB: has('OUT_OF_MEMORY') ? Math.ceil((2 * memoryMiB) / parts) : null,
      timeLimitSeconds: has('TIMEOUT') && Number.isFinite(limitSeconds) ? 2 * limitSeconds : null,
    };
  const most = (name: Exclude<keyof EndedRun, 'state'>): number =>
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
