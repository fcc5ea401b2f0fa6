/** How the steps of operations, and the work within a step, are retried and compensated. */
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { NodeJobOptions } from '../platform/background-jobs/node-jobs.js';
import { TRANSIENT_ERRORS } from '../platform/background-jobs/transient-errors.js';

export interface Clock {
  nowMs(): number;
  sleep(ms: number, signal: AbortSignal): Promise<void>;
}

export const MONOTONIC_CLOCK: Clock = {
  nowMs: () => performance.now(),
  sleep: (ms, signal) => delay(ms, undefined, { signal }),
};

export interface RetryPolicy {
  /** Before the second attempt. It doubles with each further one, up to `maxPauseMs` if that is given. */
  pauseMs: number;
  maxPauseMs?: number;
  /** By default, the transient errors. */
  isRetryable?(error: DrvsError): boolean;
  onRetry?(error: DrvsError, pauseMs: number): void;
  clock?: Clock;
}

/**
 * Repeats idempotent work while it fails with a retryable error and there is time for the pause.
 * @param attempt gets the time that is left
 * @throws the last attempt's error, or the signal's reason. If that attempt ran out of time sooner than the previous one
 * had failed, it says nothing about the cause, and the previous error is thrown.
 */
export async function retry<T>(
  {
    pauseMs,
    maxPauseMs = pauseMs,
    isRetryable = ({ code }) => TRANSIENT_ERRORS.has(code),
    onRetry,
    clock = MONOTONIC_CLOCK,
  }: RetryPolicy,
  { withinMs, signal }: Pick<NodeJobOptions, 'withinMs' | 'signal'>,
  attempt: (withinMs: number) => Promise<T>,
): Promise<T> {
  const endMs = clock.nowMs() + withinMs;
  let previous: { thrown: unknown; tookMs: number } | undefined;
  for (let pause = pauseMs; ; pause = Math.min(2 * pause, maxPauseMs)) {
    const begunMs = clock.nowMs();
    try {
      return await attempt(Math.max(1, Math.ceil(endMs - begunMs)));
    } catch (thrown) {
      signal.throwIfAborted();
      const error = DrvsError.from(thrown);
      if (!isRetryable(error)) throw thrown;
      const nowMs = clock.nowMs();
      if (nowMs >= endMs && previous && endMs - begunMs < previous.tookMs) throw previous.thrown;
      if (pause >= endMs - nowMs) throw thrown;
      previous = { thrown, tookMs: nowMs - begunMs };
      onRetry?.(error, pause);
      await clock.sleep(pause, signal).catch(() => signal.throwIfAborted());
    }
  }
}

/**
 * Compensates `work` if it fails or is cancelled, then throws its error. When `signal` aborts, nothing is compensated
 * here: the operation is resumed, or rolled back as a whole.
 * @param minCompensationMs the compensation gets this long even if the time of `options` is over
 */
export async function compensating<O extends NodeJobOptions, T>(
  options: O,
  minCompensationMs: number,
  work: () => Promise<T>,
  compensate: (options: O) => Promise<void>,
): Promise<T> {
  const deadline = new Deadline(options.withinMs);
  try {
    return await work();
  } catch (thrown) {
    const { signal, cancel } = options;
    signal.throwIfAborted();
    const error = DrvsError.from(cancel?.aborted ? cancel.reason : thrown);
    const leftMs = cancel?.aborted ? 0 : Math.ceil(deadline.remainingMs);
    await compensate({ ...options, cancel: undefined, withinMs: Math.max(minCompensationMs, leftMs) });
    throw error;
  }
}

/** The same options, with a signal that a cancellation aborts too. */
export const cancellable = <O extends NodeJobOptions>(options: O, cancel = options.cancel): O =>
  cancel ? { ...options, signal: AbortSignal.any([options.signal, cancel]) } : options;
