/** read, write, pread, pwrite, getdents (MINIX's read.c and write.c). */
import type { Message } from '@drvs/drvmm-core';
import { BLOCK_BYTES, MAX_FILE_BYTES } from '../../abi/file-limits.js';
import {
  EFBIG,
  EINVAL,
  EIO,
  EISDIR,
  ENOSPC,
  ENOTCAPABLE,
  ENOTDIR,
  EROFS,
  ESPIPE,
  OK,
} from '../../abi/statuses.js';
import {
  DIRENT_BYTES,
  FD,
  FD_APPEND,
  FD_DSYNC,
  FD_SYNC,
  FILE_CHARACTER_DEVICE,
  FILE_DIRECTORY,
  FILE_PIPE,
  LENGTH,
  MEDIUM,
  MEDIUM_DISK,
  POSITION,
  READ_IS_ALL,
  RIGHT,
  WRITE_IS_BUFFERED,
} from '../../abi/vfs-calls.js';
import { isAttached } from './attached-devices.js';
import { readDevice, writeDevice } from './device.js';
import { isDisk, readDisk, writeDisk } from './disk-files.js';
import type { Descriptor, Filp, ProcessFiles } from './filedes.js';
import { ImportedInode, readImported } from './host-folders.js';
import { type Inode, isStream } from './inode.js';
import { blocksOf } from './inode-tree.js';
import { offerLease } from './lease.js';
import { readPipe, writePipe } from './pipe.js';
import { TextInode } from './procfs.js';
import { readSocket, writeSocket } from './socket-calls.js';
import { SocketInode } from './socket-table.js';
import type { VfsCall, VfsState } from './state.js';
import { isLine, readLine, writeLine } from './terminal-files.js';

export const read: VfsCall = (vfs, process, request, data) => {
  const { words, doubles } = request;
  const descriptor = process.find(words[FD]!, RIGHT.FD_READ);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  const length = clampLength(vfs, doubles[LENGTH]!);
  if (filp.inode.kind === FILE_PIPE) return readPipe(vfs, descriptor, length, request);
  if (filp.inode instanceof SocketInode) return readSocket(vfs, descriptor, length, request);
  if (filp.inode.kind === FILE_CHARACTER_DEVICE) {
    if (isAttached(filp.inode.device)) {
      vfs.reply.words[READ_IS_ALL] = 1;
      const bytes = vfs.attached.read(filp, length, request, data);
      if (typeof bytes === 'number') return bytes;
      vfs.ride = bytes;
      return bytes.length;
    }
    if (isLine(filp.inode.device)) return readLine(vfs, filp, length, request);
    const target = vfs.buffer.subarray(0, length);
    const count = readDevice(vfs.devices, filp.inode.device, target, vfs.now());
    if (count > 0) vfs.ride = vfs.buffer.subarray(0, count);
    return count;
  }
  const count = readFile(vfs, filp, filp.position, length, request, data);
  if (count > 0) filp.position += count;
  if (count >= 0 && filp.references === 1) offerLease(vfs, process, descriptor);
  return count;
};

export const pread: VfsCall = (vfs, process, request, data) => {
  const { words, doubles } = request;
  const descriptor = process.find(words[FD]!, RIGHT.FD_READ | RIGHT.FD_SEEK);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  if (isStream(filp.inode)) return ESPIPE;
  const position = doubles[POSITION]!;
  if (!isPosition(position)) return EINVAL;
  const count = readFile(vfs, filp, position, clampLength(vfs, doubles[LENGTH]!), request, data);
  if (count >= 0) offerLease(vfs, process, descriptor);
  return count;
};

/** @returns bytes, 0 at the end, a negative status, or SUSPENDED. */
function readFile(
  vfs: VfsState,
  filp: Filp,
  position: number,
  length: number,
  request: Message,
  data: Uint8Array,
): number {
  const { inode } = filp;
  if (!(inode instanceof TextInode)) vfs.reply.words[MEDIUM] = MEDIUM_DISK;
  if (inode instanceof ImportedInode) return readImported(vfs, inode, position, length, request, data);
  return isDisk(filp) ? readDisk(vfs, filp, position, length, request) : readAt(vfs, inode, position, length);
}

export const write: VfsCall = (vfs, process, request, data) => {
  const { words } = request;
  const descriptor = toChange(process, words[FD]!, RIGHT.FD_WRITE);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  const { inode } = filp;
  if (inode.kind === FILE_PIPE) return writePipe(vfs, descriptor, request, data);
  if (inode instanceof SocketInode) return writeSocket(vfs, descriptor, request, data);
  if (isDisk(filp)) {
    const count = writeDisk(vfs, filp, filp.position, request, data);
    if (count > 0) filp.position += count;
    return count;
  }
  if (isAttached(inode.device)) return vfs.attached.write(filp, request, data);
  if (inode.kind === FILE_CHARACTER_DEVICE) {
    return isLine(inode.device) ? writeLine(vfs, filp, request, data) : writeDevice(inode.device, data);
  }
  const position = filp.flags & FD_APPEND ? inode.size : filp.position;
  const count = writeAt(vfs, inode, position, data);
  if (count <= 0) return count;
  filp.position = position + count;
  return synced(vfs, process, filp, count);
};

/** The descriptor, or why its file cannot be changed: one of a host's folder cannot whatever rights there are. */
export function toChange(process: ProcessFiles, fd: number, rights: number): Descriptor | number {
  const descriptor = process.find(fd, rights);
  if (descriptor !== ENOTCAPABLE) return descriptor;
  const { filp } = process.find(fd, 0) as Descriptor;
  return filp.inode instanceof ImportedInode ? EROFS : ENOTCAPABLE;
}

/** As on Linux, an append descriptor appends whatever the position. */
export const pwrite: VfsCall = (vfs, process, request, data) => {
  const { words, doubles } = request;
  const descriptor = toChange(process, words[FD]!, RIGHT.FD_WRITE | RIGHT.FD_SEEK);
  if (typeof descriptor === 'number') return descriptor;
  const { filp } = descriptor;
  const { inode } = filp;
  if (isStream(inode)) return ESPIPE;
  if (isDisk(filp)) {
    const place = doubles[POSITION]!;
    return isPosition(place) ? writeDisk(vfs, filp, place, request, data) : EINVAL;
  }
  const position = filp.flags & FD_APPEND ? inode.size : doubles[POSITION]!;
  if (!isPosition(position)) return EINVAL;
  const count = writeAt(vfs, inode, position, data);
  return count < 0 ? count : synced(vfs, process, filp, count);
};

function clampLength(vfs: VfsState, length: number): number {
  return length > 0 ? Math.floor(Math.min(length, vfs.buffer.length)) : 0;
}

export function isPosition(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

function synced(vfs: VfsState, process: ProcessFiles, filp: Filp, count: number): number {
  if (!(filp.flags & (FD_DSYNC | FD_SYNC)) || count === 0 || filp.inode.ram) {
    vfs.reply.words[WRITE_IS_BUFFERED] = 1;
    vfs.reply.words[MEDIUM] = MEDIUM_DISK;
    return count;
  }
  return vfs.replySynced(process, filp.inode, count, !(filp.flags & FD_SYNC));
}

/** Reads into the riding buffer. @returns bytes, or a negative status. */
function readAt(vfs: VfsState, inode: Inode, position: number, length: number): number {
  if (inode.entries) return EISDIR;
  const count = Math.min(length, inode.size - position);
  if (count <= 0) return 0;
  const target = vfs.riding.of(count);
  if (readContent(vfs, inode, position, target) !== OK) return EIO;
  vfs.ride = target;
  return count;
}

/** Fills `target`, which is within the file. */
export function readContent(vfs: VfsState, inode: Inode, position: number, target: Uint8Array): number {
  if (!(inode instanceof TextInode)) return vfs.storeOf(inode).read(inode.content, position, target);
  target.set(inode.bytes.subarray(position, position + target.length));
  return OK;
}

/**
 * @param mayWait for room in the store; only a call of a process can
 * @returns bytes written (fewer when the disk limit is reached within them), or a negative status.
 */
export function writeAt(
  vfs: VfsState,
  inode: Inode,
  position: number,
  bytes: Uint8Array,
  mayWait = true,
): number {
  if (inode.entries) return EISDIR;
  let data = bytes;
  if (data.length === 0) return 0;
  if (position + data.length > MAX_FILE_BYTES) return EFBIG;
  const { size } = inode;
  if (position + data.length > size) {
    const room = vfs.roomFor(inode) + blocksOf(size);
    if (blocksOf(position + data.length) > room) {
      // What fits is written, as on any full disk; the next write then gets the error.
      const fits = Math.floor(room / BLOCK_BYTES) * BLOCK_BYTES - position;
      if (fits <= 0) return ENOSPC;
      data = data.subarray(0, Math.min(fits, data.length));
    }
  }
  const end = position + data.length;
  const prepared = inode.ram
    ? OK
    : vfs.store.prepareWrite(inode.content, position, data.length, mayWait ? end - size : null);
  if (prepared !== OK) return prepared;
  const status = vfs.storeOf(inode).write(inode.content, position, data);
  if (status !== OK) {
    // Some of it may have been taken.
    vfs.lessor?.changed(inode.number);
    if (end > size) vfs.storeOf(inode).truncate(inode.content, size);
    return status;
  }
  if (end > size) vfs.tree.setSize(inode, end);
  changed(vfs, inode);
  return data.length;
}

/**
 * `fsync` makes the time of a write durable to a tick of 10 ms, as a Unix with a clock of 100 Hz does. To the millisecond,
 * nearly each one would wait for the journal as well as for the data.
 */
const tickOf = (ms: number): number => Math.floor(ms / 10);

/** The content is new as of now. */
export function changed(vfs: VfsState, inode: Inode): void {
  const now = vfs.now();
  vfs.lessor?.changed(inode.number);
  const isSlight = tickOf(inode.modifiedMs) === tickOf(now) && tickOf(inode.changedMs) === tickOf(now);
  inode.programHash = null;
  inode.modifiedMs = now;
  inode.modifiedNanos = 0;
  inode.changedMs = now;
  vfs.tree.markDirty(inode, isSlight);
}

/** WASI's format, written here so that a listing is copied once. The last entry is cut where the room ends. */
export const getdents: VfsCall = (vfs, process, { words, doubles }) => {
  const descriptor = process.find(words[FD]!, 0);
  if (typeof descriptor === 'number') return descriptor;
  const directory = descriptor.filp.inode;
  if (!directory.entries) return ENOTDIR;
  const allowed = process.find(words[FD]!, RIGHT.FD_READDIR);
  if (typeof allowed === 'number') return allowed;
  const cookie = doubles[POSITION]!;
  if (!isPosition(cookie)) return EINVAL;
  const status = directory.namesSince(vfs.folders.since(process.endpoint));
  if (status !== OK) {
    vfs.lookup.awaited = directory;
    return status;
  }
  const room = clampLength(vfs, doubles[LENGTH]!);
  let at = 0;
  if (cookie < 1) at = dirent(vfs.buffer, at, room, 1, directory, '.');
  if (cookie < 2 && at < room) at = dirent(vfs.buffer, at, room, 2, directory.parent!, '..');
  // The cookie of an entry is the place after it.
  for (let i = directory.entries.indexFrom(cookie + 1); at < room; i++) {
    const entry = directory.entries.at(i);
    if (!entry) break;
    if (!entry.isGone) at = dirent(vfs.buffer, at, room, entry.cookie, entry.inode, entry.name);
  }
  if (at > 0) vfs.ride = vfs.buffer.subarray(0, at);
  return at;
};

const oneEntry = Buffer.alloc(DIRENT_BYTES + 3 * 256);

/** @returns where the entry ends, or `room` when it was cut there. */
function dirent(
  to: Uint8Array,
  at: number,
  room: number,
  cookie: number,
  inode: Inode,
  name: string,
): number {
  const length = oneEntry.write(name, DIRENT_BYTES, 'utf8');
  putSize(cookie, 0);
  putSize(inode.number, 8);
  oneEntry.writeUInt32LE(length, 16);
  oneEntry.writeUInt32LE(inode.entries ? FILE_DIRECTORY : inode.kind, 20);
  const count = Math.min(DIRENT_BYTES + length, room - at);
  to.set(oneEntry.subarray(0, count), at);
  return at + count;
}

function putSize(value: number, at: number): void {
  oneEntry.writeUInt32LE(value % 2 ** 32, at);
  oneEntry.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}
