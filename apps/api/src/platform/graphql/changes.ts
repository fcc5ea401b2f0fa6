import { setTimeout as delay } from 'node:timers/promises';

/** A live picture is sent at most this often, and only when it has changed. */
const PICTURE_EVERY_MS = 1_000;

/** Yields what `read` returns: at once, and then whenever it changes. */
export async function* changes<T>(read: () => Promise<T>, signal: AbortSignal): AsyncGenerator<T> {
  for (let last = ''; !signal.aborted;) {
    const picture = await read();
    const now = JSON.stringify(picture);
    if (now !== last) yield picture;
    last = now;
    await delay(PICTURE_EVERY_MS, undefined, { signal });
  }
}
