/** The files of a guest, by the system calls of native/guest-files.c. They throw the guest's errors. */

import { hash } from 'node:crypto';
import { constants } from 'node:fs';
import { posix } from 'node:path';
import { type FileStat, fileChanged } from '@drvs/contracts';
import { systemError, unless } from '../../supervisor/files/directory.js';
import { bytesOf, nameOf } from '../../supervisor/files/names.js';
import { GUEST_DATA_BYTES, type GuestAgent } from './guest-agent.js';

const KINDS: Record<number, FileStat['kind']> = {
  [constants.S_IFREG]: 'file',
  [constants.S_IFDIR]: 'directory',
  [constants.S_IFLNK]: 'symlink',
};
const MAX_TIME_MS = Date.UTC(9999, 0);
const MAX_READ_ATTEMPTS = 3;
export const UNCHANGED = -1;

interface Version {
  size: number;
  version: string;
}

export interface GuestFile extends Pick<FileStat, 'kind' | 'size' | 'mode' | 'target'> {
  name: string;
  modifiedMs: number;
}

export class GuestFiles {
  constructor(private readonly agent: Pick<GuestAgent, 'ask'>) {}

  call(
    operation: string,
    path: string,
    numbers: readonly number[] = [],
    data: Uint8Array | string = '',
  ): Promise<Buffer> {
    if (!numbers.every(Number.isSafeInteger) || (typeof data === 'string' && data.includes('\0')))
      return Promise.reject(systemError('EINVAL'));
    return this.agent.ask('files', operation, {
      path,
      numbers,
      data: typeof data === 'string' ? bytesOf(data) : data,
    });
  }

  async stat(path: string, follows = true): Promise<GuestFile> {
    const [file] = parseFiles(await this.call('stat', path, [Number(follows)]));
    if (file === undefined) throw systemError('EPROTO');
    return file;
  }

  /** In the order of their names' bytes. */
  async *list(path: string, after = ''): AsyncGenerator<GuestFile> {
    for (let last = after; ;) {
      const page = await this.call('list', path, [], last);
      const files = parseFiles(page);
      for (const file of files) {
        if (/^\.\.?$|\//.test(file.name) || bytesOf(file.name).compare(bytesOf(last)) <= 0)
          throw systemError('EPROTO');
        last = file.name;
        yield file;
      }
      if (page.length < GUEST_DATA_BYTES / 2 || files.length === 0) return;
    }
  }

  async read(path: string, offset: number, length: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for (
      let at = 0;
      at === 0 || (at < length && pieces.at(-1)!.length === GUEST_DATA_BYTES);
      at += GUEST_DATA_BYTES
    ) {
      const wanted = Math.max(0, Math.min(GUEST_DATA_BYTES, length - at));
      pieces.push((await this.call('read', path, [offset + at, wanted])).subarray(0, wanted));
    }
    return Buffer.concat(pieces);
  }

  /**
   * As `read`, but all bytes are of one file, although each request to the agent opens the path anew.
   * @throws DrvsError StateConflict if programs keep replacing the file
   */
  async readVersion(
    path: string,
    offset: number,
    length: number,
  ): Promise<Version & { bytes: Buffer; eof: boolean }> {
    for (let attempt = 0; attempt < MAX_READ_ATTEMPTS; attempt++) {
      const before = await this.#versionOf(path);
      const bytes = await this.read(path, offset, length);
      const after = await this.#versionOf(path);
      // A log that has only grown still has the same bytes.
      if (after.version === before.version || bytes.equals(await this.read(path, offset, bytes.length)))
        return { ...after, bytes, eof: bytes.length < length || offset + bytes.length >= after.size };
    }
    throw fileChanged(path);
  }

  /** An agent of release 0.3.0 reports no inode and change time, so the size and the modification time decide. */
  async #versionOf(path: string): Promise<Version> {
    const response = await this.call('stat', path, [1, 1]);
    const [file] = parseFiles(response);
    if (file === undefined) throw systemError('EPROTO');
    return { size: file.size, version: hash('sha1', response) };
  }

  async write(path: string, offset: number, bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; at += GUEST_DATA_BYTES)
      await this.call('write', path, [offset + at], bytes.subarray(at, at + GUEST_DATA_BYTES));
  }

  /** With its parents, unless it exists. */
  async ensureDirectory(path: string): Promise<void> {
    const found = await this.stat(path).catch(unless('ENOENT'));
    if (found?.kind === 'directory') return;
    if (found !== null || posix.dirname(path) === path) throw systemError('ENOTDIR');
    await this.ensureDirectory(posix.dirname(path));
    await this.call('mkdir', path).catch(unless('EEXIST'));
  }

  /** A crash must not leave neither version. */
  async rename(from: string, to: string): Promise<void> {
    if (await this.stat(to, false).catch(unless('ENOENT'))) {
      if ((await this.stat(from, false)).kind === 'file')
        await this.call('sync', from).catch(unless('ETXTBSY', 'EACCES', 'EPERM'));
    }
    await this.call('rename', from, [], to);
  }
}

function parseFiles(bytes: Buffer): GuestFile[] {
  const fields = nameOf(bytes).split('\0');
  return Array.from({ length: Math.floor(fields.length / 3) }, (_, nth) => {
    const [numbers, name, target] = fields.slice(3 * nth, 3 * nth + 3) as [string, string, string];
    if (!/^\d{1,6} \d{1,15} -?\d{1,19} \d{1,9}$/.test(numbers)) throw systemError('EPROTO');
    const [mode, size, seconds, nanos] = numbers.split(' ').map(Number) as [number, number, number, number];
    const modifiedMs = Math.min(MAX_TIME_MS, Math.max(0, seconds * 1000 + Math.floor(nanos / 1000) / 1000));
    return {
      name,
      kind: KINDS[mode & constants.S_IFMT] ?? 'device',
      size,
      mode: mode & 0o7777,
      modifiedMs,
      target: target || undefined,
    };
  });
}
