/**
 * Attached devices, as /dev/host/NODE/NAME. Every task mounts the slice's one folder there, so device nodes come and go
 * while it runs. A folder, an image file or a FIFO needs a mount of its own, which only tasks that start later get.
 */
import {
  chownSync,
  existsSync,
  readdirSync,
  readlinkSync,
  rmdirSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { GivenDevice } from '@drvs/contracts';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { execute } from '../../host/programs.js';
import { listNames, readText } from '../../host/sysfs.js';
import { makeFolder } from '../../supervisor/host/slice-folder.js';
import type { Bind } from './oci-spec.js';

export const DEVICES_FOLDER = '/dev/host';

export class SliceDevices {
  #binds: Bind[] = [];

  /** @param folder root's alone, on a file system that allows device nodes */
  constructor(
    private readonly folder: string,
    private readonly tasks: () => readonly Cgroup[],
  ) {}

  get binds(): readonly Bind[] {
    return this.#binds;
  }

  async update(nodeName: string, devices: readonly GivenDevice[], uid: number): Promise<void> {
    const folder = join(this.folder, nodeName);
    if (devices.length > 0) makeFolder(folder, 0o755);
    const inTask = (name: string) => join(DEVICES_FOLDER, nodeName, name);
    const names = existsSync(folder) ? readdirSync(folder) : [];
    const detached = names.filter(
      (name) => !devices.some((device) => isOf(join(folder, name), device) && device.name === name),
    );
    this.#binds = [];
    // A detached mount has no path any more, and a device node may be opened until it is removed: so before and after.
    this.killHolders(detached.map(inTask));
    // The kernel unmounts whatever a task has on a removed mount point.
    for (const path of detached.map((name) => join(folder, name))) {
      (statSync(path).isDirectory() ? rmdirSync : unlinkSync)(path);
    }
    this.killHolders(detached.map(inTask));
    for (const device of devices) {
      const path = join(folder, device.name);
      if (!existsSync(path)) await createNode(path, device.path, uid);
      if (statSync(path).rdev !== 0) continue;
      this.#binds.push({
        source: device.path,
        destination: inTask(device.name),
        isWritable: !device.isFolder,
      });
    }
  }

  /** A descriptor cannot be revoked. */
  killHolders(paths: readonly string[]): void {
    if (paths.length === 0) return;
    const isDetached = (file: string) => paths.some((path) => `${file}/`.startsWith(`${path}/`));
    for (const task of this.tasks()) {
      if (task.pids().some((pid) => openFiles(pid).some(isDetached))) task.kill();
    }
  }
}

function isOf(path: string, device: GivenDevice): boolean {
  const [ours, host] = [statSync(path), statSync(device.path, { throwIfNoEntry: false })];
  return ours.rdev === host?.rdev && ours.isDirectory() === host.isDirectory();
}

/** A device node like the host's, or a mount point for what is none. */
export async function createNode(path: string, hostPath: string, uid: number): Promise<void> {
  const stat = statSync(hostPath);
  if (stat.isDirectory()) return makeFolder(path, 0o755);
  if (stat.rdev === 0) return writeFileSync(path, '', { mode: 0 });
  // The encoding of makedev(3).
  const major = Math.floor(stat.rdev / 0x100) & 0xfff;
  const minor = (stat.rdev & 0xff) | (Math.floor(stat.rdev / 0x10_0000) << 8);
  await execute('mknod', [
    '--mode=660',
    path,
    stat.isBlockDevice() ? 'b' : 'c',
    String(major),
    String(minor),
  ]);
  chownSync(path, uid, uid);
}

/** The paths, as its task sees them, of what a process has open or mapped, and of its working directory. */
function openFiles(pid: number): string[] {
  const links = ['cwd', ...listNames(`/proc/${pid}/fd`).map((fd) => `fd/${fd}`)].flatMap((name) => {
    try {
      return [readlinkSync(`/proc/${pid}/${name}`)];
    } catch {
      // It was closed meanwhile.
      return [];
    }
  });
  const mapped = readText(`/proc/${pid}/maps`)?.match(/\/.*/g) ?? [];
  return [...links, ...mapped].map((path) => path.replace(/ \(deleted\)$/, ''));
}
