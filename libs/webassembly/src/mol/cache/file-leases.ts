import { LEASE_MS } from '../replication/read-lease.js';

/** Files whose versions the primary remembers. */
export const MAX_LEASED_FILES = 4096;
/** A file that had to be recalled is being written, and gets no lease for so long. */
const UNLEASED_MS = 1_000;
/** No version: whatever anybody has cached of the file is worthless. */
const NO_VERSION = 0;

interface LeasedFile {
  version: number;
  /** Until when each node may read its copy. */
  readonly holders: Map<number, number>;
  unleasedUntil: number;
}

export interface FileLeasesHost {
  /** Milliseconds that never go back. */
  nowMs(): number;
  /** Has the node drop the file. `done` is to be called once, later: when it has said so, or its lease is over after `withinMs`. */
  recall(node: number, inode: number, withinMs: number, done: () => void): void;
  /** The last recall that was in progress has ended. */
  recalled(): void;
}

/**
 * The primary's side of the client caches: read leases on the contents of files (Gray and Cheriton 1989). A change recalls all leases
 * on its file, and the primary must send no reply while `isRecalling`: so no node reads the old bytes once anyone knows of the new.
 *
 * None of this is state of VFS. A follower that takes over waits LEASE_MS from its last batch, and every grant left behind a
 * batch; a primary that moves recalls all.
 */
export class FileLeases {
  readonly #host: FileLeasesHost;
  /** By inode number, the one that was granted longest ago first. */
  readonly #files = new Map<number, LeasedFile>();
  #lastVersion: number;
  #recalls = 0;

  /** @param firstVersion far from the versions of any other primary */
  constructor(host: FileLeasesHost, firstVersion: number) {
    this.#host = host;
    this.#lastVersion = firstVersion;
  }

  get isRecalling(): boolean {
    return this.#recalls > 0;
  }

  /** Lets the node read its copy of the file for LEASE_MS. @returns the version of the content; 0: it may not */
  grant(node: number, inode: number): number {
    const now = this.#host.nowMs();
    let file = this.#files.get(inode);
    if (this.isRecalling || (file === undefined ? !this.#makeRoom(now) : now < file.unleasedUntil))
      return NO_VERSION;
    file ??= { version: NO_VERSION, holders: new Map(), unleasedUntil: now };
    this.#files.delete(inode);
    this.#files.set(inode, file);
    file.holders.set(node, now + LEASE_MS);
    if (file.version === NO_VERSION) file.version = ++this.#lastVersion;
    return file.version;
  }

  /** The file has other bytes, or another size. */
  changed(inode: number): void {
    const file = this.#files.get(inode);
    if (file === undefined || file.version === NO_VERSION) return;
    file.version = NO_VERSION;
    const now = this.#host.nowMs();
    for (const [node, until] of file.holders) {
      if (until <= now) continue;
      file.unleasedUntil = now + UNLEASED_MS;
      this.#recalls++;
      this.#host.recall(node, inode, until - now, () => {
        if (--this.#recalls === 0) this.#host.recalled();
      });
    }
    file.holders.clear();
  }

  /** Files will change without this table hearing of it. */
  recallAll(): void {
    for (const inode of this.#files.keys()) this.changed(inode);
  }

  #makeRoom(now: number): boolean {
    if (this.#files.size < MAX_LEASED_FILES) return true;
    const [inode, { holders }] = this.#files.entries().next().value!;
    return Math.max(...holders.values()) <= now && this.#files.delete(inode);
  }
}
