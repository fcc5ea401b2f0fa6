/**
 * Where a container's files are in its task. The task mounts the root of each container, since CRIU can map only the mounts of the
 * outer namespace to those of another node. All other mounts of a container are binds of the task's.
 */
import { hash } from 'node:crypto';
import { readlinkSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ContainerImage, valueOr } from '@drvs/contracts';
import { z } from 'zod';
import { type Mount, mountOf, parseMounts } from '../../../host/mount-table.js';
import { readText } from '../../../host/sysfs.js';

/** As in native/host/enter-container.c. */
export const ROOTS_FOLDER = '/dev/.drvs/containers';
/** The name under which a root is mounted. */
export const ROOT_SOURCE = 'drvs-container';
const IS_CONTAINER = new RegExp(`^(\\S+ ){4}/ .* - overlay ${ROOT_SOURCE} `, 'm');

/** An image, with the mount points that binds need in it. */
export const ContainerRoot = ContainerImage.extend({
  points: z.array(z.object({ path: z.string(), isFolder: z.boolean() })),
});
export type ContainerRoot = z.infer<typeof ContainerRoot>;

export const keyOf = ({ kind, digest, points }: ContainerRoot): string =>
  hash('sha256', JSON.stringify([kind, digest, points])).slice(0, 24);
export const pointOf = (root: ContainerRoot): string => `${ROOTS_FOLDER}/${keyOf(root)}`;

export const isWithin = (path: string, folder: string): boolean =>
  folder === '/' || `${path}/`.startsWith(`${folder}/`);

export const namespaceOf = (pid: number, kind: 'mnt' | 'user' | 'ipc' = 'mnt'): string =>
  valueOr(() => readlinkSync(`/proc/${pid}/ns/${kind}`), '');

export interface Location {
  readonly path: string;
  readonly mount: Mount;
}

/** The mounts of one container. */
export class ContainerView {
  constructor(
    readonly own: readonly Mount[],
    private readonly ofTask: readonly Mount[],
  ) {}

  /** @param mount one of `own`. @returns nothing for a file of the image */
  locate(path: string, mount: Mount | undefined = mountOf(this.own, path)): Location | undefined {
    if (mount === undefined) return undefined;
    const rank = ({ root, path: point }: Mount): number => 2 * root.length + Number(point === mount.path);
    const [source] = this.ofTask
      .filter(({ device, root }) => device === mount.device && isWithin(mount.root, root))
      .sort((a, b) => rank(b) - rank(a));
    if (source === undefined || isWithin(source.path, ROOTS_FOLDER)) return undefined;
    const below = [relative(source.root, mount.root), relative(mount.path, path)];
    return { path: join(source.path, ...below), mount: source };
  }
}

/** Reads each namespace once, so it is good for one look at processes of the host. */
export class ContainerViews {
  readonly #byNamespace = new Map<string, ContainerView | undefined>();

  /** @returns nothing unless the process is in a container */
  of(pid: number): ContainerView | undefined {
    const namespace = namespaceOf(pid);
    if (!this.#byNamespace.has(namespace)) {
      const own = readText(`/proc/${pid}/mountinfo`) ?? '';
      if (own === '') return undefined;
      const ofTask = IS_CONTAINER.test(own) ? readText(`/proc/${pid}/root/proc/1/mountinfo`) : undefined;
      const isNested = ofTask && ofTask !== own;
      this.#byNamespace.set(
        namespace,
        isNested ? new ContainerView(parseMounts(own), parseMounts(ofTask)) : undefined,
      );
    }
    return this.#byNamespace.get(namespace);
  }

  allOf(pids: readonly number[]): ContainerView[] {
    return [...new Set(pids.flatMap((pid) => this.of(pid) ?? []))];
  }

  /** The task's name for a file that a process has open. @param mountId known for a descriptor, which may be inherited from the task */
  pathOf(pid: number, path: string, mountId?: number): string {
    const view = path.startsWith('/') ? this.of(pid) : undefined;
    if (view === undefined) return path;
    const mount = mountId === undefined ? mountOf(view.own, path) : view.own.find(({ id }) => id === mountId);
    return (mount && view.locate(path, mount)?.path) ?? path;
  }
}
