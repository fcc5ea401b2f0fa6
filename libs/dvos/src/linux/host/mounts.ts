import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../host/programs.js';

export interface Mount {
  id: number;
  /** major:minor of its file system. */
  device: string;
  path: string;
  /** Of its file system. */
  type: string;
}

/** @param text of /proc/self/mountinfo (proc(5)) */
export function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const [id, , device, , escaped] = line.split(' ');
    if (device === undefined || escaped === undefined) return [];
    const path = escaped.replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    return [{ id: Number(id), device, path, type: / - (\S+)/.exec(line)?.[1] ?? '' }];
  });
}

/** Touches no mounted file system, so a hung one cannot block it. */
export const hostMounts = (): Mount[] => parseMounts(readFileSync('/proc/self/mountinfo', 'utf8'));

/** The mount that holds a path without symbolic links. */
export function mountOf(mounts: readonly Mount[], path: string): Mount | undefined {
  return mounts
    .filter((mount) => mount.path === '/' || `${path}/`.startsWith(`${mount.path}/`))
    .toSorted((a, b) => a.path.length - b.path.length)
    .at(-1);
}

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

  /** Removing a mount point also drops the copies of its mount in containers that have started since. */
  async remove(): Promise<void> {
    if (!existsSync(this.folder)) return;
    for (const name of readdirSync(this.folder)) {
      await this.unmount(name);
      rmdirSync(this.path(name));
    }
    rmdirSync(this.folder);
  }
}
