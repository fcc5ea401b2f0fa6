import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Deadline } from '@drvs/drvmm-core/async';
import type { HostFiles } from './host-files.js';
import { PAGE_BYTES } from './page-cache.js';
import { PageChecksums } from './page-checksums.js';

/** Checksums are stored this long after a file's first append or its last overwrite; at once for appends that were synced. */
const STORE_AFTER_MS = 5_000;
/** A checksum file is written whole, so that of a large file is rewritten less often: a second later for each GiB. */
const BYTES_PER_MS = 2 ** 20;
/** Files that share the syncs of their folders. */
const BATCH_FILES = 64;
/** Pages without checksums that are read at once; guests run in between. */
const PART_PAGES = 16;
const PAUSE_MS = 5;
/** The agent kills a container that takes five seconds to stop. */
const CLOSE_WITHIN_MS = 1_500;
/** Files with stored checksums that are also kept in memory. */
const MAX_LOADED = 256;

/** A file whose stored checksums do not cover all of it. */
interface PendingFile {
  readonly sums: PageChecksums;
  /** Bytes that its checksum file covers, or will once it is written. */
  storedBytes: number;
  since: number;
  overwrites: number;
  isSynced: boolean;
}

/**
 * Checksums of file data. Each page gets one in memory when it is written, and every read from the disk is verified.
 * The checksum file, `vfs/sums/number`, stores those of a prefix that is durable. An append leaves it valid; before an
 * overwrite it is removed, durably. So a sum that differs is always damage, never a write that a crash has cut in two.
 * An incomplete checksum file was being written when power failed, and counts as none.
 */
export class Checksums {
  readonly #stored = new Set<number>();
  readonly #loaded = new Map<number, PageChecksums>();
  readonly #pending = new Map<number, PendingFile>();
  #isStoring = false;
  #isClosed = false;

  constructor(
    private readonly folder: string,
    private readonly host: HostFiles,
    private readonly pathOf: (content: number) => string,
  ) {
    host.makeFolder(folder);
  }

  /** Forgets those of files that are gone. */
  load(contents: ReadonlyMap<number, number>): void {
    for (const name of this.host.list(this.folder)) this.#stored.add(Number.parseInt(name, 16));
    // Their numbers may be given again.
    this.#invalidate([...this.#stored].filter((content) => !contents.has(content)));
    for (const [content, size] of contents) if (size > 0 && !this.#stored.has(content)) this.of(content);
  }

  /** The files that have data. */
  contents(): number[] {
    return [...new Set([...this.#stored, ...this.#pending.keys()])];
  }

  /** @throws the host's error */
  of(content: number): PageChecksums {
    const known = this.#pending.get(content)?.sums ?? this.#loaded.get(content);
    if (known !== undefined) return known;
    const size = Math.max(0, this.host.sizeOf(this.pathOf(content)));
    const stored = this.#stored.has(content) ? PageChecksums.decode(this.#readFile(content), size) : null;
    if (stored === null) this.#invalidate([content]);
    const sums = stored ?? new PageChecksums(size);
    if (sums.covered < sums.size) return this.#markPending(content, sums).sums;
    if (this.#loaded.size >= MAX_LOADED) this.#loaded.delete(this.#loaded.keys().next().value!);
    this.#loaded.set(content, sums);
    return sums;
  }

  /** These files are about to change, from these bytes on. @throws the host's error */
  willChange(changes: readonly (readonly [content: number, from: number])[]): void {
    const overwritten: number[] = [];
    for (const [content, from] of changes) {
      const file = this.#markPending(content, this.of(content));
      if (from >= file.sums.size) continue;
      file.overwrites++;
      file.since = performance.now();
      if (from < file.storedBytes) overwritten.push(content);
    }
    this.#invalidate(overwritten);
  }

  /** The file is about to be cut. @param lastPage what its new last page holds, if that is known. @throws the host's error */
  willCut(content: number, size: number, lastPage?: Uint8Array): void {
    const sums = this.of(content);
    if (sums.size <= size) return;
    this.willChange([[content, size]]);
    const index = Math.floor(size / PAGE_BYTES);
    const page = size % PAGE_BYTES === 0 ? null : (lastPage ?? this.verified(content, index));
    sums.cut(size);
    if (page !== null) sums.set(index, page);
  }

  synced(content: number): void {
    const file = this.#pending.get(content);
    if (file !== undefined) file.isSynced = true;
  }

  remove(content: number): void {
    if (this.#stored.has(content)) this.host.remove(this.#path(content));
    this.#stored.delete(content);
    this.#loaded.delete(content);
    this.#pending.delete(content);
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Reads a page from the disk; one that has no checksum gets one. @returns null when it is damaged */
  verified(content: number, index: number): Uint8Array | null {
    const sums = this.of(content);
    const page = readPage(this.host, this.pathOf(content), index);
    if (page === null || !sums.matches(index, page)) return null;
    if (sums.covered < sums.size && index === Math.floor(sums.covered / PAGE_BYTES)) sums.set(index, page);
    return page;
  }

  /** Stores the checksums that are due. `isWritable`: no write has failed, so the host has what they say. */
  async storeChecksums(isWritable: () => boolean, idleMs = STORE_AFTER_MS): Promise<void> {
    if (this.#isStoring) return;
    this.#isStoring = true;
    const now = performance.now();
    const due = [...this.#pending].filter(([, { since, isSynced, overwrites, sums }]) => {
      const waitMs = isSynced && overwrites === 0 ? Math.min(idleMs, sums.size / BYTES_PER_MS) : idleMs;
      return now - since >= waitMs;
    });
    try {
      while (due.length > 0)
        await this.#store(due.splice(0, BATCH_FILES), () => !this.#isClosed && isWritable());
    } catch {
      // The next write reports the disk's failure. The checksums stay in memory, and are retried.
    }
    this.#isStoring = false;
  }

  async #store(files: readonly [number, PendingFile][], mayGoOn: () => boolean): Promise<void> {
    const isPresent = (content: number, file: PendingFile) =>
      mayGoOn() && this.#pending.get(content) === file;
    for (const [content, file] of files)
      await this.#fillGap(content, file.sums, () => isPresent(content, file));
    if (!mayGoOn()) return;
    const taken = files.map(([content, file]) => {
      Object.assign(file, {
        since: performance.now(),
        isSynced: false,
        overwrites: 0,
        storedBytes: file.sums.covered,
      });
      return { content, file, bytes: file.sums.encode() };
    });
    // Sums of what is not durable would make damage of a loss of power.
    for (const path of new Set(files.flatMap(([content]) => this.#toSync(content))))
      await this.host.syncLater(path);
    for (const { content, file, bytes } of taken) {
      if (!isPresent(content, file) || file.overwrites > 0) continue;
      this.#writeFile(content, bytes);
      if (file.storedBytes === file.sums.size) this.#pending.delete(content);
    }
  }

  async #fillGap(content: number, sums: PageChecksums, mayGoOn: () => boolean): Promise<void> {
    for (let count = 1; sums.covered < sums.size && mayGoOn(); count++) {
      if (this.verified(content, Math.floor(sums.covered / PAGE_BYTES)) === null) return;
      if (count % PART_PAGES === 0) await sleep(PAUSE_MS);
    }
  }

  /** Before a clean stop: stores as many checksums as there is time for. @throws the host's error */
  storeAll(): void {
    const deadline = new Deadline(CLOSE_WITHIN_MS);
    const synced = new Set<string>();
    for (const [content, { sums }] of this.#pending) {
      if (deadline.hasPassed) return;
      const [path, ...folders] = this.#toSync(content);
      if (sums.covered === 0 || this.host.sizeOf(path) < 0) continue;
      withFile(this.host, path, false, (file) => this.host.sync(file));
      for (const folder of folders) {
        if (!synced.has(folder)) this.host.syncFolder(folder);
        synced.add(folder);
      }
      this.#writeFile(content, sums.encode());
    }
  }

  #toSync(content: number): [file: string, ...folders: string[]] {
    const path = this.pathOf(content);
    return this.#stored.has(content) ? [path] : [path, dirname(path), dirname(dirname(path))];
  }

  #markPending(content: number, sums: PageChecksums): PendingFile {
    let file = this.#pending.get(content);
    if (file !== undefined) return file;
    file = { sums, storedBytes: sums.covered, since: performance.now(), overwrites: 0, isSynced: false };
    this.#loaded.delete(content);
    this.#pending.set(content, file);
    return file;
  }

  #invalidate(contents: readonly number[]): void {
    const stale = contents.filter((content) => this.#stored.has(content));
    if (stale.length === 0) return;
    for (const content of stale) this.host.remove(this.#path(content));
    this.host.syncFolder(this.folder);
    for (const content of stale) this.#stored.delete(content);
  }

  #readFile(content: number): Buffer {
    const path = this.#path(content);
    const bytes = Buffer.alloc(Math.max(0, this.host.sizeOf(path)));
    if (bytes.length > 0) readInto(this.host, path, bytes, 0);
    return bytes;
  }

  /** In place: a checksum file only grows. */
  #writeFile(content: number, bytes: Buffer): void {
    const path = this.#path(content);
    withFile(this.host, path, this.host.sizeOf(path) < 0, (file) => {
      this.#stored.add(content);
      for (let done = 0; done < bytes.length;) done += this.host.write(file, [bytes.subarray(done)], done);
    });
  }

  #path(content: number): string {
    return join(this.folder, content.toString(16));
  }
}

/** A page of a data file, with zeros where the host has nothing. @returns null when the disk cannot read it */
export function readPage(host: HostFiles, path: string, index: number): Uint8Array | null {
  const page = new Uint8Array(PAGE_BYTES);
  try {
    readInto(host, path, page, index * PAGE_BYTES);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') return null;
  }
  return page;
}

function readInto(host: HostFiles, path: string, target: Uint8Array, position: number): void {
  withFile(host, path, false, (file) => {
    for (let done = 0, count = -1; count !== 0 && done < target.length; done += count)
      count = host.read(file, target, done, target.length - done, position + done);
  });
}

function withFile(host: HostFiles, path: string, makes: boolean, work: (file: number) => void): void {
  const file = host.open(path, makes);
  try {
    work(file);
  } finally {
    host.close(file);
  }
}
