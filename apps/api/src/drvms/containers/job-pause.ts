import { setTimeout as delay } from 'node:timers/promises';

/** A lease, so that a failure of the API cannot leave a queue paused. */
const LEASE_MS = 20_000;
const RENEW_EVERY_MS = 3_000;
/** Bridges the gap between the changes of one step, such as the growth of a slice and the moves into it. */
const AFTER_MS = 5_000;

/**
 * Keeps waiting jobs from starting during `work`, such as in the room that it makes for running ones.
 * @param pause its failure is ignored: a DRVM that does not respond starts no job, and a move checks its room itself
 */
export async function whileJobsPause<T>(
  pause: (durationMs: number) => Promise<unknown>,
  work: () => Promise<T>,
  afterMs = AFTER_MS,
): Promise<T> {
  const done = new AbortController();
  const renew = (durationMs: number): Promise<unknown> => pause(durationMs).catch(() => undefined);
  await renew(LEASE_MS);
  const renewing = (async () => {
    while (await delay(RENEW_EVERY_MS, true, { signal: done.signal }).catch(() => false))
      await renew(LEASE_MS);
  })();
  try {
    return await work();
  } finally {
    done.abort();
    await renewing;
    await renew(afterMs);
  }
}
