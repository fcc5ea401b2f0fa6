/** The agent's part of the `linux` DVOS: what its slices share. Nothing is fetched or created before the first one starts. */
import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { type ContainerSpec, DrvsError } from '@drvs/contracts';
import { readText } from '../inventory/sysfs.js';
import type { CgroupTree } from '../limits/cgroup-tree.js';
import type { Log } from '../log.js';
import type { Privileges } from '../namespaces/privileges.js';
import { CriuSupport } from './checkpoint/criu-support.js';
import type { ImageStore } from './images/image-store.js';
import { initProgramFolder } from './init-program.js';
import { hostMounts } from './mounts.js';
import type { Pool } from './pool/pool.js';
import { program } from './programs.js';
import { LinuxSlice } from './slice.js';
import type { MountSources } from './slice-mounts.js';
import { missingSupport } from './support.js';
import { Hierarchies } from './task-groups.js';

/** Every user can traverse it, wherever the checkout and the data folder are. */
const RUN_FOLDER = '/run/drvs';
const MAX_OPEN_FILES = 65_536;

export interface LinuxHostOptions {
  /** Of this agent among those of the host. */
  scope: string;
  tree: CgroupTree;
  privileges: Privileges;
  pool: Pool;
  images: ImageStore;
  apiHost: string;
  /** The agent's data folder and its pool. */
  privateFolders: readonly string[];
  allowsAmx?: boolean;
  log: Log;
}

export class LinuxHost {
  readonly folder: string;
  readonly hierarchies: Hierarchies;
  readonly pool: Pool;
  readonly apiHost: string;
  readonly log: Log;
  readonly criu = new CriuSupport();
  readonly #slices = new Map<string, LinuxSlice>();

  constructor(private readonly options: LinuxHostOptions) {
    this.folder = join(RUN_FOLDER, options.scope);
    this.hierarchies = new Hierarchies(options.tree);
    this.pool = options.pool;
    this.apiHost = options.apiHost;
    this.log = options.log;
  }

  get isUsable(): boolean {
    return this.notes.length === 0 && this.pool.traits.length > 0;
  }

  /** For the inventory: why no `linux` DRVM can run here, apart from the pool. */
  get notes(): string[] {
    return missingSupport(this.hierarchies, this.options).map((reason) => `linux: ${reason}`);
  }

  get allowsAmx(): boolean {
    return this.options.allowsAmx === true;
  }

  /** A task cannot get more than the agent has. */
  get maxOpenFiles(): number {
    const [, hard] = /^Max open files\s+\S+\s+(\d+)/m.exec(readText('/proc/self/limits') ?? '') ?? [];
    return Math.min(MAX_OPEN_FILES, Number(hard ?? MAX_OPEN_FILES));
  }

  /** Fetches the programs and the image that a DRVM needs. It is quick from the second time on. */
  async prepare({ linux }: ContainerSpec): Promise<Omit<MountSources, 'poolFolder'>> {
    const [missing] = missingSupport(this.hierarchies, this.options);
    if (missing) throw new DrvsError('StateConflict', `this node cannot run linux DRVMs: ${missing}`);
    const [programs, image] = await Promise.all([
      initProgramFolder(),
      linux?.image ? this.options.images.rootOf(linux.image) : null,
      program('runc'),
      program('ip'),
      program('nft'),
    ]);
    return { programs, image };
  }

  async environmentOf({ linux }: ContainerSpec): Promise<string[]> {
    return linux?.image ? this.options.images.environmentOf(linux.image) : [];
  }

  slice(drvmId: string): LinuxSlice {
    const slice = this.#slices.get(drvmId) ?? new LinuxSlice(drvmId, this);
    this.#slices.set(drvmId, slice);
    return slice;
  }

  /** The DRVMs that have a slice's folder here. */
  list(): string[] {
    return process.getuid?.() === 0 && existsSync(this.folder) ? readdirSync(this.folder) : [];
  }

  /** Removes all of a slice, with its supervisor. */
  async remove(drvmId: string): Promise<void> {
    await this.slice(drvmId).close();
    await this.hierarchies.remove('drvms', drvmId);
    this.#slices.delete(drvmId);
    if (this.list().length > 0) return;
    this.hierarchies.prune();
    const isMountPoint = hostMounts().some(({ path }) => path === this.folder);
    if (existsSync(this.folder) && !isMountPoint) rmdirSync(this.folder);
  }
}
