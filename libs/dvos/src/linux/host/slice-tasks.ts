/** The runc containers of a slice's tasks. Requests for one task run one after another. */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DiskBrakes, DrvsError, MAX_TASKS, msg, TaskIdentity, type TaskUsage } from '@drvs/contracts';
import { KeyedQueue, Semaphore } from '@drvs/drvmm-core/async';
import { withReserve } from '../../driver/fair-share.js';
import { affinityOf, pin, usableCpus } from '../../host/cgroups/affinity.js';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { siteFoldersFor } from '../../host/site-folders.js';
import { areGpusOnlyInJobs } from '../../supervisor/gpu-keys.js';
import {
  makeFolder,
  removeUntrusted,
  replaceJson,
  takeOverFolder,
} from '../../supervisor/host/slice-folder.js';
import { hostUid } from '../../supervisor/host/spec.js';
import { BorrowedTasks } from './borrowed-tasks.js';
import { prepareTransfersForStop } from './checkpoint/blocked-transfers.js';
import { ContainerImages } from './containers/container-images.js';
import { mountTaskRoot } from './containers/container-root.js';
import { TaskContainers } from './containers/task-containers.js';
import { CpuBoost } from './cpu-boost.js';
import { hookVariablesOf } from './hook-variables.js';
import { identityHook } from './identity-library.js';
import { coresOf } from './job-cores.js';
import { maxOpenFiles } from './node.js';
import { ociSpec } from './oci-spec.js';
import { OomScores } from './oom-scores.js';
import { PersonGroups, parentGroupsOf } from './person-groups.js';
import { writeReadable } from './public-files.js';
import { removeRuncState } from './runc.js';
import { ScratchDisks } from './scratch-disks.js';
import { ShareView } from './share-view.js';
import { drvmGidIn } from './site-accounts.js';
import { SliceBrakes } from './slice-brakes.js';
import type { SliceResources } from './slice-resources.js';
import { type SiteAccess, Task } from './task.js';
import { freeze, thaw } from './task-freezer.js';
import { TaskLimits } from './task-limits.js';
import { nameTasks } from './task-names.js';
import { siteGroupsOf } from './task-root.js';

const MIB = 1_048_576;
/** Not `tasks`, which is a file in each group of cgroup v1. */
const TASKS_GROUP = 'guests';
/** Per person, as a start also runs under the slice's CPU quota. */
const MAX_CONCURRENT_STARTS = 4;
/** A thaw starts a process for each task. */
const MAX_CONCURRENT_FREEZES = 16;

export class SliceTasks {
  readonly limits: TaskLimits;
  readonly boost: CpuBoost;
  readonly scratch: ScratchDisks;
  readonly images: ContainerImages;
  readonly containers: TaskContainers;
  readonly borrowed = new BorrowedTasks(
    () => this.all,
    (task) => this.#kill(task),
  );
  readonly #brake = new SliceBrakes(() => this.all);
  readonly #view: ShareView;
  readonly #oomScores = new OomScores();
  readonly #tasks = new Map<number, Task>();
  /** By pid. */
  readonly #queue = new KeyedQueue<number>();
  readonly #starts = new Semaphore(withReserve(MAX_CONCURRENT_STARTS));
  /** By uid. A person's starts wait here first, so that those of a colleague pass them. */
  readonly #ownStarts = new Map<number | undefined, Semaphore>();
  readonly #people: PersonGroups;

  constructor(
    private readonly slice: SliceResources,
    private readonly beforeDestroy: (task: Task) => void,
  ) {
    this.#people = new PersonGroups(slice.group(TASKS_GROUP), (name) =>
      slice.node.hierarchies.removeIfEmpty(...slice.groupPath(TASKS_GROUP, name)),
    );
    this.limits = new TaskLimits(
      slice.group(TASKS_GROUP),
      () => this.all.sort((a, b) => a.identity.pid - b.identity.pid),
      this.#people,
    );
    this.boost = new CpuBoost(
      { slice: slice.group(), tasks: slice.group(TASKS_GROUP) },
      slice.warn('CPU quota not changed'),
    );
    this.#view = new ShareView(slice.folder.path);
    this.scratch = new ScratchDisks(slice);
    this.images = new ContainerImages(slice, () => this.all);
    this.containers = new TaskContainers(slice, this);
  }

  get all(): Task[] {
    return [...this.#tasks.values()];
  }

  /** @throws DrvsError NotFound */
  get(pid: number): Task {
    const task = this.#tasks.get(pid);
    if (task === undefined) throw new DrvsError('NotFound', msg`task ${pid} is not on this node`);
    return task;
  }

  groups(): Cgroup[] {
    return this.all.map(({ group }) => group);
  }

  /** Reads the tasks that a former agent has left. */
  adopt(): void {
    const folder = this.slice.folder.tasks;
    for (const name of readdirSync(folder)) {
      const file = join(folder, name, 'task.json');
      if (!existsSync(file)) continue;
      const stored = JSON.parse(readFileSync(file, 'utf8'));
      this.#add(TaskIdentity.parse(stored), stored.parentGroups ?? [], stored.replacedMiB);
    }
  }

  /** Runs `work` after the earlier requests for this task. */
  enqueue<T>(pid: number, work: () => Promise<T>): Promise<T> {
    return this.#queue.run(pid, this.slice.unlessClosed(work));
  }

  /** A task starts as its init alone. */
  start(identity: TaskIdentity): Promise<void> {
    return this.enqueue(identity.pid, async () => {
      if (this.#tasks.get(identity.pid)?.wasStarted) return;
      await this.slice.requireEnvironment();
      const access = await this.accessOfNew(identity);
      try {
        const task = await this.#run(identity, access);
        if (this.slice.isPinned || identity.reservation) await this.pin(task);
      } catch (error) {
        await this.#remove(identity.pid);
        throw error;
      }
    });
  }

  async accessOfNew({ account }: TaskIdentity): Promise<SiteAccess> {
    const { spec, accounts } = this.slice;
    const site = account && spec.linux!.accounts === 'site' ? await accounts.require(account) : undefined;
    return { folders: await siteFoldersFor(spec.site?.folders ?? [], site !== undefined), site };
  }

  #run(identity: TaskIdentity, access: SiteAccess): Promise<Task> {
    const { signal } = this.slice;
    const uid = identity.account?.uid;
    if (!this.#ownStarts.has(uid)) this.#ownStarts.set(uid, new Semaphore(MAX_CONCURRENT_STARTS));
    return this.#ownStarts.get(uid)!.run(async () => {
      const task = await this.prepare(identity, access, 'new');
      const options = ['--detach', '--no-new-keyring', '--bundle', task.bundle, '--pid-file', task.pidFile];
      await this.#starts.run(() => task.runc(['run', ...options, task.id], { signal }), signal);
      return task;
    }, signal);
  }

  /**
   * Only inside `enqueue`. Creates the task's bundle, control group and link folder, for `runc run` or `runc restore`,
   * after destroying a container of that pid. If this fails, remove the task.
   */
  async prepare(
    identity: TaskIdentity,
    { folders, site, replacedMiB, containers }: SiteAccess,
    /** `kept`: it is restored where it was saved. */
    source: 'new' | 'copy' | 'kept',
  ): Promise<Task> {
    const isNew = source === 'new';
    const { slice } = this;
    if (!slice.spec.linux!.accounts !== !identity.account)
      throw new DrvsError('InvalidInput', 'the task is from before the DRVM had personal accounts');
    if ([slice.spec.linux!.accounts === 'site', identity.account?.gid !== undefined].includes(!site))
      throw new DrvsError('InvalidInput', 'the task has another kind of account than the DRVM');
    const earlier = this.#tasks.get(identity.pid);
    // A save that is rolled back would bring it back without a loan.
    if (earlier?.loan === 'reclaimed') throw new DrvsError('StateConflict', 'it has ended');
    if (earlier) await this.#destroy(earlier);
    const image = identity.container && (await this.images.rootOf(identity.container));
    const outsideGpus = areGpusOnlyInJobs(slice.spec) ? [] : 'all';
    const gpus = isNew ? (identity.reservation?.gpus ?? outsideGpus) : [];
    const common = image === undefined ? await slice.ensure(folders, gpus, { site }) : undefined;
    const job = earlier ? undefined : hookVariablesOf(slice.spec, identity);
    if (job) await slice.node.jobHooks?.beforeJob(job);
    this.#requireRoom(identity);
    const parentGroups = parentGroupsOf(identity);
    const task = this.#add(identity, parentGroups, replacedMiB);
    makeFolder(task.bundle, 0o711);
    this.borrowed.mark(task);
    const { root, binds, environment } =
      common ?? (await mountTaskRoot(slice, task, image!, { folders, gpus, site }));
    replaceJson(join(task.bundle, 'task.json'), {
      ...identity,
      environment,
      site,
      replacedMiB,
      parentGroups,
    });
    if (site) {
      const groups = [...site.groups, { name: 'user', gid: drvmGidIn(site) }];
      writeReadable(join(task.bundle, 'group'), siteGroupsOf(root, groups));
      binds.push({ source: join(task.bundle, 'group'), destination: '/etc/group' });
    }
    this.limits.admit(task, isNew);
    takeOverFolder(task.linkFolder, hostUid(slice.spec));
    this.#updateView();
    task.updateView();
    nameTasks(slice.folder.hosts, [identity]);
    const scratch = await this.scratch.provide(identity, source);
    const containerBinds = await this.containers.mountAll(task, { folders, site, containers });
    const config = ociSpec({
      root,
      hostname: task.id,
      args: ['/.drvs/bin/drvs-init'],
      env: ['PATH=/.drvs/bin:/usr/local/bin:/usr/bin:/bin'],
      cwd: '/home',
      uid: identity.account?.uid,
      groups: identity.account?.groups,
      site,
      firstUid: hostUid(slice.spec, 0),
      cgroupsPath: slice.node.hierarchies.pathOf(...this.#groupPath(task)),
      memoryBytes: this.limits.memoryMiB * MIB,
      binds: [
        ...scratch,
        ...binds,
        ...(task.view ?? this.#view).binds,
        ...slice.devices.binds,
        ...containerBinds,
        { source: slice.folder.hosts, destination: '/etc/hosts' },
        { source: task.linkFolder, destination: '/.drvs/link' },
      ],
      networkHook: slice.network.hook(identity.slot, { isConnected: isNew }),
      setupHook: isNew ? identityHook(root, slice.sources.programs) : undefined,
      maxOpenFiles: maxOpenFiles(),
      allowsAmx: slice.node.allowsAmx,
      allowsInstantSpace: slice.node.pool.isConfined(slice.drvmId),
    });
    writeFileSync(join(task.bundle, 'config.json'), JSON.stringify(config), { mode: 0o600 });
    return task;
  }

  /** Kills a task and removes all of it. @returns its last usage */
  remove(pid: number): Promise<TaskUsage | null> {
    return this.enqueue(pid, () => this.#remove(pid));
  }

  /** Kills the tasks so that their requests end soon, and waits for those. */
  async interrupt(): Promise<void> {
    await Promise.all([this.#removeGroups(), this.#queue.settled()]);
  }

  /** After `interrupt`, for what the last requests have started. */
  async removeAll(): Promise<void> {
    await this.#removeGroups();
    await this.scratch.removeAll();
    await this.images.removeUnpacked();
    for (const task of this.all) this.#runEpilog(task);
    this.#tasks.clear();
    this.#people.forgetAll();
  }

  /** Freezes every task but one, or only those of `uid`, until `thaw`. A task that starts later runs. */
  freeze(except: number, uid?: number): Promise<void> {
    return this.#forEachOther(except, uid, async (pid, folders) => {
      await prepareTransfersForStop(this.#tasks.get(pid)?.group.pids() ?? []).catch((error: unknown) => {
        const reason = DrvsError.from(error).texts.message;
        throw new DrvsError('StateConflict', msg`task ${pid} cannot be frozen: ${reason}`);
      });
      await freeze(pid, folders);
    });
  }

  thaw(except: number, uid?: number): Promise<void> {
    return this.#forEachOther(except, uid, (_pid, folders) => thaw(folders));
  }

  /** Also shares the memory out anew, shows the tasks what is left, and ranks them for the OOM killer. */
  usage(brakes: DiskBrakes): TaskUsage[] {
    this.#brake.set(brakes);
    this.limits.share();
    if (this.#tasks.size > 0) this.#updateView();
    const usages = new Map(this.all.map((task) => [task, task.usage()]));
    for (const task of this.all) if (task.wasStarted) task.updateView();
    for (const task of this.all) task.cpuTimeLimits.enforce();
    this.#oomScores.update(usages, this.limits.memoryMiB * MIB);
    this.limits.noteCpuUse(usages);
    return [...usages].map(([task, usage]) => ({
      ...usage,
      ...(this.#brake.hasStopped(task) && { isBraked: true }),
      ...(task.containerRoots.length > 0 && {
        images: this.containers.usedRootsOf(task).map(({ digest }) => digest),
      }),
    }));
  }

  async pin(task: Task): Promise<void> {
    const pinned = usableCpus(this.slice.spec.tuning?.cpus);
    // A container shares the cores of its job.
    const owner = task.identity.container ? this.#tasks.get(task.identity.container.caller) : task;
    const usable = pinned.length > 0 ? pinned : affinityOf(process.pid);
    const cpus = owner ? coresOf(owner, usable) : usable;
    // It fails for a process that has exited meanwhile.
    for (const pid of task.group.pids()) await pin(pid, cpus).catch(() => {});
  }

  /** Rejects only when all of the work has ended. */
  async #forEachOther(
    except: number,
    uid: number | undefined,
    work: (pid: number, folders: string[]) => Promise<void>,
  ): Promise<void> {
    const { node, signal } = this.slice;
    const semaphore = new Semaphore(MAX_CONCURRENT_FREEZES);
    const all = this.all
      .filter(
        ({ identity }) => identity.pid !== except && (uid === undefined || identity.account?.uid === uid),
      )
      .map((task) =>
        semaphore.run(
          () => work(task.identity.pid, node.hierarchies.foldersOf(this.#groupPath(task))),
          signal,
        ),
      );
    await Promise.allSettled(all);
    await Promise.all(all);
  }

  #updateView(): void {
    const { memoryMiB, usedBytes } = this.limits;
    this.#view.update({ cpuMilli: this.slice.spec.limits.cpuMilli, memoryBytes: memoryMiB * MIB, usedBytes });
  }

  #requireRoom({ slot }: TaskIdentity): void {
    if (this.#tasks.size >= MAX_TASKS) {
      throw new DrvsError('InsufficientResources', msg`this slice already has ${MAX_TASKS} tasks`);
    }
    const other = this.all.find(({ identity }) => identity.slot === slot);
    if (other) throw new DrvsError('StateConflict', msg`slot ${slot} belongs to task ${other.identity.pid}`);
  }

  #add(identity: TaskIdentity, parentGroups: readonly string[], replacedMiB?: number): Task {
    const task = new Task(
      identity,
      this.slice.group(TASKS_GROUP, ...parentGroups, String(identity.pid)),
      this.slice.folder,
      replacedMiB,
      parentGroups,
    );
    this.#tasks.set(identity.pid, task);
    return task;
  }

  async #remove(pid: number): Promise<TaskUsage | null> {
    const task = this.#tasks.get(pid);
    const usage = task?.usage() ?? null;
    if (task) await this.#destroy(task);
    if (task?.identity.reservation?.scratchMiB) await this.scratch.remove(pid);
    if (task) this.#runEpilog(task);
    this.limits.shareSoon();
    await removeUntrusted(join(this.slice.folder.link, String(pid)));
    return usage;
  }

  #runEpilog({ identity }: Task): void {
    const job = hookVariablesOf(this.slice.spec, identity);
    if (job) this.slice.node.jobHooks?.afterJob(job);
  }

  /** Does what `runc delete` would, also for a container that runc had only begun. */
  async #destroy(task: Task): Promise<void> {
    const { network, folder } = this.slice;
    const { pid, slot } = task.identity;
    await this.#kill(task);
    await network.removeTask(slot);
    await removeRuncState(folder.runc, task.id);
    await this.containers.unmountAll(task);
    rmSync(task.bundle, { recursive: true, force: true });
    this.#tasks.delete(pid);
  }

  async #kill(task: Task): Promise<void> {
    this.beforeDestroy(task);
    await this.slice.node.hierarchies.remove(...this.#groupPath(task));
  }

  #removeGroups(): Promise<void> {
    return this.slice.node.hierarchies.remove(...this.slice.groupPath(TASKS_GROUP));
  }

  #groupPath({ identity, parentGroups }: Task): string[] {
    return this.slice.groupPath(TASKS_GROUP, ...parentGroups, String(identity.pid));
  }
}
