import { existsSync, mkdirSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { hostMounts } from '../../host/mount-table.js';
import { execute } from '../../host/programs.js';

/** Detaches every mount at or below a path without symbolic links. */
export async function unmountAll(folder: string): Promise<void> {
  for (;;) {
    const paths = hostMounts().map(({ path }) => path);
    // The outermost, which may hide the others and takes them with it.
    const [path] = paths.filter((each) => `${each}/`.startsWith(`${folder}/`)).sort();
    if (path === undefined) return;
    await execute('umount', ['--no-mtab', '--no-canonicalize', '--internal-only', '--lazy', path]);
  }
}

/**
 * A folder of mount points. runc and CRIU mount from inside the user namespace, whose root may not traverse the folders
 * above a pool or an image. Users' data is mounted here, so nothing below it is ever removed recursively.
 */
export class MountPoints {
  constructor(private readonly folder: string) {}

  path(name: string): string {
    return join(this.folder, name);
  }

  /** @param source the arguments of mount(8) before the mount point */
  async mount(name: string, source: readonly string[]): Promise<void> {
    mkdirSync(this.path(name), { recursive: true });
    await execute('mount', ['--no-mtab', '--make-private', ...source, this.path(name)]);
  }

  async unmount(name: string): Promise<void> {
    await unmountAll(this.path(name));
  }

  async removeOne(name: string): Promise<void> {
    await this.unmount(name);
    if (existsSync(this.path(name))) rmdirSync(this.path(name));
  }

  /** Removing a mount point also drops the copies of its mount in containers that have started since. */
  async remove(): Promise<void> {
    if (!existsSync(this.folder)) return;
    for (const name of readdirSync(this.folder)) await this.removeOne(name);
    rmdirSync(this.folder);
  }
}
