import { constants } from 'node:fs';
import { type FileHandle, lstat, open, readdir, readlink } from 'node:fs/promises';
import {
  E2BIG,
  EACCES,
  EINVAL,
  EIO,
  ELOOP,
  ENAMETOOLONG,
  ENOENT,
  ENOTDIR,
  MAX_RIDING_BYTES,
} from '@drvs/drvmm-core';
import type { FolderEntry, FolderPage, FolderRequest } from '../../abi/folder-protocol.js';
import { FILE_DIRECTORY, FILE_REGULAR, FILE_SYMLINK } from '../../abi/vfs-calls.js';

const { O_DIRECTORY, O_NOFOLLOW, O_RDONLY } = constants;
/** Linux's: a file is found, and nothing of it is opened yet; a device or a FIFO does not notice. */
const O_PATH = 0o10_000_000;
/** A directory with more names cannot be listed: VFS keeps them all while one is in use. */
export const MAX_NAMES = 16_384;
/** What JSON makes of an entry is at most so much: a name or target escaped, and the numbers. */
const PAGE_BYTES = MAX_RIDING_BYTES - 32_768;

const STATUSES: Readonly<Record<string, number>> = {
  EACCES,
  EINVAL,
  ELOOP,
  ENAMETOOLONG,
  ENOENT,
  ENOTDIR,
  EPERM: EACCES,
};

class Refused extends Error {
  constructor(readonly status: number) {
    super(`status ${status}`);
  }
}

/** The status that programs get for a failure. */
export function folderStatus(error: unknown): number {
  if (error instanceof Refused) return error.status;
  return STATUSES[(error as NodeJS.ErrnoException).code ?? ''] ?? EIO;
}

/**
 * A folder of this host, to be read. Nothing outside of it can be reached, whatever is asked, and whatever changes in it
 * meanwhile: a path is walked name by name from one open directory to the next, and links are listed and never followed.
 */
export class HostFolder {
  constructor(private readonly path: string) {}

  /** Names in order, from the one after `after` on. */
  async list({ path, after = '' }: Pick<FolderRequest, 'path' | 'after'>): Promise<FolderPage> {
    await using directory = await this.#find(path);
    const within = `/proc/self/fd/${directory.fd}/`;
    const names = (await readdir(within)).filter(isShown);
    if (names.length > MAX_NAMES) throw new Refused(E2BIG);
    const left = names.filter((name) => name > after).sort(byUnits);
    const entries: FolderEntry[] = [];
    let bytes = 0;
    for (const name of left) {
      const entry = await describe(within, name);
      if (entry !== null) {
        entries.push(entry);
        bytes += Buffer.byteLength(JSON.stringify(entry));
      }
      if (bytes > PAGE_BYTES) return { entries, isLast: false };
    }
    return { entries, isLast: true };
  }

  /** @throws when another file has its place by now: what is read is of one file from the first byte to the last. */
  async read({ path, inode, offset = 0, length = 0 }: FolderRequest): Promise<Uint8Array> {
    await using found = await this.#find(path);
    const stat = await found.stat();
    if (!stat.isFile() || stat.ino !== inode) throw new Refused(EIO);
    await using file = await open(`/proc/self/fd/${found.fd}`, O_RDONLY);
    const bytes = new Uint8Array(Math.min(length, MAX_RIDING_BYTES));
    const { bytesRead } = await file.read(bytes, 0, bytes.length, offset);
    return bytes.subarray(0, bytesRead);
  }

  async #find(names: readonly string[]): Promise<FileHandle> {
    let at = await open(this.path, O_PATH | O_DIRECTORY);
    for (const name of names) {
      await using above = at;
      if (name === '' || name === '.' || name === '..' || /[/\0]/.test(name)) throw new Refused(EINVAL);
      at = await open(`/proc/self/fd/${above.fd}/${name}`, O_PATH | O_NOFOLLOW);
    }
    return at;
  }
}

/** Names that are not UTF-8 cannot be asked for. */
const isShown = (name: string): boolean => !name.includes('\ufffd');

const byUnits = (a: string, b: string): number => (a < b ? -1 : 1);

/** null: it is gone, or of a kind that is not shown. */
async function describe(within: string, name: string): Promise<FolderEntry | null> {
  try {
    const stat = await lstat(within + name);
    const kind = stat.isFile()
      ? FILE_REGULAR
      : stat.isDirectory()
        ? FILE_DIRECTORY
        : stat.isSymbolicLink()
          ? FILE_SYMLINK
          : null;
    if (kind === null) return null;
    return {
      name,
      kind,
      inode: stat.ino,
      size: stat.size,
      mode: stat.mode & 0o555,
      modifiedMs: Math.floor(stat.mtimeMs),
      target: kind === FILE_SYMLINK ? await readlink(within + name) : '',
    };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}
