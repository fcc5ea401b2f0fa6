import { DrvsError, msg } from '@drvs/contracts';
import type { Inode } from './inode.js';
import { SNAPSHOTS } from './snapshots.js';

/** EIO, for users outside the DRVM. */
export const damagedFile = (path: string, done: string): DrvsError =>
  new DrvsError(
    'StorageDamaged',
    msg`${path} could not be ${done}: it is damaged on disk, or the disk fails (EIO)`,
    {
      hint: 'Restore it from a backup (`drvs backup list`), or remove it. `fsck` in a console lists all damaged files.',
      details: { path },
    },
  );

/** A path of the first file that fits; one in a snapshot only if there is no other. */
export function findPath(root: Inode, fits: (file: Inode) => boolean): string | null {
  const directories: [string, Inode][] = [['', root]];
  let inSnapshot: string | null = null;
  for (const [path, directory] of directories) {
    for (const { name, inode } of directory.entries!.values()) {
      if (inode.entries) directories.push([`${path}/${name}`, inode]);
      if (inode.entries || !fits(inode)) continue;
      if (!path.startsWith(`/${SNAPSHOTS}/`)) return `${path}/${name}`;
      inSnapshot ??= `${path}/${name}`;
    }
  }
  return inSnapshot;
}
