/**
 * Gives a slice's GPUs to the tasks that start. The device nodes are the slice's own, so a detach can close them to running
 * tasks. The mount points and links of the driver's files are one more layer of the task's root.
 */

import { hash } from 'node:crypto';
import {
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type ContainerSpec, DrvsError, type Localizable, msg } from '@drvs/contracts';
import { type Gpu, type GpuFindings } from '../../host/gpu.js';
import { listNames } from '../../host/sysfs.js';
import { gpuKeysOf } from '../../supervisor/gpu-keys.js';
import { suitsDriver } from './cuda-compat.js';
import type { Bind } from './oci-spec.js';
import { makePublicFolder, writeReadable } from './public-files.js';
import { createNode } from './slice-devices.js';
import { hostImageFolders } from './task-root.js';

const MAX_LINKS = 40;
/** Links to the driver's libraries alone. Their own folder usually has the system's libraries too, which would outrank a program's. */
const DRIVER_LIBRARIES = '/.drvs/gpu';
const CUDA_COMPAT = '/usr/local/cuda/compat';

/** Where NVIDIA's CDI files put the settings of X11, EGL and OptiX, wherever the host has them. */
const SETTINGS_FOLDER = '/usr/share/';

const kindOf = (key: string): string => key.split('=')[0]!;

/** @throws DrvsError if one is no longer described: its programs might otherwise run on the CPU in silence */
export function attachedGpus(
  spec: ContainerSpec,
  find: (() => GpuFindings) | undefined,
  wanted?: readonly string[],
): Gpu[] {
  const keys = gpuKeysOf(spec).filter((key) => wanted?.includes(key) ?? true);
  const found = keys.length > 0 ? find?.() : undefined;
  return keys.map((key) => {
    const gpu = found?.gpus.find((each) => each.key === key);
    if (gpu) return gpu;
    throw unusable(key, found?.notes[0] ?? msg`no CDI file describes it`);
  });
}

/**
 * The MIG instances of a card have nodes in common. Those are hard links of one node, which stays open until the last is revoked.
 * @param folder on a file system that allows device nodes
 */
export async function gpuNodes(folder: string, gpus: readonly Gpu[], uid: number): Promise<Bind[]> {
  const binds = new Map<string, Bind>();
  for (const { key, nodes } of gpus) {
    for (const { path, hostPath, isShared } of nodes) {
      // A driver that is loaded again may have other numbers.
      const name = `${statSync(hostPath).rdev}${encodeURIComponent(path)}`;
      const source = join(folder, encodeURIComponent(isShared ? kindOf(key) : key), name);
      makePublicFolder(dirname(source));
      const existing = listNames(folder)
        .map((owner) => join(folder, owner, name))
        .find((each) => existsSync(each));
      if (existing === undefined) await createNode(source, hostPath, uid);
      else if (!existsSync(source)) linkSync(existing, source);
      binds.set(path, { source, destination: path, isWritable: true, hasDevices: true });
    }
  }
  return [...binds.values()];
}

/** Closes the nodes of GPUs that the spec no longer has. @param killHolders gets their paths in tasks */
export function revokeGpus(
  folder: string,
  spec: ContainerSpec,
  killHolders: (paths: string[]) => void,
): void {
  const kept = gpuKeysOf(spec).flatMap((key) => [key, kindOf(key)].map(encodeURIComponent));
  for (const owner of listNames(folder).filter((name) => !kept.includes(name))) {
    const names = listNames(join(folder, owner)).filter(
      (name) => statSync(join(folder, owner, name)).nlink === 1,
    );
    for (const name of names) chownSync(join(folder, owner, name), 0, 0);
    killHolders(names.map((name) => decodeURIComponent(name.replace(/^\d+/, ''))));
    rmSync(join(folder, owner), { recursive: true });
  }
}

/**
 * @param folder gets the layer
 * @param image null for `host`, whose programs' folders have the driver's files already
 */
export function gpuFiles(
  folder: string,
  gpus: readonly Gpu[],
  { root, image }: { root: string; image: string | null },
): { layer: string; binds: Bind[]; environment: string[] } {
  const layer = join(folder, `gpu-${hash('sha1', JSON.stringify(gpus))}`);
  const roots = [layer, root, image ?? root];
  const isOfHost = (path: string): boolean =>
    image === null && hostImageFolders().some((shown) => path.startsWith(`${shown}/`));
  const create = (path: string, make: (inLayer: string) => void): string => {
    const real = join(resolveIn(roots, dirname(path)), basename(path));
    if (isOfHost(real) || lstatSync(join(layer, real), { throwIfNoEntry: false })) return real;
    makePublicFolder(dirname(join(layer, real)));
    make(join(layer, real));
    return real;
  };
  makePublicFolder(layer);
  const binds = new Map<string, Bind>();
  for (const { key, mounts, links, libraryFolders } of gpus) {
    for (const { hostPath: source, containerPath } of mounts) {
      const mountPoint = (path: string): string =>
        create(
          path,
          statSync(source).isDirectory() ? makePublicFolder : (inLayer) => writeReadable(inLayer, ''),
        );
      const destination = mountPoint(containerPath);
      // The host's programs find such a setting where the host has it, and tasks see only part of its /etc.
      if (isOfHost(destination) && destination.startsWith(SETTINGS_FOLDER) && !existsSync(destination)) {
        if (source.startsWith('/etc/')) binds.set(source, { source, destination: mountPoint(source) });
        continue;
      }
      if (isOfHost(destination) && !existsSync(destination))
        throw unusable(key, msg`the host image has no ${destination} to mount ${source} on`);
      if (!isOfHost(destination) || source !== containerPath) binds.set(destination, { source, destination });
    }
    for (const { path, target } of [...links, ...mounts.flatMap(libraryLinks)])
      create(path, (inLayer) => symlinkSync(target, inLayer));
    const paths = [
      ...mounts.map(({ containerPath }) => containerPath),
      ...[...links, ...mounts.flatMap(libraryLinks)].map(({ path }) => path),
    ];
    for (const path of paths.filter((each) => libraryFolders.includes(dirname(each))))
      create(join(DRIVER_LIBRARIES, basename(path)), (inLayer) => symlinkSync(path, inLayer));
  }
  // An image's linker cache lacks the driver's libraries.
  const hasLibraries = image !== null && gpus.some(({ libraryFolders }) => libraryFolders.length > 0);
  const folders = hasLibraries ? [...newerCudaOf(image, gpus), DRIVER_LIBRARIES] : [];
  const environment = [
    ...gpus.flatMap((gpu) => gpu.environment),
    ...(hasLibraries ? [`LD_LIBRARY_PATH=${folders.join(':')}`] : []),
  ];
  return { layer, binds: [...binds.values()], environment };
}

/** The image's forward-compatibility libraries, if they are of a later driver than the node's and support that. */
function newerCudaOf(image: string, gpus: readonly Gpu[]): string[] {
  const driver = gpus.find(({ driverVersion }) => driverVersion)?.driverVersion;
  if (driver === undefined) return [];
  const inImage = (name: string): string => join(image, resolveIn([image], join(CUDA_COMPAT, name)));
  const isSuitable = (name: string): boolean => {
    const version = /^libcuda\.so\.(\d+\..*)/.exec(name)?.[1];
    return version !== undefined && suitsDriver(inImage(name), version, driver);
  };
  return listNames(inImage('.')).some(isSuitable) ? [CUDA_COMPAT] : [];
}

/** Those that ldconfig has made for a library on the host, such as `libcuda.so.1`. */
function libraryLinks({ hostPath, containerPath }: Gpu['mounts'][number]): Gpu['links'] {
  const [stem] = /^.*\.so(?=\.)/.exec(basename(hostPath)) ?? [];
  const inodeOf = (name: string): number | undefined =>
    statSync(resolve(hostPath, '..', name), { throwIfNoEntry: false })?.ino;
  return (stem ? listNames(dirname(hostPath)) : [])
    .filter((name) => name.startsWith(stem!) && inodeOf(name) === inodeOf(hostPath))
    .map((name) => ({ path: join(dirname(containerPath), name), target: basename(containerPath) }));
}

/** Follows links as a task would, so that a folder of the layer hides none, such as `/lib`, and none leads to the host. */
export function resolveIn(roots: readonly string[], path: string, links = { left: MAX_LINKS }): string {
  if (path === '/') return path;
  if (links.left < 0) throw unusable(path, msg`the image has a loop of links there`);
  const here = join(resolveIn(roots, dirname(path), links), basename(path));
  const found = roots
    .map((root) => join(root, here))
    .find((each) => lstatSync(each, { throwIfNoEntry: false }));
  if (!found || !lstatSync(found).isSymbolicLink()) return here;
  links.left--;
  return resolveIn(roots, resolve(dirname(here), readlinkSync(found)), links);
}

const unusable = (what: string, cause: Localizable): DrvsError =>
  new DrvsError('StateConflict', msg`the node cannot give ${what} to tasks: ${cause}`, {
    hint: 'Fix its CDI file, or detach the GPU with `drvs drvm detach`.',
  });
