/**
 * Advisory locks of parts of a file, for all processes of the DRVM: of the open file (Linux's F_OFD_SETLKW), or of the process (POSIX's
 * F_SETLKW).
 */
import { EAGAIN, ENOLCK, SUSPENDED } from '@drvs/drvmm-core';
import { EINVAL, OK } from '../../abi/statuses.js';
import { FD, LENGTH, LOCK_OPERATION, POSITION } from '../../abi/vfs-calls.js';
import type { ProcessFiles } from './filedes.js';
import type { Inode } from './inode.js';
import { EXCLUSIVE, NOT_BLOCKING, SHARED, UNLOCK } from './lock.js';
import type { VfsCall, VfsState } from './state.js';

/** Bytes from `from` up to, but not including, `to`; `kind` is SHARED or EXCLUSIVE. */
export interface LockedRange {
  readonly from: number;
  readonly to: number;
  readonly kind: number;
}

/** Who has parts of a file locked: an open file, or a process by whichever descriptors it has of the file. */
export interface LockHolder {
  ranges: readonly LockedRange[];
}

/** In addition to the kind: the lock is the process's own, and goes when it closes any descriptor of the file. */
export const OF_PROCESS = 16;
/** In addition to the kind: only asks whether the lock could be had. */
export const TEST = 32;

/** Parts that a holder may have locked: each request scans all of them. */
const MAX_RANGES = 1_024;
/** The end of all that a file may ever hold. */
const EVER = Number.MAX_SAFE_INTEGER;

/**
 * The part has one kind of lock, or none, for each byte: a new one takes the place of what the same holder had there, once it is free.
 * A length of 0 is all that follows.
 */
export const lockRange: VfsCall = (vfs, process, request, data) => {
  const descriptor = process.find(request.words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const { inode } = descriptor.filp;
  const operation = request.words[LOCK_OPERATION]!;
  const kind = operation & ~(NOT_BLOCKING | OF_PROCESS | TEST);
  const holder = operation & OF_PROCESS ? locksOf(process, inode) : descriptor.filp;
  const from = request.doubles[POSITION]!;
  const length = request.doubles[LENGTH]!;
  const to = length === 0 ? EVER : from + length;
  if (kind !== SHARED && kind !== EXCLUSIVE && kind !== UNLOCK) return EINVAL;
  if (!(from >= 0 && length >= 0 && to <= EVER)) return EINVAL;
  if (kind !== UNLOCK && isTaken(vfs, inode, holder, { from, to, kind })) {
    if (operation & (NOT_BLOCKING | TEST)) return EAGAIN;
    vfs.waiting.add(inode, request, data);
    return SUSPENDED;
  }
  if (operation & TEST) return OK;
  const ranges = without(holder.ranges, from, to);
  if (kind !== UNLOCK) ranges.push({ from, to, kind });
  if (ranges.length > MAX_RANGES) return ENOLCK;
  setRanges(vfs, inode, holder, ranges);
  return OK;
};

export function locksOf(process: ProcessFiles, inode: Inode): LockHolder {
  return process.locks.getOrInsert(inode, { ranges: [] });
}

/** A descriptor of the file was closed. */
export function dropLocksOf(vfs: VfsState, process: ProcessFiles, inode: Inode): void {
  const holder = process.locks.get(inode);
  if (holder === undefined) return;
  process.locks.delete(inode);
  setRanges(vfs, inode, holder, []);
}

function isTaken({ rangeLocks }: VfsState, inode: Inode, holder: LockHolder, wanted: LockedRange): boolean {
  for (const other of rangeLocks.get(inode) ?? []) {
    if (other === holder) continue;
    for (const { from, to, kind } of other.ranges)
      if (from < wanted.to && wanted.from < to && (kind === EXCLUSIVE || wanted.kind === EXCLUSIVE))
        return true;
  }
  return false;
}

/** What is left of them outside of the part; neighbours that the same kind of lock has made are not joined. */
function without(ranges: readonly LockedRange[], from: number, to: number): LockedRange[] {
  return ranges.flatMap((range) => {
    if (range.to <= from || to <= range.from) return [range];
    const left = { ...range, to: from };
    const right = { ...range, from: to };
    return [left, right].filter((part) => part.from < part.to);
  });
}

/** Those who wait for the file are served when the present call is over. */
export function setRanges(
  { rangeLocks, waiting }: VfsState,
  inode: Inode,
  holder: LockHolder,
  ranges: readonly LockedRange[],
): void {
  if (holder.ranges.length === 0 && ranges.length === 0) return;
  holder.ranges = ranges;
  const holders = rangeLocks.get(inode) ?? new Set<LockHolder>();
  if (ranges.length > 0) holders.add(holder);
  else holders.delete(holder);
  if (holders.size > 0) rangeLocks.set(inode, holders);
  else rangeLocks.delete(inode);
  waiting.changed(inode);
}
