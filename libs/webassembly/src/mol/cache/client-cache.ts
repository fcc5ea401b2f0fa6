import { CachedFile, PAGE_BYTES, PageCache } from '../../storage/vfs/page-cache.js';
import { LEASE_MS } from '../replication/read-lease.js';
import { MAX_LEASED_FILES } from './file-leases.js';

/** 16 MiB, as the primary's own cache. */
const CACHE_PAGES = 1024;

/** One version of a file, as far as its pages are here. */
export class FileCopy extends CachedFile {
  /** The end of its lease. Pages outlive that: the next lease may be on the same version. */
  until = Number.NEGATIVE_INFINITY;

  constructor(
    inode: number,
    readonly version: number,
    readonly size: number,
  ) {
    super(inode);
  }
}

/** The pages of files that the processes of one node have read from the primary, and the leases under which they may be read again. */
export class ClientCache {
  readonly #pages: PageCache;
  /** By inode number, the one that was leased longest ago first. */
  readonly #files = new Map<number, FileCopy>();
  #recalledAt = Number.NEGATIVE_INFINITY;

  constructor(
    /** Milliseconds that never go back. */
    readonly nowMs: () => number,
    maxPages = CACHE_PAGES,
  ) {
    this.#pages = new PageCache(maxPages);
  }

  /** The copy, while its lease lasts. */
  find(inode: number): FileCopy | null {
    const file = this.#files.get(inode);
    return file !== undefined && this.nowMs() < file.until ? file : null;
  }

  /**
   * The primary has granted a lease, which counts from the moment at which it was asked.
   * @returns null: it is over already, or a recall may have overtaken it
   */
  leased(inode: number, version: number, size: number, askedAt: number): FileCopy | null {
    const until = askedAt + LEASE_MS;
    if (askedAt <= this.#recalledAt || until <= this.nowMs()) return null;
    let file = this.#files.get(inode);
    if (file?.version !== version) {
      this.#drop(inode);
      if (this.#files.size >= MAX_LEASED_FILES) this.#drop(this.#files.keys().next().value!);
      file = new FileCopy(inode, version, size);
    }
    file.until = Math.max(file.until, until);
    this.#files.delete(inode);
    this.#files.set(inode, file);
    return file;
  }

  recall(inode: number): void {
    this.#recalledAt = this.nowMs();
    this.#drop(inode);
  }

  /** Keeps whole pages from page `first` on; the last one of the file may be shorter. */
  store(file: FileCopy, first: number, bytes: Uint8Array): void {
    for (let at = 0, index = first; at < bytes.length; at += PAGE_BYTES, index++) {
      if (file.pages.has(index)) continue;
      if (this.#pages.isFull) this.#pages.drop(this.#pages.oldest!);
      this.#pages.add(file, index).bytes.set(bytes.subarray(at, at + PAGE_BYTES));
    }
  }

  /** @returns the first page with bytes of this range that is not here; -1: all are */
  firstMissing(file: FileCopy, from: number, to: number): number {
    for (let index = pageOf(from); from < to && index * PAGE_BYTES < to; index++)
      if (this.#pages.find(file, index) === undefined) return index;
    return -1;
  }

  #drop(inode: number): void {
    for (const page of this.#files.get(inode)?.pages.values() ?? []) this.#pages.drop(page);
    this.#files.delete(inode);
  }
}

export const pageOf = (position: number): number => Math.floor(position / PAGE_BYTES);
