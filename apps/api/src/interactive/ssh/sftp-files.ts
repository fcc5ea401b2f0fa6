import { posix } from 'node:path';
import { DrvsError, FileStat, msg, TASK_UID, TreeEntry } from '@drvs/contracts';
import ssh2, { type Attributes, type FileEntry } from 'ssh2';
import { DrvmLink } from '../streams/drvm-link.js';
import { ReadAhead } from './read-ahead.js';

const { OPEN_MODE } = ssh2.utils.sftp;
const HOME = '/home';
const MAX_HANDLES = 256;
/** Each holds its listing. */
const MAX_DIRECTORY_HANDLES = 8;
const NAMES_PER_RESPONSE = 100;
const TYPES = {
  file: ['-', 0o100000],
  directory: ['d', 0o040000],
  symlink: ['l', 0o120000],
  device: ['p', 0o010000],
} as const;

interface Handle {
  path: string;
  flags: number;
  /** Of a directory: those not sent yet. */
  entries?: FileStat[];
  /** The file API knows files by name, so one that has lost its name is out of reach. */
  isGone?: boolean;
}

export const sftpPath = (path: string): string => posix.resolve(HOME, path.replace(/^~(?=\/|$)/, '.'));

/** The operations of SFTP version 3 on a DRVM's file API, which keeps them inside /home. One call at a time. */
export class SftpFiles {
  readonly #handles = new Map<string, Handle>();
  readonly #ahead: ReadAhead;
  #lastHandle = 0;

  constructor(private readonly link: DrvmLink) {
    this.#ahead = new ReadAhead(link);
  }

  async open(path: string, flags: number, { mode = 0o666 }: Partial<Attributes>): Promise<Buffer> {
    this.#requireRoom(this.#handles.size, MAX_HANDLES);
    this.#ahead.clear();
    if (flags & OPEN_MODE.EXCL) await this.#requireAbsent(path);
    if (!(flags & OPEN_MODE.CREAT)) await this.link.call('file.read', { path, length: 0 });
    if (flags & (OPEN_MODE.CREAT | OPEN_MODE.TRUNC))
      await this.link.call('file.write', {
        path,
        truncate: Boolean(flags & OPEN_MODE.TRUNC),
        mode: mode & 0o755,
      });
    return this.#add({ path, flags });
  }

  async openDirectory(path: string): Promise<Buffer> {
    this.#requireRoom(this.#handles.size, MAX_HANDLES);
    this.#requireRoom(
      [...this.#handles.values()].filter(({ entries }) => entries?.length).length,
      MAX_DIRECTORY_HANDLES,
    );
    if ((await this.stat(path)).kind !== 'directory')
      throw new DrvsError('NotFound', msg`${path} is not a directory`);
    return this.#add({ path, flags: 0, entries: (await this.link.call('file.list', { path })).result });
  }

  close(handle: Buffer): void {
    this.#handles.delete(String(handle));
  }

  pathOf(handle: Buffer): string {
    return this.#get(handle).path;
  }

  read(handle: Buffer, offset: number, length: number): Promise<Uint8Array> {
    return this.#ahead.read(this.#get(handle, OPEN_MODE.READ).path, offset, length);
  }

  async write(handle: Buffer, wanted: number, body: Uint8Array): Promise<void> {
    const { path, flags } = this.#get(handle, OPEN_MODE.WRITE);
    const offset = flags & OPEN_MODE.APPEND ? (await this.stat(path)).size : wanted;
    this.#ahead.clear();
    await this.link.call('file.write', { path, offset, mustExist: true }, { body });
  }

  readDirectory(handle: Buffer): FileEntry[] {
    return (this.#get(handle).entries ?? []).splice(0, NAMES_PER_RESPONSE).map(entryOf);
  }

  async stat(path: string, ofLink = false): Promise<FileStat> {
    return (await this.link.call('file.stat', { path, ofLink })).result;
  }

  /** All files have one owner, and no access time. */
  async setAttributes(given: string, { size, mode, mtime }: Partial<Attributes>): Promise<void> {
    this.#ahead.clear();
    if (
      size !== undefined &&
      (await this.link.call('file.write', { path: given, size, mustExist: true })).result.size !== size
    )
      throw new DrvsError('StateConflict', msg`the size of ${given} could not be set`);
    if (mode === undefined && mtime === undefined) return;
    let now = await this.stat(given, true);
    for (let links = 0; now.target !== undefined && links < 8; links++)
      now = await this.stat(posix.resolve(posix.dirname(now.path), now.target), true);
    if (now.path === HOME) return;
    await this.#put(now.path, {
      kind: now.kind === 'directory' ? 'directory' : 'file',
      mode: (mode ?? now.mode) & 0o7777,
      modifiedMs: mtime === undefined ? Date.parse(now.modifiedAt) : mtime * 1_000,
    });
  }

  async makeDirectory(path: string, { mode = 0o777 }: Partial<Attributes>): Promise<void> {
    await this.#requireAbsent(path);
    await this.#put(path, { kind: 'directory', mode: mode & 0o755, modifiedMs: Date.now() });
  }

  async symlink(path: string, target: string): Promise<void> {
    await this.#requireAbsent(path);
    await this.#put(path, { kind: 'symlink', target, mode: 0o777, modifiedMs: Date.now() });
  }

  async remove(path: string, isDirectory: boolean): Promise<void> {
    if (((await this.stat(path, true)).kind === 'directory') !== isDirectory)
      throw new DrvsError(
        'InvalidInput',
        isDirectory ? msg`${path} is not a directory` : msg`${path} is a directory`,
      );
    await this.link.call('file.remove', { path });
    for (const handle of this.#handles.values()) handle.isGone ||= handle.path === path;
  }

  /** It replaces `to`, as it does between OpenSSH's own client and server. */
  async rename(from: string, to: string): Promise<void> {
    await this.link.call('file.rename', { from, to });
    this.#ahead.clear();
    for (const handle of this.#handles.values()) {
      if (`${handle.path}/`.startsWith(`${from}/`)) handle.path = to + handle.path.slice(from.length);
      else handle.isGone ||= handle.path === to;
    }
  }

  async #put(path: string, entry: Pick<TreeEntry, 'kind' | 'mode' | 'modifiedMs' | 'target'>): Promise<void> {
    await this.link.call('file.writeTree', {
      path: posix.dirname(path),
      entries: [{ ...entry, path: posix.basename(path) }],
    });
  }

  async #requireAbsent(path: string): Promise<void> {
    const found = await this.stat(path, true).catch((error: unknown) => {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
    });
    if (found) throw new DrvsError('AlreadyExists', msg`${path} exists`);
  }

  #requireRoom(count: number, limit: number): void {
    if (count >= limit) throw new DrvsError('TooManyRequests', msg`${limit} handles are open`);
  }

  #add(handle: Handle): Buffer {
    this.#handles.set(String(++this.#lastHandle), handle);
    return Buffer.from(String(this.#lastHandle));
  }

  #get(handle: Buffer, needed = 0): Handle {
    const found = this.#handles.get(String(handle));
    if (found && !found.isGone && (found.flags & needed) === needed) return found;
    throw new DrvsError('InvalidInput', 'the file is not open for this, or was removed');
  }
}

export function sftpAttributes({ kind, mode, size, modifiedAt }: FileStat): Attributes {
  const mtime = Math.min(2 ** 32 - 1, Math.floor(Date.parse(modifiedAt) / 1_000));
  return { mode: TYPES[kind][1] | mode, uid: TASK_UID, gid: TASK_UID, size, atime: mtime, mtime };
}

/** Clients show `longname` for `ls -l`, and some parse it. */
function entryOf(stat: FileStat): FileEntry {
  const filename = posix.basename(stat.path);
  const rights = [...'rwxrwxrwx'].map((letter, at) => (stat.mode & (0o400 >> at) ? letter : '-')).join('');
  const [, day, month, year, time] = new Date(stat.modifiedAt).toUTCString().split(' ');
  const when = `${month} ${day} ${Number(year) === new Date().getUTCFullYear() ? time!.slice(0, 5) : ` ${year}`}`;
  const longname = `${TYPES[stat.kind][0]}${rights} 1 user user ${String(stat.size).padStart(10)} ${when} ${filename}`;
  return { filename, longname, attrs: sftpAttributes(stat) };
}
