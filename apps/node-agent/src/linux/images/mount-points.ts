/** What a task's mounts need in a root. The image is the user's, so no link in it is followed. */
import { chmod, lstat, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removeFolder } from './child.js';

const FOLDERS = ['proc', 'dev', 'tmp', 'home', '.drvs', '.drvs/bin', '.drvs/link', 'etc', 'etc/drvs'];
const FILES = ['etc/hosts', 'etc/passwd', 'etc/group', 'etc/resolv.conf'];

export async function addMountPoints(root: string): Promise<void> {
  for (const name of FOLDERS) {
    const path = join(root, name);
    if ((await lstat(path).catch(() => null))?.isDirectory()) continue;
    await rm(path, { force: true });
    await mkdir(path);
    await chmod(path, 0o755);
  }
  for (const name of FILES) {
    const path = join(root, name);
    if ((await lstat(path).catch(() => null))?.isFile()) continue;
    await removeFolder(path);
    await writeFile(path, '', { flag: 'wx' });
    await chmod(path, 0o644);
  }
}
