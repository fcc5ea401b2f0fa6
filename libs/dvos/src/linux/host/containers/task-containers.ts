/** Starts containers in the tasks of a slice, and keeps runc's records of the roots that each task has mounted for them. */

import { existsSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { setImmediate as yieldTurn } from 'node:timers/promises';
import {
  APPLICATIONS_FOLDER,
  type ContainerBind,
  DrvsError,
  type LinuxServices,
  MAX_TASK_IMAGES,
  msg,
  siteFolderPath,
} from '@drvs/contracts';
import type { z } from 'zod';
import { parseMounts } from '../../../host/mount-table.js';
import { execute } from '../../../host/programs.js';
import { readText } from '../../../host/sysfs.js';
import { areGpusOnlyInJobs } from '../../../supervisor/gpu-keys.js';
import { hostProgramFolder } from '../../../supervisor/host/init-program.js';
import { replaceJson } from '../../../supervisor/host/slice-folder.js';
import { containerLibraryOf } from '../identity-library.js';
import { type Bind, bindMount } from '../oci-spec.js';
import type { SliceResources } from '../slice-resources.js';
import type { SiteAccess, Task } from '../task.js';
import { CPU_TOPOLOGY } from '../task-root.js';
import type { ContainerImages } from './container-images.js';
import { type ContainerRoot, isWithin, keyOf, namespaceOf, pointOf } from './container-mounts.js';
import { libcOf, mountRoot } from './container-root.js';

type Service = (typeof LinuxServices)['container.enter'];
type MountList = { destination: string }[];

interface Tasks {
  readonly images: ContainerImages;
  get(pid: number): Task;
  enqueue<T>(pid: number, work: () => Promise<T>): Promise<T>;
}

/** What a container has of its task, besides the site's folders. /proc comes last, so that no bind hides it. */
const SHARED = `/dev /tmp /home /.drvs/bin /.drvs/link ${APPLICATIONS_FOLDER} ${CPU_TOPOLOGY} /etc/drvs /etc/hosts /etc/group /proc`;
const RESERVED = /^\/((dev)?$|(\.drvs|dev\/\.drvs|proc)(\/|$))/;

export class TaskContainers {
  constructor(
    private readonly slice: SliceResources,
    private readonly tasks: Tasks,
  ) {}

  /** @param isBeingSaved CRIU would miss a process or a mount that is added meanwhile. @throws DrvsError */
  async enter(
    { pid, name, image, binds, hasOwnIpc }: z.output<Service['params']>,
    isBeingSaved: (task: Task) => boolean,
  ): Promise<z.output<Service['result']>> {
    const unpacked = await this.tasks.images.rootOf(image);
    const program = join(await hostProgramFolder(), 'drvs-enter-container');
    return this.tasks.enqueue(pid, async () => {
      // A dump marks its start right after its turn in this queue.
      await yieldTurn();
      const task = this.tasks.get(pid);
      if (isBeingSaved(task)) throw new DrvsError('OperationUnderWay', 'the task is moving');
      const { mounts, points } = planMounts(task, binds);
      const root = { ...image, points };
      const isMounted = mountsOf(task.initPid).some(({ path }) => path === pointOf(root));
      const source = isMounted ? '' : await this.#add(task, root, unpacked);
      const libc = libcOf(unpacked);
      const { uid, gid, additionalGids = [] } = task.config.process.user;
      const outside = ['', namespaceOf(task.initPid, 'user')];
      const sibling = task.group.pids().find((each) => !outside.includes(namespaceOf(each, 'user'))) ?? 0;
      await execute(program, [
        ...[task.initPid, sibling, [uid, gid, ...additionalGids]].map(String),
        ...[name, source, pointOf(root), libc, hasOwnIpc ? 'own' : 'shared'],
        ...mounts.flatMap((bind) => [bind.isReadOnly ? 'ro' : 'rw', bind.source, bind.destination]),
      ]).catch((error: Error) => {
        const reason = error.message.split('drvs-enter-container: ').at(-1);
        throw new DrvsError('StateConflict', msg`the container cannot start: ${reason}`);
      });
      // musl ignores /etc/ld.so.preload.
      const preload = libc === 'musl' ? containerLibraryOf(libc) : undefined;
      return { images: task.containerRoots.map(({ digest }) => digest), preload };
    });
  }

  /** For a restore. @returns the binds that the task needs for these roots */
  async mountAll(task: Task, { containers = [], ...access }: SiteAccess): Promise<Bind[]> {
    if (containers.length > 0) task.containerRoots = containers;
    const binds: Bind[] = [];
    for (const root of containers) {
      const image = await this.tasks.images.rootOf(root);
      const mounts = await mountRoot(this.slice, task, root, image, { ...access, gpus: [] });
      binds.push({ source: mounts.root, destination: pointOf(root) });
    }
    return binds;
  }

  /** Those that are the root of one of the task's processes. */
  usedRootsOf({ containerRoots, group }: Task): ContainerRoot[] {
    if (containerRoots.length === 0) return [];
    const mounts = [...Map.groupBy(group.pids(), (pid) => namespaceOf(pid)).values()].flatMap(
      (pids) =>
        pids
          .values()
          .map(mountsOf)
          .find(({ length }) => length > 0) ?? [],
    );
    const devices = new Set(mounts.flatMap(({ path, device }) => (path === '/' ? device : [])));
    return containerRoots.filter((root) =>
      mounts.some(({ path, device }) => path === pointOf(root) && devices.has(device)),
    );
  }

  /** Only inside the task's queue. A move then needs no image that the task has finished with. */
  async removeUnused(task: Task): Promise<void> {
    const used = this.usedRootsOf(task);
    for (const root of task.containerRoots.filter((each) => !used.includes(each))) {
      // Removing a mount point from outside its namespace detaches the mount.
      const point = `/proc/${task.initPid}/root${pointOf(root)}`;
      if (existsSync(point)) rmdirSync(point);
      this.#editMounts(task, (mounts) => mounts.filter(({ destination }) => destination !== pointOf(root)));
      await this.#unmount(task, root);
      task.containerRoots = task.containerRoots.filter((each) => each !== root);
    }
  }

  async unmountAll(task: Task): Promise<void> {
    if (task.identity.container) await this.slice.unmountContainer(String(task.identity.pid));
    for (const root of task.containerRoots) await this.#unmount(task, root);
  }

  async #unmount({ identity, bundle }: Task, root: ContainerRoot): Promise<void> {
    await this.slice.unmountContainer(`${identity.pid}-${keyOf(root)}`);
    rmSync(join(bundle, `container-${keyOf(root)}`), { recursive: true, force: true });
  }

  /** @returns where the host has mounted it */
  async #add(task: Task, root: ContainerRoot, image: string): Promise<string> {
    await this.removeUnused(task);
    if (task.containerRoots.length >= MAX_TASK_IMAGES)
      throw new DrvsError(
        'InsufficientResources',
        msg`the task already runs ${MAX_TASK_IMAGES} different containers`,
      );
    task.containerRoots = [...task.containerRoots, root];
    const outside = areGpusOnlyInJobs(this.slice.spec) ? [] : 'all';
    const gpus = task.devices.length > 0 ? (task.identity.reservation?.gpus ?? outside) : [];
    const access: SiteAccess = { folders: task.siteFolders, site: task.site };
    const mounts = await mountRoot(this.slice, task, root, image, { ...access, gpus });
    for (const { source, destination } of mounts.driverFiles ?? [])
      await execute('mount', [
        '--no-mtab',
        '--make-private',
        '-o',
        'bind,ro,nosuid,nodev',
        source,
        join(mounts.root, destination),
      ]);
    const bind = { source: mounts.root, destination: pointOf(root) };
    // runc's state names the type of a mount `device`.
    this.#editMounts(task, (list, isState) => [
      ...list,
      isState ? { ...bind, device: 'bind' } : bindMount(bind),
    ]);
    return mounts.root;
  }

  /** A dump takes the external mounts from runc's state, and a trial restore from the bundle. */
  #editMounts(task: Task, edit: (mounts: MountList, isState: boolean) => MountList): void {
    const { config } = task;
    replaceJson(join(task.bundle, 'config.json'), { ...config, mounts: edit(config.mounts, false) });
    const path = join(this.slice.folder.runc, task.id, 'state.json');
    const state = JSON.parse(readFileSync(path, 'utf8'));
    state.config.mounts = edit(state.config.mounts, true);
    replaceJson(path, state);
  }
}

const mountsOf = (pid: number): ReturnType<typeof parseMounts> =>
  parseMounts(readText(`/proc/${pid}/mountinfo`) ?? '');

/** The container's mounts, parents first, and the mount points that its image must have for them. */
function planMounts(
  { config, siteFolders }: Task,
  binds: readonly ContainerBind[],
): { mounts: ContainerBind[]; points: ContainerRoot['points'] } {
  const all = [...siteFolders.map(siteFolderPath), ...SHARED.split(' ')].filter((path) =>
    config.mounts.some(({ destination }) => destination === path),
  );
  const shared = all.filter((path) => !all.some((other) => other !== path && isWithin(path, other)));
  const isShared = (path: string): boolean => shared.some((folder) => isWithin(path, folder));
  const isRedundant = (bind: ContainerBind): boolean =>
    bind.source === bind.destination &&
    isShared(bind.source) &&
    (!bind.isReadOnly || RESERVED.test(bind.source)) &&
    binds.every(
      (other) =>
        !isWithin(bind.source, other.destination) ||
        (other.source === other.destination && !other.isReadOnly),
    );
  const own = binds.filter((bind) => !isRedundant(bind));
  for (const { destination } of own)
    if (RESERVED.test(destination) || normalize(`${destination}/`) !== `${destination}/`)
      throw new DrvsError('InvalidInput', msg`nothing can be bound at ${destination}`);
  const kept = shared
    .filter((path) => !own.some(({ destination }) => destination === path))
    .map((path) => ({ source: path, destination: path, isFolder: true, isReadOnly: false }));
  const order = ({ destination }: ContainerBind): string => (destination === '/proc' ? '~' : destination);
  const mounts = [...kept, ...own].sort((a, b) => (order(a) < order(b) ? -1 : 1));
  const points = mounts.flatMap(({ destination: path, isFolder }) =>
    isShared(path) ? [] : { path, isFolder },
  );
  return { mounts, points };
}
