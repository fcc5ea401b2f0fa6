/** Reads a file with holes as GNU tar's sparse format 1.0 stores it: the map of its data, and then only that data. */
import { hash, randomUUID } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { type FileHandle, open, readlink, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { within } from '@drvs/drvmm-core/async';
import { readAt } from './directory.js';
import type { PoolShell } from './pool-shell.js';

const BLOCK_BYTES = 512;
/** Reading smaller holes takes less time than starting the probe. */
const MIN_HOLE_BYTES = 1_048_576;
/** Space from `fallocate` has blocks and no data, so a file of this size is always probed. */
const LARGE_BYTES = 256 * 1_048_576;
/** The probe waits for a write that is in progress. */
const PROBE_TIMEOUT_MS = 30_000;

/** @returns undefined if the file is best read whole */
export type OpenSparse = (file: FileHandle, stats: BigIntStats) => Promise<SparseFile | undefined>;

export class SparseFile {
  /** Of the map and the data. */
  readonly size: number;
  readonly mapHash: string;
  readonly #map: Buffer;
  /** The offset and the length of each range, in turn. */
  readonly #ranges: number[];
  /** The range in which the last read ended, and where its data is among the stored bytes. */
  #cursor: { index: number; at: number };

  constructor(
    private readonly file: FileHandle,
    map: string,
  ) {
    this.#ranges = map.trimEnd().split('\n').slice(1).map(Number);
    this.#map = Buffer.concat([Buffer.from(map)], Math.ceil(map.length / BLOCK_BYTES) * BLOCK_BYTES);
    this.#cursor = { index: 0, at: this.#map.length };
    this.size = this.#ranges.reduce((sum, value, index) => sum + (index % 2) * value, this.#map.length);
    this.mapHash = hash('sha256', map, 'base64url');
  }

  /** Each call continues at or after the previous one's end. What the file has lost meanwhile reads as zeros. */
  async read(offset: number, length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    const end = offset + length;
    if (offset < this.#map.length) this.#map.copy(bytes, 0, offset, end);
    for (let { index, at } = this.#cursor; at < end; at += this.#ranges[index + 1]!, index += 2) {
      this.#cursor = { index, at };
      const [from, to] = [Math.max(at, offset), Math.min(at + this.#ranges[index + 1]!, end)];
      if (from < to)
        bytes.set(await readAt(this.file, this.#ranges[index]! + from - at, to - from), from - offset);
    }
    return bytes;
  }
}

/** @param probePath gives the path of native/host/backup-probe.c's program */
export function sparseOpener(shell: PoolShell, probePath: () => Promise<string>): OpenSparse {
  let probe: Promise<string> | undefined;

  /** The shell returns only one short line, so the map goes through a temporary file. */
  async function mapOf(file: FileHandle, size: number): Promise<string> {
    probe ??= probePath();
    const path = join(tmpdir(), `drvs-map-${randomUUID()}`);
    await using output = await open(path, 'wx+', 0o600);
    await unlink(path);
    const own = `/proc/${await readlink('/proc/self')}/fd`;
    const args = [await probe, `${own}/${file.fd}`, String(size), `${own}/${output.fd}`];
    const result = await within(PROBE_TIMEOUT_MS, shell.run('"$1" data "$2" "$3" >"$4"', ...args));
    if (result?.code !== 0) throw new Error(result?.line ?? 'the probe did not respond');
    return await output.readFile('latin1');
  }

  return async (file, stats) => {
    const size = Number(stats.size);
    if (size < LARGE_BYTES && size - Number(stats.blocks) * BLOCK_BYTES < MIN_HOLE_BYTES) return undefined;
    try {
      const sparse = new SparseFile(file, await mapOf(file, size));
      return size - sparse.size >= MIN_HOLE_BYTES ? sparse : undefined;
    } catch (error) {
      console.error(`a backup reads the holes of a file: ${(error as Error).message}`);
      return undefined;
    }
  };
}
