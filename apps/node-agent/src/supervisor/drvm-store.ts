import { createPrivateKey } from 'node:crypto';
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { lstat, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ContainerSpec, FIRST_RELEASE, pemBlocks } from '@drvs/contracts';
import { StateFile } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { type DrvmFolder, drvmFolder } from './drvm-folder.js';

/** What drvm.prepare decides, and what stays for the DRVM's life on this node. */
export const Place = z.object({
  index: z.int().min(0),
  port: z.int().min(1).max(65_535),
  host: z.string(),
  /** The host user kept for it, whether or not the agent can use it now. */
  uid: z.int().nullable(),
});
export type Place = z.infer<typeof Place>;

const Wanted = z.object({ state: z.enum(['running', 'stopped']) });
export type Wanted = z.infer<typeof Wanted>['state'];

const Identity = z.object({ pid: z.int().min(1), startTicks: z.number() });

/** The process that runs a container, as the agent that started it wrote it down. */
export const Runtime = z.object({
  boot: z.string(),
  process: Identity,
  /** unshare(1) around it. */
  wrapper: Identity.nullable(),
  /** The host user that it runs as; null: the agent's. */
  uid: z.int().nullable(),
  isolation: z.string(),
  startedAt: z.string(),
  /** Of the DRVS that it runs. */
  version: z.string().default(FIRST_RELEASE),
});
export type Runtime = z.infer<typeof Runtime>;

/** The files of one DRVM on this node (see drvm-folder.ts). */
export class DrvmStore {
  readonly folder: DrvmFolder;
  readonly #place: StateFile<Place>;
  readonly #key: StateFile<string>;
  readonly #spec: StateFile<ContainerSpec>;
  readonly #wanted: StateFile<{ state: Wanted }>;
  readonly #runtime: StateFile<Runtime>;

  constructor(
    root: string,
    readonly drvmId: string,
  ) {
    this.folder = drvmFolder(root);
    this.#place = StateFile.json(this.folder.place, Place);
    this.#key = new StateFile(this.folder.key, checkKeyRing);
    this.#spec = StateFile.json(this.folder.spec, ContainerSpec);
    this.#wanted = StateFile.json(this.folder.wanted, Wanted);
    this.#runtime = StateFile.json(this.folder.runtime, Runtime);
  }

  /** Repairs the files that a container starts from. @returns false when one is lost: the API has to provide it again */
  repair(): boolean {
    return [this.place(), this.key(), this.spec()].every((value) => value !== null);
  }

  get exists(): boolean {
    return existsSync(this.folder.root);
  }

  create(): void {
    mkdirSync(this.folder.root, { recursive: true, mode: 0o711 });
    chmodSync(this.folder.root, 0o711);
  }

  place(): Place | null {
    return this.#place.read();
  }

  setPlace(place: Place): void {
    this.#place.write(JSON.stringify(place));
  }

  key(): string | null {
    return this.#key.read();
  }

  setKey(pem: string): void {
    this.#key.write(pem);
  }

  spec(): ContainerSpec | null {
    return this.#spec.read();
  }

  setSpec(spec: ContainerSpec): void {
    this.#spec.write(JSON.stringify(spec));
  }

  wanted(): Wanted {
    return this.#wanted.read()?.state ?? 'stopped';
  }

  setWanted(state: Wanted): void {
    this.#wanted.write(JSON.stringify({ state }));
  }

  /** Null when there is none, also when it was written before the host's last boot. */
  runtime(boot: string): Runtime | null {
    const runtime = this.#runtime.read();
    return runtime?.boot === boot ? runtime : null;
  }

  setRuntime(runtime: Runtime): void {
    this.#runtime.write(JSON.stringify(runtime));
  }

  clearRuntime(): void {
    this.#runtime.remove();
    rmSync(this.folder.socket, { force: true });
  }

  /**
   * Gives the files to the user that the container will run as. The container may read its spec and key and write in
   * run/ and data/; the rest stays the agent's.
   */
  handTo(uid: number | null): void {
    const { folder } = this;
    this.repair();
    const isRoot = process.getuid?.() === 0;
    for (const path of [folder.run, folder.data]) mkdirSync(path, { recursive: true, mode: 0o700 });
    if (!isRoot) return;
    const owner = uid ?? 0;
    for (const path of [folder.key, folder.run]) chownSync(path, owner, owner);
    chownSync(folder.spec, 0, owner);
    chmodSync(folder.spec, 0o640);
    if (statSync(folder.data).uid !== owner) chownTree(folder.data, owner);
  }

  /** Removes everything. The folder is renamed first: a removal that is cut short does not leave half a DRVM. */
  async remove(): Promise<void> {
    if (!this.exists) return;
    const removed = `${this.folder.root}${REMOVED_SUFFIX}`;
    await rm(removed, { recursive: true, force: true });
    await rename(this.folder.root, removed);
    await rm(removed, { recursive: true, force: true });
  }
}

function checkKeyRing(ring: string): string {
  for (const key of pemBlocks(ring)) createPrivateKey(key);
  return ring;
}

/** Ends the name of a folder whose removal has begun. */
export const REMOVED_SUFFIX = '.removed';

/** Every file under `root` and itself, without following links. */
function chownTree(root: string, owner: number): void {
  for (const entry of readdirSync(root, { withFileTypes: true })) {
    const path = join(root, entry.name);
    if (entry.isDirectory()) chownTree(path, owner);
    else if (entry.isFile()) chownSync(path, owner, owner);
  }
  chownSync(root, owner, owner);
}

/** Bytes of disk used under `root` (blocks really allocated), links not followed. One file at a time: no hurry. */
export async function diskBytes(root: string): Promise<number> {
  let bytes = 0;
  const waiting = [root];
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    try {
      const stat = await lstat(path);
      // Snapshots share files by hard links.
      bytes += (stat.blocks * 512) / (stat.isFile() ? Math.max(1, stat.nlink) : 1);
      if (stat.isDirectory()) for (const name of await readdir(path)) waiting.push(join(path, name));
    } catch {
      // It was removed during the scan.
    }
  }
  return Math.round(bytes);
}
