/** Disks that hosts have given to the DRVM: files of a fixed size whose bytes are on one of its nodes. */
import { DEV_FLUSH, DEV_READ, DEV_WRITE, DEVICE_DURABLE, type Message } from '@drvs/drvmm-core';
import { ENOSPC } from '../../abi/statuses.js';
import { FD_APPEND, FD_DSYNC, FD_SYNC, FILE_BLOCK_DEVICE, MEDIUM, MEDIUM_DISK } from '../../abi/vfs-calls.js';
import type { Filp } from './filedes.js';
import type { VfsState } from './state.js';

export const isDisk = ({ inode }: Filp): boolean => inode.kind === FILE_BLOCK_DEVICE;

/** @returns bytes, 0 at the end, a negative status, or SUSPENDED. */
export function readDisk(
  vfs: VfsState,
  { inode }: Filp,
  position: number,
  wanted: number,
  request: Message,
): number {
  const length = Math.min(wanted, inode.size - position);
  if (length <= 0) return 0;
  const outcome = vfs.attached.transfer(
    inode.device,
    { kind: DEV_READ, offset: position, length, flags: 0 },
    request,
  );
  if (typeof outcome === 'number') return outcome;
  vfs.ride = outcome;
  return outcome.length;
}

/** @returns bytes written (fewer when the disk ends within them), a negative status, or SUSPENDED. */
export function writeDisk(
  vfs: VfsState,
  { inode, flags }: Filp,
  position: number,
  request: Message,
  data: Uint8Array,
): number {
  // What is appended would come after its end, as on Linux.
  const length = flags & FD_APPEND ? 0 : Math.min(data.length, inode.size - position);
  if (data.length === 0) return 0;
  if (length <= 0) return ENOSPC;
  vfs.reply.words[MEDIUM] = MEDIUM_DISK;
  const isDurable = (flags & (FD_DSYNC | FD_SYNC)) !== 0;
  const wanted = { kind: DEV_WRITE, offset: position, length, flags: isDurable ? DEVICE_DURABLE : 0 };
  return vfs.attached.transfer(inode.device, wanted, request, data.subarray(0, length)) as number;
}

export function flushDisk(vfs: VfsState, { inode }: Filp, request: Message): number {
  const wanted = { kind: DEV_FLUSH, offset: 0, length: 0, flags: 0 };
  return vfs.attached.transfer(inode.device, wanted, request) as number;
}
