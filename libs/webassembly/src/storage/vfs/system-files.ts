import { DrvsError, msg } from '@drvs/contracts';
import type { DeviceMoveProgress } from '@drvs/drvmm-core';
import { EBUSY, EINVAL, OK } from '../../abi/statuses.js';
import { FILE_BLOCK_DEVICE, FILE_CHARACTER_DEVICE, FILE_DIRECTORY } from '../../abi/vfs-calls.js';
import type { AbsolutePaths } from './absolute-paths.js';
import { isAttached } from './attached-devices.js';
import {
  DEVICE_CLOCK,
  DEVICE_FULL,
  DEVICE_NULL,
  DEVICE_RANDOM,
  DEVICE_TTY,
  DEVICE_ZERO,
  FIRST_TERMINAL_DEVICE,
} from './device-numbers.js';
import type { FileControl } from './file-control.js';
import { ImportedInode } from './host-folders.js';
import type { Inode } from './inode.js';
import { removeFile } from './link.js';
import { KEEP_LAST } from './path.js';
import { sweepSnapshots } from './snapshots.js';
import type { VfsState } from './state.js';

const SYSTEM_DIRECTORIES = ['/bin', '/dev', '/home', '/proc', '/run', '/tmp'];
/** World-writable, for shared memory objects. */
const SHARED_MEMORY = '/dev/shm';
const SYSTEM_DEVICES = [
  ['/dev/null', DEVICE_NULL],
  ['/dev/zero', DEVICE_ZERO],
  ['/dev/random', DEVICE_RANDOM],
  ['/dev/urandom', DEVICE_RANDOM],
  ['/dev/tty', DEVICE_TTY],
  ['/dev/console', DEVICE_TTY],
  ['/dev/full', DEVICE_FULL],
  ['/dev/clock', DEVICE_CLOCK],
] as const;
/** Host devices are /dev/host/NODE/NAME. */
const ATTACHED_DIRECTORY = '/dev/host';

/** The files that VFS itself maintains: standard directories, mounts, and the nodes in /dev. */
export class SystemFiles {
  constructor(
    private readonly vfs: VfsState,
    private readonly paths: AbsolutePaths,
    private readonly files: FileControl,
  ) {}

  createDefaults(): void {
    for (const path of SYSTEM_DIRECTORIES) if (!this.#exists(path)) this.vfs.make(FILE_DIRECTORY, 0o755);
    if (!this.#exists(SHARED_MEMORY) && this.paths.lookUp(SHARED_MEMORY, KEEP_LAST) === OK)
      this.vfs.make(FILE_DIRECTORY, 0o1777);
    for (const [path, device] of SYSTEM_DEVICES) {
      if (!this.#exists(path) && this.paths.lookUp(path, KEEP_LAST) === OK) {
        this.vfs.make(FILE_CHARACTER_DEVICE, 0o666, device);
      }
    }
  }

  /** procfs and ramfs. */
  mountAll(): void {
    const { tree, proc, lookup } = this.vfs;
    // Missing if the disk was full.
    const mountPoint = tree.root.entries!.get('proc')?.inode;
    if (mountPoint !== undefined) lookup.mounts.set(mountPoint, proc.root);
    proc.root.parent = tree.root;
    // Files that the DRVM has stored in /run must stay visible.
    const run = tree.root.entries!.get('run')?.inode;
    if (run?.entries?.size === 0) lookup.mounts.set(run, tree.ramRoot);
  }

  /** Removes the host devices and terminals of an earlier run. */
  clearStale(): void {
    sweepSnapshots(this.vfs);
    for (const { path } of this.files.list('/dev')) if (/\/tty\d+$/.test(path)) this.files.remove(path);
    this.clearHostDevices();
  }

  /** The nodes announce theirs again. */
  clearHostDevices(): void {
    if (this.#exists(ATTACHED_DIRECTORY)) this.files.remove(ATTACHED_DIRECTORY, true);
  }

  /** Creates the terminal's file, or removes it if `id` is null. On a full disk the terminal has none. */
  showTerminal(number: number, id: number | null): void {
    const path = `/dev/tty${number}`;
    if (this.paths.lookUp(path, KEEP_LAST) !== OK) return;
    if (this.vfs.lookup.inode !== null) this.paths.check(removeFile(this.vfs), path, 'removed');
    if (id === null) return;
    this.paths.find(path, KEEP_LAST);
    this.vfs.make(FILE_CHARACTER_DEVICE, 0o620, FIRST_TERMINAL_DEVICE + id);
  }

  /** @returns the path, or null when there is no room for it. */
  plug(device: number, name: string, diskBytes?: number): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    try {
      this.unplug(null, name);
      this.files.makeDirectory(path.slice(0, path.lastIndexOf('/')), true);
      this.paths.find(path, KEEP_LAST);
      const kind = diskBytes === undefined ? FILE_CHARACTER_DEVICE : FILE_BLOCK_DEVICE;
      const inode = this.paths.made(this.vfs.make(kind, 0o660, device), path);
      this.vfs.tree.setSize(inode, diskBytes ?? 0);
      this.vfs.tree.markDirty(inode);
      return path;
    } catch (error) {
      console.error(`the device ${path} cannot be created: ${(error as Error).message}`);
      return null;
    }
  }

  /** @returns the path; null if it existed or there is no room */
  mountFolder(name: string, root: Inode): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    try {
      const isNew = this.paths.lookUp(path, KEEP_LAST) !== OK || !this.vfs.lookup.inode?.entries;
      if (isNew) this.unplug(null, name);
      this.files.makeDirectory(path, true);
      const place = this.paths.existing(path);
      root.parent = place.parent;
      this.vfs.lookup.mounts.set(place, root);
      return isNew ? path : null;
    } catch (error) {
      console.error(`the folder ${path} cannot be mounted: ${(error as Error).message}`);
      return null;
    }
  }

  unmountFolder(name: string): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    const { mounts } = this.vfs.lookup;
    for (const [place, root] of mounts) {
      if (!(root instanceof ImportedInode) || root.folder.name !== name) continue;
      mounts.delete(place);
      this.files.remove(path);
      return path;
    }
    return null;
  }

  /** Removes the name if `device` has it (null: any device). @returns the path, if it was removed */
  unplug(device: number | null, name: string): string | null {
    const path = `${ATTACHED_DIRECTORY}/${name}`;
    if (this.paths.lookUp(path, KEEP_LAST) !== OK) return null;
    const { inode } = this.vfs.lookup;
    if (!inode || !isAttached(inode.device) || inode.device !== (device ?? inode.device)) return null;
    this.paths.check(removeFile(this.vfs), path, 'removed');
    return path;
  }

  /** Replaces a device while it is in use; a disk is copied first. `from` and `to` are NODE/NAME. */
  moveDevice(from: string, to: string): DeviceMoveProgress {
    const numberOf = (name: string): number => this.paths.existing(`${ATTACHED_DIRECTORY}/${name}`).device;
    const progress = this.vfs.attached.registry.moveDevice(numberOf(from), numberOf(to));
    if (typeof progress !== 'number') return progress;
    if (progress === EINVAL) {
      throw new DrvsError('InvalidInput', msg`${from} cannot be moved to ${to}`, {
        hint: 'Both must be character devices or FIFOs; or disks, the second one as large as the first.',
      });
    }
    if (progress === EBUSY) {
      throw new DrvsError(
        'StateConflict',
        msg`${to} is in use, or a device is being moved from or to one of the two`,
        {
          hint: 'Close it in the programs of the DRVM, or choose another device.',
        },
      );
    }
    throw new DrvsError(
      'NodeUnreachable',
      msg`the node of ${from} or of ${to} is not responding, or cannot open its device`,
      {
        hint: 'Try again when both are up.',
      },
    );
  }

  #exists(path: string): boolean {
    return this.paths.lookUp(path, KEEP_LAST) === OK && this.vfs.lookup.inode !== null;
  }
}
