import { randomBytes } from 'node:crypto';
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import type { z } from 'zod';

export interface WriteOptions {
  /** 0o600 by default, whatever the umask. */
  readonly mode?: number;
  readonly owner?: { readonly uid: number; readonly gid: number };
}

/**
 * Replaces a file as a whole: after a crash it holds the old contents or the new, never a part. The new ones are on
 * the disk when this returns (the file is flushed before the rename, the folder after it). The draft is `PATH.new`, so
 * a path needs a single writer.
 */
export function writeDurably(
  path: string,
  contents: string | Uint8Array,
  { mode = 0o600, owner }: WriteOptions = {},
): void {
  const draft = `${path}.new`;
  const fd = openSync(draft, 'w', mode);
  try {
    writeFileSync(fd, contents);
    fchmodSync(fd, mode);
    if (owner) fchownSync(fd, owner.uid, owner.gid);
    fsyncSync(fd);
    renameSync(draft, path);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
  syncPath(dirname(path));
}

/** `writeDurably` without blocking the event loop. Its draft has a name of its own, so writers may overlap. */
export async function writeDurablyAsync(
  path: string,
  contents: string | Uint8Array,
  {
    mode = 0o600,
    owner,
    draft = `${path}.${randomBytes(4).toString('hex')}.new`,
  }: WriteOptions & { readonly draft?: string } = {},
): Promise<void> {
  try {
    {
      await using file = await open(draft, 'wx', mode);
      await file.writeFile(contents);
      await file.chmod(mode);
      if (owner) await file.chown(owner.uid, owner.gid);
      await file.sync();
    }
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true });
    throw error;
  }
  await syncPathAsync(dirname(path));
}

/** Flushes a file, or the entries of a folder. */
export function syncPath(path: string): void {
  const fd = openSync(path, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

export async function syncPathAsync(path: string): Promise<void> {
  await using file = await open(path, 'r');
  await file.sync();
}

/**
 * The parsed file, or null when there is none.
 * @throws DrvsError that names the file when it is damaged
 */
export function readJson<T>(path: string, schema: z.ZodType<T>): T | null {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    return schema.parse(JSON.parse(text));
  } catch (error) {
    throw new DrvsError('Internal', msg`${path} is damaged: ${(error as Error).message}`, {
      hint: 'Restore it from a backup. Where there is none, remove what it belongs to and make that again.',
      cause: error,
    });
  }
}
