/** Tries runc and CRIU on a node before it has a DRVM, so that a fault shows when the node joins. */
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { hostUidOf, type Localizable, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { initProgramFolder } from '../../supervisor/host/init-program.js';
import { makeFolder, sliceFolder } from '../../supervisor/host/slice-folder.js';
import { CheckpointStore } from './checkpoint/checkpoint-store.js';
import type { CriuEnvironment } from './checkpoint/criu-programs.js';
import { runProbe } from './checkpoint/probe.js';
import { MountPoints, unmountAll } from './mounts.js';
import type { LinuxNode } from './node.js';

/** The range of the node's own users, which no DRVM has. */
const FIRST_UID = hostUidOf({ number: -1 }, 0);

/** @returns why the node cannot start a container, with the remedy; nothing if it can */
export async function tryContainer(node: LinuxNode): Promise<Localizable | undefined> {
  try {
    await probeNode(node);
    return undefined;
  } catch (error) {
    return msg`a trial container did not start (${reasonOf(error)}). Look for denials of AppArmor or SELinux in the kernel's log, and check that /var/lib is not mounted noexec.`;
  }
}

/** A failure appears in the notes of `node.criu`. */
export const tryCheckpoint = (node: LinuxNode): Promise<void> =>
  node.criu.tryOut((environment) => probeNode(node, environment));

async function probeNode(node: LinuxNode, criu?: CriuEnvironment): Promise<void> {
  // Beside the node's folder, whose entries are DRVMs.
  const folder = sliceFolder(`${node.folder}.trial`);
  const mounts = new MountPoints(folder.mounts);
  const limits = { supervisorUid: FIRST_UID, memoryBytes: 0 };
  const store = new CheckpointStore(`/dev/shm/drvs-${node.scope}-trial`, () => limits);
  const binds = async () => {
    await mounts.unmount('programs');
    await mounts.mount('programs', ['--bind', await initProgramFolder()]);
    return [{ source: mounts.path('programs'), destination: '/.drvs/bin' }];
  };
  try {
    for (const path of [dirname(folder.path), folder.path, folder.runc]) makeFolder(path, 0o711);
    makeFolder(folder.mounts, 0o710, 0, FIRST_UID);
    await runProbe(
      { folder, hierarchies: node.hierarchies, group: [], store, firstUid: FIRST_UID, binds },
      criu,
    );
  } finally {
    await store.removeAll();
    await mounts.remove();
    await unmountAll(folder.path);
    rmSync(folder.path, { recursive: true, force: true });
  }
}
