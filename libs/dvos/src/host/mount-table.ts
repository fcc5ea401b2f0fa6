import { readFileSync } from 'node:fs';

export interface Mount {
  id: number;
  /** major:minor of its file system. */
  device: string;
  /** The folder of that file system that it shows. */
  root: string;
  path: string;
  /** Of its file system. */
  type: string;
}

const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));

/** Linux reports the root `/` for every mount of NFS. Only the source, such as `server:/export/home`, names the folder. */
export const realRootOf = (type: string, source: string, root: string): string =>
  (type.startsWith('nfs') && /:(\/.*)/s.exec(source)?.[1]) || root;

/** @param text of /proc/self/mountinfo (proc(5)) */
export function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const [id, , device, root, path] = line.split(' ', 5).map(unescaped);
    if (device === undefined || root === undefined || path === undefined) return [];
    const [, type = '', source = ''] = / - (\S+) (\S*)/.exec(line) ?? [];
    return [{ id: Number(id), device, root: realRootOf(type, unescaped(source), root), path, type }];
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

/** All who mount one of these share one page cache. */
export const isLocalFileSystem = (type: string): boolean =>
  /^(ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|tmpfs|overlay)$/.test(type);
