import { setTimeout as sleep } from 'node:timers/promises';
import pTimeout from 'p-timeout';

/** A time limit on the monotonic clock, so that a change of the host's date does not move it. */
export class Deadline {
  readonly #atMs: number;

  constructor(timeoutMs: number) {
    this.#atMs = performance.now() + timeoutMs;
  }

  get remainingMs(): number {
    return Math.max(0, this.#atMs - performance.now());
  }

  get hasPassed(): boolean {
    return performance.now() >= this.#atMs;
  }
}

/** A long wait must not take the CPU from what it waits for, so its interval grows to 2 % of the time so far, up to 250 ms. */
export const pollIntervalMs = (leastMs: number, waitedMs: number): number =>
  Math.max(leastMs, Math.min(250, waitedMs / 50));

export interface PollOptions {
  readonly timeoutMs: number;
  readonly intervalMs: number;
  readonly signal?: AbortSignal;
}

/**
 * Calls `check` until it returns something other than `false`, `null` or `undefined`. The last call starts after the
 * deadline, so a process that was itself stalled does not report a timeout for a condition that is met.
 * @returns that value; undefined after the timeout
 * @throws what `check` throws, or the signal's reason
 */
export async function poll<T>(
  check: () => T | false | null | undefined | Promise<T | false | null | undefined>,
  { timeoutMs, intervalMs, signal }: PollOptions,
): Promise<T | undefined> {
  const [deadline, begunMs] = [new Deadline(timeoutMs), performance.now()];
  for (;;) {
    signal?.throwIfAborted();
    const isLast = deadline.hasPassed;
    const value = await check();
    if (value !== false && value !== null && value !== undefined) return value;
    if (isLast) return undefined;
    const pauseMs = pollIntervalMs(intervalMs, performance.now() - begunMs);
    await sleep(Math.min(pauseMs, deadline.remainingMs), undefined, { signal }).catch(() => undefined);
  }
}

/** @returns undefined if `work` takes longer; it then continues, and its failure is dropped */
export const within = <T>(timeoutMs: number, work: Promise<T>): Promise<T | undefined> =>
  pTimeout(work, { milliseconds: Math.max(1, timeoutMs), message: false });

/** @throws the signal's reason once it aborts; `work` then continues, and its failure is dropped */
export const unlessAborted = <T>(work: Promise<T>, signal: AbortSignal): Promise<T> =>
  pTimeout(work, { milliseconds: Number.POSITIVE_INFINITY, signal });
