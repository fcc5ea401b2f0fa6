import {
  closeSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  writevSync,
} from 'node:fs';
import { promisify } from 'node:util';
import { syncPath } from '@drvs/drvmm-core/storage';

/**
 * What the file system needs of the machine under it. Sizes and positions are bytes; what fails throws the host's error,
 * with its `code`. Nothing is durable before a sync, and what is not may be there after a loss of power in any part and
 * any order; folders are made durable by a sync of the folder above.
 */
export interface HostFiles {
  /** Opens a file for reading and writing. @throws ENOENT when it is not there, unless `makes` */
  open(path: string, makes: boolean): number;
  close(file: number): void;
  size(file: number): number;
  /** @returns bytes read; 0 at the end. */
  read(file: number, target: Uint8Array, offset: number, length: number, position: number): number;
  /** @returns bytes written, which may be fewer. */
  write(file: number, parts: readonly Uint8Array[], position: number): number;
  /** Makes it shorter, or longer with zeros. */
  resize(file: number, size: number): void;
  /** The bytes and the length of the file are durable. */
  sync(file: number): void;
  syncFolder(path: string): void;
  /** Makes a file or folder durable while everything else goes on; one that is gone need not be. */
  syncLater(path: string): Promise<void>;
  /** -1: there is none. */
  sizeOf(path: string): number;
  /** Succeeds if the file does not exist. */
  remove(path: string): void;
  /** Replaces what has the name; a crash finds the one or the other. */
  rename(from: string, to: string): void;
  /** Creates missing parents too. */
  makeFolder(path: string): void;
  /** Names in a folder; none when there is no such folder. */
  list(path: string): string[];
  /** Bytes that can still be written, as far as the host says. */
  free(path: string): number;
}

const datasync = promisify(fdatasync);
const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

export const hostFiles: HostFiles = {
  open: (path, makes) => openSync(path, makes ? 'w+' : 'r+', 0o600),
  close: closeSync,
  size: (file) => fstatSync(file).size,
  read: readSync,
  write: writevSync,
  resize: ftruncateSync,
  sync: fdatasyncSync,
  syncFolder: syncPath,
  async syncLater(path) {
    let file: number;
    try {
      // At once: each trip to a thread of the pool takes as long as a fast disk needs for the sync.
      file = openSync(path, 'r');
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return;
      throw error;
    }
    await datasync(file).finally(() => closeSync(file));
  },
  sizeOf: (path) => statSync(path, { throwIfNoEntry: false })?.size ?? -1,
  remove: (path) => rmSync(path, { force: true }),
  rename: renameSync,
  makeFolder: (path) => void mkdirSync(path, { recursive: true, mode: 0o700 }),
  list(path) {
    try {
      return readdirSync(path);
    } catch (error) {
      if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return [];
      throw error;
    }
  },
  free(path) {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize;
  },
};
