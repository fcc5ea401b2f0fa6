/** What checkpoints need of their slice: its containers, network and limits. */

import { readFileSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { msg, type TaskIdentity, type TaskProfile, valueOr } from '@drvs/contracts';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { requireSiteFolder } from '../../../host/site-folders.js';
import { replaceJson } from '../../../supervisor/host/slice-folder.js';
import { hostUid } from '../../../supervisor/host/spec.js';
import type { ContainerRoot } from '../containers/container-mounts.js';
import type { CpuBoost } from '../cpu-boost.js';
import { ScratchDisks } from '../scratch-disks.js';
import { drvmGidIn, idsOf } from '../site-accounts.js';
import type { SliceResources } from '../slice-resources.js';
import type { SliceTasks } from '../slice-tasks.js';
import type { SiteAccess, Task } from '../task.js';
import { type CheckpointFolder, type Runtime } from './checkpoint-folder.js';
import { CheckpointStore } from './checkpoint-store.js';
import type { CriuEnvironment } from './criu-programs.js';
import { type Home } from './home-commands.js';
import { pinnedError } from './obstacles.js';
import { runProbe, runtimeOf } from './probe.js';
import { restoreAffinity } from './thread-affinity.js';
import { Trials } from './trials.js';
import { vforkObstacle } from './vfork.js';

const MIB = 1_048_576;

export class CheckpointHost {
  readonly store: CheckpointStore;
  readonly trials: Trials;
  /** The unused bundles of `prepareAhead`, and what each was written for. */
  readonly #prepared = new WeakMap<Task, SiteAccess>();

  constructor(
    private readonly slice: SliceResources,
    private readonly tasks: SliceTasks,
  ) {
    this.store = new CheckpointStore(`/dev/shm/drvs-${basename(slice.node.folder)}-${slice.drvmId}`, () => ({
      supervisorUid: this.uid,
      memoryBytes: tasks.limits.memoryMiB * MIB,
    }));
    this.trials = new Trials(slice, this);
  }

  /** Of the tasks and the supervisor, on the host. */
  get uid(): number {
    return hostUid(this.slice.spec);
  }

  get poolFolder(): string {
    return this.slice.sources.poolFolder;
  }

  get siteView(): string {
    return this.slice.siteView;
  }

  get scratch(): ScratchDisks {
    return this.tasks.scratch;
  }

  get boost(): CpuBoost {
    return this.tasks.boost;
  }

  get image(): string | null {
    return this.slice.spec.linux!.image;
  }

  get hasTasks(): boolean {
    return this.tasks.all.length > 0;
  }

  /** What a task that arrives may use. */
  get freeMemoryBytes(): number {
    return this.tasks.limits.memoryMiB * MIB - this.tasks.limits.usedBytes;
  }

  /** A slice that closes waits for its own probe, but not for a download. @throws DrvsError if this node cannot save tasks */
  async runtime(): Promise<Runtime> {
    const { node, signal } = this.slice;
    let probing: Promise<void> | undefined;
    const probe = (environment: CriuEnvironment): Promise<void> => {
      probing = this.#probe(environment);
      return probing;
    };
    try {
      return await this.#runtimeWith(await unlessAborted(node.criu.require(probe, signal), signal));
    } finally {
      await Promise.allSettled([probing]);
    }
  }

  containerOf(pid: number): string {
    return this.tasks.get(pid).id;
  }

  /** For a saved task that is about to end: runc then removes its group, without the care of `removeGroupFolder`. */
  clearCpuQuota(container: string | undefined): void {
    valueOr(() => this.tasks.all.find(({ id }) => id === container)?.group.clearCpu(), undefined);
  }

  /** Pids of the host; none when the task has ended. */
  processesOf(pid: number): number[] {
    return this.tasks.get(pid).group.pids();
  }

  identityOf(pid: number): TaskIdentity {
    return this.tasks.get(pid).identity;
  }

  homeOf(pid: number): Home {
    const { identity, site } = this.tasks.get(pid);
    return {
      poolFolder: this.poolFolder,
      uid: this.uid,
      siteView: this.siteView,
      account: identity.account,
      site,
      hasAddress: this.slice.spec.network?.address !== undefined,
    };
  }

  /** Makes CRIU open the task's files as its account. */
  async runtimeFor({ account, site }: Pick<Home, 'account' | 'site'>): Promise<Runtime> {
    const runtime = { ...(await this.runtime()), uid: account?.uid, projectGids: account?.groups };
    if (site === undefined) return runtime;
    await this.slice.mountHome(site);
    const { gid, groups } = idsOf(site, drvmGidIn(site));
    return { ...runtime, poolFolder: this.siteView, gids: [gid, ...groups], hostGid: this.uid };
  }

  /** Before the pause, as it can take minutes. */
  async unpack({ container, containers = [] }: TaskProfile): Promise<void> {
    for (const image of container ? [container, ...containers] : containers)
      await this.tasks.images.rootOf(image);
  }

  containersOf(pid: number): readonly ContainerRoot[] {
    return this.tasks.get(pid).containerRoots;
  }

  async removeUnusedContainers(pid: number): Promise<void> {
    if (this.containersOf(pid).length > 0)
      await this.tasks.enqueue(pid, () => this.tasks.containers.removeUnused(this.tasks.get(pid)));
  }

  siteFoldersOf(pid: number): string[] {
    return this.tasks.get(pid).siteFolders;
  }

  /** Mounts nothing: the paths come from a supervisor. */
  async requireSiteFolders(paths: readonly string[]): Promise<void> {
    for (const path of paths) await requireSiteFolder(path, this.slice.node.privateFolders);
  }

  memoryOf(pid: number): number {
    return this.tasks.get(pid).group.memoryBytes();
  }

  /** Of a container that may be gone. */
  memoryIn(container: string): number {
    return this.tasks.all.find(({ id }) => id === container)?.group.memoryBytes() ?? 0;
  }

  async requireMovable(pid: number): Promise<void> {
    const waiting = await vforkObstacle(this.processesOf(pid));
    if (waiting !== undefined) throw pinnedError(waiting);
    const [device] = this.tasks.get(pid).devices;
    const programs = await Promise.all(
      this.processesOf(pid).map((each) => readlink(`/proc/${each}/exe`).catch(() => '')),
    );
    // CRIU would save such a process, and then fail to restore it.
    const isInMemory = programs.some((path) => path.startsWith('/memfd:'));
    if (device === undefined && !isInMemory) return;
    throw pinnedError(
      isInMemory
        ? 'one of its programs runs from a memfd; run it from a file'
        : msg`it has the device ${device} mounted; detach that from the DRVM and start the task again`,
    );
  }

  /**
   * Writes the bundle while the source still saves the task. Its signed state has not arrived, so it gets the folders and the account
   * that a new task would. A scratch disk cannot be prepared, as its contents arrive with that state.
   */
  prepareAhead(identity: TaskIdentity): Promise<void> {
    return this.tasks.enqueue(identity.pid, async () => {
      if (identity.reservation?.scratchMiB || this.#find(identity.pid)) return;
      const access = { ...(await this.tasks.accessOfNew(identity)), replacedMiB: 0 };
      this.#prepared.set(await this.tasks.prepare(identity, access, 'copy'), access);
    });
  }

  /**
   * Writes the bundle of a disconnected task, in place of any former one, unless `prepareAhead` has written the same.
   * @param isReverting the task must not come back if it was removed meanwhile
   */
  prepareRestore(
    task: TaskIdentity,
    access: SiteAccess,
    isReverting: boolean,
  ): Promise<{ bundle: string; pidFile: string }> {
    return this.tasks.enqueue(task.pid, async () => {
      if (isReverting) this.tasks.get(task.pid);
      const former = this.#find(task.pid);
      if (former && isDeepStrictEqual([former.identity, this.#prepared.get(former)], [task, access])) {
        this.#prepared.delete(former);
        return former;
      }
      return this.tasks.prepare(task, access, isReverting ? 'kept' : 'copy');
    });
  }

  tryRestore(checkpoint: CheckpointFolder, pid: number, runtime: Runtime): Promise<void> {
    return this.trials.run(checkpoint, this.tasks.get(pid), runtime);
  }

  holdNewConnections({ slot }: TaskIdentity, ms: number): Promise<void> {
    return this.slice.network.holdNewConnections(slot, ms);
  }

  /** Cuts the task's link. */
  prepareDump({ pid, slot }: TaskIdentity): Promise<void> {
    return this.#whileHere(pid, () => {
      this.hideFreezer(pid);
      return this.slice.network.disconnect(slot);
    });
  }

  /**
   * In the freezer of cgroup v1, CRIU blocks for ever on a process that a signal has stopped. runc has no option against that
   * freezer, but CRIU stops the processes by itself when runc's state does not name one.
   */
  hideFreezer(pid: number): void {
    const path = join(this.slice.folder.runc, this.containerOf(pid), 'state.json');
    const state = JSON.parse(readFileSync(path, 'utf8'));
    delete state.cgroup_paths?.freezer;
    replaceJson(path, state);
  }

  /** @throws DrvsError NotFound if the task was removed */
  connect({ pid, slot }: TaskIdentity): Promise<void> {
    return this.#whileHere(pid, () => this.slice.network.connect(slot));
  }

  /** A restored process has the agent's CPUs, not the slice's. */
  async pin(pid: number): Promise<void> {
    const task = this.tasks.get(pid);
    if (this.slice.isPinned || task.identity.reservation) await this.tasks.pin(task);
  }

  /** While the restored task is held, after `pin`. */
  async restoreCpuSettings(pid: number, folder: CheckpointFolder): Promise<void> {
    if (folder.isReleased('restore')) return;
    this.tasks.get(pid).cpuTimeLimits.record(folder.factsOf('restore') ?? {});
    await restoreAffinity(folder);
  }

  async remove(pid: number): Promise<void> {
    await this.tasks.remove(pid);
  }

  warn(message: string): (err: unknown) => void {
    return this.slice.warn(message);
  }

  #find(pid: number): Task | undefined {
    return this.tasks.all.find(({ identity }) => identity.pid === pid);
  }

  #whileHere(pid: number, work: () => Promise<void>): Promise<void> {
    return this.tasks.enqueue(pid, async () => {
      this.tasks.get(pid);
      await this.slice.ensureNetwork();
      await work();
    });
  }

  #runtimeWith(environment: CriuEnvironment): Promise<Runtime> {
    return runtimeOf(this.slice.folder.runc, environment, this.poolFolder);
  }

  async #probe(environment: CriuEnvironment): Promise<void> {
    const { slice, store, poolFolder } = this;
    const site = {
      folder: slice.folder,
      hierarchies: slice.node.hierarchies,
      group: slice.groupPath(),
      store,
      firstUid: hostUid(slice.spec, 0),
      poolFolder,
      binds: async () => (await slice.ensure()).binds,
    };
    await runProbe(site, environment);
  }
}
