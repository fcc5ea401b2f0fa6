/**
 * The images that this node's DRVMs use, unpacked on its own disk. The folder is root's alone, so only a bind mount
 * leads to an image.
 *
 *     <digest>/image.json   its environment
 *     <digest>/root/        readable by all users, without setuid bits, and the same on every node
 */

import { createHash, randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { chown, mkdir, readdir, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, ImageDigest, ImageFacts, msg } from '@drvs/contracts';
import { z } from 'zod';
import { removeFolder, startChild } from './child.js';
import { UNPACKER_UID } from './host-users.js';
import { damagedImage, hexOf, type ImagePool } from './image-pool.js';
import { ARCHITECTURE, otherPlatform } from './manifests.js';

const UNPACK_WITHIN_MS = 30 * 60_000;
const Settings = ImageFacts.pick({ architecture: true, environment: true }).extend({ shell: z.string() });

export class ImageStore {
  /** By digest, in hex. */
  readonly #unpacking = new Map<string, Promise<void>>();

  constructor(
    private readonly folder: string,
    readonly pool: ImagePool,
  ) {}

  /** Unpacks the image at its first use. Mount the folder read-only. */
  async rootOf(digest: string): Promise<string> {
    return join(await this.#folderOf(digest), 'root');
  }

  /** Quick, so that a start is refused at once. @throws DrvsError NotFound */
  async require(digest: string, signal: AbortSignal): Promise<void> {
    if (!existsSync(join(this.folder, hexOf(digest)))) await this.pool.require(digest, signal);
  }

  /** `NAME=value`. */
  async environmentOf(digest: string): Promise<string[]> {
    const { shell, environment } = await settingsIn(await this.#folderOf(digest));
    return [`SHELL=${shell}`, ...environment];
  }

  /** Removes the other images, and what an interrupted unpacking left. They are unpacked again when needed. */
  async keepOnly(inUse: () => string[]): Promise<void> {
    if (!existsSync(this.folder)) return;
    for (const name of await readdir(this.folder)) {
      const hex = name.split('.')[0]!;
      if (this.#unpacking.has(hex) || inUse().some((digest) => hexOf(digest) === name)) continue;
      // Such as by a DRVM whose spec the agent could not read.
      if (readFileSync('/proc/self/mountinfo', 'utf8').includes(`/${name}/root `)) continue;
      const trash = join(this.folder, `trash.${randomUUID()}`);
      await this.#exclusively(hex, () => rename(join(this.folder, name), trash));
      await removeFolder(trash);
    }
  }

  /** Unpacks into a new folder as the host user `uid`, and checks the digest. @returns the image's environment */
  async unpack(
    digest: string,
    target: string,
    uid: number | undefined,
    signal: AbortSignal,
  ): Promise<string[]> {
    await mkdir(target, { mode: 0o700 });
    if (uid !== undefined) await chown(target, uid, uid);
    const source = this.pool.read(digest, signal);
    // The child enters its folder before it gives up root, so it needs no access to those above.
    const tar = startChild('tar', ['-xp', '--no-same-owner'], { cwd: target, uid, gid: uid, signal });
    const hash = createHash('sha256');
    const { stdout } = source.process;
    stdout!.on('data', (chunk: Buffer) => hash.update(chunk)).pipe(tar.process.stdin!);
    const failure = await tar.done.catch((error: Error) => error);
    stdout!.unpipe().resume();
    await source.done;
    if (`sha256:${hash.digest('hex')}` !== digest) throw damagedImage(digest);
    if (failure) {
      throw new DrvsError('StateConflict', msg`the image cannot be unpacked: ${failure.message}`, {
        hint: "Check the free space of the node's disk.",
      });
    }
    const { architecture, environment } = await settingsIn(target);
    if (architecture !== ARCHITECTURE) throw otherPlatform(`linux/${architecture}`);
    return environment;
  }

  async #folderOf(digest: string): Promise<string> {
    const hex = hexOf(ImageDigest.parse(digest));
    const target = join(this.folder, hex);
    while (this.#unpacking.has(hex)) await this.#unpacking.get(hex);
    if (existsSync(target)) return target;
    await this.#exclusively(hex, async () => {
      const draft = `${target}.${randomUUID()}`;
      try {
        await mkdir(this.folder, { recursive: true, mode: 0o700 });
        await this.unpack(digest, draft, UNPACKER_UID, AbortSignal.timeout(UNPACK_WITHIN_MS));
        await rename(draft, target);
      } finally {
        await removeFolder(draft);
      }
    });
    return target;
  }

  #exclusively(hex: string, work: () => Promise<void>): Promise<void> {
    const done = work().finally(() => this.#unpacking.delete(hex));
    this.#unpacking.set(hex, done);
    return done;
  }
}

const settingsIn = async (folder: string) =>
  Settings.parse(JSON.parse(await readFile(join(folder, 'image.json'), 'utf8')));
