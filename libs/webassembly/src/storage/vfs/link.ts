/** link, unlink, rmdir, rename, symlink, readlink, ftruncate, allocate (MINIX's link.c). */

import { INODE_COST_BYTES, MAX_FILE_BYTES, MAX_HARD_LINKS, MAX_LINKS } from '../../abi/file-limits.js';
import {
  EBUSY,
  EEXIST,
  EFBIG,
  EINVAL,
  EIO,
  EISDIR,
  EMLINK,
  ENOENT,
  ENOSPC,
  ENOTDIR,
  ENOTEMPTY,
  EPERM,
  EROFS,
  EXDEV,
  OK,
} from '../../abi/statuses.js';
import {
  FD,
  FILE_DIRECTORY,
  FILE_REGULAR,
  FILE_SYMLINK,
  FIRST_LENGTH,
  LENGTH,
  LOOKUP,
  LOOKUP_FOLLOW,
  POSITION,
  RIGHT,
  SECOND_FD,
} from '../../abi/vfs-calls.js';
import type { Descriptor } from './filedes.js';
import type { Inode } from './inode.js';
import { blocksOf } from './inode-tree.js';
import { decodePath, FOLLOW, KEEP_LAST } from './path.js';
import { changed, isPosition, toChange } from './read-write.js';
import { dropSnapshot, hasSnapshots, isFrozen, returnTo } from './snapshots.js';
import type { VfsCall, VfsState } from './state.js';

export const link: VfsCall = (vfs, process, { words }, data) => {
  const length = words[FIRST_LENGTH]!;
  if (length < 0 || length > data.length) return EINVAL;
  const follow = words[LOOKUP]! & LOOKUP_FOLLOW ? FOLLOW : 0;
  let status = vfs.find(process, words[FD]!, RIGHT.PATH_LINK_SOURCE, data.subarray(0, length), follow);
  if (status !== OK) return status;
  const { inode } = vfs.lookup;
  if (!inode) return ENOENT;
  status = vfs.find(process, words[SECOND_FD]!, RIGHT.PATH_LINK_TARGET, data.subarray(length), KEEP_LAST);
  if (status !== OK) return status;
  const { parent, name, mustBeDirectory } = vfs.lookup;
  if (vfs.lookup.inode) return EEXIST;
  if (mustBeDirectory) return ENOENT;
  if (inode.entries) return EPERM;
  if (!inode.ram !== !parent.ram) return EXDEV;
  if (inode.links >= MAX_LINKS) return EMLINK;
  if (vfs.tree.hardLinks >= MAX_HARD_LINKS || vfs.tree.usedBytes + INODE_COST_BYTES > vfs.limitBytes)
    return ENOSPC;
  status = vfs.store.status();
  if (status !== OK) return status;
  vfs.commitAttributes(inode);
  vfs.commit({ kind: 'link', inode: inode.number, parent: parent.number, name, at: vfs.now() });
  return OK;
};

export const unlink: VfsCall = (vfs, process, { words }, data) => {
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_UNLINK_FILE, data, KEEP_LAST);
  return status === OK ? removeFile(vfs) : status;
};

/** Takes away the name that the latest look-up found, of anything but a directory. */
export function removeFile(vfs: VfsState): number {
  const { inode, parent, name } = vfs.lookup;
  if (!inode) return ENOENT;
  if (inode.entries) return EISDIR;
  if (inode.links > 1) vfs.commitAttributes(inode);
  vfs.commit({ kind: 'unlink', parent: parent.number, name, at: vfs.now() });
  return OK;
}

export const rmdir: VfsCall = (vfs, process, { words }, data) => {
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_REMOVE_DIRECTORY, data, KEEP_LAST);
  return status === OK ? removeDirectory(vfs) : status;
};

/** Takes away the empty directory that the latest look-up found. */
export function removeDirectory(vfs: VfsState): number {
  const { inode, parent, name } = vfs.lookup;
  if (!inode) return ENOENT;
  if (!inode.entries) return ENOTDIR;
  if (inode === vfs.tree.root || inode === vfs.tree.ramRoot) return EBUSY;
  if (name === '') return EINVAL;
  if (hasSnapshots(vfs, parent)) return dropSnapshot(vfs, inode, name);
  if (inode.entries.size > 0) return ENOTEMPTY;
  vfs.commit({ kind: 'unlink', parent: parent.number, name, at: vfs.now() });
  return OK;
}

export const rename: VfsCall = (vfs, process, { words }, data) => {
  const length = words[FIRST_LENGTH]!;
  if (length < 0 || length > data.length) return EINVAL;
  let status = vfs.find(process, words[FD]!, RIGHT.PATH_RENAME_SOURCE, data.subarray(0, length), KEEP_LAST);
  if (status !== OK) return status;
  const { inode, parent, name } = vfs.lookup;
  status = vfs.find(process, words[SECOND_FD]!, RIGHT.PATH_RENAME_TARGET, data.subarray(length), KEEP_LAST);
  if (status !== OK) return status;
  return move(vfs, inode, parent, name);
};

/** Gives a file the name that the latest look-up found. */
export function move(vfs: VfsState, inode: Inode | null, parent: Inode, name: string): number {
  const { inode: replaced, parent: newParent, name: newName, mustBeDirectory } = vfs.lookup;
  if (!inode) return ENOENT;
  if (hasSnapshots(vfs, parent) && replaced === vfs.tree.root) return returnTo(vfs, inode, name);
  if (name === '' || newName === '') return EBUSY;
  if (inode === vfs.tree.ramRoot || replaced === vfs.tree.ramRoot) return EBUSY;
  if (!parent.ram !== !newParent.ram) return EXDEV;
  // A snapshot keeps its name, and nothing else becomes one.
  if (hasSnapshots(vfs, parent) || hasSnapshots(vfs, newParent) || isFrozen(vfs, newParent)) return EROFS;
  if (isAbove(inode, newParent)) return EINVAL;
  if (!inode.entries && mustBeDirectory) return ENOTDIR;
  if (replaced === inode) return OK;
  // The file to be moved lies in it.
  if (replaced && isAbove(replaced, parent)) return ENOTEMPTY;
  if (replaced) {
    if (inode.entries && !replaced.entries) return ENOTDIR;
    if (!inode.entries && replaced.entries) return EISDIR;
    if (replaced.entries && replaced.entries.size > 0) return ENOTEMPTY;
    if (replaced.links > 1) vfs.commitAttributes(replaced);
  }
  const status = vfs.store.status();
  if (status !== OK) return status;
  // What is written before a rename is there when the rename is: files are replaced safely this way.
  vfs.commitAttributes(inode);
  vfs.commit({
    kind: 'rename',
    parent: parent.number,
    name,
    newParent: newParent.number,
    newName,
    at: vfs.now(),
  });
  return OK;
}

function isAbove(inode: Inode, directory: Inode): boolean {
  if (!inode.entries) return false;
  let each = directory;
  while (each !== inode && each !== each.parent) each = each.parent!;
  return each === inode;
}

export const symlink: VfsCall = (vfs, process, { words }, data) => {
  const length = words[FIRST_LENGTH]!;
  if (length < 0 || length > data.length) return EINVAL;
  const target = decodePath(data.subarray(0, length));
  if (typeof target === 'number') return target;
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_SYMLINK, data.subarray(length), KEEP_LAST);
  if (status !== OK) return status;
  if (target === '') return ENOENT;
  if (vfs.lookup.inode) return EEXIST;
  if (vfs.lookup.mustBeDirectory) return ENOENT;
  // It would lead out of the directory to which the process is confined.
  const { filp } = process.find(words[FD]!, 0) as Descriptor;
  if (target.startsWith('/') && filp.inode !== vfs.tree.root) return EPERM;
  const made = vfs.make(FILE_SYMLINK, 0o777, 0, target);
  return typeof made === 'number' ? made : OK;
};

export const readlink: VfsCall = (vfs, process, { words, doubles }, data) => {
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_READLINK, data, 0);
  if (status !== OK) return status;
  const { inode } = vfs.lookup;
  if (!inode) return ENOENT;
  if (inode.kind !== FILE_SYMLINK) return EINVAL;
  const target = Buffer.from(inode.target);
  const count = Math.max(0, Math.min(target.length, doubles[LENGTH]!, vfs.buffer.length));
  if (count > 0) vfs.ride = target.subarray(0, count);
  return count;
};

export const ftruncate: VfsCall = (vfs, process, { words, doubles }) => {
  const descriptor = toChange(process, words[FD]!, RIGHT.FD_FILESTAT_SET_SIZE);
  if (typeof descriptor === 'number') return descriptor;
  const { inode } = descriptor.filp;
  if (inode.kind !== FILE_REGULAR) return inode.kind === FILE_DIRECTORY ? EISDIR : EINVAL;
  return resize(vfs, inode, doubles[POSITION]!);
};

export const allocate: VfsCall = (vfs, process, { words, doubles }) => {
  const descriptor = process.find(words[FD]!, RIGHT.FD_ALLOCATE);
  if (typeof descriptor === 'number') return descriptor;
  const { inode } = descriptor.filp;
  if (inode.kind !== FILE_REGULAR) return EINVAL;
  const offset = doubles[POSITION]!;
  const length = doubles[LENGTH]!;
  if (!isPosition(offset) || !isPosition(length) || length === 0) return EINVAL;
  const end = offset + length;
  return end <= inode.size ? OK : resize(vfs, inode, end);
};

/** A regular file's new size; bytes that were not there read as zeros. */
export function resize(vfs: VfsState, inode: Inode, size: number): number {
  if (!isPosition(size)) return EINVAL;
  if (size > MAX_FILE_BYTES) return EFBIG;
  const grows = size > inode.size;
  if (grows) {
    const status = vfs.store.status();
    if (status !== OK) return status;
    if (blocksOf(size) - blocksOf(inode.size) > vfs.roomFor(inode)) return ENOSPC;
  }
  if (size === 0 && inode.size > 0 && !inode.ram) {
    // The old bytes are kept until it is durable that the file is empty: a crash finds it as it was, or emptied.
    const record = { kind: 'empty', inode: inode.number, content: vfs.tree.nextNumber } as const;
    if (inode.links > 0) vfs.commit(record);
    else vfs.tree.apply(record);
    changed(vfs, inode);
    return OK;
  }
  const shrinks = size < inode.size;
  // The page that is cut in two gets a new checksum, so it must be verified first.
  const cutsPage = shrinks && size > 0 && !vfs.store.isRemote(inode.content, size - 1, size);
  if (cutsPage && vfs.storeOf(inode).read(inode.content, size - 1, new Uint8Array(1)) !== OK) return EIO;
  vfs.tree.setSize(inode, size);
  changed(vfs, inode);
  if (!shrinks) return OK;
  vfs.commitAttributes(inode);
  return vfs.storeOf(inode).truncate(inode.content, size);
}
