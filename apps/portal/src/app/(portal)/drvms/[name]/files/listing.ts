import type { FilesQuery } from '@/gen/graphql';
import { byName } from '@/parts/by-name';
import { nameOf } from './paths';

export type Entry = FilesQuery['files'][number];

/** DRVS keeps its own files there. */
const INTERNAL = /^\/home\/\.drvs(-[^/]*)?$/;

/** The entries to show, folders first. */
export const shownEntries = (entries: readonly Entry[]): Entry[] =>
  entries
    .filter(({ path }) => !INTERNAL.test(path))
    .sort(
      (a, b) =>
        Number(b.kind === 'directory') - Number(a.kind === 'directory') ||
        byName(nameOf(a.path), nameOf(b.path)),
    );

/** `rwxr-xr-x`, as `ls -l` writes it. */
export const permissionsOf = (mode: number): string =>
  [...'rwxrwxrwx'].map((letter, at) => (mode & (0o400 >> at) ? letter : '-')).join('');

export const octalOf = (mode: number): string => (mode & 0o777).toString(8).padStart(3, '0');
