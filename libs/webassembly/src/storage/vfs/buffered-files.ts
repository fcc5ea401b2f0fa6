import type { DiskCounters } from '@drvs/contracts';
import { EIO, ENOSPC, OK } from '../../abi/statuses.js';
import { DataFiles } from './data-files.js';
import { type DiskHealth, HOST_MARGIN_BYTES } from './disk-health.js';
import type { HostFiles } from './host-files.js';
import { Overlays, pagesOf } from './overlays.js';
import { CachedFile, PAGE_BYTES, type Page, PageCache } from './page-cache.js';

/** 16 MiB: a tenth of the DVOS's memory on a node. */
const CACHE_PAGES = 1024;
/** 4 MiB: a flush then takes a few ms, about as long as guests run without a break. */
const MAX_DIRTY_PAGES = 256;
/** Files whose size is remembered although none of their pages is cached. */
const MAX_KNOWN_FILES = 4096;
/** Pages copied from a removed snapshot in one step. */
const MERGE_PAGES = 64;

/** Reads and writes of file contents through the page cache and snapshot overlays. The subclass makes them durable. */
export abstract class BufferedFiles {
  /** Counts changes of files, and syncs. */
  changeCount = 0;
  failedReads = 0;
  /** Called for each damaged page that a read finds. */
  onDamage: (content: number, index: number) => void = () => {};
  protected readonly data: DataFiles;
  protected readonly overlays = new Overlays();
  protected readonly cache = new PageCache(CACHE_PAGES);
  protected readonly dirtyFiles = new Set<CachedFile>();
  readonly #files = new Map<number, CachedFile>();
  #last: CachedFile | null = null;

  constructor(
    dataFolder: string,
    protected readonly host: HostFiles,
    protected readonly health: DiskHealth,
    protected readonly counters: DiskCounters,
  ) {
    this.data = new DataFiles(dataFolder, host, health, counters, (content, index) => {
      this.failedReads++;
      this.onDamage(content, index);
    });
  }

  /** Writes all dirty pages to the host. @returns OK, ENOSPC or EIO */
  abstract flush(): number;

  read(inode: number, position: number, target: Uint8Array): number {
    const file = this.file(inode);
    for (let done = 0; done < target.length;) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const offset = at - index * PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - offset, target.length - done);
      const page = this.cache.find(file, index);
      if (!page && count === PAGE_BYTES) {
        // A run of whole uncached pages bypasses the cache.
        let run = PAGE_BYTES;
        while (target.length - done - run >= PAGE_BYTES && !file.pages.has(index + run / PAGE_BYTES))
          run += PAGE_BYTES;
        if (!this.#readUncached(file, at, target.subarray(done, done + run))) return EIO;
        done += run;
        continue;
      }
      let bytes = (page ?? this.#load(file, index))?.bytes;
      if (bytes === undefined) {
        // The cache may have no room. Only a whole page can be verified.
        bytes = new Uint8Array(PAGE_BYTES);
        if (!this.#readUncached(file, index * PAGE_BYTES, bytes)) return EIO;
      }
      copy(bytes, offset, target, done, count);
      done += count;
    }
    return OK;
  }

  write(inode: number, position: number, bytes: Uint8Array): number {
    if (this.health.status !== OK) return this.health.status;
    if (this.health.freeBytes < HOST_MARGIN_BYTES + bytes.length) return ENOSPC;
    const file = this.file(inode);
    const end = position + bytes.length;
    const last = Math.floor(end / PAGE_BYTES);
    // A damaged last page must fail the write before any of it is done.
    if (
      end % PAGE_BYTES !== 0 &&
      last * PAGE_BYTES > position &&
      !file.pages.has(last) &&
      !this.#load(file, last)
    )
      return this.health.status === OK ? EIO : this.health.status;
    this.changeCount++;
    this.dirtyFiles.add(file);
    for (let done = 0; done < bytes.length;) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const offset = at - index * PAGE_BYTES;
      const count = Math.min(PAGE_BYTES - offset, bytes.length - done);
      let page: Page | null | undefined = this.cache.find(file, index);
      if (!page) page = count === PAGE_BYTES ? this.#allocate(file, index) : this.#load(file, index);
      if (!page) return this.health.status === OK ? EIO : this.health.status;
      copy(bytes, done, page.bytes, offset, count);
      if (this.overlays.get(inode)?.own.has(index) === false) this.cache.markDirty(page, 0, PAGE_BYTES);
      else this.cache.markDirty(page, offset, offset + count);
      done += count;
    }
    this.health.freeBytes -= bytes.length;
    // Eviction may have flushed this file and removed it from the set.
    this.dirtyFiles.add(file);
    if (this.cache.dirtyPages > MAX_DIRTY_PAGES) this.flush();
    return OK;
  }

  cachedPage(inode: number, index: number): Page | undefined {
    return this.#files.get(inode)?.pages.get(index);
  }

  /** The contents that a file's bytes come from: its own, and those of snapshots. */
  chainOf(inode: number): number[] {
    return [...this.overlays.chain(inode)];
  }

  /** Replaces a damaged page, if `page` has its checksum. @throws the host's error */
  repair(inode: number, index: number, page: Uint8Array): boolean {
    const size = this.data.repair(inode, index, page);
    if (size !== null) this.file(inode).hostSize = size;
    return size !== null;
  }

  protected file(inode: number): CachedFile {
    if (this.#last?.inode === inode) return this.#last;
    let file = this.#files.get(inode);
    if (!file) {
      if (this.#files.size >= MAX_KNOWN_FILES)
        for (const known of this.#files.values()) if (known.pages.size === 0) this.#files.delete(known.inode);
      file = new CachedFile(inode);
      this.#files.set(inode, file);
    }
    this.#last = file;
    return file;
  }

  /** @throws the host's error */
  protected writeBack(file: CachedFile): void {
    this.data.write(file, this.cache, this.overlays.get(file.inode));
    this.dirtyFiles.delete(file);
  }

  protected truncateCached(file: CachedFile, size: number): void {
    const last = Math.ceil(size / PAGE_BYTES);
    for (const page of [...file.pages.values()]) {
      if (page.index >= last) this.cache.drop(page);
      else if (page.index === last - 1 && size % PAGE_BYTES !== 0) {
        page.bytes.fill(0, size % PAGE_BYTES);
        if (page.dirtyTo > size % PAGE_BYTES) {
          if (page.dirtyFrom >= size % PAGE_BYTES) this.cache.clean(page);
          else page.dirtyTo = size % PAGE_BYTES;
        }
      }
    }
    if (file.dirty.size === 0) this.dirtyFiles.delete(file);
  }

  protected dropCached(inode: number): void {
    const file = this.#files.get(inode);
    if (!file) return;
    this.truncateCached(file, 0);
    this.#files.delete(inode);
    if (this.#last === file) this.#last = null;
  }

  /** Copies some pages of removed snapshots into the files that use them. @returns a file that needs its base no more */
  protected mergeStep(): number | null {
    let count = MERGE_PAGES;
    for (const [content, { own, visible }] of this.overlays.onOrphans()) {
      const file = this.file(content);
      let isMerged = true;
      for (let index = 0; index < pagesOf(visible); index++) {
        if (own.has(index)) continue;
        isMerged = false;
        const page = this.cache.find(file, index) ?? this.#load(file, index);
        if (!page) return null;
        this.cache.markDirty(page, 0, PAGE_BYTES);
        this.dirtyFiles.add(file);
        if (--count === 0) return null;
      }
      if (isMerged) return content;
    }
    return null;
  }

  /** Bypasses the cache; each page comes from the file's own data or from its base. */
  #readUncached(file: CachedFile, position: number, target: Uint8Array): boolean {
    const overlay = this.overlays.get(file.inode);
    if (overlay === undefined) return this.data.read(file, position, target);
    for (let done = 0; done < target.length;) {
      const at = position + done;
      const index = Math.floor(at / PAGE_BYTES);
      const part = target.subarray(
        done,
        done + Math.min(target.length - done, (index + 1) * PAGE_BYTES - at),
      );
      done += part.length;
      if (overlay.own.has(index)) {
        if (!this.data.read(file, at, part)) return false;
        continue;
      }
      const visible = Math.max(0, Math.min(part.length, overlay.visible - at));
      // A whole page, so that it can be compared with its checksum.
      if (visible > 0 && !this.#readUncached(this.file(overlay.base), at, part)) return false;
      part.fill(0, visible);
    }
    return true;
  }

  /** A new cache page with undefined contents; null if no page can be evicted. */
  #allocate(file: CachedFile, index: number): Page | null {
    while (this.cache.isFull) {
      const oldest = this.cache.oldest!;
      if (oldest.isDirty && this.flush() !== OK) return null;
      this.cache.drop(oldest);
    }
    return this.cache.add(file, index);
  }

  #load(file: CachedFile, index: number): Page | null {
    const page = this.#allocate(file, index);
    if (!page) return null;
    if (this.#readUncached(file, index * PAGE_BYTES, page.bytes)) return page;
    this.cache.drop(page);
    return null;
  }
}

/** Copies up to 96 bytes in a loop, which is faster than creating a view for `set`. */
function copy(from: Uint8Array, at: number, to: Uint8Array, start: number, count: number): void {
  if (count <= 96) for (let i = 0; i < count; i++) to[start + i] = from[at + i]!;
  else to.set(from.subarray(at, at + count), start);
}
