import { OK } from '../../abi/statuses.js';
import {
  FILE_CHARACTER_DEVICE,
  FILE_DATAGRAM_SOCKET,
  FILE_DIRECTORY,
  FILE_PIPE,
  FILE_STREAM_SOCKET,
} from '../../abi/vfs-calls.js';
import type { RamContent } from './ramfs.js';

/** A name in a directory. Its cookie never changes while the name exists, and never comes again in that directory. */
export interface Entry {
  name: string;
  inode: Inode;
  readonly cookie: number;
  isGone: boolean;
}

/** Cookies 1 and 2 are those of `.` and `..`. */
const FIRST_COOKIE = 3;

/**
 * The names of a directory: found by name, and listed from a cookie on in the order in which they were made. Names
 * that come and go while somebody lists are seen once or not at all; all others are seen exactly once.
 */
export class Entries {
  readonly #byName = new Map<string, Entry>();
  /** By cookie; entries that are gone stay as holes until half of it is holes. */
  #ordered: Entry[] = [];
  #nextCookie = FIRST_COOKIE;

  get size(): number {
    return this.#byName.size;
  }

  get(name: string): Entry | undefined {
    return this.#byName.get(name);
  }

  add(name: string, inode: Inode): void {
    const entry = { name, inode, cookie: this.#nextCookie++, isGone: false };
    this.#byName.set(name, entry);
    this.#ordered.push(entry);
  }

  /** The name, which keeps its place if it was there, is this file's from now on. */
  put(name: string, inode: Inode): void {
    const entry = this.#byName.get(name);
    if (entry) entry.inode = inode;
    else this.add(name, inode);
  }

  remove(name: string): void {
    const entry = this.#byName.get(name);
    if (!entry) return;
    entry.isGone = true;
    this.#byName.delete(name);
    if (this.#ordered.length > 32 && this.#byName.size * 2 < this.#ordered.length) {
      this.#ordered = this.#ordered.filter((each) => !each.isGone);
    }
  }

  get nextCookie(): number {
    return this.#nextCookie;
  }

  /** The cookies that the names had elsewhere: a listing that goes on from one of them must find its place. */
  renumber(nextCookie: number, cookies: ReadonlyMap<string, number>): void {
    const entries = [...this.#byName.values()].map(({ name, inode, cookie, isGone }) => {
      const renumbered: Entry = { name, inode, cookie: cookies.get(name) ?? cookie, isGone };
      this.#byName.set(name, renumbered);
      return renumbered;
    });
    this.#ordered = entries.sort((a, b) => a.cookie - b.cookie);
    this.#nextCookie = Math.max(nextCookie, this.#nextCookie);
  }

  values(): IterableIterator<Entry> {
    return this.#byName.values();
  }

  /** The index of the first entry whose cookie is at least this one, for `at`. */
  indexFrom(cookie: number): number {
    let low = 0;
    let high = this.#ordered.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ordered[middle]!.cookie < cookie) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** undefined beyond the end; entries that are gone are to be skipped. */
  at(index: number): Entry | undefined {
    return this.#ordered[index];
  }
}

/** Whether its bytes come and go, and have no position. */
export function isStream({ kind }: Inode): boolean {
  const isSocket = kind === FILE_STREAM_SOCKET || kind === FILE_DATAGRAM_SOCKET;
  return kind === FILE_CHARACTER_DEVICE || kind === FILE_PIPE || isSocket;
}

/** In place of a call's result: the names of a directory have to come first. */
export const AWAITS_NAMES = -(2 ** 30) - 1;

/** A file of any kind. It lives as long as it has a name or is open. */
export class Inode {
  links = 0;
  uid = 0;
  gid = 0;
  /** Descriptors' open files (filps) on it. */
  opens = 0;
  size = 0;
  accessMs: number;
  accessNanos = 0;
  modifiedMs: number;
  modifiedNanos = 0;
  changedMs: number;
  /** Counts the changes of attributes that `fsync` must make durable, and says up to which one it has. */
  revision = 1;
  syncedRevision = 0;
  /** Of directories. */
  readonly entries: Entries | null;
  /** Of directories: `..`. The root is its own parent. */
  parent: Inode | null = null;
  /** Its attributes are newer than the journal's. */
  isDirty = false;
  /** The number under which the store has its bytes. An emptied file gets a new one. */
  content: number;
  /** Its bytes, if it is of ramfs. */
  ram: RamContent | null = null;
  /** SHA-256 of the content, hex; null: not known since it changed last. */
  programHash: string | null = null;

  constructor(
    readonly number: number,
    /** FILE_*. */
    readonly kind: number,
    public mode: number,
    /** Of character devices: which (devices.ts). */
    readonly device: number,
    /** Of symbolic links. */
    readonly target: string,
    at: number,
  ) {
    this.content = number;
    this.accessMs = at;
    this.modifiedMs = at;
    this.changedMs = at;
    this.entries = kind === FILE_DIRECTORY ? new Entries() : null;
  }

  /** Whether `entries` has all names as they were at that time or later: OK, AWAITS_NAMES, or why there are none. */
  namesSince(_since: number): number {
    return OK;
  }
}
