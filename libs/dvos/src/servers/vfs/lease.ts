/** VFS's part in the client caches (../../cache): which replies carry a lease. */
import type { Endpoint } from '@drvs/drvmm-core';
import {
  FD,
  FILE_REGULAR,
  LEASE_INODE,
  LEASE_KIND,
  LEASE_OF_CONTENT,
  LEASE_SIZE,
  LEASE_VERSION,
  LEASE_WITH_POSITION,
  POSITION,
  RIGHT,
  VFS_OPEN,
  VFS_READ,
} from '../../calls.js';
import { isVirtual } from './procfs.js';
import type { VfsCall } from './state.js';

export interface Lessor {
  /** Lets the reader's node cache the file. @returns the version of its content; 0: it may not */
  grant(reader: Endpoint, inode: number): number;
  changed(inode: number): void;
}

/** The same call; where it succeeds on a regular file that is open for reading alone, with a lease if one is granted. */
export const withLease =
  (call: VfsCall): VfsCall =>
  (vfs, process, request, data) => {
    const result = call(vfs, process, request, data);
    if (result < 0 || vfs.lessor === undefined) return result;
    const { type } = request;
    const descriptor = process.find(
      type === VFS_OPEN ? result : request.words[FD]!,
      RIGHT.FD_READ | RIGHT.FD_SEEK,
    );
    if (typeof descriptor === 'number' || descriptor.rights & RIGHT.FD_WRITE) return result;
    const { inode, position, references } = descriptor.filp;
    const isShared = references > 1;
    if (inode.kind !== FILE_REGULAR || isVirtual(inode) || (isShared && type === VFS_READ)) return result;
    const version = vfs.lessor.grant(process.endpoint, inode.number);
    if (version === 0) return result;
    const { words, doubles } = vfs.answer;
    words[LEASE_KIND] = isShared ? LEASE_OF_CONTENT : LEASE_WITH_POSITION;
    doubles[LEASE_VERSION] = version;
    doubles[LEASE_INODE] = inode.number;
    doubles[LEASE_SIZE] = inode.size;
    doubles[POSITION] = position;
    return result;
  };
