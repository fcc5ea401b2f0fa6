/** What may be done: fdstat, set flags, set rights, chmod, chown, access, umask (MINIX's protect.c, with capabilities beside modes). */
import type { Message } from '@drvs/drvmm-core';
import { ROOT_UID } from '../../abi/credentials.js';
import { EACCES, EINVAL, ENOENT, ENOTCAPABLE, EPERM, OK } from '../../abi/statuses.js';
import {
  ACCESS,
  FD,
  FD_ALL_FLAGS,
  FD_FLAGS,
  FDSTAT_FLAGS,
  FDSTAT_INHERITING,
  FDSTAT_KIND,
  FDSTAT_RIGHTS,
  GROUP,
  INHERITING,
  LOOKUP,
  LOOKUP_FOLLOW,
  MODE,
  RIGHT,
  RIGHTS,
  USER,
} from '../../abi/vfs-calls.js';
import { isOwner, mayAccess } from './access.js';
import type { ProcessFiles } from './filedes.js';
import type { Inode } from './inode.js';
import { FOLLOW } from './path.js';
import { replyWithStream, SocketInode } from './socket-table.js';
import type { VfsCall, VfsState } from './state.js';
import { visibleKind } from './terminal-files.js';

const MODE_MASK = 0o7777;

export const chmod: VfsCall = (vfs, process, { words }, data) => {
  const mode = words[MODE]!;
  const isAsking = mode === -1;
  const right = isAsking ? RIGHT.PATH_FILESTAT_GET : RIGHT.PATH_FILESTAT_SET_TIMES;
  const status = vfs.find(process, words[FD]!, right, data, FOLLOW);
  if (status !== OK) return status;
  const { inode } = vfs.lookup;
  if (!inode) return ENOENT;
  const former = inode.mode;
  if (isAsking) return former;
  if (mode & ~MODE_MASK) return EINVAL;
  if (!isOwner(inode, process.credentials)) return EPERM;
  inode.mode = mode;
  inode.changedMs = vfs.now();
  vfs.tree.markDirty(inode);
  return former;
};

/** The file at the path, or without a path the descriptor's own; or a negative status. */
function fileOf(
  vfs: VfsState,
  process: ProcessFiles,
  { words }: Message,
  path: Uint8Array,
  rights: { ofDirectory: number; ofFile: number },
): Inode | number {
  if (path.length === 0) {
    const descriptor = process.find(words[FD]!, rights.ofFile);
    return typeof descriptor === 'number' ? descriptor : descriptor.filp.inode;
  }
  const follow = words[LOOKUP]! & LOOKUP_FOLLOW ? FOLLOW : 0;
  const status = vfs.find(process, words[FD]!, rights.ofDirectory, path, follow);
  return status === OK ? (vfs.lookup.inode ?? ENOENT) : status;
}

const LOOKING = { ofDirectory: RIGHT.PATH_FILESTAT_GET, ofFile: RIGHT.FD_FILESTAT_GET };
const CHANGING = { ofDirectory: RIGHT.PATH_FILESTAT_SET_TIMES, ofFile: RIGHT.FD_FILESTAT_SET_TIMES };

export const owner: VfsCall = (vfs, process, request, data) => {
  const inode = fileOf(vfs, process, request, data, LOOKING);
  if (typeof inode === 'number') return inode;
  vfs.reply.words[USER] = inode.uid;
  vfs.reply.words[GROUP] = inode.gid;
  return inode.mode;
};

export const chown: VfsCall = (vfs, process, request, data) => {
  const inode = fileOf(vfs, process, request, data, CHANGING);
  if (typeof inode === 'number') return inode;
  const [uid, gid] = [request.words[USER]!, request.words[GROUP]!];
  if (uid < -1 || gid < -1) return EINVAL;
  const { euid, egid, groups } = process.credentials;
  const isGivenAway = uid !== -1 && uid !== inode.uid;
  const isOwnGroup = gid === -1 || gid === inode.gid || gid === egid || groups.includes(gid);
  if (euid !== ROOT_UID && (euid !== inode.uid || isGivenAway || !isOwnGroup)) return EPERM;
  if (uid !== -1) inode.uid = uid;
  if (gid !== -1) inode.gid = gid;
  inode.changedMs = vfs.now();
  vfs.tree.markDirty(inode);
  return OK;
};

export const access: VfsCall = (vfs, process, { words }, data) => {
  const status = vfs.find(process, words[FD]!, RIGHT.PATH_FILESTAT_GET, data, FOLLOW);
  if (status !== OK) return status;
  const { inode } = vfs.lookup;
  if (!inode) return ENOENT;
  const wanted = words[ACCESS]!;
  if (wanted & ~7) return EINVAL;
  return mayAccess(inode, process.credentials, wanted) ? OK : EACCES;
};

export const umask: VfsCall = (_vfs, process, { words }) => {
  const former = process.umask;
  process.umask = words[MODE]! & 0o777;
  return former;
};

export const fdstat: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const reply = vfs.reply.words;
  reply[FDSTAT_KIND] = visibleKind(descriptor.filp.inode);
  reply[FDSTAT_FLAGS] = descriptor.filp.flags;
  reply[FDSTAT_RIGHTS] = descriptor.rights;
  reply[FDSTAT_INHERITING] = descriptor.inheriting;
  return OK;
};

export const setFlags: VfsCall = (vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, RIGHT.FD_FDSTAT_SET_FLAGS);
  if (typeof descriptor === 'number') return descriptor;
  if (words[FD_FLAGS]! & ~FD_ALL_FLAGS) return EINVAL;
  descriptor.filp.flags = words[FD_FLAGS]!;
  const { inode } = descriptor.filp;
  const end = inode instanceof SocketInode ? inode.socket.end : descriptor.filp.end;
  return end === null ? OK : replyWithStream(vfs, descriptor, end);
};

export const setRights: VfsCall = (_vfs, process, { words }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const rights = words[RIGHTS]!;
  const inheriting = words[INHERITING]!;
  if (rights & ~descriptor.rights || inheriting & ~descriptor.inheriting) return ENOTCAPABLE;
  descriptor.rights = rights;
  descriptor.inheriting = inheriting;
  return OK;
};
