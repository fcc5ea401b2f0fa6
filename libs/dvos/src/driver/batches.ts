/** Divides work on thousands of jobs or tasks, so that the sessions on the same event loop do not wait for all of it. */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** About 10 ms of work on jobs. */
export const BATCH_SIZE = 1_000;
/** No further step begins after this time in one turn. */
const TURN_MS = 10;

/** Work that may be interrupted wherever it yields. */
export type Steps<T> = Generator<void, T>;

let lastTurn = Promise.resolve();

/** Resolves in a turn of the event loop that no other caller gets, so that concurrent work does not add up to one stall. */
export function ownTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => nextTurn());
  return lastTurn;
}

/**
 * Calls `work` for each batch of the items. The first call is synchronous, and only further batches take further turns of the event loop.
 * @param signal no further batch follows its abort
 */
export async function forEachBatch<T>(
  items: readonly T[],
  work: (batch: T[]) => void,
  signal?: AbortSignal,
): Promise<void> {
  let untilMs = performance.now() + TURN_MS;
  for (let at = 0; at < items.length && !signal?.aborted; at += BATCH_SIZE) {
    work(items.slice(at, at + BATCH_SIZE));
    if (items.length <= BATCH_SIZE || performance.now() < untilMs) continue;
    await ownTurn();
    untilMs = performance.now() + TURN_MS;
  }
}

export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

/** Spreads the steps over later turns of the event loop. @returns undefined if `isWanted` is false at the start of one */
export async function inTurns<T>(steps: Steps<T>, isWanted: () => boolean): Promise<T | undefined> {
  for (;;) {
    await ownTurn();
    if (!isWanted()) return undefined;
    const untilMs = performance.now() + TURN_MS;
    do {
      const { done, value } = steps.next();
      if (done) return value;
    } while (performance.now() < untilMs);
  }
}
