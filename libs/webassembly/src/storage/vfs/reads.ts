import { type Message, SUSPENDED } from '@drvs/drvmm-core';
import { EIO } from '../../abi/statuses.js';
import {
  FD,
  VFS_ACCESS,
  VFS_FDSTAT,
  VFS_FSTAT,
  VFS_GETDENTS,
  VFS_PREAD,
  VFS_READLINK,
  VFS_STAT,
} from '../../abi/vfs-calls.js';
import { isDisk } from './disk-files.js';
import { AWAITS_NAMES } from './inode.js';
import { isVirtual } from './procfs.js';
import type { VfsState } from './state.js';
import { table } from './table.js';

/** By path or by descriptor: they change nothing. (`read` moves a position that processes share.) */
const BY_PATH: ReadonlySet<number> = new Set([VFS_STAT, VFS_READLINK, VFS_ACCESS]);
const BY_DESCRIPTOR: ReadonlySet<number> = new Set([VFS_PREAD, VFS_FSTAT, VFS_GETDENTS, VFS_FDSTAT]);

export const READS: ReadonlySet<number> = new Set([...BY_PATH, ...BY_DESCRIPTOR]);

/**
 * Serves one of `READS`, as any copy of VFS can whose files are those of the primary. The reply is in `message`.
 * @returns its data, valid until the next call; null: the primary must be asked
 */
export function answerRead(vfs: VfsState, message: Message, data: Uint8Array): Uint8Array | null {
  const { type, words } = message;
  const process = vfs.processes.get(message.source);
  if (process === undefined) return null;
  if (BY_DESCRIPTOR.has(type)) {
    const descriptor = process.find(words[FD]!, 0);
    // Only the primary knows /proc, and the disks and folders of hosts.
    if (typeof descriptor === 'number' || isVirtual(descriptor.filp.inode) || isDisk(descriptor.filp))
      return null;
  }
  vfs.reply.clear();
  vfs.ride = undefined;
  const result = table[type]!(vfs, process, message, data);
  if (result === SUSPENDED || result === AWAITS_NAMES || result === EIO) return null;
  if (BY_PATH.has(type) && vfs.foundVirtual) return null;
  message.copyFrom(vfs.reply);
  message.type = result;
  return vfs.ride ?? NO_BYTES;
}

const NO_BYTES = new Uint8Array(0);
