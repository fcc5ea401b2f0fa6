/**
 * wasi_unstable (preview 0), where it is not as preview 1: `whence` is counted differently, a filestat has 56 bytes,
 * a clock subscription has a field more. Older compilers still make such modules.
 */

import { type Message } from '@drvs/drvmm-core';
import { SEEK_CUR, SEEK_END, SEEK_SET, STAT_LINKS } from '../../abi/vfs-calls.js';
import type { Caller } from '../kernel/caller.js';
import { descriptorStatCall, FILESTAT_BYTES, fd_seek, putFilestat } from './descriptors.js';
import { ERRNO } from './errno.js';
import { pathStatCall } from './paths.js';

const UNSTABLE_FILESTAT_BYTES = 56;
const WHENCES = [SEEK_CUR, SEEK_END, SEEK_SET];

export function unstable_fd_seek(
  c: Caller,
  fd: number,
  offset: bigint,
  whence: number,
  address: number,
): number {
  const translated = WHENCES[whence];
  return translated === undefined ? ERRNO.INVAL : fd_seek(c, fd, offset, translated, address);
}

/** dev, ino, kind at 16, links u32 at 20, size at 24, then the times. */
function put(view: DataView, at: number, reply: Message): void {
  const whole = new DataView(new ArrayBuffer(FILESTAT_BYTES));
  putFilestat(whole, 0, reply);
  for (let i = 0; i < 20; i++) view.setUint8(at + i, whole.getUint8(i));
  view.setUint32(at + 20, reply.words[STAT_LINKS]!, true);
  for (let i = 0; i < 32; i++) view.setUint8(at + 24 + i, whole.getUint8(32 + i));
}

export const unstable_fd_filestat_get = descriptorStatCall(UNSTABLE_FILESTAT_BYTES, put);
export const unstable_path_filestat_get = pathStatCall(UNSTABLE_FILESTAT_BYTES, put);
