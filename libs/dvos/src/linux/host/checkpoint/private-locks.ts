/** Finds out whether only a task's owner could take its file locks. Any doubt counts against that. */
import { dirname } from 'node:path';
import { homeOf, type TaskAccount } from '@drvs/contracts';
import { type Home, hostIdsOf, runInHome } from './home-commands.js';
import { isInAny, isInHome, isPrivate, type OpenFile, openFilesOf } from './open-files.js';

/** Prints a line for each path. A folder comes before its entries, so that an NFS client looks those up again. */
const STATUS = `stat --cached=never --printf '%i %u %h %A\\n' -- "$@" 2>/dev/null; exit 0`;

/** From the folder in `/home` down to `path` itself. */
const chainTo = (path: string): string[] => (path === '/home' ? [] : [...chainTo(dirname(path)), path]);

/** @returns the inodes of the locked files, or null if another account could open one of them */
export async function privateLocksOf(home: Home, pids: readonly number[]): Promise<string[] | null> {
  const locked = (await openFilesOf(pids)).filter(({ isLocked, path }) => isLocked && !isPrivate(path));
  if (home.account === undefined || !locked.every(isInHome)) return null;
  return (await areClosedToOthers(home, locked)) ? [...new Set(locked.map(({ inode }) => inode))] : null;
}

/** Each file must be closed to others by its own mode, or have its only name in a home that is. */
export async function areClosedToOthers(
  home: Home,
  files: readonly Pick<OpenFile, 'path' | 'inode'>[],
): Promise<boolean> {
  const paths = [...new Set(files.flatMap(({ path }) => chainTo(path)))];
  const lines = (await runInHome(home, STATUS, paths)).split('\n').slice(0, -1);
  if (lines.length !== paths.length) return false;
  const statuses = new Map(paths.map((path, at) => [path, statusOf(lines[at]!, hostIdsOf(home).uid)]));
  return files.every(({ path, inode }) => {
    const folders = chainTo(dirname(path)).map((folder) => statuses.get(folder)!);
    const file = statuses.get(path)!;
    if (file.inode !== inode || !folders.every(({ isFolder }) => isFolder)) return false;
    return (
      file.isClosed || (file.hasOneName && isInAny([homeOf(home.account)], path) && folders[0]!.isClosed)
    );
  });
}

function statusOf(
  line: string,
  ownUid: number,
): { inode: string; isFolder: boolean; hasOneName: boolean; isClosed: boolean } {
  const [inode = '', uid, links, mode = ''] = line.split(' ');
  const isFolder = mode.startsWith('d');
  // With an ACL, the group's bits are the most that any entry grants.
  const isClosed = Number(uid) === ownUid && /^.{4}--[-S]--[-T]$/.test(mode);
  return { inode, isFolder, hasOneName: isFolder || links === '1', isClosed };
}

/** Whether one of the processes has such an inode or anything in that home open. Permissions do not revoke what is open. */
export async function hasSharer(
  pids: readonly number[],
  account: TaskAccount,
  inodes: readonly string[],
): Promise<boolean> {
  const locked = new Set(inodes);
  return (await openFilesOf(pids))
    .filter(isInHome)
    .some(({ path, inode }) => locked.has(inode) || isInAny([homeOf(account)], `${path}/`));
}
