/** Reads and writes the files of an image (image-format.ts). */
import { hash } from 'node:crypto';
import { readFileSync, renameSync, rmSync } from 'node:fs';
import { type FileHandle, mkdir, open, readFile, rm, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { compareVersions, DrvsError, type StorageVersion } from '@drvs/contracts';
import { writeDurably } from '@drvs/drvmm-core/storage';
import type { z } from 'zod';
import { hostFiles } from '../../storage/vfs/host-files.js';
import { PART_BYTES } from '../../wasm/kernel/machine-state.js';
import {
  damagedImage,
  IMAGE_FORMAT,
  ImageState,
  Manifest,
  ManifestHead,
  PART_HEADER_BYTES,
  type SavedProcess,
} from './image-format.js';

/** Free space that an image leaves on the host: twice what the DRVM's files leave, so that they stay writable. */
const HOST_MARGIN_BYTES = 64 * 2 ** 20;
/** The free space is measured again, and written pages begin to leave the container's memory, after so much. */
const STRETCH_BYTES = 16 * 2 ** 20;
/** A checkpoint that is in progress may or may not reach the journal. */
const MAX_VERSIONS = 8;

export type FreeBytes = (folder: string) => Promise<number>;
const freeBytesOnHost: FreeBytes = (folder) => statfs(folder).then(({ bavail, bsize }) => bavail * bsize);

export class ImageFolder {
  readonly path: string;
  readonly #manifestPath: string;
  #writtenBytes = 0;
  /** It may grow to this size before the free space is measured again. */
  #allowedBytes = 0;

  constructor(
    primaryFolder: string,
    private readonly freeBytes = freeBytesOnHost,
  ) {
    this.path = join(primaryFolder, 'image');
    this.#manifestPath = join(this.path, 'manifest.json');
  }

  /** @returns null when there is no image. @throws DrvsError StorageDamaged */
  head(): z.infer<typeof ManifestHead> | null {
    const bytes = readIfThere(this.#manifestPath);
    return bytes && parse(ManifestHead, bytes, 'its manifest');
  }

  manifest(): Manifest {
    return parse(Manifest, readFileSync(this.#manifestPath), 'its manifest');
  }

  state(): ImageState {
    const bytes = readIfThere(join(this.path, 'state'));
    if (bytes === null) throw damagedImage('its state is missing');
    if (hash('sha256', bytes) !== this.manifest().stateSha256)
      throw damagedImage('the checksum of its state differs');
    return parse(ImageState, bytes, 'its state');
  }

  async program({ hash: name, crc }: ImageState['programs'][number]): Promise<Uint8Array> {
    const bytes = await readFile(join(this.path, `program.${name}`)).catch(missing('a program'));
    if (crc32(bytes) !== crc) throw damagedImage('the checksum of a program differs');
    return bytes;
  }

  openMemory(index: number): Promise<FileHandle> {
    return open(join(this.path, `memory.${index}`), 'r').catch(missing('the memory of a node'));
  }

  async begin(): Promise<void> {
    await this.remove();
    await mkdir(this.path, { mode: 0o700 });
  }

  /** Writes a file durably. @throws DrvsError InsufficientResources when the host's disk is too full */
  async write(name: string, chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    await using file = await open(join(this.path, name), 'wx', 0o600).catch(rethrowFull);
    let syncing: Promise<void> = Promise.resolve();
    let unsyncedBytes = 0;
    for await (const chunk of chunks) {
      await this.#claim(chunk.length);
      for (let at = 0; at < chunk.length;)
        at += (await file.write(chunk, at).catch(rethrowFull)).bytesWritten;
      unsyncedBytes += chunk.length;
      if (unsyncedBytes < STRETCH_BYTES) continue;
      unsyncedBytes = 0;
      await syncing;
      syncing = file.datasync().catch(rethrowFull);
      syncing.catch(() => undefined);
    }
    await syncing;
    await file.sync().catch(rethrowFull);
  }

  async #claim(bytes: number): Promise<void> {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes <= this.#allowedBytes) return;
    const roomBytes = (await this.freeBytes(this.path)) - HOST_MARGIN_BYTES - bytes;
    if (roomBytes < 0) throw diskFull();
    this.#allowedBytes = this.#writtenBytes + Math.min(STRETCH_BYTES, roomBytes);
  }

  /** Writes all that is left, so that `commit` needs no space. */
  async stage(state: ImageState, about: Pick<Manifest, 'drvmId' | 'stops' | 'versions'>): Promise<Manifest> {
    const bytes = Buffer.from(JSON.stringify(state));
    await this.write('state', [bytes]);
    const manifest: Manifest = {
      format: IMAGE_FORMAT,
      ...about,
      createdAt: new Date().toISOString(),
      processes: state.nodes.reduce((sum, { processes }) => sum + processes.length, 0),
      bytes: this.#writtenBytes,
      stateSha256: hash('sha256', bytes),
    };
    await this.write('staged', [Buffer.from(JSON.stringify(manifest))]);
    for (const folder of [this.path, dirname(this.path)]) hostFiles.syncFolder(folder);
    return manifest;
  }

  /** From now on there is an image. */
  commit(): void {
    renameSync(join(this.path, 'staged'), this.#manifestPath);
    hostFiles.syncFolder(this.path);
  }

  /** The files get this version without any change that a program could notice. */
  allowVersion(version: StorageVersion): void {
    const manifest = this.manifest();
    if (manifest.versions.some((known) => compareVersions(known, version) === 0)) return;
    const versions = [...manifest.versions, version].slice(-MAX_VERSIONS);
    writeDurably(this.#manifestPath, JSON.stringify({ ...manifest, versions }));
  }

  /** From now on there is no image, even after a power failure. */
  revoke(): void {
    if (readIfThere(this.#manifestPath) === null) return;
    rmSync(this.#manifestPath);
    hostFiles.syncFolder(this.path);
  }

  async remove(): Promise<void> {
    this.revoke();
    await rm(this.path, { recursive: true, force: true });
  }
}

/** The parts of a process's memory, each in a buffer of its own. The caller verifies their checksum. */
export async function* partsOf(
  file: FileHandle,
  { offset, bytes }: SavedProcess,
): AsyncGenerator<Uint8Array> {
  const end = offset + bytes;
  const read = async (at: number, length: number): Promise<Buffer> => {
    const buffer = Buffer.allocUnsafeSlow(length);
    if ((await file.read(buffer, 0, length, at)).bytesRead < length)
      throw damagedImage('a memory is truncated');
    return buffer;
  };
  if (bytes === 0) return;
  let length = (await read(offset, PART_HEADER_BYTES)).readUInt32LE(0);
  for (let at = offset + PART_HEADER_BYTES; at < end;) {
    if (length === 0 || length > 2 * PART_BYTES || at + length > end)
      throw damagedImage('a memory is malformed');
    const isLast = at + length === end;
    // With the length of the next one.
    const buffer = await read(at, length + (isLast ? 0 : PART_HEADER_BYTES));
    yield buffer.subarray(0, length);
    at += buffer.length;
    if (!isLast) length = buffer.readUInt32LE(length);
  }
}

function parse<T>(schema: z.ZodType<T>, bytes: Buffer, what: string): T {
  try {
    return schema.parse(JSON.parse(bytes.toString('utf8')));
  } catch {
    throw damagedImage(`${what} is malformed`);
  }
}

function readIfThere(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

const missing =
  (what: string) =>
  (error: NodeJS.ErrnoException): never => {
    throw error.code === 'ENOENT' ? damagedImage(`${what} is missing`) : error;
  };

const diskFull = (): DrvsError =>
  new DrvsError('InsufficientResources', 'the disk of the primary’s node is too full for the image', {
    hint: 'Free disk space on that node: the image is about as large as the memory that the programs use.',
  });

function rethrowFull(error: NodeJS.ErrnoException): never {
  throw error.code === 'ENOSPC' || error.code === 'EDQUOT' ? diskFull() : error;
}
