/** stat, fstat, utime, futime, prestat (MINIX's stadir.c and time.c). */

import type { Message } from '@drvs/drvmm-core';
import type { Credentials } from '../../abi/credentials.js';
import { EACCES, EBADF, EINVAL, ENOENT, ENOTDIR, EPERM, OK } from '../../abi/statuses.js';
import {
  FD,
  LOOKUP,
  LOOKUP_FOLLOW,
  RIGHT,
  SET_ACCESS,
  SET_ACCESS_NOW,
  SET_MODIFIED,
  SET_MODIFIED_NOW,
  STAT_ACCESS,
  STAT_ACCESS_NANOS,
  STAT_CHANGED,
  STAT_INODE,
  STAT_KIND_MODE,
  STAT_LINKS,
  STAT_MODIFIED,
  STAT_MODIFIED_NANOS,
  STAT_SIZE,
  TIME_ACCESS,
  TIME_ACCESS_NANOS,
  TIME_FLAGS,
  TIME_MODIFIED,
  TIME_MODIFIED_NANOS,
} from '../../abi/vfs-calls.js';
import { isOwner, mayAccess, WRITE } from './access.js';
import type { Inode } from './inode.js';
import { FOLLOW } from './path.js';
import type { VfsCall, VfsState } from './state.js';
import { visibleKind } from './terminal-files.js';

/** What a directory and a device say of their size. */
const DIRECTORY_BYTES = 4096;
/** The last instant that a Date can say (ECMA-262, 21.4.1.1). */
const LAST_MS = 8.64e15;

export const stat: VfsCall = (vfs, process, { words }, data) => {
  const follow = words[LOOKUP]! & LOOKUP_FOLLOW ? FOLLOW : 0;
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_FILESTAT_GET, data, follow);
  if (status !== OK) return status;
  return vfs.lookup.inode ? describe(vfs.reply, vfs.lookup.inode) : ENOENT;
};

export const fstat: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, RIGHT.FD_FILESTAT_GET);
  return typeof descriptor === 'number' ? descriptor : describe(vfs.reply, descriptor.filp.inode);
};

function describe({ words, doubles }: Message, inode: Inode): number {
  doubles[STAT_INODE] = inode.number;
  doubles[STAT_SIZE] = inode.entries ? DIRECTORY_BYTES : inode.size;
  doubles[STAT_ACCESS] = inode.accessMs;
  doubles[STAT_MODIFIED] = inode.modifiedMs;
  doubles[STAT_CHANGED] = inode.changedMs;
  words[STAT_KIND_MODE] = (visibleKind(inode) << 16) | inode.mode;
  words[STAT_LINKS] = inode.links;
  words[STAT_ACCESS_NANOS] = inode.accessNanos;
  words[STAT_MODIFIED_NANOS] = inode.modifiedNanos;
  return OK;
}

export const utime: VfsCall = (vfs, process, request, data) => {
  const { words } = request;
  const follow = words[LOOKUP]! & LOOKUP_FOLLOW ? FOLLOW : 0;
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_FILESTAT_SET_TIMES, data, follow);
  if (status !== OK) return status;
  return vfs.lookup.inode ? setTimes(vfs, vfs.lookup.inode, process.credentials, request) : ENOENT;
};

export const futime: VfsCall = (vfs, process, request) => {
  const descriptor = process.find(request.words[FD]!, RIGHT.FD_FILESTAT_SET_TIMES);
  return typeof descriptor === 'number'
    ? descriptor
    : setTimes(vfs, descriptor.filp.inode, process.credentials, request);
};

function setTimes(vfs: VfsState, inode: Inode, who: Credentials, { words, doubles }: Message): number {
  const flags = words[TIME_FLAGS]!;
  if (flags & ~15 || (flags & 3) === 3 || (flags & 12) === 12) return EINVAL;
  if (!isOwner(inode, who)) {
    // Who may write the file makes it a new one by that, too.
    if (flags & (SET_ACCESS | SET_MODIFIED)) return EPERM;
    if (!mayAccess(inode, who, WRITE)) return EACCES;
  }
  const status = vfs.store.status();
  if (status !== OK) return status;
  const now = vfs.now();
  if (flags & SET_ACCESS) {
    const nanos = words[TIME_ACCESS_NANOS]!;
    if (!isTime(doubles[TIME_ACCESS]!, nanos)) return EINVAL;
    inode.accessMs = doubles[TIME_ACCESS]!;
    inode.accessNanos = nanos;
  }
  if (flags & SET_MODIFIED) {
    const nanos = words[TIME_MODIFIED_NANOS]!;
    if (!isTime(doubles[TIME_MODIFIED]!, nanos)) return EINVAL;
    inode.modifiedMs = doubles[TIME_MODIFIED]!;
    inode.modifiedNanos = nanos;
  }
  if (flags & SET_ACCESS_NOW) {
    inode.accessMs = now;
    inode.accessNanos = 0;
  }
  if (flags & SET_MODIFIED_NOW) {
    inode.modifiedMs = now;
    inode.modifiedNanos = 0;
  }
  inode.changedMs = now;
  vfs.tree.markDirty(inode);
  return OK;
}

function isTime(ms: number, nanos: number): boolean {
  return ms >= 0 && ms <= LAST_MS && Number.isInteger(ms) && nanos >= 0 && nanos < 1_000_000;
}

export const prestat: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  if (!descriptor.preopenName) return descriptor.isPassed ? ENOTDIR : EBADF;
  vfs.ride = descriptor.preopenName;
  return descriptor.preopenName.length;
};
