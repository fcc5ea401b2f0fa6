/**
 * The checkpoints of one slice, in the host's shared memory. The agent or CRIU allocates every page, so none is charged to the
 * slice. Only root and the slice's supervisor can enter the folder.
 */
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type CheckpointFile,
  DrvsError,
  LARGE_PROCESS_BYTES,
  MAX_TASKS,
  msg,
  STATE_FILE,
} from '@drvs/contracts';
import { CheckpointFolder, type StoredPages } from './checkpoint-folder.js';
import { kibibytes } from './proc-fields.js';

const MIB = 1_048_576;
/** Left to the host. */
const HOST_MARGIN_BYTES = 256 * MIB;
/** Of one slice at a time, incoming and outgoing. A suspension has one for each task. */
const MAX_CHECKPOINTS = MAX_TASKS + 16;
/** A file for each process, and for each shared mapping. */
const MAX_FILES = 65_536;
const ZEROS = Buffer.alloc(MIB);
/** Measuring the room reads every folder, which is too slow to do for each small file. */
const CHECK_EVERY_BYTES = 8 * MIB;

/** Of all checkpoints of a slice together. `/tmp` is there twice, and deleted files come on top. */
const limitOf = (memoryBytes: number): number => 2 * memoryBytes + 512 * MIB;
export const mib = (bytes: number): string => `${Math.round(bytes / MIB)} MiB`;

/** Of the host, less a margin. */
export const availableMemoryBytes = (): number =>
  kibibytes(readFileSync('/proc/meminfo', 'utf8'), 'MemAvailable') - HOST_MARGIN_BYTES;

export class CheckpointStore {
  /** By checkpoint, what it is expected to take. */
  readonly #promised = new Map<string, number>();
  /** By checkpoint, the files that were allocated. */
  readonly #fileCounts = new Map<string, number>();
  #unchecked = 0;

  constructor(
    private readonly path: string,
    private readonly slice: () => { supervisorUid: number; memoryBytes: number },
  ) {}

  folder(id: string): CheckpointFolder {
    return new CheckpointFolder(join(this.path, id));
  }

  /** @throws DrvsError NotFound */
  existing(id: string): CheckpointFolder {
    const folder = this.folder(id);
    if (this.#isOurs() && folder.exists) return folder;
    throw new DrvsError('NotFound', 'its checkpoint no longer exists on the node');
  }

  get ids(): string[] {
    return this.#isOurs() ? readdirSync(this.path) : [];
  }

  /** @throws DrvsError InsufficientResources, TooManyRequests */
  create(id: string, expectedBytes: number): CheckpointFolder {
    const folder = this.folder(id);
    if (this.#isOurs() && folder.exists) return folder;
    if (this.ids.length >= MAX_CHECKPOINTS) {
      throw new DrvsError('TooManyRequests', msg`the slice is saving or restoring ${MAX_CHECKPOINTS} tasks`, {
        hint: 'Try again when some have finished.',
      });
    }
    this.requireRoom(id, expectedBytes);
    if (!existsSync(this.path)) mkdirSync(this.path, { mode: 0o700 });
    if (!this.#isOurs())
      throw new DrvsError('StateConflict', msg`${this.path} belongs to another user of the host`);
    chownSync(this.path, 0, this.slice().supervisorUid);
    chmodSync(this.path, 0o710);
    folder.create();
    this.#promised.set(id, expectedBytes);
    return folder;
  }

  /** How much more checkpoint `id` can take. */
  roomFor(id: string): number {
    let [used, pending] = [0, 0];
    for (const other of this.ids) {
      const { bytes } = this.folder(other);
      used += bytes;
      if (other !== id) pending += Math.max(0, (this.#promised.get(other) ?? 0) - bytes);
    }
    const { bavail, bsize } = statfsSync(join(this.path, '..'));
    return (
      Math.min(limitOf(this.slice().memoryBytes) - used, bavail * bsize, availableMemoryBytes()) - pending
    );
  }

  /** For `moreBytes` beyond what checkpoint `id` takes now. @throws DrvsError InsufficientResources */
  requireRoom(id: string, moreBytes: number): void {
    const room = this.roomFor(id);
    if (moreBytes <= room) return;
    throw new DrvsError(
      'InsufficientResources',
      msg`its checkpoint needs ${mib(moreBytes)} more of the host's /dev/shm, and there is room for ${mib(Math.max(0, room))}`,
      {
        hint: 'Move one task at a time, free memory on the host, or enlarge its /dev/shm: `mount -o remount,size=95% /dev/shm`.',
      },
    );
  }

  /** Keeps `bytes` more for checkpoint `id`, if that leaves `spareBytes`. */
  claim(id: string, bytes: number, spareBytes = 0): boolean {
    if (bytes + spareBytes > this.roomFor(id)) return false;
    this.#promised.set(id, Math.max(this.#promised.get(id) ?? 0, this.folder(id).bytes) + bytes);
    return true;
  }

  /** Allocating memory takes longer than filling it, so it is done for the large processes before the task is frozen. */
  async allocateSpares(id: string, sizes: readonly number[]): Promise<void> {
    for (const [index, bytes] of sizes.entries()) await this.#extend(id, this.#spare(id, index), bytes);
  }

  /** @returns the size that the file now has */
  async allocate(id: string, { name, bytes }: CheckpointFile): Promise<number> {
    const { path, images } = this.existing(id);
    const file = join(images, name);
    if (!existsSync(file)) {
      this.#countFiles(id, 1);
      const isLarge = bytes >= LARGE_PROCESS_BYTES && name !== STATE_FILE;
      const spare = isLarge
        ? readdirSync(path)
            .filter((entry) => entry.startsWith('spare-'))
            .sort()[0]
        : undefined;
      if (spare === undefined) writeFileSync(file, '');
      else renameSync(join(path, spare), file);
    }
    const size = await this.#extend(id, file, bytes);
    chownSync(file, this.slice().supervisorUid, 0);
    chmodSync(file, 0o644);
    return size;
  }

  /** Replaces the files of pages with sparse placeholders, which a restore covers with the files in `stored`. */
  async useStoredPages(id: string, stored: StoredPages, files: readonly CheckpointFile[]): Promise<void> {
    const folder = this.existing(id);
    if (folder.storedPages) return;
    this.#countFiles(id, files.length);
    for (const { name, bytes } of files.filter((file) => file.name !== STATE_FILE)) {
      await using placeholder = await open(join(folder.images, name), 'w');
      await placeholder.truncate(bytes);
    }
    folder.markStored(stored);
  }

  async remove(id: string): Promise<void> {
    if (this.#isOurs()) await this.folder(id).remove();
    this.#promised.delete(id);
    this.#fileCounts.delete(id);
  }

  async removeAll(): Promise<void> {
    this.#promised.clear();
    this.#fileCounts.clear();
    if (this.#isOurs()) await rm(this.path, { recursive: true, force: true, maxRetries: 5 });
  }

  #countFiles(id: string, added: number): void {
    const count = (this.#fileCounts.get(id) ?? 0) + added;
    if (count > MAX_FILES)
      throw new DrvsError('PayloadTooLarge', msg`its checkpoint has more than ${MAX_FILES} files`);
    this.#fileCounts.set(id, count);
  }

  #spare(id: string, index: number): string {
    return join(this.folder(id).path, `spare-${String(index).padStart(3, '0')}`);
  }

  async #extend(id: string, path: string, bytes: number): Promise<number> {
    await using file = await open(path, 'a');
    let { size } = await file.stat();
    this.#unchecked += Math.max(0, bytes - size);
    if (this.#unchecked > CHECK_EVERY_BYTES) {
      this.#unchecked = 0;
      this.requireRoom(id, bytes - size);
    }
    while (size < bytes)
      size += (await file.write(ZEROS, 0, Math.min(ZEROS.length, bytes - size))).bytesWritten;
    return size;
  }

  /** Anyone can create a folder in /dev/shm. */
  #isOurs(): boolean {
    const status = lstatSync(this.path, { throwIfNoEntry: false });
    return status?.isDirectory() === true && status.uid === 0;
  }
}
