/** dup, dup2, cloexec, renumber, sync, fsync, fdatasync, advise (MINIX's misc.c). */
import type { Message } from '@drvs/drvmm-core';
import { MAX_OPEN_FILES } from '../../abi/file-limits.js';
import { EBADF, EINVAL, OK } from '../../abi/statuses.js';
import { ADVICE, CLOEXEC, FD, RIGHT, SECOND_FD } from '../../abi/vfs-calls.js';
import { flushDisk, isDisk } from './disk-files.js';
import type { ProcessFiles } from './filedes.js';
import type { VfsCall, VfsState } from './state.js';

export const dup: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const min = words[SECOND_FD]!;
  if (min < 0 || min >= MAX_OPEN_FILES) return EINVAL;
  return vfs.install(process, { ...descriptor, closesAtExec: false }, false, min);
};

export const dup2: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const to = words[SECOND_FD]!;
  if (to < 0 || to >= MAX_OPEN_FILES) return EBADF;
  if (to === words[FD]) return to;
  vfs.drop(process, to);
  return vfs.install(process, { ...descriptor, closesAtExec: false }, false, to);
};

export const cloexec: VfsCall = (_vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const value = words[CLOEXEC]!;
  if (value < -1 || value > 1) return EINVAL;
  const former = descriptor.closesAtExec ? 1 : 0;
  if (value >= 0) descriptor.closesAtExec = value === 1;
  return former;
};

export const renumber: VfsCall = (vfs, process, { words }) => {
  const from = words[FD]!;
  const to = words[SECOND_FD]!;
  if (typeof process.find(from, 0) === 'number' || typeof process.find(to, 0) === 'number') return EBADF;
  if (from === to) return OK;
  vfs.drop(process, to);
  process.move(from, to);
  return OK;
};

export const sync: VfsCall = (vfs, process) => vfs.replySynced(process, null, OK);

export const fsync: VfsCall = (vfs, process, request) => syncFile(vfs, process, request, RIGHT.FD_SYNC);

export const fdatasync: VfsCall = (vfs, process, request) =>
  syncFile(vfs, process, request, RIGHT.FD_DATASYNC);

function syncFile(vfs: VfsState, process: ProcessFiles, request: Message, right: number): number {
  const descriptor = process.find(request.words[FD]!, right);
  if (typeof descriptor === 'number') return descriptor;
  if (descriptor.filp.inode.ram) return OK;
  if (isDisk(descriptor.filp)) return flushDisk(vfs, descriptor.filp, request);
  return vfs.replySynced(process, descriptor.filp.inode, OK, right === RIGHT.FD_DATASYNC);
}

/** Advice is about speed only; taking note of it is enough. */
export const advise: VfsCall = (_vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, RIGHT.FD_ADVISE);
  if (typeof descriptor === 'number') return descriptor;
  const advice = words[ADVICE]!;
  return advice >= 0 && advice <= 5 ? OK : EINVAL;
};
