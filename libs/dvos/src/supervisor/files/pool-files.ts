/** A supervisor's use of the DRVM's folder in the storage pool: the file API, backups, the disk limit and the pool's health. */
import { randomUUID } from 'node:crypto';
import { appendFile, constants, lstat, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import {
  capabilitiesOf,
  type DiskCounters,
  DrvsError,
  type FileStat,
  hostUidOf,
  type LinuxSpec,
  msg,
  TASK_UID,
  withBody,
} from '@drvs/contracts';
import type { ArchiveMethods, FileMethods } from '../../driver/methods.js';
import { Directory, readAt, systemError, unless } from './directory.js';
import { fileError } from './file-errors.js';
import { list, makeDirectory, readFile, removeEntry, rename, stat, writeFile } from './file-operations.js';
import { HomeArchives } from './home-archives.js';
import { HomeUsage } from './home-usage.js';
import { type HomeFolder, Lookup } from './lookup.js';
import { PoolAccess } from './pool-access.js';
import type { PoolShell } from './pool-shell.js';
import { removeTree } from './remove-tree.js';
import { readTree, writeTree } from './tree-batches.js';

/** Longer than a client needs from an upload to the start of its program. */
const ABANDONED_AFTER_MS = 60 * 60_000;
const SWEEP_EVERY_MS = 10 * 60_000;
/** The sticky bit marks an upload as temporary. */
const TEMPORARY = 0o1000;
const INPUT_PIECE_BYTES = 65_536;

export interface PoolFilesOptions {
  folder: string;
  linux: LinuxSpec;
  /** Ends the supervisor, when the pool's mount or the folder is gone. */
  restart?: (reason: string) => void;
}

export class PoolFiles {
  /** Of the file API. What tasks read and write is not counted. */
  readonly counters: DiskCounters = { readBytes: 0, writtenBytes: 0, operations: 0 };
  readonly methods: FileMethods & ArchiveMethods;
  readonly #home: HomeFolder;
  readonly #access: PoolAccess;
  readonly #usage: HomeUsage;
  readonly #archives: HomeArchives;
  #linux: LinuxSpec;
  #sweep: NodeJS.Timeout | undefined;

  constructor({ folder, linux, restart }: PoolFilesOptions) {
    this.#linux = linux;
    this.#home = { folder, owner: hostUidOf(linux, TASK_UID) };
    this.#access = new PoolAccess(folder, restart);
    this.#usage = new HomeUsage(this.#access, folder, () => this.#linux.homeGiB);
    this.#archives = new HomeArchives(this.#home, this.#access, this.#usage);
    this.methods = { ...this.#fileMethods(), ...this.#archives.methods };
  }

  /** A supervisor must start no other child process. */
  get shell(): PoolShell {
    return this.#access.shell;
  }

  update(linux: LinuxSpec): void {
    this.#linux = linux;
  }

  /** Why the slice is degraded. */
  troubles(): (string | null)[] {
    return [this.#access.trouble, this.#usage.trouble];
  }

  /** For a new primary, before it starts a task. @param pathsInUse the uploads that tasks still need */
  async serve(pathsInUse: () => Iterable<string>): Promise<void> {
    await this.#archives.recover();
    void this.#usage.watch();
    clearInterval(this.#sweep);
    this.#sweep = setInterval(() => void this.#removeAbandoned(pathsInUse), SWEEP_EVERY_MS).unref();
    await this.#removeAbandoned(pathsInUse);
  }

  /** For a slice that is no longer the primary. */
  stopServing(): void {
    clearInterval(this.#sweep);
    this.#usage.close();
    this.#archives.close();
  }

  close(): void {
    this.stopServing();
    this.#access.close();
  }

  /** @throws DrvsError when the pool hangs or is full, or /home is over a limit that the pool does not enforce */
  async requireRoom(): Promise<void> {
    this.#access.requireResponsive();
    if (this.#access.isFull) throw fileError(systemError('ENOSPC'), this.#access.pool, 'the task', 'started');
    await this.#usage.reserve(0, 'no task can start');
  }

  /** Counts bytes that an SFTP server is about to write. @throws DrvsError InsufficientResources */
  reserveUpload(bytes: number): Promise<void> {
    return this.#usage.reserve(bytes, 'the upload does not fit');
  }

  /** Of /home, as last measured. */
  get disk(): { limitBytes: number; usedBytes: number } {
    return { limitBytes: this.#usage.limitBytes, usedBytes: this.#usage.usedBytes };
  }

  get measuredMiB(): number | undefined {
    return this.#usage.measuredMiB;
  }

  /** Of /home. @throws DrvsError Timeout while that is unknown */
  usedBytes(): Promise<number> {
    return this.#usage.latest();
  }

  /** Runs the supervisor's own work in `state/`, one at a time. A full or hung pool becomes a DrvsError. */
  async guard<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.#access.run('state', work);
    } catch (error) {
      const explained = fileError(error, this.#access.pool, "the DRVM's state", 'accessed');
      throw ['InsufficientResources', 'StateConflict'].includes(explained.code) ? explained : error;
    }
  }

  /** A regular file, for a task's standard input. It stays readable if it is removed meanwhile. */
  async openInput(path: string, { start = 0 } = {}): Promise<Readable> {
    const file = await this.#on(path, 'read', async () => {
      await using found = await Lookup.of(this.#home, path, 'read', { follow: true });
      await using inode = await found.directory.hold(found.name);
      return await inode.open('read');
    });
    let offset = start;
    const input: Readable = new Readable({
      read: () =>
        this.#on(path, 'read', () => readAt(file, offset, INPUT_PIECE_BYTES)).then(
          (bytes) => {
            offset += bytes.length;
            input.push(bytes.length > 0 ? bytes : null);
          },
          (error: Error) => input.destroy(error),
        ),
      destroy: (error, done) => {
        this.#access.cleanUp(() => file.close());
        done(error);
      },
    });
    return input;
  }

  stat(path: string, ofLink?: boolean): Promise<FileStat> {
    return this.#on(path, 'found', () => stat(this.#home, path, ofLink));
  }

  /** The last `length` bytes of a regular file. */
  readEnd(path: string, length: number): Promise<{ contents: Uint8Array; size: number }> {
    return this.#on(path, 'read', async () => {
      const { size } = await readFile(this.#home, { path, offset: 0, length: 0 });
      const { bytes } = await readFile(this.#home, { path, offset: Math.max(0, size - length), length });
      return { contents: bytes, size };
    });
  }

  /** To a regular file that exists. */
  append(path: string, text: string): Promise<void> {
    return this.#on(path, 'written', async () => {
      await using found = await Lookup.of(this.#home, path, 'read', { follow: true });
      await using inode = await found.directory.hold(found.name);
      if (inode.stats.isFile())
        await appendFile(inode.path, text, {
          flag: constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK,
        });
    });
  }

  /** A failed clean-up must not fail a task. */
  async removeTemporary(paths: readonly string[] = []): Promise<void> {
    for (const path of paths) await this.#remove(path, false).catch(logUnlessMissing);
  }

  /** Leaves a new name in the pool, for another slice to find. A copy of the pool does not have it. */
  async offerProof(): Promise<string> {
    const nonce = randomUUID();
    await this.guard(async () => {
      await using state = await Directory.open(join(this.#home.folder, 'state'), this.#home.owner, 'write');
      await (await state.createFile(`proof-${nonce}`, 0o600)).close();
    });
    // The other slice removes it, if it finds it.
    const remove = (): void => this.#access.cleanUp(() => unlink(this.#proofPath(nonce)));
    setTimeout(remove, 60_000).unref();
    return nonce;
  }

  /** @throws DrvsError StateConflict when the slice that offered the nonce sees other files */
  async verifyProof(nonce: string, nodeName: string): Promise<void> {
    const path = this.#proofPath(nonce);
    const isFound = await this.guard(async () => {
      if ((await lstat(path).catch(unless('ENOENT'))) === null) return false;
      await unlink(path).catch(unless('ENOENT'));
      return true;
    });
    if (isFound) return;
    throw new DrvsError(
      'StateConflict',
      msg`${nodeName} does not share the storage pool ${this.#access.pool} with the primary: one of them has another pool or a copy`,
      { hint: 'Mount the same file system on both nodes, and start the DRVM again.' },
    );
  }

  #proofPath(nonce: string): string {
    return join(this.#home.folder, 'state', `proof-${nonce.replace(/[^0-9a-f-]/g, '').slice(0, 36)}`);
  }

  #fileMethods(): FileMethods {
    const home = this.#home;
    return {
      'file.write': async (params, { body }) => {
        await this.#reserve(params.path, body);
        return this.#on(params.path, 'written', () => writeFile(home, params, body));
      },
      'file.read': async (params) => {
        const { bytes, ...result } = await this.#on(params.path, 'read', () => readFile(home, params));
        this.counters.readBytes += bytes.length;
        return withBody(result, bytes);
      },
      'file.readTree': async ({ path, after, changedAfterMs }) => {
        const { page, contents } = await this.#on(path, 'read', () =>
          readTree(home, path, after, changedAfterMs),
        );
        this.counters.readBytes += contents.length;
        return withBody(page, contents);
      },
      'file.writeTree': async ({ path, entries }, { body }) => {
        await this.#reserve(path, body);
        const explain = (error: unknown, below: string) =>
          fileError(error, this.#access.pool, below, 'written');
        await this.#on(path, 'written', () => writeTree(home, path, entries, body, explain));
        return {};
      },
      'file.stat': ({ path, ofLink }) => this.stat(path, ofLink),
      'file.list': ({ path }) => this.#on(path, 'listed', () => list(home, path)),
      'file.makeDirectory': async ({ path, parents }) => {
        await this.#on(path, 'created', () => makeDirectory(home, path, parents));
        return {};
      },
      'file.rename': async ({ from, to }) => {
        await this.#on(`${from} → ${to}`, 'renamed', () => rename(home, from, to));
        return {};
      },
      'file.remove': async ({ path, recursive }) => {
        await this.#remove(path, recursive);
        if (this.#usage.trouble !== null) void this.#usage.measure();
        return {};
      },
    };
  }

  async #reserve(path: string, { length }: Uint8Array): Promise<void> {
    await this.#usage.reserve(length, `${path} could not be written`);
    this.counters.writtenBytes += length;
  }

  async #remove(path: string, recursive: boolean): Promise<void> {
    const found = await this.#on(path, 'removed', () => Lookup.of(this.#home, path, 'write'));
    try {
      if (await this.#on(path, 'removed', () => removeEntry(found))) return;
      if (recursive) return await removeTree(this.#access, found.directory, found.name, path);
      throw new DrvsError('StateConflict', msg`${path} is a directory that is not empty`, {
        hint: 'Use recursive removal to remove its contents.',
      });
    } finally {
      this.#access.cleanUp(() => found[Symbol.asyncDispose]());
    }
  }

  /** Removes marked uploads that a killed client or a crash left behind. */
  async #removeAbandoned(pathsInUse: () => Iterable<string>): Promise<void> {
    const { uploadFolder } = capabilitiesOf('linux');
    const uploads = await this.#on(uploadFolder, 'listed', () => list(this.#home, uploadFolder)).catch(
      logUnlessMissing,
    );
    const inUse = new Set(pathsInUse());
    const abandoned = (uploads ?? [])
      .filter(({ kind, mode, path }) => kind === 'file' && (mode & TEMPORARY) !== 0 && !inUse.has(path))
      .filter(({ modifiedAt }) => Date.now() - Date.parse(modifiedAt) > ABANDONED_AFTER_MS);
    await this.removeTemporary(abandoned.map(({ path }) => path));
  }

  async #on<T>(path: string, done: string, work: () => Promise<T>): Promise<T> {
    this.counters.operations++;
    try {
      return await this.#access.run('files', work);
    } catch (error) {
      throw fileError(error, this.#access.pool, path, done);
    }
  }
}

function logUnlessMissing(error: unknown): undefined {
  const { code, message } = DrvsError.from(error);
  if (code !== 'NotFound') console.error(`a temporary file was not removed: ${message}`);
}
