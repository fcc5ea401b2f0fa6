/** From this machine into a DRVM. Local files are read synchronously, which is several times faster for small ones. */
import { isUtf8 } from 'node:buffer';
import {
  accessSync,
  constants,
  createReadStream,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  type Stats,
  statSync,
} from 'node:fs';
import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { encodeFrame, TREE_BATCH_BYTES, TreeBatchBuilder, type TreeEntry } from '@drvs/contracts';
import { statInside } from '../api/upload.js';
import { bodyOf, Failure } from '../failure.js';
import { localPaths } from './path-rules.js';
import type { Transfer } from './transfer.js';
import { uploadMode } from './upload-mode.js';

const OWNER_BITS = 0o700;

export async function copyIn(transfer: Transfer, source: string, target: string): Promise<void> {
  const { api, drvm, signal } = transfer;
  const stats = statSource(source);
  if (stats.isDirectory()) transfer.assertRecursive(source);
  const existing = await statInside(api, drvm, target);
  if (existing?.kind === 'device')
    throw new Failure('NotAFile', `${target} is a device and cannot be replaced`);
  const isInto =
    existing?.kind === 'directory' || (target.endsWith('/') && localPaths.nameOf(source) !== null);
  const root = isInto ? target : posix.dirname(target);
  const name = isInto ? localPaths.nameOf(source) : posix.basename(target);
  if (existing === null && stats.isDirectory())
    await api.post('/drvms/{drvm}/files/directories', { drvm, body: { path: root, parents: true }, signal });
  const upload = new TreeUpload(transfer, root);
  if (name === null) await upload.addContents(source, '');
  else await upload.add(source, name, stats);
  await upload.flush();
}

/** A link that is named on the command line is followed, unless it dangles. */
function statSource(path: string): Stats {
  try {
    return existsSync(path) ? statSync(path) : lstatSync(path);
  } catch (error) {
    throw new Failure('NotFound', `${path} cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}

class TreeUpload {
  #batch = new TreeBatchBuilder();
  /** The entries that the DRVM's permissions have refused. What is below them is skipped. */
  readonly #denied = new Set<string>();

  constructor(
    private readonly transfer: Transfer,
    private readonly root: string,
  ) {}

  async add(local: string, path: string, stats: Stats): Promise<void> {
    if (this.#isDenied(path)) return;
    const kind = stats.isDirectory() ? 'directory' : stats.isSymbolicLink() ? 'symlink' : 'file';
    const mode = this.#reading(local, () => uploadMode(local, stats));
    if (mode === null) return;
    const entry = {
      path,
      kind,
      mode,
      modifiedMs: Math.max(0, stats.mtimeMs),
      size: 0,
    } as const;
    if (kind === 'directory') {
      const isCreated = (entry.mode & OWNER_BITS) !== OWNER_BITS && (await this.#isMissing(path));
      await this.#push({ ...entry, mode: entry.mode | OWNER_BITS });
      await this.addContents(local, `${path}/`);
      // Again, because filling the directory has changed its time, and needed write access.
      await this.#push({ ...entry, ...(isCreated && { isCreated }) });
    } else if (kind === 'symlink') {
      const target = this.#reading(local, () => localPaths.linkToDrvm(textOf(readlinkSync(local, 'buffer'))));
      if (target === null) return;
      await this.#push({ ...entry, target });
      this.transfer.counts.links++;
    } else if (stats.isFile() && stats.size <= TREE_BATCH_BYTES) {
      const content = this.#reading(local, () => readFileSync(local));
      if (content === null) return;
      await this.#push(entry, content);
      this.transfer.copied(content.length);
    } else if (this.#reading(local, () => accessSync(local, constants.R_OK)) !== null) {
      await this.#stream(local, entry, stats).catch((error: unknown) => this.#noteDenied(error, [path]));
    }
  }

  async addContents(directory: string, prefix: string): Promise<void> {
    for (const name of this.#reading(directory, () => readdirSync(directory, 'buffer')) ?? []) {
      const local = localPaths.join(directory, name.toString());
      const stats = this.#reading(local, () => lstatSync(localPaths.join(directory, textOf(name))));
      if (stats === null) continue;
      if (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())
        await this.add(local, prefix + name, stats);
      else this.transfer.skipSpecial(local);
    }
  }

  async flush(): Promise<void> {
    const { entries, contents } = this.#batch;
    if (entries.length === 0) return;
    this.#batch = new TreeBatchBuilder();
    const { api, drvm, signal, modes } = this.transfer;
    const body = Buffer.concat([encodeFrame({ entries }), ...contents]);
    await api
      .put('/drvms/{drvm}/files/tree', {
        drvm,
        query: { path: this.root, modes },
        bytes: () => body,
        signal,
      })
      .catch((error: unknown) => this.#noteDenied(error));
  }

  /** As with cp, an entry that may not be written does not stop the others. */
  #noteDenied(error: unknown, paths?: string[]): void {
    const { details, hint } = bodyOf(error);
    const denied = (details?.denied as string[] | undefined) ?? paths;
    if (!this.transfer.isRecursive || details?.reason !== 'permission-denied' || !denied) throw error;
    for (const path of denied) {
      this.#denied.add(path);
      this.transfer.failed(
        posix.join(this.root, path),
        hint ? `permission denied. ${hint}` : 'permission denied',
      );
    }
  }

  #isDenied(path: string): boolean {
    if (this.#denied.size === 0 || path === '.') return false;
    return this.#denied.has(path) || this.#isDenied(posix.dirname(path));
  }

  /** What else is wrong with the path is left for the write to report. */
  async #isMissing(path: string): Promise<boolean> {
    const { api, drvm } = this.transfer;
    try {
      return (await statInside(api, drvm, posix.join(this.root, path))) === null;
    } catch (error) {
      if (['NotAllowed', 'InvalidInput'].includes(bodyOf(error).code)) return false;
      throw error;
    }
  }

  async #push(entry: Omit<TreeEntry, 'inline'>, content?: Buffer): Promise<void> {
    if (this.#isDenied(entry.path)) return;
    this.#batch.add(entry, content);
    if (this.#batch.isFull) await this.flush();
  }

  async #stream(local: string, entry: Omit<TreeEntry, 'inline'>, stats: Stats): Promise<void> {
    // After this, the directories above the file exist and are not links.
    await this.flush();
    if (this.#isDenied(entry.path)) return;
    const { api, drvm, signal, modes } = this.transfer;
    const { size } = await api.put('/drvms/{drvm}/files/content', {
      drvm,
      query: { path: posix.join(this.root, entry.path), mode: entry.mode.toString(8), modes },
      bytes: () =>
        Readable.from(
          this.transfer.withProgress(
            createReadStream(local, { highWaterMark: TREE_BATCH_BYTES }),
            local,
            stats.size,
          ),
        ),
      // A pipe cannot be read a second time.
      retryMs: stats.isFile() ? undefined : 0,
      signal,
    });
    await this.#push(entry);
    this.transfer.copied(size);
  }

  #reading<T>(local: string, read: () => T): T | null {
    try {
      return read();
    } catch (error) {
      this.transfer.failed(local, (error as Error).message);
      return null;
    }
  }
}

function textOf(name: Buffer): string {
  if (!isUtf8(name)) throw new Error('names in a DRVM must be UTF-8');
  return name.toString();
}
