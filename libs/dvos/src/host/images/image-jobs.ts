/**
 * Serves ImageMethods. Every source of a new image ends in the converter, whose output goes to the pool:
 *
 *     upload ─────────────────┐
 *     registry ──pull──▶ layout ──▶ converter ──▶ pool
 *     base ──build──▶ root ───┘
 */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, open, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  DrvsError,
  type ImageFacts,
  type ImageMethods,
  type ImageSource,
  type Localizable,
  MAX_IMAGE_FILES,
  msg,
  type RpcContext,
  textFields,
} from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import type { z } from 'zod';
import { packFolder, removeFolder } from './child.js';
import { convertDisk } from './disk/convert-disk.js';
import { requireFreeDisk, watched } from './disk-watch.js';
import { type ImageBuilder, type ImageJob, printable } from './image-job.js';
import type { ImageStore } from './image-store.js';
import { pull } from './pull.js';
import { runConverter } from './run-converter.js';

type Creation = z.output<(typeof ImageMethods)['image.create']['params']>;
type Restoration = z.output<(typeof ImageMethods)['image.restore']['params']>;

/** An upload whose operation never came, or was cancelled while it was queued. */
const UPLOAD_KEPT_MS = 6 * 3_600_000;
const UPLOAD = '.upload';
/** Far less than what must stay free. */
const CHECK_DISK_EVERY_BYTES = 16 * 2 ** 20;

export class ImageJobs {
  /** By image id. */
  readonly #queue = new KeyedQueue();

  /** @param folder for uploads and work in progress, on the node's own disk */
  constructor(
    private readonly folder: string,
    private readonly converterMain: string,
    private readonly store: ImageStore,
    private readonly build: ImageBuilder,
    private readonly nodeCpuMilli: number,
  ) {}

  async upload(id: string, offset: number, bytes: Uint8Array): Promise<void> {
    if (offset === 0) await mkdir(this.folder, { recursive: true, mode: 0o700 });
    if (offset % CHECK_DISK_EVERY_BYTES < bytes.length) await requireFreeDisk(this.folder);
    await using file = await open(this.#uploadOf(id), offset === 0 ? 'w' : 'r+', 0o600);
    for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at, null, offset + at)).bytesWritten;
  }

  create({ id, source, maxBytes, timeoutMs }: Creation, context: RpcContext): Promise<ImageFacts> {
    return this.#queue.run(id, async () => {
      const folder = join(this.folder, id);
      const timeout = AbortSignal.timeout(timeoutMs);
      const log = (line: Localizable) => context.chunk(textFields('line', line));
      try {
        await removeFolder(folder);
        await mkdir(folder, { recursive: true, mode: 0o700 });
        return await watched(
          AbortSignal.any([context.signal, timeout]),
          () => requireFreeDisk(folder),
          (signal) => this.#create(source, { id, folder, maxBytes, signal, log }),
        );
      } catch (thrown) {
        const error = timeout.aborted ? tookTooLong(timeoutMs) : DrvsError.from(thrown);
        throw new DrvsError(error.code, printable(error.message), error);
      } finally {
        await removeFolder(folder);
        // After a lost connection the API asks again.
        if (!context.signal.aborted) await rm(this.#uploadOf(id), { force: true });
      }
    });
  }

  delete(id: string, signal: AbortSignal, heirs: string[] = []): Promise<void> {
    return this.#queue.run(id, async () => {
      await rm(this.#uploadOf(id), { force: true });
      await this.store.pool.remove(id, signal, heirs);
    });
  }

  async missing(digests: string[], verify: boolean, signal: AbortSignal): Promise<string[]> {
    const { pool } = this.store;
    const stored = await pool.digests(signal);
    const missing: string[] = [];
    for (const digest of digests)
      if (!stored.has(digest) || (verify && !(await pool.isIntact(digest, signal)))) missing.push(digest);
    return missing;
  }

  read(digest: string, context: RpcContext): Promise<void> {
    return this.store.pool.readChecked(digest, (bytes) => context.chunk({}, bytes), context.signal);
  }

  restore({ upload, id, digest }: Restoration, signal: AbortSignal): Promise<void> {
    return this.#queue.run(id, async () => {
      const archive = this.#uploadOf(upload);
      try {
        if ((await digestOf(archive, signal)) !== digest)
          throw new DrvsError(
            'BackupDamaged',
            msg`the image in the backup does not match its digest ${digest}`,
          );
        await this.store.pool.store(id, digest, archive, signal);
      } finally {
        await rm(archive, { force: true });
      }
    });
  }

  /** Removes what a former agent left, abandoned uploads, and the unpacked images that no DRVM here uses. */
  async sweep(inUse: () => string[]): Promise<void> {
    await this.store.keepOnly(inUse);
    if (!existsSync(this.folder)) return;
    for (const name of await readdir(this.folder)) {
      const path = join(this.folder, name);
      if (name.endsWith(UPLOAD)) {
        const writtenAt = (await stat(path).catch(() => null))?.mtimeMs ?? 0;
        if (Date.now() - writtenAt > UPLOAD_KEPT_MS) await rm(path, { force: true });
      } else if (!this.#queue.has(name)) await this.#queue.run(name, () => removeFolder(path));
    }
  }

  async #create(source: ImageSource, job: ImageJob): Promise<ImageFacts> {
    const { facts: known, archive } = await this.#convert(source, job);
    const digest = (known as Partial<ImageFacts>).digest ?? digestOf(archive, job.signal);
    await Promise.all([digest, this.store.pool.store(job.id, digest, archive, job.signal)]);
    const facts = { ...known, digest: await digest };
    await job.log(
      msg`stored ${facts.digest}: ${facts.files} files, ${Math.ceil(facts.sizeBytes / 2 ** 20)} MiB`,
    );
    return facts;
  }

  async #convert(source: ImageSource, job: ImageJob) {
    const { id, folder, maxBytes, signal } = job;
    const limits = { maxBytes, maxFiles: MAX_IMAGE_FILES };
    if (source.kind === 'import') {
      if (!existsSync(this.#uploadOf(id)))
        throw new DrvsError('NotFound', 'the uploaded archive is no longer on the node', {
          hint: 'Import it again.',
        });
      const disk = await convertDisk(this.#uploadOf(id), job, source.fileName);
      if (disk !== null) return disk;
      return runConverter(this.converterMain, createReadStream(this.#uploadOf(id)), folder, limits, signal);
    }
    const { root, environment } =
      source.kind === 'pull'
        ? { root: await pull(source, job), environment: undefined }
        : await this.build({ ...source, cpuMilli: Math.min(source.cpuMilli, this.nodeCpuMilli) }, job);
    const tar = packFolder(root, signal);
    const converted = await runConverter(
      this.converterMain,
      tar.process.stdout!,
      folder,
      { ...limits, environment },
      signal,
    );
    await tar.done;
    return converted;
  }

  #uploadOf(id: string): string {
    return join(this.folder, id + UPLOAD);
  }
}

async function digestOf(path: string, signal: AbortSignal): Promise<string> {
  const hash = createHash('sha256');
  await using file = await open(path);
  // A stream's new buffer for each read costs half as much again as the hash.
  const buffer = Buffer.allocUnsafe(4 * 2 ** 20);
  for (let read = await file.read(buffer); read.bytesRead > 0; read = await file.read(buffer)) {
    signal.throwIfAborted();
    hash.update(buffer.subarray(0, read.bytesRead));
  }
  return `sha256:${hash.digest('hex')}`;
}

const tookTooLong = (timeoutMs: number): DrvsError =>
  new DrvsError('Timeout', msg`the image was not ready within ${timeoutMs / 60_000} min`, {
    hint: 'Split the work over several builds, or ask a supra-administrator to raise the setting images.timeoutMinutes.',
  });
