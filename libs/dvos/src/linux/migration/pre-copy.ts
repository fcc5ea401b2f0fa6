/** Copies the memory of a task while it runs, and again what it has written meanwhile for as long as that shrinks. */
import { randomUUID } from 'node:crypto';
import { DrvsError, type TaskProfile } from '@drvs/contracts';
import type { Attempt } from './attempt.js';

/** Less than this takes no longer to copy than a further round takes to start. */
const MIN_ROUND_BYTES = 16 * 1_048_576;
const MAX_ROUNDS = 5;

export class PreCopyFailed extends Error {}

/** Each round must halve the one before, so all of them take less room at the target than two whole copies. */
export const isWorthRepeating = (sent: readonly number[], dirtyBytes: number): boolean =>
  sent.length < MAX_ROUNDS && dirtyBytes >= MIN_ROUND_BYTES && 2 * dirtyBytes <= sent.at(-1)!;

/** @returns the bytes that each round has sent */
export async function preCopy(
  { source, target }: { source: number; target: number },
  attempt: Attempt,
  whole: TaskProfile,
): Promise<number[]> {
  const sent: number[] = [];
  try {
    for (let profile = whole; ;) {
      const parent = randomUUID();
      const copying = attempt.call(target, 'migration.preCopy', { source, parent, profile });
      const { bytes, dirtyBytes } = await attempt.watch([source, target], copying, parent);
      sent.push(bytes);
      if (!isWorthRepeating(sent, dirtyBytes)) return sent;
      profile = { ...whole, bytes: dirtyBytes, largeProcessBytes: [] };
    }
  } catch (cause) {
    throw new PreCopyFailed(DrvsError.from(cause).message, { cause });
  }
}
