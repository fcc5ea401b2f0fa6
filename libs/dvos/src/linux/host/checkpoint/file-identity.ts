/** Tells whether a restored task has the files that it had when it was saved. CRIU reopens them by name, and checks little else. */

import { type Localizable, msg } from '@drvs/contracts';
import { z } from 'zod';
import { unlessHung } from '../../../host/pool/pool-command.js';
import { execute } from '../../../host/programs.js';
import { argumentOf, type Home, runInHome } from './home-commands.js';
import type { OpenFile } from './open-files.js';

export const FileStatus = z.object({
  device: z.string(),
  inode: z.string(),
  /** Inode numbers are used again. Zero where the file system does not record it. */
  bornAt: z.string(),
  /** Of a regular file: its size and the time of its last write. */
  version: z.string(),
  isFifo: z.boolean(),
});
export type FileStatus = z.infer<typeof FileStatus>;

export const SavedFile = FileStatus.extend({ path: z.string(), link: z.string(), isLocked: z.boolean() });
export type SavedFile = z.infer<typeof SavedFile>;

/** A path that is missing has no record. */
const STAT = String.raw`stat -L --printf '%d\0%i\0%.9W\0%s@%.9Y\0%A\0%n\0' -- 2>/dev/null`;

/** By path, following links. Only a child process blocks if the pool hangs. */
export async function statusesOf(pool: string, paths: readonly string[]): Promise<Map<string, FileStatus>> {
  const script = `xargs -0 ${STAT}; exit 0`;
  return parseStatuses(await unlessHung(pool, execute('sh', ['-c', script], { input: paths.join('\0') })));
}

/** As `statusesOf`, for a task's paths in `/home` and with its rights. */
export async function statusesInHome(
  home: Home,
  paths: readonly string[],
): Promise<Map<string, FileStatus | undefined>> {
  const statuses = parseStatuses(await runInHome(home, `${STAT} "$@"; exit 0`, paths));
  return new Map(paths.map((path) => [path, statuses.get(argumentOf(path))]));
}

function parseStatuses(output: string): Map<string, FileStatus> {
  const records = output.matchAll(/(.*?)\0(.*?)\0(.*?)\0(.*?)\0(.*?)\0(.*?)\0/gs);
  return new Map(
    [...records].map(([, device, inode, bornAt, version, mode, path]) => [
      path!,
      {
        device: device!,
        inode: inode!,
        bornAt: bornAt!,
        version: mode![0] === '-' ? version! : '',
        isFifo: mode![0] === 'p',
      },
    ]),
  );
}

/** One for each file, however many processes have it open. */
export function distinctFiles(files: readonly OpenFile[]): OpenFile[] {
  const groups = Map.groupBy(
    files,
    ({ path, inode, isDeleted, link }) => `${inode || link} ${isDeleted} ${path}`,
  );
  return [...groups.values()].map((group) => ({
    ...group[0]!,
    isLocked: group.some((file) => file.isLocked),
  }));
}

/** Copies on two disks can share an inode number, but hardly a birth time. NFS reports none, and has one copy. */
export const isSameFile = (a: SavedFile, b: SavedFile): boolean =>
  a.path === b.path && a.inode === b.inode && a.bornAt === b.bornAt;

export interface Comparison {
  /** False if the nodes number the pool's inodes differently, or the pool was copied: then contents stand for identity. */
  readonly hasSameInodes: boolean;
  /** The task has run on since, or others have: it has lost the locks that it believes to hold. */
  readonly hasLostLocks: boolean;
}

/** @returns why the task must not run with the files that it has now, if that is so */
export function differenceOf(
  saved: readonly SavedFile[],
  restored: readonly (FileStatus & { path: string })[],
  { hasSameInodes, hasLostLocks }: Comparison,
): Localizable | undefined {
  const byPath = Map.groupBy(restored, ({ path }) => path);
  const isSame = (a: FileStatus, b: FileStatus): boolean =>
    hasSameInodes
      ? a.inode === b.inode && (a.bornAt === b.bornAt || !Number(a.bornAt) || !Number(b.bornAt))
      : a.version === b.version;
  for (const file of saved) {
    const now = byPath.get(file.path)?.find((each) => isSame(file, each));
    if (now === undefined) return msg`its open file ${file.path} was replaced after it was saved`;
    if (hasLostLocks && file.isLocked && now.version !== file.version)
      return msg`${file.path} was locked when it was saved, and has been written since`;
  }
  return undefined;
}
