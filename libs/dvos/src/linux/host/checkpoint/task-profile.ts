/** What a running task needs of a node, and whether this node has it. */

import { createHash } from 'node:crypto';
import { readdir, readFile, readlink, statfs } from 'node:fs/promises';
import {
  cpuMismatch,
  DrvsError,
  HOST_IMAGE,
  LARGE_PROCESS_BYTES,
  type Localizable,
  MAX_COMPARED_FILES,
  msg,
  type TaskProfile,
} from '@drvs/contracts';
import { hasSoftDirty } from '../../../host/soft-dirty.js';
import { ContainerViews } from '../containers/container-mounts.js';
import { measuredCpu, requireSavableRegisters } from './cpu-profile.js';
import {
  bytesOf,
  differingFiles,
  type HostFile,
  hasAnyVersion,
  hostFileAt,
  MAX_COPIED_BYTES,
} from './host-files.js';
import { TMPFS_MAGIC } from './open-files.js';
import { kibibytes } from './proc-fields.js';

/** Listed among a stored task's CPU features if it relies on the identity library. Every earlier release then refuses it, also as a container. */
export const NEEDS_IDENTITY = 'DRVS 0.5 or later';
const MAX_NAMED_DIFFERENCES = 5;
/** CRIU's own records of one process. */
const PROCESS_OVERHEAD_BYTES = 256 * 1024;

export type NodeProfile = Omit<TaskProfile, 'files' | 'memoryBytes' | 'bytes' | 'largeProcessBytes'>;

export async function nodeProfile(key: string, image: string | null): Promise<NodeProfile> {
  return {
    ...(await measuredCpu()),
    pool: createHash('sha256').update(key).digest('hex'),
    image: image ?? HOST_IMAGE,
  };
}

/** @param pids of the host. Processes may end meanwhile. */
export async function taskProfile(
  node: NodeProfile,
  pids: readonly number[],
  memoryBytes: number,
  container?: TaskProfile['container'],
): Promise<TaskProfile> {
  await requireSavableRegisters(node, pids);
  const paths = new Set<string>();
  const sizes: number[] = [];
  const views = new ContainerViews();
  let canPreCopy = hasSoftDirty();
  for (const pid of pids.toSorted((a, b) => a - b)) {
    const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
    sizes.push(kibibytes(status, 'RssAnon') + kibibytes(status, 'VmSwap'));
    const open = await filesOf(pid);
    // Some garbage collectors use the soft-dirty bits themselves. They and CRIU would each clear the other's.
    canPreCopy &&= !open.some((path) => /^\/proc\/.*\/(clear_refs|pagemap)$/.test(path));
    const view = views.of(pid);
    const inTask = view
      ? open.flatMap((path) => (path.startsWith('/') && view.locate(path)?.path) || [])
      : open;
    if (node.image === HOST_IMAGE && !container)
      for (const path of inTask) if (path.startsWith('/usr/')) paths.add(path);
  }
  const files: TaskProfile['files'] = [];
  for (const path of [...paths].slice(0, MAX_COMPARED_FILES)) {
    const file = await hostFileAt(path);
    if (file !== null) files.push(file);
  }
  const privateBytes = sizes.reduce((sum, bytes) => sum + bytes + PROCESS_OVERHEAD_BYTES, 0);
  const temporary = await temporaryBytes(pids[0]);
  return {
    ...node,
    files,
    container,
    // A target that knows no containers then refuses it.
    image: container?.digest ?? node.image,
    canPreCopy,
    memoryBytes,
    // Pages shared by a fork are saved for each process, and temporary files both loose and packed.
    bytes: Math.max(privateBytes + temporary, memoryBytes) + temporary,
    largeProcessBytes: sizes.filter((bytes) => bytes >= LARGE_PROCESS_BYTES).slice(0, 256),
  };
}

/** The expected size of a checkpoint without its pages. */
export const stateBytesOf = async (pids: readonly number[]): Promise<number> =>
  pids.length * PROCESS_OVERHEAD_BYTES + 2 * (await temporaryBytes(pids[0]));

/**
 * @returns the files that the task must bring along
 * @throws DrvsError MigrationFailed, naming the difference
 */
export async function requireCompatible(task: TaskProfile, node: NodeProfile): Promise<HostFile[]> {
  const refuse = (message: Localizable, hint: string): never => {
    throw new DrvsError('MigrationFailed', message, { hint });
  };
  const other = 'Choose another node.';
  const mismatch = cpuMismatch(task, { ...node, cpuFeatures: [...node.cpuFeatures, NEEDS_IDENTITY] });
  if (mismatch !== null) refuse(mismatch, 'Choose a node with the same kind of CPU.');
  if (task.pool !== node.pool) {
    refuse(msg`the target has another storage pool`, 'Mount the same file system on both nodes.');
  }
  if (!task.container && task.image !== node.image)
    refuse(msg`the target has the image ${node.image}, not ${task.image}`, other);
  const different = await differingFiles(task.files);
  const canCopy = task.canCopyFiles && bytesOf(different) <= MAX_COPIED_BYTES;
  const lacking = different.map(({ path }) => path).filter((path) => !canCopy || !hasAnyVersion(path));
  if (lacking.length > 0) {
    refuse(
      msg`the target has no identical copy of ${some(lacking)}`,
      'Install the same packages on both nodes, or give the DRVM an image of its own.',
    );
  }
  return different;
}

function some(names: readonly string[]): Localizable {
  const rest = names.length - MAX_NAMED_DIFFERENCES;
  const named = names.slice(0, MAX_NAMED_DIFFERENCES).join(', ');
  return rest > 0 ? msg`${named} and ${rest} more` : named;
}

async function filesOf(pid: number): Promise<string[]> {
  const maps = await readFile(`/proc/${pid}/maps`, 'utf8').catch(() => '');
  const paths = [...maps.matchAll(/^(?:\S+ +){5}(\/usr\/.*)$/gm)].map((match) => match[1]!);
  for (const fd of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
    paths.push(await readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''));
  }
  return paths;
}

async function temporaryBytes(pid: number | undefined): Promise<number> {
  let bytes = 0;
  for (const folder of ['tmp', 'dev/shm']) {
    const usage = await statfs(`/proc/${pid}/root/${folder}`).catch(() => null);
    if (usage?.type === TMPFS_MAGIC) bytes += (usage.blocks - usage.bfree) * usage.bsize;
  }
  return bytes;
}
