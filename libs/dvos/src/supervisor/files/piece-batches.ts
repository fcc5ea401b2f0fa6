/**
 * The pieces of an upload that wait for their file share one turn and one open. Finding and opening the file takes as long
 * as writing a piece, and NFS flushes it at every close.
 */
import type { FileHandle } from 'node:fs/promises';
import { writeAt } from './directory.js';

type Written = Promise<{ size: number }>;
/** Writes the pieces that have arrived so far. Later ones begin the next batch. */
export type WriteBatch = (file: FileHandle) => Promise<void>;

const batches = new Map<string, { pieces: Map<number, Uint8Array>; written: Written }>();

/**
 * @param key names the file and its writer
 * @param open opens the file and calls `write`. It runs only for the first piece of a batch, whose result the others share.
 */
export function writeInBatch(
  key: string,
  offset: number,
  bytes: Uint8Array,
  open: (write: WriteBatch) => Written,
): Written {
  const waiting = batches.get(key);
  waiting?.pieces.set(offset, bytes);
  if (waiting) return waiting.written;
  const pieces = new Map([[offset, bytes]]);
  const closeBatch = (): unknown => batches.get(key)?.pieces === pieces && batches.delete(key);
  const written = open(async (file) => {
    closeBatch();
    for (const piece of pieces) await writeAt(file, ...piece);
  }).finally(closeBatch);
  batches.set(key, { pieces, written });
  return written;
}
