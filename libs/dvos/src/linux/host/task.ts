import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, type Reservation, type TaskIdentity, type TaskUsage } from '@drvs/contracts';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { readText } from '../../host/sysfs.js';
import { replaceJson, type SliceFolder } from '../../supervisor/host/slice-folder.js';
import type { ContainerRoot } from './containers/container-mounts.js';
import { CpuTimeLimits } from './cpu-time-limits.js';
import type { Bind } from './oci-spec.js';
import { type RuncOptions, runc } from './runc.js';
import { ShareView } from './share-view.js';
import { type SiteAccount } from './site-accounts.js';
import { siteFoldersIn } from './slice-mounts.js';

type LoanState = 'open' | 'reclaimed';

/** What a task has of the site. It keeps that wherever it moves. */
export interface SiteAccess {
  folders: readonly string[];
  site?: SiteAccount;
  /** The memory of the host's programs and libraries that it has brought along. */
  replacedMiB?: number;
  /** The roots of the containers that it was saved with. */
  containers?: readonly ContainerRoot[];
}

/** One task's container on this node. It has no state of its own, so the next agent finds it as it is. */
export class Task {
  /** runc's name for it. */
  readonly id: string;
  readonly bundle: string;
  /** runc writes it once the task is started or restored. */
  readonly pidFile: string;
  readonly linkFolder: string;
  /** Of a job's task, which sees its reservation in place of the slice. */
  readonly view: ShareView | undefined;
  readonly cpuTimeLimits: CpuTimeLimits;
  #containerRoots: readonly ContainerRoot[] | undefined;

  constructor(
    readonly identity: TaskIdentity,
    readonly group: Cgroup,
    private readonly folder: SliceFolder,
    private readonly replacedMiB = 0,
    /** Its person's control groups. A task that an earlier release has started has none. */
    readonly parentGroups: readonly string[] = [],
  ) {
    this.id = `task-${identity.pid}`;
    this.bundle = join(folder.tasks, String(identity.pid));
    this.pidFile = join(this.bundle, 'init.pid');
    this.linkFolder = join(folder.link, String(identity.pid));
    this.view = identity.reservation && new ShareView(this.bundle);
    this.cpuTimeLimits = new CpuTimeLimits(this.bundle);
  }

  /** A job's reservation, and the memory of the libraries that a move has brought along, for which it did not ask. */
  get allowance(): Reservation | undefined {
    const { reservation } = this.identity;
    return reservation && { ...reservation, memoryMiB: reservation.memoryMiB + this.replacedMiB };
  }

  updateView(): void {
    const { cpus = 0, memoryMiB = 0 } = this.identity.reservation ?? {};
    this.view?.update({
      cpuMilli: cpus * 1_000,
      memoryBytes: memoryMiB * 1_048_576,
      usedBytes: this.group.memoryBytes(),
    });
  }

  get wasStarted(): boolean {
    return existsSync(this.pidFile);
  }

  /** Undefined unless it runs on borrowed memory, or was killed to take that back. */
  get loan(): LoanState | undefined {
    if (this.identity.reservation?.preemptibleJob === undefined) return undefined;
    return (readText(join(this.bundle, 'loan')) ?? undefined) as LoanState | undefined;
  }

  set loan(state: LoanState) {
    writeFileSync(join(this.bundle, 'loan'), state);
  }

  /** Where it has GPUs, or attached folders, image files or FIFOs mounted. Other nodes lack them, so it cannot migrate. */
  get devices(): string[] {
    return this.config.mounts
      .filter(
        ({ source, destination }) => source.startsWith('/') && /^\/dev\/(?!host$|\.drvs\/)/.test(destination),
      )
      .map(({ destination }) => destination);
  }

  /** The variables that its devices need. */
  get environment(): string[] | undefined {
    return JSON.parse(readFileSync(join(this.bundle, 'task.json'), 'utf8')).environment;
  }

  get site(): SiteAccount | undefined {
    return this.identity.account?.gid === undefined
      ? undefined
      : JSON.parse(readFileSync(join(this.bundle, 'task.json'), 'utf8')).site;
  }

  /** Those that its department had when it started. It keeps them wherever it moves. */
  get siteFolders(): string[] {
    return siteFoldersIn(this.config.mounts);
  }

  get config(): {
    mounts: Bind[];
    process: { user: { uid: number; gid: number; additionalGids?: number[] } };
  } {
    return JSON.parse(readFileSync(join(this.bundle, 'config.json'), 'utf8'));
  }

  /** On the host. @throws DrvsError if it has ended */
  get initPid(): number {
    const pid = Number(this.wasStarted && readFileSync(this.pidFile, 'utf8'));
    if (this.group.pids().includes(pid)) return pid;
    throw new DrvsError('StateConflict', 'it has ended');
  }

  /** Those that the host has mounted for its containers. */
  get containerRoots(): readonly ContainerRoot[] {
    const file = join(this.bundle, 'containers.json');
    this.#containerRoots ??= existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : [];
    return this.#containerRoots!;
  }

  set containerRoots(roots: readonly ContainerRoot[]) {
    replaceJson(join(this.bundle, 'containers.json'), roots);
    this.#containerRoots = roots;
  }

  usage(): TaskUsage {
    const { cpuMs, memoryKills } = this.group.usage();
    const processes = this.group.pids().length;
    const { loan } = this;
    // When its node runs out of memory, the kernel kills a borrower first.
    const isReclaimed =
      loan === 'reclaimed' || (loan === 'open' && memoryKills > 0 && !this.group.hasReachedMemoryLimit());
    return {
      pid: this.identity.pid,
      isRunning: processes > 0,
      cpuMs: cpuMs ?? 0,
      memoryBytes: this.group.memoryBytes(),
      peakBytes: this.group.peakBytes(),
      processes,
      memoryKills: isReclaimed ? 0 : memoryKills,
      refusedForks: this.group.refusedForks(),
      ...(isReclaimed && { isReclaimed }),
    };
  }

  runc(args: readonly string[], options?: RuncOptions): Promise<void> {
    return runc({ root: this.folder.runc, log: join(this.bundle, 'runc.log') }, args, options);
  }
}
