/** Scripts: executable text whose first line names the program that reads it, as in `#!/bin/sh -e`. */

import { OK } from '../../abi/statuses.js';
import { FILE_REGULAR } from '../../abi/vfs-calls.js';
import type { Descriptor, ProcessFiles } from './filedes.js';
import type { Inode } from './inode.js';
import type { VfsState } from './state.js';

/** Linux's bound for the first line. */
const MAX_LINE_BYTES = 256;
const MARK = 0x2123; // "#!", little-endian
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** The interpreter and at most one argument for it, in which blanks may be, as on Linux; null: it is no script. */
export function scriptLine(vfs: VfsState, inode: Inode): readonly [string, ...string[]] | null {
  if (inode.kind !== FILE_REGULAR || inode.size < 3) return null;
  const mark = new Uint8Array(2);
  if (vfs.storeOf(inode).read(inode.content, 0, mark) !== OK || (mark[0]! | (mark[1]! << 8)) !== MARK)
    return null;
  const bytes = new Uint8Array(Math.min(MAX_LINE_BYTES, inode.size));
  if (vfs.storeOf(inode).read(inode.content, 0, bytes) !== OK) return null;
  const [line = ''] = decoder.decode(bytes).slice(2).split('\n', 1);
  const [, interpreter, argument] = /^\s*(\S+)\s*(.*?)\s*$/.exec(line) ?? [];
  if (interpreter === undefined) return null;
  return argument ? [interpreter, argument] : [interpreter];
}

/** The directory, by its descriptor, through which the process sees an absolute path, and the way from there. */
export function placeOf(process: ProcessFiles, path: string): { fd: number; rest: string } | null {
  let best: { fd: number; rest: string; length: number } | null = null;
  for (const { fd, name } of namedDirectories(process)) {
    const prefix = name.endsWith('/') ? name : `${name}/`;
    if (!path.startsWith(prefix) || prefix.length <= (best?.length ?? 0)) continue;
    best = { fd, rest: path.slice(prefix.length), length: prefix.length };
  }
  return best;
}

/** The path by which the process, and a child that has its directories, finds what is at `path` below a descriptor. */
export function nameOf(process: ProcessFiles, directory: number, path: string): string {
  const names = [path];
  const named = new Map(
    [...namedDirectories(process)].map(({ descriptor, name }) => [descriptor.filp.inode, name]),
  );
  const { filp, preopenName } = process.find(directory, 0) as Descriptor;
  let name = preopenName === null ? undefined : decoder.decode(preopenName);
  for (let inode = filp.inode; name === undefined;) {
    name = named.get(inode);
    const { parent } = inode;
    if (name !== undefined || parent === null || parent === inode) break;
    for (const entry of parent.entries!.values()) if (entry.inode === inode) names.unshift(entry.name);
    inode = parent;
  }
  if (name !== undefined) names.unshift(name.replace(/\/$/, ''));
  return names.join('/');
}

function* namedDirectories(
  process: ProcessFiles,
): Generator<{ fd: number; name: string; descriptor: Descriptor }> {
  for (const fd of process.numbers()) {
    const descriptor = process.find(fd, 0) as Descriptor;
    if (descriptor.preopenName !== null)
      yield { fd, name: decoder.decode(descriptor.preopenName), descriptor };
  }
}
