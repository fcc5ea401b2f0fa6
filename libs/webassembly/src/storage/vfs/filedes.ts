import type { Endpoint } from '@drvs/drvmm-core';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import { MAX_OPEN_FILES, MAX_OWN_OPEN_FILES } from '../../abi/file-limits.js';
import { EBADF, EMFILE, ENOTCAPABLE } from '../../abi/statuses.js';
import type { Inode } from './inode.js';
import type { LockedRange, LockHolder } from './range-lock.js';
import type { OpenEnd } from './socket-table.js';

/** An open file: position and flags, shared by the descriptors that were made from one another (MINIX's filp). */
export class Filp implements LockHolder {
  position = 0;
  references = 0;
  /** Of a pipe that has become a connection (direct-pipe.ts). */
  end: OpenEnd | null = null;
  /** 0, SHARED or EXCLUSIVE (lock.ts). */
  lock = 0;
  /** Parts of the file that it has locked (range-lock.ts). */
  ranges: readonly LockedRange[] = [];

  constructor(
    readonly inode: Inode,
    /** FD_* bits. */
    public flags: number,
    /** Of character devices: which one of the driver's; of pipes: which end. */
    readonly minor = 0,
  ) {}
}

/** A process's hold on an open file, with what it may do to it. */
export interface Descriptor {
  readonly filp: Filp;
  rights: number;
  /** What descriptors opened through this directory may have. */
  inheriting: number;
  /** Of directories that were opened to the process at its start: the name it knows them by. */
  readonly preopenName: Uint8Array | null;
  /** No directory, but among them at the start of a program: a scan for preopens skips it. */
  readonly isPassed?: boolean;
  /** A program that the process goes on with does not get it. */
  closesAtExec: boolean;
}

export class ProcessFiles {
  readonly #descriptors: (Descriptor | null)[] = [];
  /** No descriptor below it is free. */
  #firstFree = 0;
  count = 0;
  /** Bits of a mode that new files do not get. */
  umask = 0o022;
  /** Whose it is: decides which files it may open. */
  credentials: Credentials = ROOT;
  /** Its numbers are below this. */
  maxOpen = MAX_OPEN_FILES;
  /** It may go on from a backup on another node, so it must use nothing that exists only on a node or outside. */
  isReplicated = false;
  /** Parts of files that are locked for the process itself (range-lock.ts). */
  readonly locks = new Map<Inode, LockHolder>();

  constructor(
    readonly endpoint: Endpoint,
    /** The TTY line that is its controlling terminal. */
    readonly line: number,
    /** What is left of MAX_SHARED_OPEN_FILES. */
    private readonly shared: { left: number },
  ) {}

  /** The descriptor, or EBADF, or ENOTCAPABLE when it lacks one of the rights. */
  find(fd: number, rights: number): Descriptor | number {
    const descriptor = this.#descriptors[fd];
    if (!descriptor) return EBADF;
    return (descriptor.rights & rights) === rights ? descriptor : ENOTCAPABLE;
  }

  /** Whether `add` will find a number. */
  get isFull(): boolean {
    return this.#firstFree >= this.maxOpen || !this.#hasRoom;
  }

  get #hasRoom(): boolean {
    return this.count < MAX_OWN_OPEN_FILES || this.shared.left > 0;
  }

  /** Whether there is room for a child with so many descriptors. */
  mayPassOn(count = this.count): boolean {
    return count - MAX_OWN_OPEN_FILES <= Math.max(0, this.shared.left);
  }

  /** @returns the lowest free number that is at least `least`, or EMFILE. */
  add(descriptor: Descriptor, min = 0): number {
    let fd = Math.max(this.#firstFree, min);
    while (this.#descriptors[fd]) fd++;
    if (fd >= this.maxOpen || !this.#hasRoom) return EMFILE;
    this.put(fd, descriptor);
    return fd;
  }

  /** @returns the descriptor that is no longer there. */
  remove(fd: number): Descriptor | null {
    const descriptor = this.#descriptors[fd] ?? null;
    if (!descriptor) return null;
    this.#descriptors[fd] = null;
    descriptor.filp.references--;
    if (this.count-- > MAX_OWN_OPEN_FILES) this.shared.left++;
    if (fd < this.#firstFree) this.#firstFree = fd;
    return descriptor;
  }

  /** Gives the descriptor the number `to`, which is free. */
  move(from: number, to: number): void {
    const descriptor = this.remove(from)!;
    this.put(to, descriptor);
  }

  *numbers(): Generator<number> {
    for (let fd = 0; fd < this.#descriptors.length; fd++) if (this.#descriptors[fd]) yield fd;
  }

  /** A child's descriptors after fork: the same open files under the same numbers. */
  copyTo(child: ProcessFiles): void {
    this.passOn(child);
    for (const fd of this.numbers()) child.put(fd, { ...this.#descriptors[fd]! });
  }

  /** What a child has besides descriptors. */
  passOn(child: ProcessFiles): void {
    child.umask = this.umask;
    child.credentials = this.credentials;
    child.maxOpen = this.maxOpen;
  }

  /** Puts a descriptor under a number of its own; it must be free. */
  put(fd: number, descriptor: Descriptor): void {
    while (this.#descriptors.length < fd) this.#descriptors.push(null);
    this.#descriptors[fd] = descriptor;
    descriptor.filp.references++;
    if (++this.count > MAX_OWN_OPEN_FILES) this.shared.left--;
    while (this.#firstFree < MAX_OPEN_FILES && this.#descriptors[this.#firstFree]) this.#firstFree++;
  }
}
