/**
 * Mappings of files, and so shared memory objects, without page faults, which WebAssembly lacks.
 *
 * Beside a mapping lies its twin: what the file had when the two last met. Where they differ, the process has written. Only
 * those bytes go to the file, so writers of different bytes never undo each other (the multiple-writer protocol of software
 * distributed shared memory). Both are the guest's own memory: they fork and migrate with it, and the kernel keeps nothing.
 */
import { EFAULT, EINVAL, MAX_RIDING_BYTES, OK, SUSPENDED } from '@drvs/drvmm-core';
import { countRead } from '../../abi/process-io.js';
import { LENGTH, POSITION, VFS_MERGE, VFS_PREAD } from '../../abi/vfs-calls.js';
import { isInside, staging } from '../wasi/guest-memory.js';
import { ASKED, begin, mustWait, result } from '../wasi/vfs-request.js';
import type { Caller } from './caller.js';

const PUBLISH = 1;
const REFRESH = 2;

/** The step between two requests. */
const BETWEEN = ASKED + 1;
/** Places in `scratch`: how many bytes each pass has behind it. */
const PUBLISHED = 0;
const REFRESHED = 1;
/** A request carries a piece of the mapping and the same of its twin. */
const PIECE_BYTES = MAX_RIDING_BYTES / 2;
/** After so many pieces, a millisecond or two, other processes get their turn. */
const PIECES_PER_TURN = 32;

interface Mapping {
  readonly fd: number;
  /** Addresses in the guest's memory. */
  readonly memory: number;
  readonly twin: number;
  readonly length: number;
  /** In the file. */
  readonly offset: number;
}

/** The same part of the mapping and of its twin. */
function pieceOf(
  c: Caller,
  { memory, twin, length }: Mapping,
  at: number,
  max: number,
): [Uint8Array, Uint8Array] {
  const end = Math.min(length, at + max);
  return [c.bytes().subarray(memory + at, memory + end), c.bytes().subarray(twin + at, twin + end)];
}

/** Writes the changes of the next piece to the file. @returns OK, SUSPENDED, or a negative status */
function publish(c: Caller, mapping: Mapping): number {
  if (c.step !== ASKED) {
    const [memory, twin] = pieceOf(c, mapping, c.scratch[PUBLISHED]!, PIECE_BYTES);
    if (Buffer.compare(memory, twin) === 0) {
      c.scratch[PUBLISHED]! += memory.length;
      return OK;
    }
    let [start, end] = [0, memory.length];
    while (memory[start] === twin[start]) start++;
    while (memory[end - 1] === twin[end - 1]) end--;
    staging.set(twin.subarray(start, end));
    staging.set(memory.subarray(start, end), end - start);
    c.scratch[PUBLISHED]! += start;
    begin(c, VFS_MERGE, mapping.fd);
    c.message.doubles[POSITION] = mapping.offset + c.scratch[PUBLISHED]!;
    if (mustWait(c, staging.subarray(0, 2 * (end - start)))) return SUSPENDED;
  }
  const count = result(c);
  if (count < 0) return count;
  // From the reply, not from the mapping: a signal's handler may have written there meanwhile.
  c.bytes().set(c.replyData(), mapping.twin + c.scratch[PUBLISHED]!);
  c.scratch[PUBLISHED]! += count;
  c.io.diskWritten += count;
  return OK;
}

/** Reads the next piece from the file; bytes that are changed and not published stay. @returns as `publish` */
function refresh(c: Caller, mapping: Mapping): number {
  const at = c.scratch[REFRESHED]!;
  if (c.step !== ASKED) {
    begin(c, VFS_PREAD, mapping.fd);
    c.message.doubles[POSITION] = mapping.offset + at;
    c.message.doubles[LENGTH] = Math.min(MAX_RIDING_BYTES, mapping.length - at);
    if (mustWait(c)) return SUSPENDED;
  }
  const count = result(c);
  if (count < 0) return count;
  countRead(c.io, c.message);
  const content = c.replyData().subarray(0, count);
  const [memory, twin] = pieceOf(c, mapping, at, count);
  if (Buffer.compare(memory, twin) === 0) memory.set(content);
  else for (let i = 0; i < count; i++) if (memory[i] === twin[i]) memory[i] = content[i]!;
  twin.set(content);
  c.scratch[REFRESHED] = count === 0 ? mapping.length : at + count;
  return OK;
}

export const mappingCalls = {
  msync(
    c: Caller,
    fd: number,
    offset: bigint,
    memory: number,
    twin: number,
    bytes: number,
    flags: number,
  ): number {
    const length = bytes >>> 0;
    if (!isInside(c, memory, length) || !isInside(c, twin, length)) return EFAULT;
    if (offset < 0n || (flags & ~(PUBLISH | REFRESH)) !== 0) return EINVAL;
    const mapping = { fd, memory: memory >>> 0, twin: twin >>> 0, length, offset: Number(offset) };
    for (let pieces = 0; pieces < PIECES_PER_TURN; pieces++) {
      let status: number;
      if (flags & PUBLISH && c.scratch[PUBLISHED]! < length) status = publish(c, mapping);
      else if (flags & REFRESH && c.scratch[REFRESHED]! < length) status = refresh(c, mapping);
      else return OK;
      if (status !== OK) return status;
      c.step = BETWEEN;
    }
    return c.yield();
  },
};
