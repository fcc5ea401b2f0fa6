/** What the slices of a node share. Nothing is fetched or created before the first one starts. */
import { join } from 'node:path';
import { type ContainerSpec, DrvsError, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import type { NodeResources } from '../../host/node-resources.js';
import { program } from '../../host/programs.js';
import { readText } from '../../host/sysfs.js';
import { hostProgramFolder, initProgramFolder } from '../../supervisor/host/init-program.js';
import { sftpServerFiles } from '../../supervisor/host/sftp-server.js';
import { missingSupport } from '../../supervisor/host/support.js';
import { fetchCriu } from './checkpoint/criu-programs.js';
import { CriuSupport } from './checkpoint/criu-support.js';
import type { MountSources } from './slice-mounts.js';

/** Every user can traverse it, wherever the checkout and the data folder are. */
const RUN_FOLDER = '/run/drvs';
const MAX_OPEN_FILES = 65_536;

export interface LinuxNode extends NodeResources {
  /** Holds the slices' folders. */
  readonly folder: string;
  readonly criu: CriuSupport;
}

export const linuxNode = (node: NodeResources): LinuxNode => ({
  ...node,
  folder: join(RUN_FOLDER, node.scope),
  criu: new CriuSupport(node.onFingerprintChange),
});

/** A task cannot get more than the agent has. */
export function maxOpenFiles(): number {
  const [, hard] = /^Max open files\s+\S+\s+(\d+)/m.exec(readText('/proc/self/limits') ?? '') ?? [];
  return Math.min(MAX_OPEN_FILES, Number(hard ?? MAX_OPEN_FILES));
}

/** Fetches the programs and the image that a DRVM needs. It is quick from the second time on. */
export async function fetchSources(
  node: LinuxNode,
  { linux }: ContainerSpec,
): Promise<Omit<MountSources, 'poolFolder'>> {
  const [missing] = missingSupport(node.hierarchies, node);
  if (missing) throw new DrvsError('StateConflict', msg`this node cannot run linux DRVMs: ${missing}`);
  const [programs, image] = await Promise.all([
    initProgramFolder(),
    linux?.image ? node.images.rootOf(linux.image) : null,
    program('runc'),
    program('ip'),
    program('nft'),
  ]);
  return { programs, image };
}

/** What distributions lack in a recent enough version, and our own native programs. */
export async function fetchPrograms(): Promise<void> {
  await Promise.all([
    program('runc'),
    program('wg'),
    program('unsquashfs'),
    initProgramFolder(),
    hostProgramFolder(),
  ]);
  await sftpServerFiles();
  await fetchCriu().catch((error: unknown) => {
    throw new DrvsError('StateConflict', msg`CRIU cannot be fetched: ${reasonOf(error)}`, {
      hint: 'Run this on Debian with a mirror, for instance in a container.',
    });
  });
}
