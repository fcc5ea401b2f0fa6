import { readSync, writeFileSync } from 'node:fs';

const CHUNK_BYTES = 256 * 1024;

export interface Extent {
  offset: number;
  size: number;
}

/** The contents of all files, one after another in one host file. No name from an archive ever reaches the host. */
export class Spool {
  #end = 0;

  /** @param fd an empty file, open for reading and writing */
  constructor(private readonly fd: number) {}

  async append(chunks: AsyncIterable<Uint8Array>): Promise<Extent> {
    const offset = this.#end;
    for await (const chunk of chunks) {
      writeFileSync(this.fd, chunk);
      this.#end += chunk.length;
    }
    return { offset, size: this.#end - offset };
  }

  /** At most `length` bytes. */
  read({ offset, size }: Extent, length: number, from = 0): Buffer {
    const bytes = Buffer.allocUnsafe(Math.min(length, size - from));
    return bytes.subarray(0, readSync(this.fd, bytes, 0, bytes.length, offset + from));
  }

  *chunks(extent: Extent): Generator<Buffer> {
    for (let from = 0; from < extent.size; from += CHUNK_BYTES) yield this.read(extent, CHUNK_BYTES, from);
  }
}
