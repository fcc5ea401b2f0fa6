/**
 * System calls away from the primary, with reads served from the node's ClientCache.
 *
 * VFS adds a lease to its replies to open and read (`storage/vfs/lease.ts`). From then on the process knows the descriptor's
 * file, and fetches the pages that the node lacks. A position that nobody shares is moved in the process itself. Only the
 * process's own calls can show it to anybody else, and before those it is given back to VFS; so it never has to be recalled.
 */
import { MAX_RIDING_BYTES, SUSPENDED, VFS } from '@drvs/drvmm-core';
import {
  LEASE_INODE,
  LEASE_KIND,
  LEASE_SIZE,
  LEASE_VERSION,
  LEASE_WITH_POSITION,
  LENGTH,
  POSITION,
  SEEK_CUR,
  SEEK_SET,
  VFS_FETCH,
  VFS_LSEEK,
  WHENCE,
} from '../../abi/vfs-calls.js';
import { PAGE_BYTES } from '../../storage/vfs/page-cache.js';
import { isPosition } from '../../storage/vfs/read-write.js';
import { CachedDescriptors } from '../../wasm/kernel/cached-descriptors.js';
import type { Caller, SystemCall } from '../../wasm/kernel/caller.js';
import { type CallTables, guardedCall, mapCalls } from '../../wasm/kernel/guarded-call.js';
import { ERRNO } from '../../wasm/wasi/errno.js';
import { isInside, scatter, setSize, toSize, vectorLength } from '../../wasm/wasi/guest-memory.js';
import { begin, result } from '../../wasm/wasi/vfs-request.js';
import { type ClientCache, type FileCopy, pageOf } from './client-cache.js';

/** These copy descriptors, give their numbers or rights another meaning, or read positions. */
const NEED_ALL_POSITIONS: ReadonlySet<string> = new Set([
  'fork',
  'fork_on',
  'spawn',
  'exec',
  'dup',
  'dup2',
  'fd_renumber',
  'fd_fdstat_set_rights',
  'poll_oneoff',
]);

/** Steps, above those of the plain calls: between two pieces, and (FETCHING + n) in the fetch after n others for one piece. */
const COPYING = 16;
const FETCHING = 17;
/** A piece lies in five pages at most, and a fetch brings four. More means that they do not stay. */
const MAX_FETCHES = 2;
/** In `scratch`: bytes done, where the plain read goes on; and the first page of the fetch. */
const DONE = 0;
const FETCHED = 1;
/** In place of an offset. */
const AT_POSITION = -2;
/** In place of a result: VFS has to do the rest. */
const MISS = -1;

type Read = (c: Caller, fd: number, vectors: number, count: number, out: number) => number;
type Pread = (c: Caller, fd: number, vectors: number, count: number, offset: bigint, out: number) => number;
type Seek = (c: Caller, fd: number, offset: bigint, whence: number, out: number) => number;

export class CachedCalls {
  constructor(
    private readonly cache: ClientCache,
    private readonly isPrimary: () => boolean,
  ) {}

  wrap(tables: CallTables): CallTables {
    return mapCalls(tables, (call, name, module) => {
      if (NEED_ALL_POSITIONS.has(name)) return guardedCall(call, mustGiveAllBack);
      switch (name) {
        case 'path_open':
          return this.#open(call);
        case 'fd_read':
          return this.#read(call as Read);
        case 'fd_pread':
          return this.#pread(call as Pread);
        case 'fd_seek': {
          const plain = guardedCall(call, mustGiveBack);
          // wasi_unstable counts `whence` in another way.
          return module === 'wasi_unstable' ? plain : seek(plain as Seek);
        }
        case 'fd_tell': {
          const plain = guardedCall(call, mustGiveBack) as (c: Caller, fd: number, out: number) => number;
          const here = seek((c, fd, _offset, _whence, out) => plain(c, fd, out));
          return (c, fd, out) => here(c, fd, 0n, SEEK_CUR, out);
        }
        case 'fd_close':
          return guardedCall(call, (c, fd) => {
            forget(c, fd);
            return false;
          });
        default:
          return call;
      }
    });
  }

  /** What a replicated process reads must be in its log. */
  #isUncached(c: Caller): boolean {
    return c.cached === null && (this.isPrimary() || c.isReplicated === true);
  }

  #open(plain: SystemCall): SystemCall {
    return (c, ...args) => {
      if (this.#isUncached(c)) return plain(c, ...args);
      if (c.step === 0) this.#asks(c);
      const errno = plain(c, ...args);
      return this.#answered(c, c.message.type, errno);
    };
  }

  #read(plain: Read): Read {
    return (c, fd, vectors, count, out) => {
      if (this.#isUncached(c)) return plain(c, fd, vectors, count, out);
      const errno = this.#readCached(c, fd, vectors, count, AT_POSITION, out);
      return errno === MISS ? this.#answered(c, fd, plain(c, fd, vectors, count, out)) : errno;
    };
  }

  #pread(plain: Pread): Pread {
    return (c, fd, vectors, count, offset, out) => {
      if (this.#isUncached(c) || toSize(offset) < 0) return plain(c, fd, vectors, count, offset, out);
      const errno = this.#readCached(c, fd, vectors, count, toSize(offset), out);
      return errno === MISS ? this.#answered(c, fd, plain(c, fd, vectors, count, offset, out)) : errno;
    };
  }

  /** In the pieces in which VFS would do it: each is of one version of the file. @returns an errno, SUSPENDED or MISS */
  #readCached(c: Caller, fd: number, vectors: number, count: number, offset: number, out: number): number {
    if (c.step !== 0 && c.step < COPYING) return MISS;
    const descriptor = c.cached?.get(fd);
    if (descriptor === undefined) return this.#miss(c, fd);
    const total = vectorLength(c, vectors, count);
    if (total < 0) return -total;
    if (!isInside(c, out, 4)) return ERRNO.FAULT;
    const { scratch } = c;
    for (;;) {
      if (c.step >= FETCHING && !this.#storeFetched(c)) return this.#miss(c, fd);
      const from = offset === AT_POSITION ? descriptor.position : offset + scratch[DONE]!;
      if (from === null) return this.#miss(c, fd);
      const wanted = Math.min(total - scratch[DONE]!, MAX_RIDING_BYTES);
      const file = this.cache.find(descriptor.inode);
      const to = Math.max(from, Math.min(from + wanted, file?.size ?? 0));
      const missing = file === null ? pageOf(from) : this.cache.firstMissing(file, from, to);
      if (missing >= 0) {
        c.step = Math.max(c.step + 1, FETCHING);
        if (c.step === FETCHING + MAX_FETCHES) return this.#miss(c, fd);
        // Who reads at the position will want what follows.
        const pages =
          Math.ceil((from + (offset === AT_POSITION ? 2 * MAX_RIDING_BYTES : wanted)) / PAGE_BYTES) - missing;
        if (this.#fetch(c, fd, missing, pages) === SUSPENDED) return SUSPENDED;
        continue;
      }
      copyOut(c, vectors, count, file!, from, to);
      if (offset === AT_POSITION) {
        descriptor.position = to;
        descriptor.hasMoved = true;
      }
      if (to - from < wanted || scratch[DONE]! >= total) break;
    }
    c.view().setUint32(out >>> 0, scratch[DONE]!, true);
    return ERRNO.SUCCESS;
  }

  /** Makes ready for the plain call. */
  #miss(c: Caller, fd: number): number {
    if (c.step !== 0) c.step = COPYING;
    if (mustGiveBack(c, fd)) return SUSPENDED;
    this.#asks(c);
    return MISS;
  }

  #fetch(c: Caller, fd: number, first: number, pages: number): number {
    this.#asks(c);
    begin(c, VFS_FETCH, fd);
    c.message.doubles[POSITION] = first * PAGE_BYTES;
    c.message.doubles[LENGTH] = Math.min(pages * PAGE_BYTES, MAX_RIDING_BYTES);
    c.scratch[FETCHED] = first;
    return c.sendrec(VFS);
  }

  /** @returns whether the reply came with a lease */
  #storeFetched(c: Caller): boolean {
    const file = this.#takeLease(c);
    if (file !== null && result(c) > 0) this.cache.store(file, c.scratch[FETCHED]!, c.replyData());
    return file !== null;
  }

  #asks(c: Caller): void {
    c.cached ??= new CachedDescriptors();
    c.cached.askedAt = this.cache.nowMs();
    // A read from a connection ends without a reply.
    c.message.words[LEASE_KIND] = 0;
  }

  /** A plain call on this descriptor has returned `errno`. @returns the same */
  #answered(c: Caller, fd: number, errno: number): number {
    const file = errno === SUSPENDED ? null : this.#takeLease(c);
    if (file === null) return errno;
    const { words, doubles } = c.message;
    const position = words[LEASE_KIND] === LEASE_WITH_POSITION ? doubles[POSITION]! : null;
    c.cached!.set(fd, { inode: file.inode, position, hasMoved: false });
    return errno;
  }

  /** A reply that has waited through a migration, or through a signal handler's calls, finds no `askedAt`. */
  #takeLease({ cached, message: { words, doubles } }: Caller): FileCopy | null {
    if (cached === null) return null;
    const { askedAt } = cached;
    cached.askedAt = null;
    if (askedAt === null || words[LEASE_KIND] === 0) return null;
    return this.cache.leased(doubles[LEASE_INODE]!, doubles[LEASE_VERSION]!, doubles[LEASE_SIZE]!, askedAt);
  }
}

function copyOut(c: Caller, vectors: number, count: number, file: FileCopy, from: number, to: number): void {
  c.step = COPYING;
  c.io.diskRead += to - from;
  for (let at = from; at < to;) {
    const start = at % PAGE_BYTES;
    const part = file.pages.get(pageOf(at))!.bytes.subarray(start, start + to - at);
    scatter(c, vectors, count >>> 0, c.scratch[DONE]!, part);
    c.scratch[DONE]! += part.length;
    at += part.length;
  }
}

function seek(plain: Seek): Seek {
  return (c, fd, offset, whence, out) => {
    const descriptor = c.step === 0 ? c.cached?.get(fd) : undefined;
    if (descriptor?.position == null || (whence !== SEEK_SET && whence !== SEEK_CUR))
      return plain(c, fd, offset, whence, out);
    if (!isInside(c, out, 8)) return ERRNO.FAULT;
    const position = (whence === SEEK_CUR ? descriptor.position : 0) + Number(BigInt.asIntN(64, offset));
    if (!isPosition(position)) return ERRNO.INVAL;
    descriptor.position = position;
    descriptor.hasMoved = true;
    setSize(c.view(), out >>> 0, position);
    return ERRNO.SUCCESS;
  };
}

function forget({ cached }: Caller, fd: number): void {
  if (cached === null) return;
  cached.delete(fd);
  cached.askedAt = null;
}

/** The descriptor is VFS's alone again. @returns whether the process must wait until VFS has its position */
function mustGiveBack(c: Caller, fd: number): boolean {
  const descriptor = c.cached?.get(fd);
  forget(c, fd);
  if (!descriptor?.hasMoved) return false;
  begin(c, VFS_LSEEK, fd);
  c.message.words[WHENCE] = SEEK_SET;
  c.message.doubles[POSITION] = descriptor.position!;
  return c.sendrec(VFS) === SUSPENDED;
}

function mustGiveAllBack(c: Caller): boolean {
  if (c.cached === null) return false;
  for (const fd of c.cached.keys()) if (mustGiveBack(c, fd)) return true;
  c.cached = null;
  return false;
}
