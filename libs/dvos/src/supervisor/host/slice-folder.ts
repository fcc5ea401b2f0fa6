import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import { execute } from '../../host/programs.js';

/**
 * What exists of a slice while its supervisor runs. Nothing here outlives a boot.
 *
 *     /run/drvs/<agent's scope>/<drvm>/
 *         opened.json     the supervisor's incarnation and the pool folder; written last
 *         root/           the generated part of the tasks' root
 *         gpu-<hash>/     a layer on it, for the files of GPU drivers
 *         mounts/         the sources of the tasks' mounts (mounts.ts)
 *         tasks/<pid>/    OCI bundles
 *         runc/           runc's state
 *         network/        the private network's state
 *         hosts           /etc/hosts
 *         meminfo, …      the slice's size as tasks see it (share-view.ts)
 *         files           the socket of the file server for personal accounts
 *         link/<pid>/     sockets of the supervisor
 *         settings/       /etc/drvs, written by the supervisor
 *
 * The agent reads nothing in the last two, and the supervisor can replace neither folder.
 */
export function sliceFolder(path: string) {
  const inside = (name: string) => join(path, name);
  return {
    path,
    opened: inside('opened.json'),
    root: inside('root'),
    mounts: inside('mounts'),
    tasks: inside('tasks'),
    runc: inside('runc'),
    network: inside('network'),
    hosts: inside('hosts'),
    files: inside('files'),
    link: inside('link'),
    settings: inside('settings'),
  };
}
export type SliceFolder = ReturnType<typeof sliceFolder>;

/** With exactly this mode, whatever the umask. Its parent must be root's alone. */
export function makeFolder(path: string, mode: number, uid = 0, gid = uid): void {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  chownSync(path, uid, gid);
  chmodSync(path, mode);
}

/**
 * Makes root the owner of a folder that the supervisor may have created. Its parent is sticky, so from then on the
 * supervisor cannot swap it for a link that would lead a mount to the host.
 */
export function takeOverFolder(path: string, gid: number): void {
  let fd: number | undefined;
  try {
    if (!lstatSync(path, { throwIfNoEntry: false })) mkdirSync(path);
    fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    fchownSync(fd, 0, gid);
    fchmodSync(fd, 0o775);
    const [opened, named] = [fstatSync(fd), lstatSync(path)];
    if (opened.ino !== named.ino || opened.dev !== named.dev) throw new Error('it was replaced');
  } catch (error) {
    throw new DrvsError('InvalidInput', msg`${path} is not a usable folder: ${(error as Error).message}`);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** An agent that crashes leaves the file complete or absent. Nothing here outlives a boot, so it is not flushed. */
export function replaceJson(path: string, value: unknown): void {
  writeFileSync(`${path}.part`, JSON.stringify(value), { mode: 0o600 });
  renameSync(`${path}.part`, path);
}

/** Unlike node:fs, rm(1) cannot be led outside by a folder that is swapped for a link meanwhile. */
export async function removeUntrusted(path: string): Promise<void> {
  if (existsSync(path)) await execute('rm', ['-rf', '--one-file-system', '--', path]);
}
