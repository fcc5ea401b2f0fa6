/** Who may do what with a file, by its owner, its group and its mode (MINIX's protect.c). */

import { type Credentials, ROOT_UID } from '../../abi/credentials.js';
import { EACCES, EPERM, OK } from '../../abi/statuses.js';
import { RIGHT } from '../../abi/vfs-calls.js';
import type { Inode } from './inode.js';

export const READ = 4;
export const WRITE = 2;
/** Of directories: to look names up there. */
export const EXECUTE = 1;

/** On a directory: new files inherit its group. */
export const SET_GROUP = 0o2000;
/** Names there are taken away only by the owners of their files, or its own. */
const STICKY = 0o1000;

export function mayAccess(inode: Inode, { euid, egid, groups }: Credentials, wanted: number): boolean {
  if (euid === ROOT_UID) return true;
  const isOfGroup = egid === inode.gid || groups.includes(inode.gid);
  const shift = euid === inode.uid ? 6 : isOfGroup ? 3 : 0;
  return ((inode.mode >> shift) & wanted) === wanted;
}

/** Whether it may say who else may use the file. */
export const isOwner = ({ uid }: Inode, { euid }: Credentials): boolean => euid === ROOT_UID || euid === uid;

const MAKING_NAMES =
  RIGHT.PATH_CREATE_DIRECTORY |
  RIGHT.PATH_CREATE_FILE |
  RIGHT.PATH_LINK_TARGET |
  RIGHT.PATH_RENAME_TARGET |
  RIGHT.PATH_SYMLINK;
const TAKING_NAMES =
  RIGHT.PATH_REMOVE_DIRECTORY | RIGHT.PATH_RENAME_SOURCE | RIGHT.PATH_RENAME_TARGET | RIGHT.PATH_UNLINK_FILE;

/**
 * Whether the directory lets one do what needs these rights to a name there, which is `inode`'s, or (null) nobody's yet.
 * @returns OK, EACCES or EPERM
 */
export function mayName(directory: Inode, inode: Inode | null, who: Credentials, rights: number): number {
  if (who.euid === ROOT_UID || (rights & (inode === null ? MAKING_NAMES : TAKING_NAMES)) === 0) return OK;
  if (!mayAccess(directory, who, WRITE)) return EACCES;
  const isKept = inode !== null && (directory.mode & STICKY) !== 0;
  return isKept && !isOwner(inode, who) && !isOwner(directory, who) ? EPERM : OK;
}
