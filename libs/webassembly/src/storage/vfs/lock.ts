/** flock: advisory locks of whole files, for all processes of the DRVM, on whichever nodes they are (BSD's). */
import { EAGAIN, SUSPENDED } from '@drvs/drvmm-core';
import { EINVAL, OK } from '../../abi/statuses.js';
import { FD, LOCK_OPERATION } from '../../abi/vfs-calls.js';
import type { Filp } from './filedes.js';
import type { VfsCall, VfsState } from './state.js';

/** Linux's numbers; NOT_BLOCKING is added to one of the others. */
export const SHARED = 1;
export const EXCLUSIVE = 2;
export const NOT_BLOCKING = 4;
export const UNLOCK = 8;

/**
 * A lock belongs to the open file, so that copies of a descriptor have it together, a child of fork too; it goes with the
 * last of them. Who has one may ask for the other kind: the first goes before the second is there.
 */
export const flock: VfsCall = (vfs, process, request, data) => {
  const descriptor = process.find(request.words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  const operation = request.words[LOCK_OPERATION]!;
  const kind = operation & ~NOT_BLOCKING;
  if (kind === UNLOCK) {
    unlock(vfs, filp);
    return OK;
  }
  if (kind !== SHARED && kind !== EXCLUSIVE) return EINVAL;
  if (filp.lock === kind) return OK;
  unlock(vfs, filp);
  const holders = vfs.locks.get(filp.inode);
  if (holders !== undefined && (kind === EXCLUSIVE || [...holders].some(({ lock }) => lock === EXCLUSIVE))) {
    if (operation & NOT_BLOCKING) return EAGAIN;
    vfs.waiting.add(filp.inode, request, data);
    return SUSPENDED;
  }
  lock(vfs, filp, kind);
  return OK;
};

/** Gives the open file a lock that is free. */
export function lock({ locks }: VfsState, filp: Filp, kind: number): void {
  filp.lock = kind;
  locks.getOrInsert(filp.inode, new Set()).add(filp);
}

/** Those who wait for it are served when the present call is over. */
export function unlock({ locks, waiting }: VfsState, filp: Filp): void {
  if (filp.lock === 0) return;
  filp.lock = 0;
  const holders = locks.get(filp.inode);
  holders?.delete(filp);
  if (holders?.size === 0) locks.delete(filp.inode);
  waiting.changed(filp.inode);
}
