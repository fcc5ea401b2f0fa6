/** A supervisor's use of the DRVM's folder in the storage pool: the file API, backups, the disk limit and the pool's health. */

import { randomUUID } from 'node:crypto';
import { lstat, readdir, statfs, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  capabilitiesOf,
  type DiskCounters,
  DrvsError,
  type ErrorCode,
  type FileStat,
  type HomeMeasurement,
  hostUidOf,
  LinuxServices,
  type LinuxSpec,
  type Localizable,
  msg,
  RpcContext,
  TASK_UID,
  WithBody,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { CallAgent } from '../../driver/container.js';
import type { ArchiveMethods, FileMethods, ModeMethods } from '../../driver/methods.js';
import type { ProjectGroups } from '../people/project-groups.js';
import { Directory, readAt, systemError, unless } from './directory.js';
import { FileCalls } from './file-calls.js';
import { fileError } from './file-errors.js';
import { HomeArchives } from './home-archives.js';
import { APPEND, HomeFileMethods, homeFileMethods } from './home-files.js';
import { HomeUsage } from './home-usage.js';
import { type HomeFolder, Lookup } from './lookup.js';
import { PersonalFiles } from './personal-files.js';
import { PoolAccess, type Queue } from './pool-access.js';
import { PoolShare, type PoolSpace } from './pool-share.js';
import type { PoolShell } from './pool-shell.js';

/** Longer than a client needs from an upload to the start of its program. */
const ABANDONED_AFTER_MS = 60 * 60_000;
const SWEEP_EVERY_MS = 10 * 60_000;
/** The sticky bit marks an upload as temporary. */
const TEMPORARY = 0o1000;
const INPUT_PIECE_BYTES = 65_536;
const INPUT_RETRY_MS = 1_000;
const OUTAGES: readonly ErrorCode[] = ['Timeout', 'NodeUnreachable'];
/** Uploads rely this long on a reading of the pool's free space. */
const ROOM_KNOWN_MS = 100;

export interface PoolFilesOptions {
  folder: string;
  linux: LinuxSpec;
  /** Ends the supervisor, when the pool's mount or the folder is gone. */
  restart?: (reason: string) => void;
  /** Needed with personal accounts, and for backups of sparse files. */
  agent?: CallAgent;
  /** The pool's file system enforces the limit. */
  hasQuota?: boolean;
}

export class PoolFiles {
  /** Of the file API. What tasks read and write is not counted. */
  readonly counters: DiskCounters = { readBytes: 0, writtenBytes: 0, operations: 0 };
  readonly methods: FileMethods & ArchiveMethods;
  /** Set by a primary with personal accounts. */
  groups: Pick<ProjectGroups, 'gidsOf' | 'payerOf'> | undefined;
  readonly #home: HomeFolder;
  readonly #access: PoolAccess;
  readonly #usage: HomeUsage;
  readonly #archives: Pick<HomeArchives, 'methods' | 'recover' | 'close'>;
  /** With personal accounts, the agent opens all files of `/home`. */
  readonly #personal: PersonalFiles | undefined;
  readonly #share = new PoolShare();
  #uploadRoom = { bytes: 0, known: new Deadline(0) };
  /** With the shared account, from the first backup or restore on. */
  #calls: FileCalls | undefined;
  #linux: LinuxSpec;
  #sweep: NodeJS.Timeout | undefined;

  constructor({ folder, linux, restart, agent, hasQuota = false }: PoolFilesOptions) {
    this.#linux = linux;
    this.#home = { folder, owner: hostUidOf(linux, TASK_UID) };
    this.#access = new PoolAccess(folder, restart);
    this.#personal = linux.accounts && new PersonalFiles(agent!, linux.accounts === 'site');
    const measureAsRoot = async (): Promise<HomeMeasurement> =>
      LinuxServices['home.measure'].result.parse((await agent!('home.measure', {})).result);
    this.#usage = new HomeUsage(
      this.#access,
      folder,
      () => this.#linux.homeGiB,
      this.#personal && measureAsRoot,
      agent && measureAsRoot,
    );
    this.#usage.hasQuota = hasQuota;
    const probePath = async (): Promise<string> =>
      LinuxServices['home.backupProbe'].result.parse((await agent!('home.backupProbe', {})).result).path;
    const calls = async (): Promise<FileCalls | undefined> => {
      if (this.#calls?.isClosed === false || !agent) return this.#calls;
      // An agent of 0.5.0 does not offer these programs.
      const probe = await probePath().catch((error: unknown) => {
        if (DrvsError.from(error).code !== 'NotFound') throw error;
      });
      if (probe) this.#calls = await FileCalls.through(this.shell, join(dirname(probe), 'drvs-file-calls'));
      return probe ? this.#calls : undefined;
    };
    this.#archives =
      this.#personal ?? new HomeArchives(this.#home, this.#access, this.#usage, probePath, calls);
    this.methods = {
      ...this.methodsAs(undefined),
      ...this.#archives.methods,
      'archive.beginImport': async (params, context) => {
        const begun = await this.#archives.methods['archive.beginImport'](params, context);
        await agent?.('home.shareQuota', { session: params.session });
        return begun;
      },
    };
  }

  /** A supervisor must start no other child process. */
  get shell(): PoolShell {
    return this.#access.shell;
  }

  update(linux: LinuxSpec): void {
    this.#linux = linux;
  }

  /** Why the slice is degraded. */
  troubles(): (Localizable | null)[] {
    return [this.#access.trouble, this.#usage.trouble];
  }

  /** For a new primary, before it starts a task. @param pathsInUse the uploads that tasks still need */
  async serve(pathsInUse: () => Promise<Iterable<string>>): Promise<void> {
    if (!this.#personal || (await this.#hasImports())) await this.#archives.recover();
    void this.#usage.watch();
    clearInterval(this.#sweep);
    this.#sweep = setInterval(
      () => void this.#removeAbandoned(pathsInUse).catch(logUnlessMissing),
      SWEEP_EVERY_MS,
    ).unref();
    // With personal accounts, that would start the agent's file server.
    if (!this.#personal) await this.#removeAbandoned(pathsInUse);
  }

  /** For a slice that is no longer the primary. */
  stopServing(): void {
    clearInterval(this.#sweep);
    this.#usage.close();
    this.#archives.close();
    this.#calls?.close();
  }

  close(): void {
    this.stopServing();
    this.#access.close();
  }

  /** @throws DrvsError when the pool hangs or is full, or /home or the account `uid` is over a limit that the pool does not enforce */
  async requireRoom(uid?: number): Promise<void> {
    this.#access.requireResponsive();
    if (this.#access.isFull) throw fileError(systemError('ENOSPC'), this.#access.pool, 'the task', 'started');
    await this.#usage.reserve(0, 'no task can start', uid);
  }

  /** Counts bytes that an SFTP server is about to write. @throws DrvsError InsufficientResources */
  async reserveUpload(bytes: number, uid?: number): Promise<void> {
    await this.#usage.reserve(bytes, 'the upload does not fit', uid);
    await this.#reserveInPool('the upload', bytes);
  }

  /** Counts bytes that a run is about to print. No quota covers them. @throws DrvsError InsufficientResources */
  async reserveOutput(bytes: number, uid?: number): Promise<void> {
    await this.#reserveInPool('the output', bytes);
    await this.#usage.reserve(bytes, 'the output does not fit', uid, true);
  }

  /** Of /home, as last measured. */
  get disk(): { limitBytes: number; usedBytes: number } {
    return { limitBytes: this.#usage.limitBytes, usedBytes: this.#usage.usedBytes };
  }

  get usage(): Pick<
    HomeUsage,
    'attach' | 'deletedBytes' | 'diskOf' | 'isOverLimit' | 'measureAnew' | 'refresh' | 'trouble' | 'usedFiles'
  > {
    return this.#usage;
  }

  get hasQuota(): boolean {
    return this.#usage.hasQuota;
  }

  get isLeftToQuota(): boolean {
    return this.#usage.isLeftToQuota;
  }

  async poolSpace(): Promise<PoolSpace> {
    const status = await this.guard(() => statfs(join(this.#home.folder, 'state')), 'space');
    const { limitBytes, usedBytes, measuredMiB } = this.#usage;
    return this.#share.of(status, limitBytes, measuredMiB === undefined ? undefined : usedBytes);
  }

  get measuredMiB(): number | undefined {
    return this.#usage.measuredMiB;
  }

  /** Of /home. @throws DrvsError Timeout while that is unknown */
  usedBytes(): Promise<number> {
    return this.#usage.latest();
  }

  /** Runs the supervisor's own work in `state/`, one at a time. A full or hung pool becomes a DrvsError. */
  async guard<T>(work: () => Promise<T>, queue: Queue = 'state'): Promise<T> {
    try {
      return await this.#access.run(queue, work);
    } catch (error) {
      const explained = fileError(error, this.#access.pool, "the DRVM's state", 'accessed');
      throw ['InsufficientResources', 'StateConflict'].includes(explained.code) ? explained : error;
    }
  }

  /**
   * A regular file, for a task's standard input. With the shared account, it stays readable if it is removed meanwhile.
   * Once it is open, a read waits while the pool or the agent is away, as the task's own read of the file would.
   */
  async openInput(
    path: string,
    { start = 0, uid }: { start?: number; uid?: number } = {},
  ): Promise<Readable> {
    const file = await (this.#personal ? this.#inputByName(path, uid) : this.#openedInput(path));
    let offset = start;
    const readNext = (): Promise<Uint8Array> =>
      file.read(offset).catch(async (error: unknown) => {
        if (input.destroyed || !OUTAGES.includes(DrvsError.from(error).code)) throw error;
        await sleep(INPUT_RETRY_MS, undefined, { ref: false });
        return readNext();
      });
    const input: Readable = new Readable({
      read: () =>
        readNext().then(
          (bytes) => {
            offset += bytes.length;
            input.push(bytes.length > 0 ? bytes : null);
          },
          (error: Error) => input.destroy(error),
        ),
      destroy: (error, done) => {
        file.close?.();
        done(error);
      },
    });
    return input;
  }

  async #openedInput(path: string): Promise<InputFile> {
    const reading = <T>(work: () => Promise<T>): Promise<T> =>
      this.#access.run('files', work).catch((error: unknown) => {
        throw fileError(error, this.#access.pool, path, 'read');
      });
    const file = await reading(async () => {
      await using found = await Lookup.of(this.#home, path, 'read', { follow: true });
      await using inode = await found.directory.hold(found.name);
      return await inode.open('read');
    });
    return {
      read: (offset) => reading(() => readAt(file, offset, INPUT_PIECE_BYTES)),
      close: () => this.#access.cleanUp(() => file.close()),
    };
  }

  async #inputByName(path: string, uid: number | undefined): Promise<InputFile> {
    await this.#read(path, 0, 0, uid);
    return { read: async (offset) => (await this.#read(path, offset, INPUT_PIECE_BYTES, uid)).body };
  }

  async stat(path: string, uid?: number): Promise<FileStat> {
    return (await this.#filesOf(uid)['file.stat']({ path }, contextWith())) as FileStat;
  }

  /** The last `length` bytes of a regular file. */
  async readEnd(path: string, length: number, uid?: number): Promise<{ contents: Uint8Array; size: number }> {
    const { size } = (await this.#read(path, 0, 0, uid)).result;
    return { contents: (await this.#read(path, Math.max(0, size - length), length, uid)).body, size };
  }

  /** To a regular file that exists. */
  async append(path: string, text: string, uid?: number): Promise<void> {
    await this.#filesOf(uid)[APPEND]({ path }, contextWith(Buffer.from(text)));
  }

  /** A failed clean-up must not fail a task. */
  async removeTemporary(paths: readonly string[] = [], uid?: number): Promise<void> {
    for (const path of paths) {
      const removing = this.#filesOf(uid)['file.remove']({ path, recursive: false }, contextWith());
      await Promise.resolve(removing).catch(logUnlessMissing);
    }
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

  /** Whether a restore may have left something. */
  async #hasImports(): Promise<boolean> {
    const folder = join(this.#home.folder, 'state/import');
    return ((await this.guard(() => readdir(folder).catch(unless('ENOENT'))))?.length ?? 0) > 0;
  }

  #proofPath(nonce: string): string {
    return join(this.#home.folder, 'state', `proof-${nonce.replace(/[^0-9a-f-]/g, '').slice(0, 36)}`);
  }

  /**
   * The file API, with the disk limit.
   * @param uid of a person; undefined for the shared account
   * @param isOverride a manager acts as that person, and does not get the groups of their projects
   */
  methodsAs(uid: number | undefined, isOverride = false): FileMethods & ModeMethods {
    const payerOf = (path: string): number | undefined => uid && (this.groups?.payerOf(uid, path) ?? uid);
    const counted =
      <P, R>(method: (files: HomeFileMethods) => (params: P, context: RpcContext) => R) =>
      async (params: P, context: RpcContext): Promise<Awaited<R>> => {
        const { path, draftOf } = params as { path: string; draftOf?: { path: string } };
        if (context.body.length > 0) await this.#reserve(path, context.body, payerOf(draftOf?.path ?? path));
        const reply = await method(this.#filesOf(uid, isOverride))(params, context);
        if (reply instanceof WithBody) this.counters.readBytes += reply.body.length;
        return reply;
      };
    return {
      'file.write': counted((files) => files['file.write']),
      'file.read': counted((files) => files['file.read']),
      'file.readTree': counted((files) => files['file.readTree']),
      'file.writeTree': counted((files) => files['file.writeTree']),
      'file.stat': counted((files) => files['file.stat']),
      'file.list': counted((files) => files['file.list']),
      'file.makeDirectory': counted((files) => files['file.makeDirectory']),
      'file.rename': counted((files) => files['file.rename']),
      'file.setMode': counted((files) => files['file.setMode']),
      'file.remove': async (params, context) => {
        await this.#filesOf(uid, isOverride)['file.remove'](params, context);
        if (this.#usage.trouble !== null || this.#usage.isOverLimit(payerOf(params.path)))
          void this.#usage.measure();
        return {};
      },
    };
  }

  #filesOf(uid: number | undefined, isOverride = false): HomeFileMethods {
    this.counters.operations++;
    const groups = uid === undefined || isOverride ? undefined : this.groups?.gidsOf(uid);
    return this.#personal?.filesOf(uid, groups) ?? homeFileMethods(this.#home, this.#access);
  }

  async #read(
    path: string,
    offset: number,
    length: number,
    uid: number | undefined,
  ): Promise<WithBody<{ size: number }>> {
    const reply = await this.#filesOf(uid)['file.read']({ path, offset, length }, contextWith());
    return reply as WithBody<{ size: number }>;
  }

  async #reserve(path: string, { length }: Uint8Array, uid?: number): Promise<void> {
    await this.#usage.reserve(length, msg`${path} could not be ${'written'}`, uid);
    await this.#reserveInPool(path, length);
    this.counters.writtenBytes += length;
  }

  async #reserveInPool(path: string, bytes: number): Promise<void> {
    if (this.#uploadRoom.known.hasPassed || bytes > this.#uploadRoom.bytes) {
      const { roomBytes, allowedFiles } = await this.poolSpace();
      const hasInodes = (this.#usage.usedFiles ?? 0) <= allowedFiles;
      this.#uploadRoom = { bytes: hasInodes ? roomBytes : 0, known: new Deadline(ROOM_KNOWN_MS) };
    }
    if (bytes > this.#uploadRoom.bytes)
      throw fileError(systemError('ENOSPC'), this.#access.pool, path, 'written');
    this.#uploadRoom.bytes -= bytes;
  }

  /** Removes marked uploads that a killed client or a crash left behind. */
  async #removeAbandoned(pathsInUse: () => Promise<Iterable<string>>): Promise<void> {
    const { uploadFolder } = capabilitiesOf('linux');
    const listing = this.#filesOf(undefined)['file.list']({ path: uploadFolder }, contextWith());
    const uploads = (await Promise.resolve(listing).catch(logUnlessMissing)) as FileStat[] | undefined;
    const inUse = new Set(await pathsInUse());
    const abandoned = (uploads ?? [])
      .filter(({ kind, mode, path }) => kind === 'file' && (mode & TEMPORARY) !== 0 && !inUse.has(path))
      .filter(({ modifiedAt }) => Date.now() - Date.parse(modifiedAt) > ABANDONED_AFTER_MS);
    await this.removeTemporary(abandoned.map(({ path }) => path));
  }
}

interface InputFile {
  read(offset: number): Promise<Uint8Array>;
  close?(): void;
}

const contextWith = (body: Uint8Array = new Uint8Array(0)): RpcContext => ({
  method: 'file',
  body,
  signal: new AbortController().signal,
  chunk: async () => {},
});

function logUnlessMissing(error: unknown): undefined {
  const { code, message } = DrvsError.from(error);
  if (code !== 'NotFound') console.error(`a temporary file was not removed: ${message}`);
}
