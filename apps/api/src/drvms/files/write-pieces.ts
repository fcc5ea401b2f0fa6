import { PIECE_BYTES } from './file-pieces.js';

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The client, the API and the node can then work at the same time. */
export const WRITES_AT_ONCE = 4;

/** Uploads `source`. It resolves only if every piece was acknowledged, and no write is in progress when it settles. */
export async function writePieces(
  source: Chunks,
  write: (body: Uint8Array, offset: number) => Promise<unknown>,
  window = WRITES_AT_ONCE,
): Promise<void> {
  const writes: Promise<unknown>[] = [];
  let offset = 0;
  try {
    for await (const body of inPieces(source)) {
      const written = write(body, offset);
      // Its error is thrown in its turn.
      written.catch(() => {});
      // The first piece creates the file.
      if (writes.push(written) >= window || offset === 0) await writes.shift();
      offset += body.length;
    }
    await Promise.all(writes);
  } finally {
    await Promise.allSettled(writes);
  }
}

/** Bytes as they come, gathered to pieces of PIECE_BYTES; one empty piece when there are none. */
async function* inPieces(source: Chunks): AsyncGenerator<Uint8Array> {
  let gathered: Uint8Array[] = [];
  let bytes = 0;
  let isEmpty = true;
  for await (let chunk of source) {
    while (bytes + chunk.length >= PIECE_BYTES) {
      const room = PIECE_BYTES - bytes;
      yield Buffer.concat([...gathered, chunk.subarray(0, room)]);
      isEmpty = false;
      chunk = chunk.subarray(room);
      gathered = [];
      bytes = 0;
    }
    if (chunk.length === 0) continue;
    gathered.push(chunk);
    bytes += chunk.length;
  }
  if (bytes > 0 || isEmpty) yield Buffer.concat(gathered);
}
