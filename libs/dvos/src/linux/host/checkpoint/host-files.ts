/**
 * The programs and libraries of the `host` image. An upgrade of a node's packages gives it other versions than a task has mapped.
 * So the source adds copies to the checkpoint, in CRIU's format for deleted files, and the target uses those that differ from its
 * own. The task then runs on as it would after an upgrade of its first node.
 */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, type Stats } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { MAX_COMPARED_FILES, msg, type TaskProfile } from '@drvs/contracts';
import { z } from 'zod';
import type { CheckpointFolder } from './checkpoint-folder.js';
import { CheckpointImages } from './checkpoint-images.js';
import { MAX_DELETED_FILE_BYTES } from './criu-programs.js';
import { pinnedError } from './obstacles.js';
import { ghostHeader, ghostName, namesInTask, remappedFiles, withGhosts } from './shared-files.js';

const MAX_CACHED_HASHES = 2 * MAX_COMPARED_FILES;
const INDEX = 'host-files.json';
const REMAPS = 'remap-fpath.img';
/** Of one task. Its next move saves each copy as a deleted file. */
export const MAX_COPIED_BYTES = MAX_DELETED_FILE_BYTES;

const Index = z.array(
  z.object({ path: z.string(), sha256: z.string(), ghostId: z.int(), fileIds: z.array(z.int()) }),
);

export type HostFile = TaskProfile['files'][number];

const hashes = new Map<string, string>();

export const bytesOf = (files: readonly HostFile[]): number =>
  files.reduce((sum, { bytes = 0 }) => sum + bytes, 0);

/** Null unless it is a regular file of `/usr` that anyone may read: the path comes from a guest or a peer. */
async function statusOf(path: string): Promise<Stats | null> {
  if (!path.startsWith('/usr/') || (await realpath(path).catch(() => null)) !== path) return null;
  const status = await stat(path);
  return status.isFile() && (status.mode & 0o004) !== 0 ? status : null;
}

async function hashOf(path: string, { dev, ino, size, ctimeMs }: Stats): Promise<string> {
  const version = `${dev}:${ino}:${size}:${ctimeMs}`;
  const known = hashes.get(version);
  if (known !== undefined) return known;
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path, { highWaterMark: 1_048_576 })) hash.update(chunk);
  const sha256 = hash.digest('hex');
  if (hashes.size >= MAX_CACHED_HASHES) hashes.clear();
  hashes.set(version, sha256);
  return sha256;
}

export async function hostFileAt(path: string): Promise<HostFile | null> {
  const status = await statusOf(path);
  return status && { path, sha256: await hashOf(path, status), bytes: status.size };
}

/** Those of which this node has no identical copy. */
export async function differingFiles<File extends HostFile>(files: readonly File[]): Promise<File[]> {
  const differing: File[] = [];
  for (const file of files) if ((await hostFileAt(file.path))?.sha256 !== file.sha256) differing.push(file);
  return differing;
}

/** A node that lacks a whole package would fail the task later. An upgrade may rename libz.so.1.2, but keeps libz.so.1. */
export const hasAnyVersion = (path: string): boolean =>
  path.startsWith('/usr/') &&
  !path.includes('/../') &&
  [path, path.replace(/(\.so\.\d+)[.\d]+$/, '$1')].some(existsSync);

/** The copies in one checkpoint. */
export class HostFileCopies {
  readonly #images: CheckpointImages;

  constructor(private readonly folder: CheckpointFolder) {
    this.#images = new CheckpointImages(folder.images);
  }

  /**
   * At the source, while the saved task is held.
   * @param claim asks for room; each copy is in the folder twice, loose and packed
   * @param wanted by default, all that the task uses
   * @returns false if they are too large, and none was saved
   * @throws DrvsError with `details.pinned`
   */
  async save(claim: (bytes: number) => boolean, wanted?: readonly string[]): Promise<boolean> {
    if (this.#images.readJson(INDEX) !== undefined) return true;
    const table = this.#images.read('files.img');
    const remapped = remappedFiles(table, this.#images.read(REMAPS));
    const names = [...namesInTask(table, this.#images.readOfNamespace('mountpoints'))].filter(
      ([id]) => !remapped.some((file) => file.id === id),
    );
    const files: { path: string; status: Stats; fileIds: number[] }[] = [];
    for (const [path, entries] of Map.groupBy(names, ([, name]) => name)) {
      const status = wanted === undefined || wanted.includes(path) ? await statusOf(path) : null;
      if (status) files.push({ path, status, fileIds: entries.map(([id]) => id) });
    }
    const bytes = files.reduce((sum, { status }) => sum + status.size, 0);
    if (bytes > MAX_COPIED_BYTES || !claim(2 * bytes)) return false;
    const firstId = 1 + Math.max(0, ...remapped.map(({ remapId }) => remapId));
    const index: z.infer<typeof Index> = [];
    for (const [nth, { path, status, fileIds }] of files.entries()) {
      // Hard links stay one file.
      const first = files.findIndex(
        (each) => each.status.dev === status.dev && each.status.ino === status.ino,
      );
      const ghostId = firstId + first;
      if (first === nth) await this.#images.writeWithFile(ghostName(ghostId), ghostHeader(status.mode), path);
      index.push({ path, sha256: await hashOf(path, status), ghostId, fileIds });
      await this.#requireUnchanged(path);
    }
    this.#images.write(INDEX, JSON.stringify(index));
    return true;
  }

  async #requireUnchanged(path: string): Promise<void> {
    const status = await statusOf(path);
    // A time in the future is from a file server's clock.
    if (status === null || (status.ctimeMs > this.folder.stoppedAtMs && status.ctimeMs <= Date.now()))
      throw pinnedError(msg`its open file ${path} was replaced while it was being saved`);
  }

  /** At the target: makes CRIU restore the differing files from their copies. A repeated call changes nothing. */
  async useDiffering(): Promise<void> {
    const differing = await differingFiles(Index.parse(this.#images.readJson(INDEX) ?? []));
    if (differing.length === 0) return;
    const ghosts = new Map(differing.flatMap(({ fileIds, ghostId }) => fileIds.map((id) => [id, ghostId])));
    this.#images.write(REMAPS, withGhosts(this.#images.read(REMAPS), ghosts));
  }

  /** The paths that a restored task may see as deleted files. */
  get paths(): string[] {
    return Index.parse(this.#images.readJson(INDEX) ?? []).map(({ path }) => path);
  }
}
