import { DrvsError } from '@drvs/contracts';
import type { FileControl } from '../vfs/file-control.js';

/** Larger than /etc/passwd for as many users as there are pids. */
const MAX_FILE_BYTES = 16 * 1024 * 1024;

/** The text of a file in /etc; empty where there is none. @throws DrvsError when it is no regular file, or too large */
export function readSettings(vfs: FileControl, path: string): string {
  try {
    return Buffer.from(vfs.readWhole(path, MAX_FILE_BYTES)).toString();
  } catch (error) {
    if (error instanceof DrvsError && error.code === 'NotFound') return '';
    throw error;
  }
}
