import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { OK } from '../../abi/statuses.js';
import type { ExtentStore } from '../extents/extent-store.js';
import type { ContentStore } from '../vfs/store.js';

/** Overwritten data is saved in blocks of this size. */
const BLOCK_BYTES = 256 * 1024;
/** All guests of the node wait while a truncated tail is saved. Beyond this the export fails instead. */
const MAX_SAVED_AT_ONCE_BYTES = 256 * 1_048_576;

/**
 * The data of files as it was at one instant, by copy-before-write: it stands between VFS and its store, and saves a block
 * to an unlinked host file before the block changes. Unlike a snapshot it takes nothing of the DRVM's disk and leaves no
 * trace in the journal or on replicas. When saving fails the export fails, never the guest's write.
 */
export class FrozenData implements ContentStore {
  /** By content and block, where the block is in the spill file. */
  readonly #saved = new Map<number, Map<number, number>>();
  /** Contents whose files were removed or emptied before they were read. */
  readonly #discarded = new Set<number>();
  #spill: number | null = null;
  #spillBytes = 0;
  /** Why the frozen data is no longer complete. */
  failure: string | null = null;

  /** @param sizes of the contents that are yet to be read */
  constructor(
    private readonly store: ExtentStore,
    private readonly sizes: Map<number, number>,
    private readonly folder: string,
  ) {}

  read(content: number, position: number, target: Uint8Array): number {
    return this.store.read(content, position, target);
  }

  write(content: number, position: number, bytes: Uint8Array): number {
    this.#save(content, position, position + bytes.length);
    return this.store.write(content, position, bytes);
  }

  truncate(content: number, size: number): number {
    this.#save(content, size, Number.POSITIVE_INFINITY);
    return this.store.truncate(content, size);
  }

  discard(content: number): void {
    if (this.sizes.has(content)) this.#discarded.add(content);
    else this.store.discard(content);
  }

  /** @returns OK or a negative status */
  readFrozen(content: number, position: number, target: Uint8Array): number {
    const saved = this.#saved.get(content);
    if (saved === undefined) return this.store.read(content, position, target);
    for (let done = 0; done < target.length;) {
      const at = position + done;
      const part = target.subarray(done, done + BLOCK_BYTES - (at % BLOCK_BYTES));
      const place = saved.get(Math.floor(at / BLOCK_BYTES));
      if (place === undefined) {
        const status = this.store.read(content, at, part);
        if (status !== OK) return status;
      } else readSync(this.#spill!, part, 0, part.length, place + (at % BLOCK_BYTES));
      done += part.length;
    }
    return OK;
  }

  /** The content has been read. */
  release(content: number): void {
    this.sizes.delete(content);
    this.#saved.delete(content);
    if (this.#discarded.delete(content)) this.store.discard(content);
  }

  close(): void {
    for (const content of this.sizes.keys()) this.release(content);
    if (this.#spill !== null) closeSync(this.#spill);
    this.#spill = null;
  }

  #save(content: number, from: number, to: number): void {
    const size = this.sizes.get(content) ?? 0;
    const end = Math.min(to, size);
    if (from >= end) return;
    const saved = this.#saved.getOrInsert(content, new Map());
    try {
      if (end - from > MAX_SAVED_AT_ONCE_BYTES) throw new Error('a large file was truncated');
      for (let block = Math.floor(from / BLOCK_BYTES); block * BLOCK_BYTES < end; block++) {
        if (saved.has(block)) continue;
        if (this.store.isRemote(content, block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES))
          throw new Error('a file with extents on other slices was truncated');
        const bytes = Buffer.allocUnsafe(Math.min(BLOCK_BYTES, size - block * BLOCK_BYTES));
        if (this.store.read(content, block * BLOCK_BYTES, bytes) !== OK) throw new Error('a file is damaged');
        saved.set(block, this.#append(bytes));
      }
    } catch (error) {
      this.failure = (error as Error).message;
      this.close();
    }
  }

  /** @returns where the bytes are in the spill file */
  #append(bytes: Buffer): number {
    if (this.#spill === null) {
      const path = join(this.folder, `export-${randomUUID()}`);
      this.#spill = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
    }
    writeFileSync(this.#spill, bytes);
    this.#spillBytes += bytes.length;
    return this.#spillBytes - bytes.length;
  }
}
