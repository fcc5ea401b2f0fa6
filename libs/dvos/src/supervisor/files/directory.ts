/**
 * Access to files that guests change at the same time, possibly as root. A name is only ever looked up in a directory
 * that is held by descriptor, and the kernel never follows a link or opens anything but a regular file or directory.
 */
import { type BigIntStats, constants } from 'node:fs';
import * as fs from 'node:fs/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { bytesOf, nameOf } from './names.js';

/** Refers to a file without opening it. Node has no constant for it; the value is that of x86 and Arm. */
export const O_PATH = 0o10000000;
const { O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
/** The names of a directory are sorted in memory. */
const MAX_DIRECTORY_ENTRIES = 500_000;
/** Each level holds a descriptor. */
export const MAX_DEPTH = 1_024;
const SETUID = 0o4000;
export const SETGID = 0o2000;

/** `read` and `write` give the owner those permissions meanwhile. `as-is` is for writing with the permissions that exist. */
export type Access = 'read' | 'write' | 'as-is';

export const isRoot = (): boolean => process.geteuid?.() === 0;
export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';
export const systemError = (code: string): Error => Object.assign(new Error(code), { code });
export const modeOf = ({ mode }: BigIntStats): number => Number(mode) & 0o7777;
/** For utimes. libuv truncates to microseconds, and the quotient may be just below one. */
export const secondsOf = (ms: number): number => (ms + 0.0005) / 1_000;

export const unless =
  (...codes: string[]) =>
  (error: unknown): null => {
    if (codes.includes(codeOf(error))) return null;
    throw error;
  };

/** A file of any type, held without being opened. */
export class Inode implements AsyncDisposable {
  /** While the owner has more permissions than these. */
  #ownMode: number | null = null;

  constructor(
    private readonly handle: fs.FileHandle,
    readonly stats: BigIntStats,
  ) {}

  static async at(path: string | Buffer): Promise<Inode> {
    const handle = await fs.open(path, O_PATH | O_NOFOLLOW);
    try {
      return new Inode(handle, await handle.stat({ bigint: true }));
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  get path(): string {
    return `/proc/self/fd/${this.handle.fd}`;
  }

  statNow(): Promise<BigIntStats> {
    return this.handle.stat({ bigint: true });
  }

  /** Gives the owner these permissions until this is disposed of, so that a mode such as 000 hides nothing. */
  async permit(bits: number): Promise<void> {
    const mode = modeOf(this.stats);
    if (isRoot() || (mode & bits) === bits || Number(this.stats.uid) !== process.geteuid?.()) return;
    await fs.chmod(this.path, mode | bits);
    this.#ownMode = mode;
  }

  async open(access: Access): Promise<fs.FileHandle> {
    if (!this.stats.isFile()) throw systemError(this.stats.isDirectory() ? 'EISDIR' : 'ENXIO');
    if (access !== 'as-is') await this.permit(access === 'read' ? 0o400 : 0o200);
    // A guest's lease on the file must not hold a thread.
    return fs.open(this.path, (access === 'read' ? O_RDONLY : O_WRONLY) | O_NONBLOCK);
  }

  /** Never makes a program setuid or setgid. */
  async setMode(mode: number): Promise<void> {
    await fs.chmod(this.path, mode & 0o7777 & ~SETUID & ~(this.stats.isDirectory() ? 0 : SETGID));
    this.#ownMode = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      if (this.#ownMode !== null) await fs.chmod(this.path, this.#ownMode).catch(unless('ENOENT', 'ESTALE'));
    } finally {
      await this.handle.close();
    }
  }
}

export class Directory implements AsyncDisposable {
  /** @param owner the host uid and gid of what root creates here */
  private constructor(
    readonly inode: Inode,
    readonly owner: number,
    private readonly depth: number,
  ) {}

  /** @param path no guest can change it */
  static async open(path: string | Buffer, owner: number, access: Access, depth = 0): Promise<Directory> {
    const inode = await Inode.at(path);
    try {
      if (!inode.stats.isDirectory()) throw systemError('ENOTDIR');
      if (access !== 'as-is') await inode.permit(access === 'read' ? 0o500 : 0o700);
      return new Directory(inode, owner, depth);
    } catch (error) {
      await inode[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** For system calls that do not follow a last symbolic link. */
  pathOf(name: string): Buffer {
    if (['', '.', '..'].includes(name) || /[/\0]/.test(name)) throw systemError('EINVAL');
    return bytesOf(`${this.inode.path}/${name}`);
  }

  async enter(name: string, access: Access): Promise<Directory> {
    if (this.depth >= MAX_DEPTH) {
      throw new DrvsError('InvalidInput', msg`${name} is nested more than ${MAX_DEPTH} directories deep`, {
        hint: 'Move or remove that directory.',
      });
    }
    return Directory.open(this.pathOf(name), this.owner, access, this.depth + 1);
  }

  hold(name: string): Promise<Inode> {
    return Inode.at(this.pathOf(name));
  }

  stat(name: string): Promise<BigIntStats | null> {
    return fs.lstat(this.pathOf(name), { bigint: true }).catch(unless('ENOENT'));
  }

  async target(name: string): Promise<string> {
    return nameOf(await fs.readlink(this.pathOf(name), 'buffer'));
  }

  /** Sorted. */
  async names(): Promise<string[]> {
    const names: string[] = [];
    const options = { encoding: 'buffer' as BufferEncoding, bufferSize: 512 };
    for await (const { name } of await fs.opendir(this.inode.path, options)) {
      if (names.push(nameOf(name as unknown as Buffer)) > MAX_DIRECTORY_ENTRIES) throw systemError('E2BIG');
    }
    return names.sort();
  }

  /** The name must be new. */
  async createFile(name: string, mode: number): Promise<fs.FileHandle> {
    const file = await fs.open(this.pathOf(name), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0o600);
    try {
      if (isRoot()) await file.chown(this.owner, this.owner);
      await file.chmod(mode & 0o1777);
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  async createDirectory(name: string): Promise<void> {
    await fs.mkdir(this.pathOf(name), 0o700);
    await this.#own(name);
    await using created = await this.enter(name, 'write');
    await created.inode.setMode(0o755 | (modeOf(created.inode.stats) & SETGID));
  }

  /** Creates a file as a program would: the umask or this directory's default ACL narrows `mode`. The name must be new. */
  createAsCaller(name: string, mode: number): Promise<fs.FileHandle> {
    return fs.open(this.pathOf(name), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, mode);
  }

  /** Creates a directory in the way of `createAsCaller`. */
  async makeAsCaller(name: string, mode = 0o777): Promise<void> {
    await fs.mkdir(this.pathOf(name), mode);
  }

  async createSymlink(name: string, target: string): Promise<void> {
    await fs.symlink(bytesOf(target), this.pathOf(name));
    await this.#own(name);
  }

  /** Does not follow a link. */
  async setAttributes(name: string, mode: number, modifiedMs: number): Promise<void> {
    await using inode = await this.hold(name);
    if (!inode.stats.isSymbolicLink()) await inode.setMode(mode);
    await this.setTime(name, modifiedMs);
  }

  /** Does not follow a link. The time is kept to the microsecond. */
  async setTime(name: string, modifiedMs: number): Promise<void> {
    const seconds = secondsOf(modifiedMs);
    await fs.lutimes(this.pathOf(name), seconds, seconds);
  }

  /** Does not follow a link. */
  setOwner(name: string, uid: number, gid: number): Promise<void> {
    return fs.lchown(this.pathOf(name), uid, gid);
  }

  async move(name: string, to: Directory, newName = name): Promise<void> {
    await using inode = await this.hold(name);
    // A directory's `..` is rewritten.
    if (inode.stats.isDirectory()) await inode.permit(0o200);
    await fs.rename(this.pathOf(name), to.pathOf(newName));
  }

  async sync(): Promise<void> {
    await using handle = await fs.open(this.inode.path, O_RDONLY | O_DIRECTORY);
    await handle.sync();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.inode[Symbol.asyncDispose]();
  }

  async #own(name: string): Promise<void> {
    if (isRoot()) await fs.lchown(this.pathOf(name), this.owner, this.owner);
  }
}

/** Directories that were entered one from the other. */
export class DirectoryStack implements AsyncDisposable {
  readonly names: string[] = [];
  readonly #directories: Directory[] = [];

  constructor(private readonly base: Directory) {}

  get top(): Directory {
    return this.#directories.at(-1) ?? this.base;
  }

  async push(name: string, access: Access): Promise<void> {
    this.#directories.push(await this.top.enter(name, access));
    this.names.push(name);
  }

  async pop(): Promise<void> {
    this.names.pop();
    await this.#directories.pop()?.[Symbol.asyncDispose]();
  }

  /** Follows no link. */
  async moveTo(names: readonly string[], access: Access): Promise<Directory> {
    while (this.names.some((name, at) => name !== names[at])) await this.pop();
    for (const name of names.slice(this.names.length)) await this.push(name, access);
    return this.top;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.moveTo([], 'read');
  }
}

/** @returns fewer bytes only at the end of the file */
export async function readAt(file: fs.FileHandle, offset: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await file.read(bytes, filled, length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return bytes.subarray(0, filled);
}

export async function writeAt(file: fs.FileHandle, offset: number, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;)
    at += (await file.write(bytes, at, bytes.length - at, offset + at)).bytesWritten;
}
