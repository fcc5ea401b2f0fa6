// Files by path. What fails says so by its result (-1, false or null); `errno` and `reason()` tell why.
import * as dvos from "./calls";
import { EEXIST, errno, fromStatus, succeeded } from "./errors";
import { Place, locate, join } from "./paths";
import { decodeText, toBytes } from "./text";
import {
  fd_close, fd_filestat_get, fd_readdir, fd_seek, path_create_directory, path_filestat_get, path_filestat_set_times, path_link,
  path_open, path_readlink, path_remove_directory, path_rename, path_symlink, path_unlink_file,
} from "./wasi";

export const READ: i32 = 1;
export const WRITE: i32 = 2;
export const CREATE: i32 = 4;
export const TRUNCATE: i32 = 8;
export const APPEND: i32 = 16;
export const EXCLUSIVE: i32 = 32;
/** What `>` does. */
export const REPLACE: i32 = WRITE | CREATE | TRUNCATE;

const READING: i64 = 0x2 | 0x4 | 0x20 | 0x200000 | 0x8000000 | 0x8 | 0x10; // read, seek, tell, filestat_get, poll, fdstat_set_flags, sync
const WRITING: i64 = 0x40 | 0x1 | 0x4 | 0x20 | 0x100 | 0x200000 | 0x400000 | 0x800000 | 0x8000000 | 0x8;
const LISTING: i64 = 0x4000 | 0x200000;
const FOLLOW: i32 = 1;
const O_CREAT: i32 = 1;
const O_DIRECTORY: i32 = 2;
const O_EXCL: i32 = 4;
const O_TRUNC: i32 = 8;
const FD_APPEND: i32 = 1;

export const DIRECTORY: i32 = 3;
export const REGULAR: i32 = 4;
export const LINK: i32 = 7;

const scratch: usize = memory.data(64, 8);

function openAt(place: Place, how: i32, rights: i64, flags: i32): i32 {
  const error = path_open(place.fd, FOLLOW, place.pointer, place.length, how, rights, rights, flags, scratch);
  return succeeded(error) ? load<i32>(scratch) : -1;
}

/** By their descriptors. */
const STANDARD: string[] = ["/dev/stdin", "/dev/stdout", "/dev/stderr"];

/** @returns a descriptor, or -1 */
export function open(path: string, mode: i32): i32 {
  const standard = path.startsWith("/dev/std") ? STANDARD.indexOf(path) : -1;
  if (standard >= 0) return fromStatus(dvos.dup(standard, STANDARD.length));
  const place = locate(path);
  if (place === null) return -1;
  let how = 0;
  if (mode & CREATE) how |= O_CREAT;
  if (mode & TRUNCATE) how |= O_TRUNC;
  if (mode & EXCLUSIVE) how |= O_EXCL;
  const rights = (mode & READ ? READING : 0) | (mode & WRITE ? WRITING : 0);
  return openAt(place, how, rights, mode & APPEND ? FD_APPEND : 0);
}

export function close(fd: i32): void {
  fd_close(fd);
}

/** @returns the new position, or -1 */
export function seek(fd: i32, offset: i64, whence: i32): i64 {
  return succeeded(fd_seek(fd, offset, whence, scratch)) ? load<i64>(scratch) : -1;
}

export class Status {
  device: i64 = load<i64>(scratch);
  inode: i64 = load<i64>(scratch, 8);
  kind: i32 = load<u8>(scratch, 16);
  links: i64 = load<i64>(scratch, 24);
  size: i64 = load<i64>(scratch, 32);
  /** Nanoseconds since 1970. */
  accessed: i64 = load<i64>(scratch, 40);
  modified: i64 = load<i64>(scratch, 48);
  changed: i64 = load<i64>(scratch, 56);

  get isDirectory(): bool {
    return this.kind == DIRECTORY;
  }

  isSameAs(other: Status): bool {
    return this.inode == other.inode && this.device == other.device;
  }
}

/** Of a link: what it leads to, or with `follows` false the link itself. */
export function status(path: string, follows: bool = true): Status | null {
  const place = locate(path);
  if (place === null) return null;
  const lookup = follows || path.endsWith("/") ? FOLLOW : 0;
  return succeeded(path_filestat_get(place.fd, lookup, place.pointer, place.length, scratch)) ? new Status() : null;
}

export function statusOf(fd: i32): Status | null {
  return succeeded(fd_filestat_get(fd, scratch)) ? new Status() : null;
}

/** Whose a file is, and who may do what with it. */
export class Ownership {
  constructor(public mode: i32, public uid: i32, public gid: i32) {}
}

/** Of a link: of what it leads to, or with `follows` false of the link itself. */
export function ownershipOf(path: string, follows: bool = true): Ownership | null {
  const place = locate(path);
  if (place === null) return null;
  const mode = fromStatus(dvos.owner(place.fd, place.pointer, place.length, follows ? FOLLOW : 0, scratch));
  return mode < 0 ? null : new Ownership(mode, load<i32>(scratch), load<i32>(scratch, 4));
}

/** The bits that new files do not get. The system tells them only in exchange for others. */
export function currentUmask(): i32 {
  const mask = dvos.umask(0);
  dvos.umask(mask);
  return mask;
}

export function changeMode(path: string, mode: i32): bool {
  const place = locate(path);
  return place !== null && fromStatus(dvos.chmod(place.fd, place.pointer, place.length, mode)) >= 0;
}

/** A user or a group of -1 stays. */
export function changeOwner(path: string, uid: i32, gid: i32, follows: bool = true): bool {
  const place = locate(path);
  return place !== null &&
    fromStatus(dvos.chown(place.fd, place.pointer, place.length, uid, gid, follows ? FOLLOW : 0)) >= 0;
}

export const MAY_READ: i32 = 4;
export const MAY_WRITE: i32 = 2;
export const MAY_RUN: i32 = 1;

export function mayAccess(path: string, wanted: i32): bool {
  const place = locate(path);
  return place !== null && fromStatus(dvos.access(place.fd, place.pointer, place.length, wanted)) >= 0;
}

export function isDirectory(path: string): bool {
  const found = status(path);
  return found !== null && found.isDirectory;
}

export function makeDirectory(path: string): bool {
  const place = locate(path);
  return place !== null && succeeded(path_create_directory(place.fd, place.pointer, place.length));
}

export function removeDirectory(path: string): bool {
  const place = locate(path);
  return place !== null && succeeded(path_remove_directory(place.fd, place.pointer, place.length));
}

export function removeFile(path: string): bool {
  const place = locate(path);
  return place !== null && succeeded(path_unlink_file(place.fd, place.pointer, place.length));
}

export function rename(from: string, to: string): bool {
  const source = locate(from);
  if (source === null) return false;
  const target = locate(to);
  return target !== null &&
    succeeded(path_rename(source.fd, source.pointer, source.length, target.fd, target.pointer, target.length));
}

export function link(from: string, to: string): bool {
  const source = locate(from);
  if (source === null) return false;
  const target = locate(to);
  return target !== null &&
    succeeded(path_link(source.fd, 0, source.pointer, source.length, target.fd, target.pointer, target.length));
}

export function symbolicLink(target: string, path: string): bool {
  const place = locate(path);
  if (place === null) return false;
  const bytes = toBytes(target);
  return succeeded(path_symlink(changetype<usize>(bytes), bytes.length - 1, place.fd, place.pointer, place.length));
}

export function readLink(path: string): string | null {
  const place = locate(path);
  if (place === null) return null;
  const room = new StaticArray<u8>(4096);
  const address = changetype<usize>(room);
  if (!succeeded(path_readlink(place.fd, place.pointer, place.length, address, room.length, scratch))) return null;
  return decodeText(address, load<i32>(scratch));
}

/** Nanoseconds since 1970; negative: leaves that time as it is. */
export function setTimes(path: string, accessed: i64, modified: i64): bool {
  const place = locate(path);
  if (place === null) return false;
  const flags = (accessed >= 0 ? 1 : 0) | (modified >= 0 ? 4 : 0);
  return succeeded(path_filestat_set_times(place.fd, FOLLOW, place.pointer, place.length, accessed, modified, flags));
}

export class Entry {
  constructor(public name: string, public kind: i32) {}
}

const LIST_BYTES: i32 = 16384;
const ENTRY_BYTES: i32 = 24;

/** What is in a directory, by name, without `.` and `..`; null when it cannot be read. */
export function list(path: string): Entry[] | null {
  const place = locate(path);
  if (place === null) return null;
  const fd = openAt(place, O_DIRECTORY, LISTING, 0);
  if (fd < 0) return null;
  const entries: Entry[] = [];
  const buffer = new StaticArray<u8>(LIST_BYTES);
  const start = changetype<usize>(buffer);
  let cookie: i64 = 0;
  for (;;) {
    if (!succeeded(fd_readdir(fd, start, LIST_BYTES, cookie, scratch))) {
      fd_close(fd);
      return null;
    }
    const used = load<i32>(scratch);
    let at = 0;
    while (at + ENTRY_BYTES <= used) {
      const length = load<i32>(start + at, 16);
      if (at + ENTRY_BYTES + length > used) break;
      const name = decodeText(start + at + ENTRY_BYTES, length);
      if (name != "." && name != "..") entries.push(new Entry(name, load<u8>(start + at, 20)));
      cookie = load<i64>(start + at);
      at += ENTRY_BYTES + length;
    }
    if (used < LIST_BYTES || at == 0) break;
  }
  fd_close(fd);
  return entries.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}

/** Makes the directory and those above it. */
export function makeDirectories(path: string): bool {
  if (isDirectory(path)) return true;
  const slash = path.lastIndexOf("/", path.length - 2);
  if (slash > 0 && !makeDirectories(path.substring(0, slash))) return false;
  if (makeDirectory(path)) return true;
  return errno == EEXIST && isDirectory(path);
}

/** Removes a file, or a directory with all that is in it; `failed` is told of each path that stays. */
export function removeTree(path: string, failed: (path: string) => void): bool {
  const found = status(path, false);
  if (found === null) {
    failed(path);
    return false;
  }
  if (!found.isDirectory) {
    if (removeFile(path)) return true;
    failed(path);
    return false;
  }
  const entries = list(path);
  if (entries === null) {
    failed(path);
    return false;
  }
  let isEmpty = true;
  for (let i = 0; i < entries.length; i++) if (!removeTree(join(path, entries[i].name), failed)) isEmpty = false;
  if (!isEmpty) return false;
  if (removeDirectory(path)) return true;
  failed(path);
  return false;
}
