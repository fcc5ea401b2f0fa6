/** VFS's part in the client caches (../../cache): which replies carry a lease. */
import type { Endpoint } from '@drvs/drvmm-core';
import {
  FILE_REGULAR,
  LEASE_INODE,
  LEASE_KIND,
  LEASE_OF_CONTENT,
  LEASE_SIZE,
  LEASE_VERSION,
  LEASE_WITH_POSITION,
  POSITION,
  RIGHT,
} from '../../abi/vfs-calls.js';
import type { Descriptor, ProcessFiles } from './filedes.js';
import { isVirtual } from './procfs.js';
import type { VfsState } from './state.js';

const READING = RIGHT.FD_READ | RIGHT.FD_SEEK;

export interface Lessor {
  /** Lets the reader's node cache the file. @returns the version of its content; 0: it may not */
  grant(reader: Endpoint, inode: number): number;
  changed(inode: number): void;
}

/** Adds a lease to the reply, if this is a regular file that is open for reading alone, and one is granted. */
export function offerLease(vfs: VfsState, { endpoint }: ProcessFiles, { filp, rights }: Descriptor): void {
  const { inode, position, references } = filp;
  if ((rights & (READING | RIGHT.FD_WRITE)) !== READING || inode.kind !== FILE_REGULAR || isVirtual(inode))
    return;
  const version = vfs.lessor?.grant(endpoint, inode.number);
  if (!version) return;
  const { words, doubles } = vfs.reply;
  words[LEASE_KIND] = references > 1 ? LEASE_OF_CONTENT : LEASE_WITH_POSITION;
  doubles[LEASE_VERSION] = version;
  doubles[LEASE_INODE] = inode.number;
  doubles[LEASE_SIZE] = inode.size;
  doubles[POSITION] = position;
}
