/**
 * A container may know a file of its task by another path. The checks and repairs of a move go by the task's paths, so the
 * checkpoint is made to name those, and the restored process has the same file open through the task's mount.
 */
import { type Localizable, msg } from '@drvs/contracts';
import {
  type ContainerView,
  ContainerViews,
  type Location,
  namespaceOf,
} from '../containers/container-mounts.js';
import type { CheckpointImages } from './checkpoint-images.js';
import { pinnedError } from './obstacles.js';
import { isDeletedTarget, isPrivate } from './open-files.js';
import { relocated, socketsOf } from './shared-files.js';

/** The kernel's mark on a bind whose source has lost its name. */
const REMOVED = '//deleted';

/** CRIU would bind a new, empty file in its place. */
export function removedBindObstacle(pids: readonly number[]): Localizable | undefined {
  const mounts = new ContainerViews().allOf(pids).flatMap(({ own }) => own);
  const isRemoved = (root: string): boolean => root.endsWith(REMOVED) || isDeletedTarget(root);
  const path = mounts.find(({ root, path }) => isRemoved(root) && !/^\/(dev|proc)\//.test(path))?.path;
  return (
    path &&
    msg`what its container has bound at ${path} was removed or replaced; it can move once that container has ended`
  );
}

export function ownIpcObstacle(pids: readonly number[]): Localizable | undefined {
  const namespaces = new Set(pids.map((pid) => namespaceOf(pid, 'ipc')).filter(Boolean));
  if (namespaces.size <= 1) return undefined;
  return msg`it runs a container with --ipc; it can move once that container has ended, or without that option`;
}

/** A restore binds by name, and follows links that may be new. So these must be the same afterwards. */
export function renamedBindsOf(pids: readonly number[]): string[] {
  const binds = new ContainerViews().allOf(pids).flatMap((view) =>
    view.own.flatMap((mount) => {
      const source = view.locate(mount.path, mount)?.path;
      return source === mount.path ? [] : `${mount.path}\0${source ?? ''}`;
    }),
  );
  return [...new Set(binds)].sort();
}

/** While the restored task is held. @throws DrvsError with `details.pinned` */
export function requireSameBinds(pids: readonly number[], saved: readonly string[]): void {
  const restored = renamedBindsOf(pids);
  const changed = [...restored, ...saved].find((bind) => !restored.includes(bind) || !saved.includes(bind));
  if (changed !== undefined)
    throw pinnedError(
      msg`what its container has bound at ${changed.split('\0')[0]} was replaced after it was saved`,
    );
}

/**
 * While the saved task is held. A folder stays on its container's mount, or `..` would lead out of the container.
 * @returns files.img with the folders under the task's paths too
 * @throws DrvsError with `details.pinned`
 */
export function useTaskPaths(images: CheckpointImages, pids: readonly number[]): Buffer {
  const [views, table] = [new ContainerViews().allOf(pids), images.read('files.img')];
  if (views.length === 0) return table;
  const locate = (path: string, mountId: number): Location | undefined => locateIn(views, path, mountId);
  for (const { path, mountId } of socketsOf(table)) {
    const real = locate(path, mountId)?.path ?? path;
    if (real !== path && !(isPrivate(real) && isPrivate(path)))
      throw pinnedError(
        msg`its container has the socket ${path} in a bind; it can move once it has closed that, or with that socket in /tmp`,
      );
  }
  const remaps = images.read('remap-fpath.img');
  images.write('files.img', relocated(table, remaps, locate, { withFolders: false }));
  return relocated(table, remaps, locate, { withFolders: true });
}

function locateIn(views: readonly ContainerView[], path: string, mountId: number): Location | undefined {
  for (const view of views) {
    const mount = view.own.find(({ id }) => id === mountId);
    if (mount) return mount.type === 'proc' ? undefined : view.locate(path, mount);
  }
  return undefined;
}
