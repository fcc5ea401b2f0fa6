/** What a process has changed in a mapping of a file comes to that file. */

import { EACCES, EINVAL, EIO, OK } from '../../abi/statuses.js';
import { FD, FD_APPEND, FILE_REGULAR, POSITION, RIGHT } from '../../abi/vfs-calls.js';
import { isPosition, readContent, toChange, writeAt } from './read-write.js';
import type { VfsCall } from './state.js';

export const merge: VfsCall = (vfs, process, { words, doubles }, data) => {
  const descriptor = toChange(process, words[FD]!, RIGHT.FD_WRITE | RIGHT.FD_SEEK);
  if (typeof descriptor === 'number') return descriptor;
  const { inode, flags } = descriptor.filp;
  const position = doubles[POSITION]!;
  const length = data.length / 2;
  if (inode.kind !== FILE_REGULAR || !isPosition(position) || !Number.isInteger(length)) return EINVAL;
  if (flags & FD_APPEND) return EACCES;
  const after = data.subarray(length);
  if (position < inode.size) {
    const content = vfs.buffer.subarray(0, Math.min(length, inode.size - position));
    const prepared = vfs.store.prepareWrite(inode.content, position, content.length, 0);
    if (prepared !== OK) return prepared;
    if (readContent(vfs, inode, position, content) !== OK) return EIO;
    for (let i = 0; i < content.length; i++) if (after[i] !== data[i]) content[i] = after[i]!;
    const written = writeAt(vfs, inode, position, content, false);
    if (written < 0) return written;
  }
  vfs.ride = vfs.riding.of(length);
  vfs.ride.set(after);
  return length;
};
