import { closeSync, existsSync, openSync, read, writeSync } from 'node:fs';
import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { DrvsError, EXTENTS_FOLDER } from '@drvs/contracts';
import { moveToLostAndFound } from '../durability/lost-and-found.js';
import { hostFiles } from '../vfs/host-files.js';
import { GEOMETRY, isIntact, NAME_PATTERN, parseName, storedLength } from './format.js';
import type { Holder } from './host.js';

/** Free space of the host that is left for journals and for others. */
const HOST_MARGIN_BYTES = 64 * 1_048_576;

const readAt = promisify(read);
const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

/** The copies on this node. A file that a crash has cut short is in no map, and goes with the next sweep. */
export class FolderHolder implements Holder {
  readonly #folder: string;

  constructor(private readonly dataFolder: string) {
    this.#folder = join(dataFolder, EXTENTS_FOLDER);
  }

  /** The folder tells the agent that the DRVM uses extents. */
  get exists(): boolean {
    return existsSync(this.#folder);
  }

  /** @throws the host's error */
  mark(): void {
    if (this.exists) return;
    hostFiles.makeFolder(this.#folder);
    hostFiles.syncFolder(this.dataFolder);
  }

  async put(name: string, stored: Uint8Array): Promise<void> {
    this.write(name, 0, stored);
    await this.finish(name, stored.length);
  }

  /** A piece of a copy; the first one makes the file. The bytes stay the caller's. @throws the host's error */
  write(name: string, at: number, bytes: Uint8Array): void {
    if (at === 0) {
      this.mark();
      if (hostFiles.free(this.#folder) < HOST_MARGIN_BYTES)
        throw new DrvsError('InsufficientResources', 'the disk of the node is full');
    }
    const file = openSync(join(this.#folder, name), at === 0 ? 'wx' : 'r+', 0o600);
    try {
      for (let done = 0; done < bytes.length;)
        done += writeSync(file, bytes, done, bytes.length - done, at + done);
    } finally {
      closeSync(file);
    }
  }

  /** Makes a copy durable whose pieces have all been written. */
  async finish(name: string, bytes: number): Promise<void> {
    await using file = await open(join(this.#folder, name), 'r');
    await using folder = await open(this.#folder, 'r');
    if ((await file.stat()).size !== bytes) throw new Error(`the copy ${name} is incomplete`);
    await Promise.all([file.datasync(), folder.sync()]);
  }

  async get(name: string, at: number, into: Uint8Array): Promise<Uint8Array> {
    let done = 0;
    try {
      const file = openSync(join(this.#folder, name), 'r');
      try {
        for (let count = -1; count !== 0 && done < into.length; done += count)
          count = (await readAt(file, into, done, into.length - done, at + done)).bytesRead;
      } finally {
        closeSync(file);
      }
    } catch (error) {
      // An unreadable sector is damage, as a wrong checksum is.
      if (!isMissing(error) && (error as NodeJS.ErrnoException).code !== 'EIO') throw error;
    }
    return into.subarray(0, done);
  }

  async verify(name: string, length: number): Promise<boolean> {
    const stored = await this.get(name, 0, Buffer.allocUnsafe(storedLength(GEOMETRY, length)));
    return isIntact(GEOMETRY, parseName(name).key, length, stored);
  }

  async list(): Promise<string[]> {
    try {
      return (await readdir(this.#folder)).filter((name) => NAME_PATTERN.test(name));
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(join(this.#folder, name), { force: true });
  }

  async keepAside(names: readonly string[]): Promise<void> {
    moveToLostAndFound(
      this.dataFolder,
      names.map((name) => join(this.#folder, name)),
    );
  }
}
