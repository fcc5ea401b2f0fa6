import { hash } from 'node:crypto';
import type { Stats } from 'node:fs';
import { type FileHandle, open, readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Checksums } from '../vfs/checksums.js';
import type { FileChanges } from '../vfs/host-store.js';

/** Bytes of a file that are read, sent and noted as changed together. */
export const BLOCK_BYTES = 64 * 1024;
/** Of a block's SHA-256. */
export const DIGEST_BYTES = 32;
/** Blocks sent as one part where they follow one another. */
const PART_BLOCKS = 8;
/** Blocks offered at once, and files of which some are offered at the same time. */
const OFFER_BLOCKS = 16;
const MAX_OFFERS_IN_FLIGHT = 8;

/** The files of a suspended DRVM's image. */
export const IMAGE_PATH = /^image\/(manifest\.json|state|memory\.\d{1,4}|program\.[0-9a-f]{64})$/;

/** Where the copy goes. Calls keep their order; each waits only while too much is in progress. */
export interface CopyTarget {
  /** Asks which blocks of a file it has not got, by their digests (SwitchoverMethods). */
  offer(path: string, size: number, offset: number, digests: Uint8Array): Promise<readonly number[]>;
  part(path: string, offset: number, bytes: Uint8Array): Promise<void>;
  cut(path: string, size: number): Promise<void>;
  removed(path: string): Promise<void>;
}

interface Copied {
  /** Of the host: another file of the same name has another, also where the host gives inode numbers again. */
  identity: string;
  /** Bytes from the beginning that the target has, but for `blocks`. */
  size: number;
  readonly blocks: Set<number>;
  isCut: boolean;
}

/**
 * Copies what a primary keeps in its folder, in rounds, while it is in use: first all, then what has changed since the
 * round before. Files of data change anywhere (the store says where); all others only grow, or are replaced by a new one
 * of the same name. What changes while it is read is noted again, so the last round, for which everything stands
 * still, leaves the target with the same bytes.
 *
 * A target that has files of an earlier time is offered each file first, by the digests of its blocks, and is sent those
 * that differ: what it has need not be right, or whole.
 *
 * Each file's checksums go with it, as they were computed when it was written: damage is still recognized at the target.
 */
export class FolderCopy implements FileChanges {
  readonly #copied = new Map<string, Copied>();
  /** Files of data to be checked in the next round. */
  #touched = new Set<string>();
  #gone = new Set<string>();
  #isFirst = true;
  bytes = 0;

  constructor(
    private readonly folder: string,
    private readonly target: CopyTarget,
    private readonly checksums: Pick<Checksums, 'contents' | 'of'>,
    /** The target has files already. */
    private readonly hasFiles = false,
  ) {}

  get files(): number {
    return this.#copied.size;
  }

  written(path: string, from: number, to: number): void {
    this.#touched.add(path);
    const copied = this.#copied.get(path);
    if (copied === undefined) return;
    const last = Math.min(to, copied.size);
    for (let block = Math.floor(from / BLOCK_BYTES); block * BLOCK_BYTES < last; block++)
      copied.blocks.add(block);
  }

  cut(path: string, size: number): void {
    this.#touched.add(path);
    const copied = this.#copied.get(path);
    if (copied === undefined || copied.size <= size) return;
    copied.size = size;
    copied.isCut = true;
  }

  removed(path: string): void {
    this.#touched.delete(path);
    if (this.#copied.delete(path)) this.#gone.add(path);
  }

  /** @returns bytes sent. */
  async round(): Promise<number> {
    const before = this.bytes;
    const gone = this.#gone;
    this.#gone = new Set();
    for (const path of gone) await this.target.removed(path);
    const touched = this.#touched;
    this.#touched = new Set();
    const isOffered = this.#isFirst && this.hasFiles;
    const paths = this.#isFirst ? await this.#list('vfs/data', 2) : [...touched];
    // By the store's list: a file of data that is missing is damage too.
    const contents = new Set([...(this.#isFirst ? this.checksums.contents() : []), ...paths.map(contentOf)]);
    this.#isFirst = false;
    const image = (await this.#list('image', 1)).filter((path) => IMAGE_PATH.test(path));
    const others = ['vfs/metadata', 'processes.jsonl', ...(await this.#list('tty', 1)), ...image];
    await this.#forgetOthers(new Set(others));
    // Data before the journal that counts on it, as the store itself writes them.
    if (isOffered) for (const some of [paths, others]) await this.#offerAll(some);
    else for (const path of [...paths, ...others]) await this.#file(path);
    for (const content of contents) await this.#sendSums(content);
    return this.bytes - before;
  }

  async #sendSums(content: number): Promise<void> {
    const path = `vfs/sums/${content.toString(16)}`;
    const bytes = this.checksums.of(content).encode();
    const partBytes = PART_BLOCKS * BLOCK_BYTES;
    await this.target.cut(path, bytes.length);
    for (let at = 0; at < bytes.length; at += partBytes)
      await this.target.part(path, at, bytes.subarray(at, at + partBytes));
  }

  async #list(folder: string, depth: number): Promise<string[]> {
    const names = await readdir(join(this.folder, folder)).catch(() => []);
    const paths = names.map((name) => `${folder}/${name}`);
    if (depth === 1) return paths;
    const below: string[] = [];
    for (const path of paths) below.push(...(await this.#list(path, depth - 1)));
    return below;
  }

  async #forgetOthers(present: ReadonlySet<string>): Promise<void> {
    for (const path of [...this.#copied.keys()]) {
      if (path.startsWith('vfs/data/') || present.has(path)) continue;
      this.#copied.delete(path);
      await this.target.removed(path);
    }
  }

  async #offerAll(paths: readonly string[]): Promise<void> {
    const rest = paths.values();
    const work = async () => {
      for (const path of rest) await this.#file(path, true);
    };
    await Promise.all(Array.from({ length: MAX_OFFERS_IN_FLIGHT }, work));
  }

  async #file(path: string, isOffered = false): Promise<void> {
    const copied = this.#copied.get(path);
    if (copied !== undefined && copied.blocks.size === 0 && !copied.isCut) {
      const now = await stat(join(this.folder, path)).catch(() => null);
      if (now !== null && identityOf(now) === copied.identity && now.size === copied.size) return;
    }
    let file: FileHandle;
    try {
      file = await open(join(this.folder, path), 'r');
    } catch (error) {
      // Removed meanwhile: the store says so, or the next listing.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      throw error;
    }
    try {
      if (isOffered) await this.#offer(path, file);
      else await this.#differences(path, file);
    } finally {
      await file.close();
    }
  }

  async #offer(path: string, file: FileHandle): Promise<void> {
    const found = await file.stat();
    const { size } = found;
    // Noted before it is read: what changes from here on is noted again.
    this.#copied.set(path, { identity: identityOf(found), size, blocks: new Set(), isCut: false });
    let at = 0;
    do {
      const blocks: Buffer[] = [];
      const from = at;
      for (; at < size && blocks.length < OFFER_BLOCKS; at += BLOCK_BYTES)
        blocks.push(await read(file, at, Math.min(size, at + BLOCK_BYTES)));
      const digests = Buffer.concat(blocks.map((block) => hash('sha256', block, 'buffer')));
      for (const i of await this.target.offer(path, size, from, digests)) {
        const block = blocks[i];
        if (block === undefined) continue;
        this.bytes += block.length;
        await this.target.part(path, from + i * BLOCK_BYTES, block);
      }
    } while (at < size);
  }

  async #differences(path: string, file: FileHandle): Promise<void> {
    const found = await file.stat();
    const { size } = found;
    const identity = identityOf(found);
    const known = this.#copied.get(path);
    const isSame = known !== undefined && known.identity === identity && known.size <= size;
    const from = isSame ? known.size : 0;
    const changed = isSame ? [...known.blocks].filter((block) => block * BLOCK_BYTES < from) : [];
    if (!isSame || known.isCut) await this.target.cut(path, from);
    // Noted before it is read: what changes from here on is noted again.
    this.#copied.set(path, { identity, size, blocks: new Set(), isCut: false });
    for (const block of changed.sort((a, b) => a - b)) {
      await this.#send(path, file, block * BLOCK_BYTES, Math.min(from, (block + 1) * BLOCK_BYTES), false);
    }
    let isSparse = false;
    for (let at = from; at < size;) {
      const end = Math.min(size, (Math.floor(at / BLOCK_BYTES) + PART_BLOCKS) * BLOCK_BYTES);
      isSparse = !(await this.#send(path, file, at, end, true)) || isSparse;
      at = end;
    }
    if (isSparse) await this.target.cut(path, size);
  }

  /** @returns false when it was all zeros and `maySkip`. */
  async #send(path: string, file: FileHandle, from: number, to: number, maySkip: boolean): Promise<boolean> {
    const bytes = await read(file, from, to);
    if (maySkip && bytes.every((byte) => byte === 0)) return false;
    this.bytes += bytes.length;
    await this.target.part(path, from, bytes);
    return true;
  }
}

/** Fewer bytes when the file has become shorter: that is noted, and the next round cuts it. */
async function read(file: FileHandle, from: number, to: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(to - from);
  let done = 0;
  while (done < buffer.length) {
    const { bytesRead } = await file.read(buffer, done, buffer.length - done, from + done);
    if (bytesRead === 0) break;
    done += bytesRead;
  }
  return buffer.subarray(0, done);
}

const contentOf = (path: string): number => Number.parseInt(basename(path), 16);

const identityOf = ({ ino, birthtimeMs }: Stats): string => `${ino}:${birthtimeMs}`;
