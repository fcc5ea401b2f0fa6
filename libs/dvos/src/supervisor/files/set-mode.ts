/** `chmod` for the file API. Each file is held by descriptor, so no link below the given path is followed. */
import type { Params } from '../../driver/methods.js';
import { type Directory, type Inode, modeOf, unless } from './directory.js';
import { type HomeFolder, Lookup } from './lookup.js';

/** Runs one step with the caller's ids. Other people's work may run between two steps. */
type Turn = <T>(work: () => Promise<T>) => Promise<T>;

const NOT_PERMITTED = ['EACCES', 'EPERM'];

/** @param release closes what a step has left open */
export async function setMode(
  home: HomeFolder,
  { path, mode, recursive }: Params<'file.setMode'>,
  turn: Turn,
  release: (held: AsyncDisposable) => void,
): Promise<{ skipped: number }> {
  let skipped = 0;
  const changeBelow = async (parent: Directory, name: string): Promise<void> => {
    const directory = await turn(() => parent.enter(name, 'as-is').catch(unless('ENOENT', 'ENOTDIR')));
    if (directory === null) return;
    try {
      const names = await turn(() => directory.names().catch(unless(...NOT_PERMITTED)));
      for (const child of names ?? []) {
        const outcome = await turn(() => changeEntry(directory, child, mode).catch(unless(...NOT_PERMITTED)));
        if (!outcome?.isChanged) skipped++;
        if (outcome?.isDirectory) await changeBelow(directory, child);
      }
    } finally {
      release(directory);
    }
  };
  const found = await turn(() => Lookup.of(home, path, 'write', { follow: true }));
  try {
    await turn(async () => {
      await using inode = await found.directory.hold(found.name);
      await inode.setMode((modeOf(inode.stats) & ~0o777) | mode);
    });
    if (recursive) await changeBelow(found.directory, found.name);
    return { skipped };
  } finally {
    release(found);
  }
}

async function changeEntry(
  directory: Directory,
  name: string,
  mode: number,
): Promise<{ isChanged: boolean; isDirectory: boolean }> {
  await using inode = await directory.hold(name).catch(unless('ENOENT'));
  // A link has no mode of its own.
  if (inode === null || inode.stats.isSymbolicLink()) return { isChanged: true, isDirectory: false };
  const isDirectory = inode.stats.isDirectory();
  // A hard link shares its mode with a file elsewhere, which the caller did not name.
  const isChanged =
    (isDirectory || inode.stats.nlink === 1n) &&
    (await inode.setMode(modeBelow(inode, mode)).catch(unless(...NOT_PERMITTED))) !== null;
  return { isChanged, isDirectory };
}

/** The group and others get the permissions that `mode` gives them, but none that the file's owner lacks. */
function modeBelow({ stats }: Inode, mode: number): number {
  const present = modeOf(stats);
  return (present & ~0o077) | (mode & (((present >> 6) & 0o7) * 0o011));
}
