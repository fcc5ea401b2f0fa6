import { hash } from 'node:crypto';
import { closeSync, existsSync, ftruncateSync, mkdirSync, openSync, rmSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDiskFull, nodeDiskFull } from '@drvs/contracts';
import { hostFiles } from '../vfs/host-files.js';
import { HOST_MARGIN_BYTES } from '../vfs/host-store.js';
import { BLOCK_BYTES, DIGEST_BYTES } from './folder-copy.js';

/** Host files kept open while they are written. */
const MEASURE_EVERY_BYTES = 8 * 2 ** 20;
const MAX_OPEN_FILES = 64;
/** Threads of the host that syncing may keep busy: libuv has four. */
const SYNCS_AT_ONCE = 3;
const HOLE = Buffer.alloc(BLOCK_BYTES);

/** The folder of a primary that is on its way here. Writes are synchronous, so that they keep the order of their calls. */
export class IncomingFolder {
  /** Least recently used first. */
  readonly #open = new Map<string, number>();
  #isClosed = false;
  #unsynced = new Set<string>();
  /** Folders with new names. */
  #newIn = new Set<string>(['']);
  /** What may be written before the free space is measured again. */
  #roomBytes = 0;

  /**
   * @param path an empty folder
   * @param former an earlier copy, from which blocks that are still right are taken. It is only read.
   */
  constructor(
    readonly path: string,
    private readonly former: string | null = null,
  ) {}

  get hasFormer(): boolean {
    return this.former !== null;
  }

  /** The file is that long now. @returns which of these blocks have to be sent (SwitchoverMethods). */
  async offer(path: string, size: number, offset: number, digests: Uint8Array): Promise<number[]> {
    ftruncateSync(this.#file(path), size);
    const missing: number[] = [];
    // What cannot be read there is sent.
    await using file =
      this.former === null ? null : await open(join(this.former, path), 'r').catch(() => null);
    for (let i = 0; i * DIGEST_BYTES < digests.length; i++) {
      const at = offset + i * BLOCK_BYTES;
      const block = Buffer.alloc(Math.min(BLOCK_BYTES, size - at));
      await file?.read(block, 0, block.length, at).catch(() => null);
      const digest = digests.subarray(i * DIGEST_BYTES, (i + 1) * DIGEST_BYTES);
      if (!hash('sha256', block, 'buffer').equals(digest)) missing.push(i);
      else if (!block.equals(HOLE)) this.part(path, at, block);
    }
    return missing;
  }

  part(path: string, offset: number, bytes: Uint8Array): void {
    this.#claim(bytes.length);
    try {
      const file = this.#file(path);
      for (let done = 0; done < bytes.length;)
        done += writeSync(file, bytes, done, bytes.length - done, offset + done);
    } catch (error) {
      throw isDiskFull(error) ? nodeDiskFull(error) : error;
    }
  }

  /** A copy leaves the host as much free space as a primary does, which could write nothing below that. */
  #claim(bytes: number): void {
    if (bytes > this.#roomBytes)
      this.#roomBytes = Math.min(MEASURE_EVERY_BYTES + bytes, hostFiles.free(this.path) - HOST_MARGIN_BYTES);
    if (bytes > this.#roomBytes) throw nodeDiskFull();
    this.#roomBytes -= bytes;
  }

  cut(path: string, size: number): void {
    ftruncateSync(this.#file(path), size);
  }

  removed(path: string): void {
    const file = this.#open.get(path);
    if (file !== undefined) closeSync(file);
    this.#open.delete(path);
    this.#unsynced.delete(path);
    rmSync(join(this.path, path), { force: true });
  }

  /** All that has come, names too, is on the disk when this returns. */
  async sync(): Promise<void> {
    const paths = [...this.#unsynced, ...this.#newIn];
    this.#unsynced = new Set();
    this.#newIn = new Set();
    for (let first = 0; first < paths.length; first += SYNCS_AT_ONCE) {
      await Promise.all(
        paths.slice(first, first + SYNCS_AT_ONCE).map((path) => makeDurable(join(this.path, path))),
      );
    }
  }

  /** Lets go of the files. */
  close(): void {
    this.#isClosed = true;
    for (const file of this.#open.values()) closeSync(file);
    this.#open.clear();
  }

  #file(path: string): number {
    if (this.#isClosed) throw new Error('the copy was cancelled');
    this.#unsynced.add(path);
    const known = this.#open.get(path);
    if (known !== undefined) {
      this.#open.delete(path);
      this.#open.set(path, known);
      return known;
    }
    if (this.#open.size >= MAX_OPEN_FILES) {
      const [oldest, file] = this.#open.entries().next().value!;
      closeSync(file);
      this.#open.delete(oldest);
    }
    const full = join(this.path, path);
    const isNew = !existsSync(full);
    if (isNew) {
      mkdirSync(dirname(full), { recursive: true, mode: 0o700 });
      for (let folder = dirname(path); folder !== '.'; folder = dirname(folder)) this.#newIn.add(folder);
    }
    const file = openSync(full, isNew ? 'w+' : 'r+', 0o600);
    this.#open.set(path, file);
    return file;
  }
}

/** What was removed meanwhile need not be durable. */
async function makeDurable(path: string): Promise<void> {
  try {
    const file = await open(path, 'r');
    await file.sync().finally(() => file.close());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
