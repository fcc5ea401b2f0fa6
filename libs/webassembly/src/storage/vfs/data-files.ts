import { dirname, join } from 'node:path';
import type { DiskCounters } from '@drvs/contracts';
import { Checksums } from './checksums.js';
import type { DiskHealth } from './disk-health.js';
import type { HostFiles } from './host-files.js';
import type { Overlay } from './overlays.js';
import { type CachedFile, PAGE_BYTES, type Page, type PageCache } from './page-cache.js';

const MAX_OPEN_FILES = 128;
/** Buffers of one writev (IOV_MAX is 1024). */
const MAX_WRITE_BUFFERS = 64;

/** Observes changes of the data files. Paths are relative to the data folder. */
export interface FileChanges {
  written(path: string, from: number, to: number): void;
  cut(path: string, size: number): void;
  removed(path: string): void;
}

/** The host files that hold file contents, with their checksums. Methods throw the host's errors unless they return false. */
export class DataFiles {
  readonly folder: string;
  readonly checksums: Checksums;
  /** Files written, and folders given new files, since their last sync. */
  readonly unsynced = new Set<number>();
  readonly unsyncedFolders = new Set<string>();
  changes: FileChanges | null = null;
  /** Descriptors by inode, least recently used first. */
  readonly #open = new Map<number, number>();

  constructor(
    private readonly root: string,
    private readonly host: HostFiles,
    private readonly health: DiskHealth,
    private readonly counters: DiskCounters,
    private readonly onDamage: (inode: number, index: number) => void,
  ) {
    this.folder = join(root, 'vfs', 'data');
    host.makeFolder(this.folder);
    host.syncFolder(root);
    this.checksums = new Checksums(join(root, 'vfs', 'sums'), host, (inode) => this.path(inode));
  }

  path(inode: number): string {
    return join(this.root, dataPath(inode));
  }

  /** Sets `file.hostSize`. */
  measure(file: CachedFile): boolean {
    if (file.hostSize >= 0) return true;
    try {
      file.hostSize = Math.max(0, this.host.sizeOf(this.path(file.inode)));
      return true;
    } catch (error) {
      this.health.failed(error);
      return false;
    }
  }

  /** Reads and verifies whole pages; zeros beyond the end of the host file. */
  read(file: CachedFile, position: number, target: Uint8Array): boolean {
    if (!this.measure(file)) return false;
    const wanted = Math.max(0, Math.min(target.length, file.hostSize - position));
    let done = 0;
    try {
      while (done < wanted) {
        const fd = this.#descriptor(file.inode);
        const count = this.host.read(fd, target, done, wanted - done, position + done);
        if (count === 0) break;
        done += count;
        this.counters.readBytes += count;
        this.counters.operations++;
      }
      target.fill(0, done);
      return this.#verify(file.inode, position, target);
    } catch (error) {
      this.health.report(`reading ${this.path(file.inode)}: ${(error as Error).message}`);
      this.onDamage(file.inode, Math.floor((position + done) / PAGE_BYTES));
      return false;
    }
  }

  #verify(inode: number, position: number, bytes: Uint8Array): boolean {
    const sums = this.checksums.of(inode);
    let isIntact = true;
    for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
      const index = (position + at) / PAGE_BYTES;
      if (sums.matches(index, bytes.subarray(at, at + PAGE_BYTES))) continue;
      this.onDamage(inode, index);
      isIntact = false;
    }
    return isIntact;
  }

  /** Invalidates the stored checksums that `write` is going to contradict. */
  willWrite(files: Iterable<CachedFile>): void {
    const changes: [number, number][] = [];
    for (const { inode, dirty } of files) {
      let from = Number.POSITIVE_INFINITY;
      for (const page of dirty) from = Math.min(from, dirtyStart(page));
      if (dirty.size > 0) changes.push([inode, from]);
    }
    this.checksums.willChange(changes);
  }

  /** Writes the dirty pages. After an error, those that were written are clean and the rest still dirty. */
  write(file: CachedFile, cache: PageCache, overlay: Overlay | undefined): void {
    if (file.dirty.size === 0) return;
    const pages = [...file.dirty].sort((a, b) => a.index - b.index);
    this.measure(file);
    const fd = this.#descriptor(file.inode);
    this.unsynced.add(file.inode);
    const sums = this.checksums.of(file.inode);
    try {
      for (let first = 0; first < pages.length;) {
        let end = first + 1;
        while (
          end < pages.length &&
          end - first < MAX_WRITE_BUFFERS &&
          isContiguous(pages[end - 1]!, pages[end]!)
        )
          end++;
        this.counters.writtenBytes += writeRun(this.host, fd, pages, first, end);
        this.counters.operations++;
        this.changes?.written(dataPath(file.inode), dirtyStart(pages[first]!), dirtyEnd(pages[end - 1]!));
        for (let i = first; i < end; i++) {
          const page = pages[i]!;
          sums.size = Math.max(sums.size, dirtyEnd(page));
          sums.set(page.index, page.bytes);
          cache.clean(page);
          if (overlay === undefined || overlay.own.has(page.index)) continue;
          overlay.own.add(page.index);
          overlay.fresh.add(page.index);
        }
        first = end;
      }
    } finally {
      // Also after a partial write: the clean pages may be evicted and read again.
      const { index } = pages.at(-1)!;
      if ((index + 1) * PAGE_BYTES > file.hostSize) file.hostSize = this.host.size(fd);
    }
  }

  /** @param lastPage the contents of the new last page, if they are known */
  truncate(file: CachedFile, size: number, lastPage?: Uint8Array): void {
    const { inode } = file;
    this.checksums.willCut(inode, size, lastPage);
    this.host.resize(this.#descriptor(inode), size);
    this.unsynced.add(inode);
    this.changes?.cut(dataPath(inode), size);
    file.hostSize = size;
  }

  sync(inode: number): void {
    this.host.sync(this.#descriptor(inode));
  }

  /** Overwrites a damaged page. @returns the size of the host file; null if `page` has another checksum */
  repair(inode: number, index: number, page: Uint8Array): number | null {
    const sums = this.checksums.of(inode);
    const length = sums.expected(index)?.length;
    if (length === undefined || page.length !== PAGE_BYTES || !sums.matches(index, page)) return null;
    // The file that is open may have been removed.
    this.#closeFile(inode);
    const fd = this.#descriptor(inode);
    const start = index * PAGE_BYTES;
    for (let done = 0; done < length;)
      done += this.host.write(fd, [page.subarray(done, length)], start + done);
    this.host.sync(fd);
    const size = this.host.size(fd);
    this.changes?.written(dataPath(inode), start, start + length);
    return size;
  }

  remove(inodes: readonly number[]): void {
    for (const inode of inodes) {
      this.#closeFile(inode);
      this.host.remove(this.path(inode));
      this.checksums.remove(inode);
      this.changes?.removed(dataPath(inode));
    }
  }

  /** After a crash: removes data that no file refers to, and truncates data beyond the size of its file. */
  sweep(contents: ReadonlyMap<number, number>): void {
    for (const shard of this.host.list(this.folder)) {
      for (const name of this.host.list(join(this.folder, shard))) {
        const path = join(this.folder, shard, name);
        const size = contents.get(Number.parseInt(name, 16));
        if (size === undefined) this.host.remove(path);
        else if (this.host.sizeOf(path) > size) {
          this.checksums.willCut(Number.parseInt(name, 16), size);
          const file = this.host.open(path, false);
          this.host.resize(file, size);
          this.host.sync(file);
          this.host.close(file);
        }
      }
    }
  }

  close(): void {
    this.checksums.close();
    for (const fd of this.#open.values()) this.host.close(fd);
    this.#open.clear();
  }

  /** Creates the file if it does not exist. */
  #descriptor(inode: number): number {
    const known = this.#open.get(inode);
    if (known !== undefined) {
      this.#open.delete(inode);
      this.#open.set(inode, known);
      return known;
    }
    if (this.#open.size >= MAX_OPEN_FILES) {
      const [oldest, fd] = this.#open.entries().next().value!;
      this.host.close(fd);
      this.#open.delete(oldest);
    }
    const path = this.path(inode);
    let fd: number;
    try {
      fd = this.host.open(path, false);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      this.host.makeFolder(dirname(path));
      fd = this.host.open(path, true);
      this.unsyncedFolders.add(dirname(path)).add(this.folder);
    }
    this.#open.set(inode, fd);
    return fd;
  }

  #closeFile(inode: number): void {
    const fd = this.#open.get(inode);
    if (fd !== undefined) this.host.close(fd);
    this.#open.delete(inode);
  }
}

/** The path of a file's contents, relative to the data folder. */
export function dataPath(inode: number): string {
  const name = inode.toString(16).padStart(2, '0');
  return join('vfs', 'data', name.slice(-2), name);
}

const dirtyStart = (page: Page): number => page.index * PAGE_BYTES + page.dirtyFrom;
const dirtyEnd = (page: Page): number => page.index * PAGE_BYTES + page.dirtyTo;

function isContiguous(a: Page, b: Page): boolean {
  return b.index === a.index + 1 && a.dirtyTo === PAGE_BYTES && b.dirtyFrom === 0;
}

/** @returns bytes written */
function writeRun(host: HostFiles, fd: number, pages: readonly Page[], first: number, end: number): number {
  const start = dirtyStart(pages[first]!);
  let position = start;
  let parts: Uint8Array[] = [];
  for (let i = first; i < end; i++) {
    const { bytes, dirtyFrom, dirtyTo } = pages[i]!;
    parts.push(bytes.subarray(dirtyFrom, dirtyTo));
  }
  while (parts.length > 0) {
    let written = host.write(fd, parts, position);
    position += written;
    while (parts.length > 0 && written >= parts[0]!.length) written -= parts.shift()!.length;
    if (written > 0) parts = [parts[0]!.subarray(written), ...parts.slice(1)];
  }
  return position - start;
}
