import { setTimeout as delay } from 'node:timers/promises';

/** A live picture is sent at most this often, and only when it has changed. */
const PICTURE_EVERY_MS = 1_000;

/** What `look` sees, at once and then whenever it is another picture than before. */
export async function* changes<T>(look: () => Promise<T>, signal: AbortSignal): AsyncGenerator<T> {
  for (let last = ''; !signal.aborted; ) {
    const picture = await look();
    const now = JSON.stringify(picture);
    if (now !== last) yield picture;
    last = now;
    await delay(PICTURE_EVERY_MS, undefined, { signal });
  }
}
