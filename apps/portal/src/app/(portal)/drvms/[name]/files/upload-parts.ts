import type { Chosen } from './chosen-files';

/** The limits of `PUT files/tree`. */
const BATCH_BYTES = 1_048_576;
const BATCH_ENTRIES = 500;

/** One request: a batch of folders and small files, or with `path` one file. */
export interface UploadPart {
  path: string | null;
  body: Blob;
  /** Of the files in it. */
  bytes: number;
  entries: readonly Chosen[];
}

/** Small files travel in batches, so that a folder of thousands stays within the rate limit. */
export function* uploadParts(chosen: readonly Chosen[]): Generator<UploadPart> {
  const goesAlone = (file: File | null): file is File =>
    file !== null && (chosen.length === 1 || file.size > BATCH_BYTES);
  let batch: Chosen[] = [];
  let bytes = 0;
  for (const entry of chosen.filter(({ file }) => !goesAlone(file))) {
    batch.push(entry);
    // JSON needs up to six bytes for a character.
    bytes += (entry.file?.size ?? 0) + 6 * entry.path.length;
    if (bytes < BATCH_BYTES && batch.length < BATCH_ENTRIES) continue;
    yield batchOf(batch);
    [batch, bytes] = [[], 0];
  }
  if (batch.length > 0) yield batchOf(batch);
  for (const { path, file } of chosen)
    if (goesAlone(file)) yield { path, body: file, bytes: file.size, entries: [{ path, file }] };
}

export function batchOf(batch: readonly Chosen[]): UploadPart {
  const modifiedMs = Date.now();
  const entries = batch.map(({ path, file }) =>
    file
      ? { path, kind: 'file', mode: 0o644, modifiedMs, size: file.size, inline: true }
      : { path, kind: 'directory', mode: 0o755, modifiedMs },
  );
  const files = batch.flatMap(({ file }) => file ?? []);
  const bytes = files.reduce((sum, { size }) => sum + size, 0);
  return { path: null, body: batchBody(entries, files), bytes, entries: batch };
}

/** The body of `PUT files/tree`. */
export function batchBody(entries: readonly object[], files: readonly Blob[] = []): Blob {
  const header = new TextEncoder().encode(JSON.stringify({ entries }));
  const length = new DataView(new ArrayBuffer(4));
  length.setUint32(0, header.length);
  return new Blob([length, header, ...files]);
}
