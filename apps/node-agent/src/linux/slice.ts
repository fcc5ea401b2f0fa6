/**
 * One DRVM's tasks on this node, and all that they need: mounts, control groups, network and devices.
 *
 *     closed ──open (a supervisor's first request)──▶ open ──close (its supervisor has ended)──▶ closed
 *
 * The state is in the kernel and in the slice's folder, so a restarted agent adopts it. Requests for one task run one
 * after another; `close` waits for them all.
 */
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  type ContainerSpec,
  capabilitiesOf,
  DrvsError,
  type GivenDevice,
  hostUidOf,
  MAX_TASKS,
  type SliceLayout,
  TASK_UID,
  TaskIdentity,
  type TaskUsage,
} from '@drvs/contracts';
import { pin, usableCpus } from '../limits/affinity.js';
import type { Cgroup } from '../limits/cgroup-tree.js';
import { StartGate } from '../supervisor/start-gate.js';
import { CheckpointHost } from './checkpoint/checkpoint-host.js';
import { Checkpoints } from './checkpoint/checkpoints.js';
import type { LinuxHost } from './host.js';
import { unmountAll } from './mounts.js';
import { SliceNetwork } from './network/slice-network.js';
import { nameTasks } from './network/task-names.js';
import { ociSpec } from './oci-spec.js';
import { OomScores } from './oom-scores.js';
import { execute } from './programs.js';
import { removeRuncState } from './runc.js';
import { SliceDevices } from './slice-devices.js';
import { makeFolder, type SliceFolder, sliceFolder, takeOverFolder } from './slice-folder.js';
import { type MountSources, SliceMounts } from './slice-mounts.js';
import { Task } from './task.js';
import { freeze, thaw } from './task-freezer.js';
import { TaskLimits } from './task-limits.js';
import { generateRoot } from './task-root.js';

const MIB = 1_048_576;
/** The turn of what all tasks share. */
const SHARED = 0;
/** Not `tasks`, which is a file in each group of cgroup v1. */
const TASKS_GROUP = 'guests';
/** Per slice, as a start also runs under the slice's CPU quota. */
const MAX_CONCURRENT_STARTS = 4;
/** A thaw starts a process for each task. */
const MAX_CONCURRENT_FREEZES = 16;

interface Opened extends MountSources {
  incarnation: string;
}

export class LinuxSlice {
  readonly folder: SliceFolder;
  readonly network: SliceNetwork;
  readonly limits: TaskLimits;
  readonly checkpoints: Checkpoints;
  readonly #mounts: SliceMounts;
  readonly #devices: SliceDevices;
  readonly #oomScores = new OomScores();
  readonly #tasks = new Map<number, Task>();
  /** By pid, the last request that is running or waiting. */
  readonly #turns = new Map<number, Promise<unknown>>();
  readonly #starts = new StartGate(MAX_CONCURRENT_STARTS);
  #spec: ContainerSpec | null = null;
  /** The spec that the network was last set up for. */
  #networkSpec: ContainerSpec | null = null;
  #attached: readonly GivenDevice[] | null = null;
  #opened: Opened | null = null;
  #closing = new AbortController();

  constructor(
    readonly drvmId: string,
    readonly host: LinuxHost,
  ) {
    this.folder = sliceFolder(join(host.folder, drvmId));
    this.limits = new TaskLimits(this.#group(TASKS_GROUP), () => this.#groups());
    this.checkpoints = new Checkpoints(new CheckpointHost(this));
    this.#mounts = new SliceMounts(this.folder);
    this.#devices = new SliceDevices(this.#mounts.devices, () => this.#groups());
    this.network = new SliceNetwork({
      folder: this.folder.network,
      group: this.#group('network'),
      forbiddenHosts: [host.apiHost],
    });
  }

  get spec(): ContainerSpec {
    if (this.#spec?.linux === undefined) throw this.#notOpen();
    return this.#spec;
  }

  get sources(): MountSources {
    if (this.#opened === null) throw this.#notOpen();
    return this.#opened;
  }

  /** Mounts what is missing. @returns the folder with drvs-init, where a container can bind it */
  async mountPrograms(): Promise<string> {
    await this.inTurn(SHARED, () => this.#ensureShared());
    return this.#mounts.programs;
  }

  /** Aborted when the slice begins to close. */
  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  /** Before a supervisor is launched. */
  async reset(spec: ContainerSpec): Promise<void> {
    await this.close();
    this.#spec = spec;
    this.#attached = null;
  }

  /** Reads what a former agent has left, whose supervisor still runs. */
  async adopt(spec: ContainerSpec): Promise<void> {
    this.#spec = spec;
    this.limits.assume(taskMemoryMiB(spec));
    if (this.#opened !== null || !existsSync(this.folder.opened)) return;
    this.#opened = JSON.parse(readFileSync(this.folder.opened, 'utf8'));
    for (const name of readdirSync(this.folder.tasks)) {
      const file = join(this.folder.tasks, name, 'task.json');
      if (existsSync(file)) this.#add(TaskIdentity.parse(JSON.parse(readFileSync(file, 'utf8'))));
    }
    await this.#openNetwork().catch(this.warn('network not adopted'));
  }

  /** Sets the limits of the tasks. @throws DrvsError StateConflict when they use more memory than that */
  limit(spec: ContainerSpec): void {
    this.limits.set(taskMemoryMiB(spec));
  }

  /** Applies the rest of a spec. @param attached those of its devices that the agent has granted */
  async update(spec: ContainerSpec, attached: readonly GivenDevice[]): Promise<void> {
    const wasPinned = Boolean(this.#spec?.tuning?.cpus);
    this.#spec = spec;
    this.#attached = attached;
    await this.inTurn(SHARED, async () => {
      if (this.#opened === null) return;
      await this.#openNetwork().catch(this.warn('network not updated'));
      await this.#updateDevices().catch(this.warn('devices not updated'));
      if (wasPinned || spec.tuning?.cpus) for (const task of this.#tasks.values()) await this.pin(task);
    });
    void this.host.pool.setLimit(spec);
  }

  async open(incarnation: string): Promise<SliceLayout> {
    if (this.#opened !== null && this.#opened.incarnation !== incarnation) {
      await Promise.all([...this.#tasks.keys()].map((pid) => this.inTurn(pid, () => this.removeTask(pid))));
    }
    return this.inTurn(SHARED, async () => {
      const { folder, spec } = this;
      const poolFolder = await this.host.pool.folderOf(spec);
      const opened = { ...(this.#opened ?? (await this.#create())), poolFolder, incarnation };
      await this.#mounts.ensure(opened);
      await this.#openNetwork();
      await this.#updateDevices();
      writeWhole(folder.opened, opened);
      this.#opened = opened;
      const environment = await this.host.environmentOf(spec);
      return { poolFolder, linkFolder: folder.link, settingsFolder: folder.settings, environment };
    });
  }

  /** A restarted agent adopts the network when it is first needed. */
  ensureNetwork(): Promise<void> {
    return this.inTurn(SHARED, () => this.#openNetwork());
  }

  /** Runs `work` after the earlier requests for this task. */
  inTurn<T>(pid: number, work: () => Promise<T>): Promise<T> {
    const { signal } = this;
    const result = (this.#turns.get(pid) ?? Promise.resolve()).then(() => {
      signal.throwIfAborted();
      return work();
    });
    const end = (): void => {
      if (this.#turns.get(pid) === turn) this.#turns.delete(pid);
    };
    const turn = result.then(end, end);
    this.#turns.set(pid, turn);
    return result;
  }

  get tasks(): Task[] {
    return [...this.#tasks.values()];
  }

  /** @throws DrvsError NotFound */
  task(pid: number): Task {
    const task = this.#tasks.get(pid);
    if (task === undefined) throw new DrvsError('NotFound', `task ${pid} is not on this node`);
    return task;
  }

  /** In the task's turn. It starts as its init alone. */
  async startTask(identity: TaskIdentity): Promise<void> {
    if (this.#tasks.get(identity.pid)?.wasStarted) return;
    try {
      const task = await this.prepareTask(identity, { isConnected: true });
      const options = ['--detach', '--no-new-keyring', '--bundle', task.bundle, '--pid-file', task.pidFile];
      const { signal } = this;
      await this.#starts.run(() => task.runc(['run', ...options, task.id], { signal }), signal);
      if (this.spec.tuning?.cpus) await this.pin(task);
    } catch (error) {
      await this.removeTask(identity.pid);
      throw error;
    }
  }

  /**
   * In the task's turn. Creates its bundle, control group and link folder, for `runc run` or `runc restore`, after
   * destroying a container of that pid. If this fails, call `removeTask`.
   */
  async prepareTask(identity: TaskIdentity, { isConnected } = { isConnected: false }): Promise<Task> {
    const earlier = this.#tasks.get(identity.pid);
    if (earlier) await this.#destroy(earlier);
    const { root, binds } = await this.inTurn(SHARED, () => this.#ensureShared());
    this.#requireRoom(identity);
    const task = this.#add(identity);
    makeFolder(task.bundle, 0o711);
    writeWhole(join(task.bundle, 'task.json'), identity);
    this.limits.admit(task.group);
    takeOverFolder(task.linkFolder, this.#hostUid(TASK_UID));
    nameTasks(this.folder.hosts, [identity]);
    const config = ociSpec({
      root,
      hostname: task.id,
      args: ['/.drvs/bin/drvs-init'],
      env: ['PATH=/.drvs/bin:/usr/local/bin:/usr/bin:/bin'],
      cwd: '/home',
      firstUid: this.#hostUid(0),
      cgroupsPath: this.host.hierarchies.pathOf(...this.#groupPath(TASKS_GROUP, String(identity.pid))),
      memoryBytes: this.limits.memoryMiB * MIB,
      binds: [
        ...binds,
        ...this.#devices.binds,
        { source: this.folder.hosts, destination: '/etc/hosts' },
        { source: task.linkFolder, destination: '/.drvs/link' },
      ],
      networkHook: this.network.hook(identity.slot, { isConnected }),
      maxOpenFiles: this.host.maxOpenFiles,
      allowsAmx: this.host.allowsAmx,
    });
    writeFileSync(join(task.bundle, 'config.json'), JSON.stringify(config), { mode: 0o600 });
    return task;
  }

  /** In the task's turn. Kills it and removes all of it. @returns its last usage */
  async removeTask(pid: number): Promise<TaskUsage | null> {
    const task = this.#tasks.get(pid);
    const usage = task?.usage() ?? null;
    if (task) await this.#destroy(task);
    this.limits.shareSoon();
    await removeUntrusted(join(this.folder.link, String(pid)));
    return usage;
  }

  /** Freezes every task but one, until `thaw`. A task that starts later runs. */
  async freeze(except: number): Promise<void> {
    await this.#forEachGroup((pid, folders) => (pid === except ? undefined : freeze(pid, folders)));
  }

  async thaw(except: number): Promise<void> {
    await this.#forEachGroup((pid, folders) => (pid === except ? undefined : thaw(folders)));
  }

  /** Rejects only when all of the work has ended. */
  async #forEachGroup(work: (pid: number, folders: string[]) => Promise<void> | undefined): Promise<void> {
    const gate = new StartGate(MAX_CONCURRENT_FREEZES);
    const foldersOf = (pid: number): string[] =>
      this.host.hierarchies.foldersOf(this.#groupPath(TASKS_GROUP, String(pid)));
    const all = [...this.#tasks.keys()].map((pid) =>
      gate.run(async () => work(pid, foldersOf(pid)), this.signal),
    );
    await Promise.allSettled(all);
    await Promise.all(all);
  }

  /** Also shares the memory out anew, and ranks the tasks for the OOM killer. */
  usage(): TaskUsage[] {
    this.limits.share();
    const usages = new Map(this.tasks.map((task) => [task, task.usage()]));
    this.#oomScores.update(usages, this.limits.memoryMiB * MIB);
    return [...usages.values()];
  }

  /** Kills the tasks and removes everything but the supervisor's group, also what a former agent has left. */
  async close(): Promise<void> {
    this.#closing.abort(this.#notOpen());
    const removeTasks = () => this.host.hierarchies.remove(...this.#groupPath(TASKS_GROUP));
    try {
      // First so that requests end soon, then for what they have started meanwhile.
      await Promise.all([removeTasks(), this.checkpoints.removeAll(), ...this.#turns.values()]);
      rmSync(this.folder.opened, { force: true });
      this.#opened = null;
      await removeTasks();
      this.#tasks.clear();
      this.#networkSpec = null;
      await this.network.close();
      await this.#mounts.remove();
      // What a killed restore has left, which can include /home.
      await unmountAll(this.folder.path);
      await removeUntrusted(this.folder.path);
    } finally {
      this.#closing = new AbortController();
    }
  }

  async #create(): Promise<Omit<MountSources, 'poolFolder'>> {
    const { folder } = this;
    const sources = await this.host.prepare(this.spec);
    const [root, user] = [this.#hostUid(0), this.#hostUid(TASK_UID)];
    for (const path of [dirname(this.host.folder), this.host.folder, folder.path]) makeFolder(path, 0o711);
    for (const path of [folder.tasks, folder.mounts]) makeFolder(path, 0o710, 0, root);
    makeFolder(folder.runc, 0o711);
    makeFolder(folder.link, 0o1771, 0, user);
    makeFolder(folder.settings, 0o750, user, root);
    // An earlier attempt may have the root mounted.
    await this.#mounts.unmountRoot();
    await generateRoot(folder.root, sources.image);
    return sources;
  }

  async #ensureShared() {
    await this.host.pool.ensureUsable();
    if (this.#opened === null) throw this.#notOpen();
    await this.#openNetwork();
    return this.#mounts.ensure(this.#opened);
  }

  async #openNetwork(): Promise<void> {
    const { spec } = this;
    if (this.#networkSpec === spec) return;
    this.#group('network').create();
    await this.network.open(spec);
    this.#networkSpec = spec;
  }

  #requireRoom({ slot }: TaskIdentity): void {
    if (this.#tasks.size >= MAX_TASKS) {
      throw new DrvsError('InsufficientResources', `this slice already has ${MAX_TASKS} tasks`);
    }
    const other = [...this.#tasks.values()].find(({ identity }) => identity.slot === slot);
    if (other) throw new DrvsError('StateConflict', `slot ${slot} belongs to task ${other.identity.pid}`);
  }

  #add(identity: TaskIdentity): Task {
    const task = new Task(identity, this.#group(TASKS_GROUP, String(identity.pid)), this.folder);
    this.#tasks.set(identity.pid, task);
    return task;
  }

  /** Does what `runc delete` would, also for a container that runc had only begun. */
  async #destroy(task: Task): Promise<void> {
    const { pid, slot } = task.identity;
    this.checkpoints.killSteps(task);
    await this.host.hierarchies.remove(...this.#groupPath(TASKS_GROUP, String(pid)));
    await this.network.removeTask(slot);
    await removeRuncState(this.folder.runc, task.id);
    rmSync(task.bundle, { recursive: true, force: true });
    this.#tasks.delete(pid);
  }

  async #updateDevices(): Promise<void> {
    const { peers, index } = this.spec;
    const nodeName = peers.find((peer) => peer.index === index)?.nodeName;
    if (this.#attached === null || nodeName === undefined) return;
    if (this.#attached.length > 0) await this.#mounts.ensureDevices();
    await this.#devices.update(nodeName, this.#attached, this.#hostUid(TASK_UID));
  }

  async pin(task: Task): Promise<void> {
    const cpus = usableCpus(this.spec.tuning?.cpus);
    // It fails for a process that has exited meanwhile.
    for (const pid of task.group.pids()) await pin(pid, cpus).catch(() => {});
  }

  /** Oldest first. */
  #groups(): Cgroup[] {
    return [...this.#tasks].sort(([a], [b]) => a - b).map(([, { group }]) => group);
  }

  #groupPath(...path: string[]): string[] {
    return ['drvms', this.drvmId, ...path];
  }

  #group(...path: string[]): Cgroup {
    return this.host.hierarchies.tree.group(...this.#groupPath(...path));
  }

  #hostUid(uid: number): number {
    return hostUidOf(this.spec.linux!, uid);
  }

  /** For failures that must not end the tasks. */
  warn(message: string): (err: unknown) => void {
    return (err) => this.host.log.warn({ drvm: this.drvmId, err }, message);
  }

  #notOpen(): DrvsError {
    return new DrvsError('StateConflict', `the slice of DRVM ${this.drvmId} is not open on this node`, {
      hint: 'Its supervisor is starting or stopping. Try again in a few seconds.',
    });
  }
}

const taskMemoryMiB = ({ limits, dvos }: ContainerSpec): number =>
  limits.memoryMiB - capabilitiesOf(dvos).memoryOverheadMiB;

/** An agent that crashes leaves the file complete or absent. */
function writeWhole(path: string, value: unknown): void {
  writeFileSync(`${path}.part`, JSON.stringify(value), { mode: 0o600 });
  renameSync(`${path}.part`, path);
}

/** Unlike node:fs, rm(1) cannot be led outside by a folder that is swapped for a link meanwhile. */
async function removeUntrusted(path: string): Promise<void> {
  if (existsSync(path)) await execute('rm', ['-rf', '--one-file-system', '--', path]);
}
