/** open, close, lseek, mkdir (MINIX's open.c). */

import {
  EACCES,
  EBADF,
  EEXIST,
  EINVAL,
  EISDIR,
  ELOOP,
  EMFILE,
  ENOENT,
  ENOTCAPABLE,
  ENOTDIR,
  ESPIPE,
  OK,
} from '../../abi/statuses.js';
import {
  FD,
  FD_ALL_FLAGS,
  FD_FLAGS,
  FILE_BLOCK_DEVICE,
  FILE_CHARACTER_DEVICE,
  FILE_DIRECTORY,
  FILE_REGULAR,
  FILE_SYMLINK,
  INHERITING,
  LOOKUP,
  LOOKUP_FOLLOW,
  MODE,
  OPEN_CREATE,
  OPEN_DIRECTORY,
  OPEN_EXCLUSIVE,
  OPEN_FLAGS,
  OPEN_TRUNCATE,
  POSITION,
  RIGHT,
  RIGHTS,
  RIGHTS_DEVICE,
  RIGHTS_DIRECTORY,
  RIGHTS_DISK,
  RIGHTS_FILE,
  SEEK_CUR,
  SEEK_END,
  SEEK_SET,
  WHENCE,
} from '../../abi/vfs-calls.js';
import { mayAccess, READ, WRITE } from './access.js';
import { isAttached } from './attached-devices.js';
import { DEVICE_NULL } from './device-numbers.js';
import { Filp } from './filedes.js';
import { type Inode, isStream } from './inode.js';
import { offerLease } from './lease.js';
import { resize } from './link.js';
import { FOLLOW, KEEP_LAST } from './path.js';
import { isVirtual } from './procfs.js';
import { refuse } from './replicated-callers.js';
import { hasSnapshots, isFrozen, takeSnapshot } from './snapshots.js';
import type { VfsCall, VfsState } from './state.js';
import { minorOf } from './terminal-files.js';

const READ_RIGHTS = RIGHT.FD_READ | RIGHT.FD_READDIR;
const WRITE_RIGHTS = RIGHT.FD_WRITE | RIGHT.FD_ALLOCATE | RIGHT.FD_FILESTAT_SET_SIZE;
/** Of what is in /proc, or in a snapshot. */
const RIGHTS_VIRTUAL =
  RIGHT.FD_READ |
  RIGHT.FD_SEEK |
  RIGHT.FD_TELL |
  RIGHT.FD_ADVISE |
  RIGHT.FD_READDIR |
  RIGHT.FD_FDSTAT_SET_FLAGS |
  RIGHT.FD_FILESTAT_GET |
  RIGHT.PATH_OPEN |
  RIGHT.PATH_READLINK |
  RIGHT.PATH_FILESTAT_GET |
  RIGHT.POLL_FD_READWRITE;
const MODE_MASK = 0o7777;

/** The rights that make sense for a file: a program may ask for all that its directory lets it have. */
function rightsFor(vfs: VfsState, inode: Inode): number {
  if (isVirtual(inode) || isFrozen(vfs, inode.entries ? inode : vfs.lookup.parent)) return RIGHTS_VIRTUAL;
  switch (inode.kind) {
    case FILE_DIRECTORY:
      return RIGHTS_DIRECTORY;
    case FILE_CHARACTER_DEVICE:
      // WASI's `isatty` is true of a character device without these two rights.
      return inode.device === DEVICE_NULL ? RIGHTS_DEVICE | RIGHT.FD_SEEK | RIGHT.FD_TELL : RIGHTS_DEVICE;
    case FILE_BLOCK_DEVICE:
      return RIGHTS_DISK;
    default:
      return RIGHTS_FILE;
  }
}

export const open: VfsCall = (vfs, process, request, data) => {
  const { words } = request;
  const how = words[OPEN_FLAGS]!;
  const flags = words[FD_FLAGS]!;
  let rights = words[RIGHTS]!;
  if (how & ~15 || flags & ~FD_ALL_FLAGS) return EINVAL;
  if (how & OPEN_CREATE && how & OPEN_DIRECTORY) return EINVAL;
  let needed = RIGHT.PATH_OPEN;
  if (how & OPEN_CREATE) needed |= RIGHT.PATH_CREATE_FILE;
  if (how & OPEN_TRUNCATE) needed |= RIGHT.PATH_FILESTAT_SET_SIZE;
  const directory = process.find(words[FD]!, 0);
  if (typeof directory === 'number') return directory;
  const inherited = directory.inheriting;
  // Programs ask for rights that no file has (of sockets, or simply all bits): those are left out. What a file could
  // have and this directory does not pass on is refused.
  const asked = (rights | words[INHERITING]!) & (RIGHTS_FILE | RIGHTS_DIRECTORY);
  if (asked & ~inherited) return directory.filp.inode.entries ? ENOTCAPABLE : ENOTDIR;

  const isExclusive = (how & OPEN_CREATE) !== 0 && (how & OPEN_EXCLUSIVE) !== 0;
  const follow = words[LOOKUP]! & LOOKUP_FOLLOW && !isExclusive ? FOLLOW : 0;
  // Go's directories pass the right to truncate on without holding it. They could get it by opening "." anew.
  const waived = rights & RIGHT.PATH_FILESTAT_SET_SIZE;
  const status = vfs.find(process, words[FD]!, needed, data, follow, waived);
  if (status !== OK) return status;
  if (process.isReplicated && vfs.lookup.inode && isAttached(vfs.lookup.inode.device))
    return refuse(vfs, process, 'open a device of a host');
  // Go asks for the right to resize also when it only reads: it gets a file that it may not write without that right.
  const existing = vfs.lookup.inode;
  if (existing && rights & RIGHT.FD_READ && !mayAccess(existing, process.credentials, WRITE))
    rights &= ~RIGHT.FD_FILESTAT_SET_SIZE;
  if (process.isFull) return EMFILE;
  const inode = found(vfs, how, rights, isExclusive, words[MODE]! & MODE_MASK & ~process.umask);
  if (typeof inode === 'number') return inode;
  const mustBeAlone = (how & OPEN_EXCLUSIVE) !== 0;
  if (isAttached(inode.device)) {
    const status = vfs.attached.open(inode.device, mustBeAlone, request, data);
    if (status !== OK) return status;
  }
  const filp = new Filp(inode, flags, minorOf(inode, process));
  const mask = rightsFor(vfs, inode);
  const inheriting = inode.entries ? words[INHERITING]! & inherited : 0;
  const descriptor = { filp, rights: rights & mask, inheriting, preopenName: null, closesAtExec: false };
  const fd = vfs.install(process, descriptor, mustBeAlone);
  if (fd >= 0) offerLease(vfs, process, descriptor);
  return fd;
};

/** The file that the look-up found, made or emptied as asked. */
function found(
  vfs: VfsState,
  how: number,
  rights: number,
  isExclusive: boolean,
  mode: number,
): Inode | number {
  const { inode, mustBeDirectory } = vfs.lookup;
  if (!inode) {
    if (!(how & OPEN_CREATE)) return ENOENT;
    return mustBeDirectory ? EISDIR : vfs.make(FILE_REGULAR, mode);
  }
  if (isExclusive) return EEXIST;
  if (inode.kind === FILE_SYMLINK) return how & OPEN_DIRECTORY ? ENOTDIR : ELOOP;
  if (how & OPEN_DIRECTORY && !inode.entries) return ENOTDIR;
  if (!mayAccess(inode, vfs.lookup.credentials, accessFor(inode, how, rights))) return EACCES;
  if (inode.entries) {
    if (how & (OPEN_CREATE | OPEN_TRUNCATE)) return EISDIR;
    // A program that asks for all rights there are gets those of a directory; one that asks for a file's wants to write.
    const wantsDirectory = how & OPEN_DIRECTORY && rights & RIGHT.PATH_OPEN;
    return rights & WRITE_RIGHTS && !wantsDirectory ? EISDIR : inode;
  }
  if (how & OPEN_TRUNCATE && inode.kind === FILE_REGULAR) {
    const status = resize(vfs, inode, 0);
    if (status !== OK) return status;
  }
  return inode;
}

/** What its mode must allow, for a descriptor with these rights. */
function accessFor({ entries }: Inode, how: number, rights: number): number {
  const reads = (rights & READ_RIGHTS) !== 0;
  const writes = entries === null && ((rights & WRITE_RIGHTS) !== 0 || (how & OPEN_TRUNCATE) !== 0);
  return (reads ? READ : 0) | (writes ? WRITE : 0);
}

export const close: VfsCall = (vfs, process, { words }) => (vfs.drop(process, words[FD]!) ? OK : EBADF);

export const lseek: VfsCall = (vfs, process, { words, doubles }) => {
  const offset = doubles[POSITION]!;
  const whence = words[WHENCE]!;
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  // The right to seek implies the right to tell.
  const isTell = whence === SEEK_CUR && offset === 0;
  if (!(descriptor.rights & (isTell ? RIGHT.FD_SEEK | RIGHT.FD_TELL : RIGHT.FD_SEEK))) return ENOTCAPABLE;
  const { filp } = descriptor;
  if (isStream(filp.inode)) return ESPIPE;
  let from: number;
  if (whence === SEEK_SET) from = 0;
  else if (whence === SEEK_CUR) from = filp.position;
  else if (whence === SEEK_END) from = filp.inode.size;
  else return EINVAL;
  const position = from + offset;
  if (!Number.isSafeInteger(position) || position < 0) return EINVAL;
  filp.position = position;
  vfs.reply.doubles[POSITION] = position;
  return OK;
};

export const mkdir: VfsCall = (vfs, process, { words }, data) => {
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_CREATE_DIRECTORY, data, KEEP_LAST);
  if (status !== OK) return status;
  if (vfs.lookup.inode) return EEXIST;
  if (hasSnapshots(vfs, vfs.lookup.parent)) return takeSnapshot(vfs, vfs.lookup.name);
  const made = vfs.make(FILE_DIRECTORY, words[MODE]! & MODE_MASK & ~process.umask);
  return typeof made === 'number' ? made : OK;
};
