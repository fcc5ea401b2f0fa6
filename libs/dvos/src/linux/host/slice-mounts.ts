import { join } from 'node:path';
import { hostMounts, type Mount, MountPoints, mountOf } from './mounts.js';
import type { Bind } from './oci-spec.js';
import { DEVICES_FOLDER } from './slice-devices.js';
import type { SliceFolder } from './slice-folder.js';
import { CPU_TOPOLOGY, hostImageFolders } from './task-root.js';

export interface MountSources {
  poolFolder: string;
  /** Holds drvs-init. */
  programs: string;
  /** The unpacked image; null for `host`. */
  image: string | null;
}

/** /run itself usually allows no device nodes. */
const DEVICES_TMPFS = ['-t', 'tmpfs', '-o', 'mode=755,size=64k,nosuid,noexec', 'tmpfs'];

/** What all tasks of a slice mount. */
export class SliceMounts {
  readonly #points: MountPoints;
  /** The mount of the pool that `home` was bound from. */
  #poolMountId: number | undefined;

  constructor(private readonly folder: SliceFolder) {
    this.#points = new MountPoints(folder.mounts);
  }

  /** Mounts what is missing: an agent may restart in another mount namespace. One call at a time. */
  async ensure({ poolFolder, programs, image }: MountSources): Promise<{ root: string; binds: Bind[] }> {
    const points = this.#points;
    const home = join(poolFolder, 'home');
    await this.#dropStaleHome(hostMounts(), home);
    const mounted = new Set(hostMounts().map(({ path }) => path));
    const mount = async (name: string, ...source: string[]) => {
      if (!mounted.has(points.path(name))) await points.mount(name, source);
      return points.path(name);
    };
    await this.ensureDevices();
    const binds: Bind[] = [];
    for (const path of image === null ? hostImageFolders() : []) {
      binds.push({ source: await mount(encodeURIComponent(path), '--bind', path), destination: path });
    }
    binds.push(
      { source: await mount('home', '--bind', home), destination: '/home', isWritable: true },
      { source: await mount('programs', '--bind', programs), destination: '/.drvs/bin' },
      { source: CPU_TOPOLOGY, destination: CPU_TOPOLOGY },
      { source: this.folder.settings, destination: '/etc/drvs' },
      { source: this.devices, destination: DEVICES_FOLDER, hasDevices: true },
    );
    if (image === null) return { root: this.folder.root, binds };
    // The path of an image may hold characters that overlayfs takes for separators.
    const layers = `${this.folder.root}:${await mount('image', '--bind', image)}`;
    const root = await mount('root', '-t', 'overlay', '-o', `ro,nosuid,nodev,lowerdir=${layers}`, 'overlay');
    return { root, binds };
  }

  /** Holds the nodes of attached devices. */
  get devices(): string {
    return this.#points.path('devices');
  }

  async ensureDevices(): Promise<void> {
    if (!hostMounts().some(({ path }) => path === this.devices))
      await this.#points.mount('devices', DEVICES_TMPFS);
  }

  unmountRoot(): Promise<void> {
    return this.#points.unmount('root');
  }

  remove(): Promise<void> {
    return this.#points.remove();
  }

  /** After the pool was mounted again, the old bind mount leads to a dead connection. */
  async #dropStaleHome(mounts: readonly Mount[], home: string): Promise<void> {
    const pool = mountOf(mounts, home);
    const bound = mounts.find(({ path }) => path === this.#points.path('home'));
    if (pool?.id !== this.#poolMountId && pool?.device !== bound?.device) await this.#points.unmount('home');
    this.#poolMountId = pool?.id;
  }
}
