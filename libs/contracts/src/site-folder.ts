import { z } from 'zod';

export const MAX_SITE_FOLDERS = 32;
/** A task has its own, or they hold the node's secrets and sockets. */
const RESERVED =
  '.drvs bin boot dev etc home lib lib32 lib64 libx32 proc root run sbin sys tmp usr var'.split(' ');

const WRITABLE = ':rw';

export const siteFolderOf = (path: string, isWritable: boolean): string =>
  isWritable ? path + WRITABLE : path;
export const isWritableFolder = (folder: string): boolean => folder.endsWith(WRITABLE);
export const siteFolderPath = (folder: string): string =>
  isWritableFolder(folder) ? folder.slice(0, -WRITABLE.length) : folder;
export const writablePathsOf = (folders: readonly string[]): string[] =>
  folders.filter(isWritableFolder).map(siteFolderPath);

/** A folder of the nodes that tasks see at the same path: `PATH`, or `PATH:rw` if they may write it. */
export const SiteFolder = z
  .string()
  .max(255)
  .refine(
    (folder) => /^(\/(?!\.\.?(\/|$))[^/:\p{Cc}]+)+$/u.test(siteFolderPath(folder)),
    'write an absolute path without `.`, `..` or a colon, such as /opt/software',
  )
  .refine(
    (folder) => !RESERVED.includes(siteFolderPath(folder).split('/')[1] ?? ''),
    'this path belongs to the system; mount the folder elsewhere on the nodes, such as below /opt or /srv',
  );
