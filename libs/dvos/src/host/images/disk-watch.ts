import { statfs } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError } from '@drvs/contracts';
import { startChild } from './child.js';
import { tooLarge } from './converter/budget.js';

const CHECK_EVERY_MS = 1_000;
/** Left for the agent and the DRVMs. */
const MIN_FREE_BYTES = 512 * 2 ** 20;

/** @throws DrvsError InsufficientResources */
export async function requireFreeDisk(folder: string): Promise<void> {
  const { bavail, bsize } = await statfs(folder);
  if (bavail * bsize >= MIN_FREE_BYTES) return;
  throw new DrvsError('InsufficientResources', "the node's disk is nearly full", {
    hint: 'Work on an image needs up to four times its size there. Ask a supra-administrator to free space.',
  });
}

/** Runs `work`, and aborts it when `check` throws. */
export async function watched<T>(
  outer: AbortSignal,
  check: () => Promise<void>,
  work: (signal: AbortSignal) => Promise<T>,
  everyMs = CHECK_EVERY_MS,
): Promise<T> {
  const stop = new AbortController();
  const signal = AbortSignal.any([outer, stop.signal]);
  const watching = (async () => {
    for (;;) {
      await sleep(everyMs, undefined, { signal });
      await check();
    }
  })().catch((error: unknown) => stop.abort(error));
  try {
    return await work(signal);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    stop.abort();
    await watching;
  }
}

/** @throws DrvsError PayloadTooLarge */
export async function requireWithin(folder: string, maxBytes: number): Promise<void> {
  // It also fails over files that vanish meanwhile, and still prints the total.
  const output = await text(startChild('du', ['-sx', '--block-size=1', folder]).process.stdout!);
  if (Number.parseInt(output, 10) > maxBytes) throw tooLarge(maxBytes);
}
