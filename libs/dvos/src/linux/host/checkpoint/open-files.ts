/** The files that processes hold, from /proc. Reading it touches no file system of theirs, so a hung pool cannot block it. */

import { constants } from 'node:fs';
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { FIRST_SITE_UID, LINUX_UIDS_PER_DRVM } from '@drvs/contracts';
import { ContainerViews } from '../containers/container-mounts.js';
import { HOME } from './shared-files.js';

const DELETED = ' (deleted)';
/** NFS keeps a deleted file under such a name until it is closed. */
const SILLY_NAME = /\/\.nfs[0-9a-f]{24}$/;
const ACCESS_MODE = 3;
/** O_TMPFILE without its O_DIRECTORY. */
const UNNAMED_FILE = 0o20000000;
/** Each task has its own, and they move with it. */
const PRIVATE = /^\/(tmp(\/|$)|dev\/shm(\/|$)|memfd:)/;
/** Unlike a tmpfs, a scratch disk does not travel in memory. */
export const TMPFS_MAGIC = 0x0102_1994;

export interface OpenFile {
  /** As the task sees it, also if a container has it under another path. */
  readonly path: string;
  /** The link in /proc that leads to it. */
  readonly link: string;
  /** Empty for a working directory. */
  readonly inode: string;
  /** It no longer has that name. */
  readonly isDeleted: boolean;
  /** By a descriptor or a shared mapping. */
  readonly isWritable: boolean;
  /** Memory that other processes may share through the file. */
  readonly isSharedMapping?: boolean;
  /** Only a descriptor has this. */
  readonly isLocked?: boolean;
  readonly hasLease?: boolean;
  readonly isReadWrite?: boolean;
  /** It was made with O_TMPFILE, and its program may give it a name later. */
  readonly mayBeLinked?: boolean;
  /** Where a directory is being read. */
  readonly directoryOffset?: string;
}

type InTask = (path: string, mountId?: number) => string;

/** Descriptors with a path, working directories, and the mappings in `/home` and `folders`. Processes may end meanwhile. */
export async function openFilesOf(
  pids: readonly number[],
  folders: readonly string[] = [],
): Promise<OpenFile[]> {
  const files: OpenFile[] = [];
  const views = new ContainerViews();
  for (const pid of pids) {
    const folder = `/proc/${pid}`;
    const inTask: InTask = (path, mountId) => views.pathOf(pid, path, mountId);
    const descriptors = (await readdir(`${folder}/fd`).catch(() => [])).map((fd) =>
      descriptor(folder, fd, inTask),
    );
    const others = [
      linked(`${folder}/cwd`, { inode: '', isWritable: false }, inTask),
      ...(await mappings(folder, ['/home', ...folders], inTask)),
    ];
    for (const file of await Promise.all([...descriptors, ...others])) if (file !== null) files.push(file);
  }
  return files;
}

export const isPrivate = (path: string): boolean => PRIVATE.test(path);

export const isKernelFile = (path: string): boolean =>
  /^\/(proc|sys|dev)(\/|$)/.test(path) && !isPrivate(path);

/** @param target of a link in /proc */
export const isDeletedTarget = (target: string): boolean =>
  target.endsWith(DELETED) || SILLY_NAME.test(target);

/** Whether it holds a lock that another task may be waiting for. */
export const holdsSharedLock = (files: readonly OpenFile[]): boolean =>
  files.some(({ path, isLocked }) => isLocked && !isPrivate(path));

export const isInHome = ({ path }: { path: string }): boolean => path.startsWith(HOME);

export const isInAny = (folders: readonly string[], path: string): boolean =>
  folders.some((folder) => path.startsWith(`${folder}/`));

export const processesOfHost = async (except: readonly number[]): Promise<number[]> =>
  (await readdir('/proc')).map(Number).filter((pid) => pid > 0 && !except.includes(pid));

/** The processes on this host of all accounts of a DRVM, but for `except`. @param uid any of its host uids */
export async function processesOfUser(uid: number, except: readonly number[]): Promise<number[]> {
  const pids = await processesOfHost(except);
  const owners = await Promise.all(pids.map((pid) => stat(`/proc/${pid}`).catch(() => null)));
  const rangeOf = (id = 0): number => Math.floor(id / LINUX_UIDS_PER_DRVM);
  // A process of one of the site's accounts has that uid, and only its namespace's root is the DRVM's.
  const rootOf = async (pid: number): Promise<number> =>
    Number((await readFile(`/proc/${pid}/uid_map`, 'utf8').catch(() => '')).trim().split(/\s+/)[1]);
  const ids = await Promise.all(
    owners.map((owner, at) =>
      owner && owner.uid >= FIRST_SITE_UID && rangeOf(owner.uid) !== rangeOf(uid)
        ? rootOf(pids[at]!)
        : owner?.uid,
    ),
  );
  return pids.filter((_, at) => rangeOf(ids[at]) === rangeOf(uid));
}

async function linked(
  link: string,
  facts: Omit<OpenFile, 'path' | 'link' | 'isDeleted'>,
  inTask: InTask = (path) => path,
): Promise<OpenFile | null> {
  const target = await readlink(link).catch(() => '');
  if (!target.startsWith('/')) return null;
  const path = target.endsWith(DELETED) ? target.slice(0, -DELETED.length) : target;
  return { ...facts, link, path: inTask(path), isDeleted: isDeletedTarget(target) };
}

/** O_DIRECTORY is optional, and a restore drops it. Unlike `stat`, this lookup sends nothing to a file server that may hang. */
async function isDirectory(link: string, flags: number): Promise<boolean> {
  if ((flags & ACCESS_MODE) !== constants.O_RDONLY) return false;
  if (flags & constants.O_DIRECTORY) return true;
  return (await readlink(`${link}/`).catch(({ code }: NodeJS.ErrnoException) => code)) === 'EINVAL';
}

async function descriptor(folder: string, fd: string, inTask: InTask): Promise<OpenFile | null> {
  const file = await linked(`${folder}/fd/${fd}`, { inode: '', isWritable: false });
  if (file === null) return null;
  const info = await readFile(`${folder}/fdinfo/${fd}`, 'utf8').catch(() => '');
  const field = (name: string): string | undefined => new RegExp(`^${name}:\\s*(\\S+)`, 'm').exec(info)?.[1];
  const flags = Number.parseInt(field('flags') ?? '0', 8);
  return {
    ...file,
    path: inTask(file.path, Number(field('mnt_id'))),
    inode: field('ino') ?? '',
    isWritable: (flags & ACCESS_MODE) !== constants.O_RDONLY,
    isReadWrite: (flags & ACCESS_MODE) === constants.O_RDWR,
    // /proc does not show O_EXCL, which forbids a link. Python's TemporaryFile passes O_NOFOLLOW with it.
    mayBeLinked: (flags & (UNNAMED_FILE | constants.O_NOFOLLOW)) === UNNAMED_FILE,
    isLocked: field('lock') !== undefined,
    hasLease: /^lock:.* LEASE /m.test(info),
    directoryOffset: (await isDirectory(file.link, flags)) ? field('pos') : undefined,
  };
}

/** One of each file's private mappings, and of its shared ones. */
async function mappings(
  folder: string,
  within: readonly string[],
  inTask: InTask,
): Promise<Promise<OpenFile | null>[]> {
  const maps = await readFile(`${folder}/maps`, 'utf8').catch(() => '');
  const lines = maps.matchAll(/^0*(\w+)-0*(\w+) .(.).(.) \S+ \S+ (\d+) +(\/.*)$/gm);
  const distinct = new Map(
    [...lines]
      .filter((line) => isInAny(within, inTask(line[6]!)))
      .map((line) => [`${line[4] === 's' && line[3]} ${line[5]} ${line[6]}`, line]),
  );
  return [...distinct.values()].map(([, start, end, write, kind, inode]) =>
    linked(
      `${folder}/map_files/${start}-${end}`,
      {
        inode: inode!,
        isSharedMapping: kind === 's',
        isWritable: kind === 's' && write === 'w',
      },
      inTask,
    ),
  );
}
