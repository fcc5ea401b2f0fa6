/**
 * Snapshots: making a directory /.snapshots/NAME puts all files there as they are now, to be read, and removing it gives
 * back what only it has. They share their data with the files (overlays.ts). Renaming one to `/` makes all files what they were then.
 */

import { INODE_COST_BYTES, MAX_HARD_LINKS, MAX_INODES } from '../../abi/file-limits.js';
import { EEXIST, EINVAL, ENOSPC, OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY, FILE_REGULAR, FILE_SYMLINK } from '../../abi/vfs-calls.js';
import type { Entry, Inode } from './inode.js';
import { blocksOf } from './inode-tree.js';
import type { VfsState } from './state.js';

export const SNAPSHOTS = '.snapshots';
/** Begins the name of one that is not whole yet: a crash leaves it, and the next start removes it. */
export const UNFINISHED = '.new-';
/**
 * All files go back to one. Until this name is there nothing has changed; then the present files go, and from the second name on, those that come
 * take their places. The next start goes on where a crash has stopped that.
 */
const RETURNING = '.back-';
const RETURNED = '.came-';
/** Not in a snapshot: they are of the present moment, or snapshots themselves. */
export const LEFT_OUT: ReadonlySet<string> = new Set([SNAPSHOTS, 'dev', 'proc', 'run']);

const directoryOf = ({ tree }: VfsState): Inode | undefined => tree.root.entries!.get(SNAPSHOTS)?.inode;

/** Names in this directory are snapshots. */
export const hasSnapshots = (vfs: VfsState, directory: Inode): boolean => directoryOf(vfs) === directory;

/** What is in this directory is of a snapshot, and cannot be changed. */
export function isFrozen(vfs: VfsState, directory: Inode): boolean {
  const snapshots = directoryOf(vfs);
  if (snapshots === undefined || directory === snapshots) return false;
  let each = directory;
  while (each.parent !== null && each.parent !== each && each.parent !== snapshots) each = each.parent;
  return each.parent === snapshots;
}

/** All files as they are now, as a directory of this name in /.snapshots. @returns OK or a negative status */
export function takeSnapshot(vfs: VfsState, name: string): number {
  if ([UNFINISHED, RETURNING, RETURNED].some((mark) => name.startsWith(mark))) return EINVAL;
  if (directoryOf(vfs)!.entries!.get(name)) return EEXIST;
  const status = copy(vfs, vfs.tree.root, name);
  if (status === OK) rename(vfs, UNFINISHED + name, name);
  return status;
}

/**
 * All files become what they are in the snapshot, which stays. Who has one of the present files open keeps it, without a name.
 * @returns OK or a negative status: then nothing has changed
 */
export function returnTo(vfs: VfsState, top: Inode, name: string): number {
  // Of two that share their data the one that was there first may be written: it becomes the files, and the copy the snapshot.
  const status = copy(vfs, top, name);
  if (status !== OK) return status;
  rename(vfs, name, RETURNING + name);
  finishReturn(vfs, name);
  return OK;
}

/** The unfinished snapshot of this name, which is complete and durable, becomes the files. */
export function replaceFilesWith(vfs: VfsState, name: string): void {
  rename(vfs, UNFINISHED + name, RETURNING + name);
  finishReturn(vfs, name);
}

function finishReturn(vfs: VfsState, name: string): void {
  const { root } = vfs.tree;
  const { entries } = directoryOf(vfs)!;
  if (entries!.get(UNFINISHED + name)) rename(vfs, UNFINISHED + name, name);
  if (entries!.get(RETURNING + name)) {
    for (const present of [...root.entries!.values()])
      if (!LEFT_OUT.has(present.name)) remove(vfs, root, present);
    rename(vfs, RETURNING + name, RETURNED + name);
  }
  const came = entries!.get(RETURNED + name)!;
  for (const each of [...came.inode.entries!.values()]) {
    const newName = each.name;
    const at = vfs.now();
    vfs.commit({
      kind: 'rename',
      parent: came.inode.number,
      name: newName,
      newParent: root.number,
      newName,
      at,
    });
  }
  remove(vfs, directoryOf(vfs)!, came);
}

function rename(vfs: VfsState, name: string, newName: string): void {
  const { number } = directoryOf(vfs)!;
  vfs.commit({ kind: 'rename', parent: number, name, newParent: number, newName, at: vfs.now() });
}

function remove(vfs: VfsState, parent: Inode, { name, inode }: Entry): void {
  if (inode.entries) emptyDirectory(vfs, inode);
  else if (inode.links > 1) vfs.commitAttributes(inode);
  vfs.commit({ kind: 'unlink', parent: parent.number, name, at: vfs.now() });
}

/** The files below a directory, as an unfinished snapshot of this name. @returns OK or a negative status */
function copy(vfs: VfsState, source: Inode, name: string): number {
  const { tree, store } = vfs;
  const snapshots = directoryOf(vfs)!;
  // What files share must be written, as nobody writes it any more.
  const status = store.flush();
  if (status !== OK) return status;
  const found = filesOf(source);
  const inodes = [...new Set(found.map(({ inode }) => inode))];
  const bytes = inodes.reduce((sum, { size }) => sum + blocksOf(size), found.length * INODE_COST_BYTES);
  if (tree.hardLinks + found.length - inodes.length > MAX_HARD_LINKS) return ENOSPC;
  if (tree.count + found.length >= MAX_INODES || tree.usedBytes + bytes > vfs.limitBytes) return ENOSPC;
  if (store.map.layouts.size > 0 && !store.map.hasRoomFor([...tree.inodes(), ...inodes])) return ENOSPC;
  const top = make(vfs, source, snapshots, UNFINISHED + name);
  const copies = new Map<Inode, Inode>([[source, top]]);
  for (const { inode, parent, name } of found) {
    const known = copies.get(inode);
    const above = copies.get(parent)!;
    if (known === undefined) copies.set(inode, make(vfs, inode, above, name));
    else vfs.commit({ kind: 'link', inode: known.number, parent: above.number, name, at: vfs.now() });
  }
  for (const [inode, copy] of copies) {
    if (inode.kind === FILE_REGULAR && inode.size > 0) {
      vfs.commitAttributes(inode);
      const content = tree.nextNumber;
      store.share(content, inode.content, inode.size);
      vfs.commit({ kind: 'share', inode: inode.number, copy: copy.number, content });
    }
    const { accessMs, accessNanos, modifiedMs, modifiedNanos, changedMs } = inode;
    Object.assign(copy, { accessMs, accessNanos, modifiedMs, modifiedNanos, changedMs });
    tree.markDirty(copy);
    vfs.commitAttributes(copy);
  }
  return OK;
}

/** Parents come before what is in them. */
function filesOf(root: Inode): { inode: Inode; parent: Inode; name: string }[] {
  const found: { inode: Inode; parent: Inode; name: string }[] = [];
  const directories = [root];
  for (const parent of directories) {
    for (const { name, inode } of parent.entries!.values()) {
      if (parent === root && LEFT_OUT.has(name)) continue;
      if (inode.entries) directories.push(inode);
      else if (inode.kind !== FILE_REGULAR && inode.kind !== FILE_SYMLINK) continue;
      found.push({ inode, parent, name });
    }
  }
  return found;
}

function make(vfs: VfsState, source: Inode, { number: parent }: Inode, name: string): Inode {
  const inode = vfs.tree.nextNumber;
  const at = vfs.now();
  const { kind: file, mode, target, uid, gid } = source;
  vfs.commit({ kind: 'make', inode, file, mode, device: 0, parent, name, target, at, uid, gid });
  return vfs.tree.get(inode)!;
}

/** Removes all that is in the directory; without recursion, whose depth a guest could choose. */
export function emptyDirectory(vfs: VfsState, top: Inode): void {
  const pending = [top];
  const emptied: { parent: Inode; name: string }[] = [];
  for (const directory of pending) {
    for (const { name, inode } of [...directory.entries!.values()]) {
      if (inode.kind === FILE_DIRECTORY) {
        pending.push(inode);
        emptied.push({ parent: directory, name });
      } else {
        if (inode.links > 1) vfs.commitAttributes(inode);
        vfs.commit({ kind: 'unlink', parent: directory.number, name, at: vfs.now() });
      }
    }
  }
  for (const { parent, name } of emptied.reverse()) {
    vfs.commit({ kind: 'unlink', parent: parent.number, name, at: vfs.now() });
  }
}

/** @returns OK; a crash leaves it whole, or unfinished as a new one, or not at all. */
export function dropSnapshot(vfs: VfsState, top: Inode, name: string): number {
  const parent = directoryOf(vfs)!.number;
  const doomed = name.startsWith(UNFINISHED) ? name : UNFINISHED + name;
  if (name !== doomed) rename(vfs, name, doomed);
  emptyDirectory(vfs, top);
  vfs.commit({ kind: 'unlink', parent, name: doomed, at: vfs.now() });
  return OK;
}

/** Removes those that a crash has left unfinished, and ends a return to one. */
export function sweepSnapshots(vfs: VfsState): void {
  for (const { name } of [...(directoryOf(vfs)?.entries?.values() ?? [])])
    for (const mark of [RETURNING, RETURNED])
      if (name.startsWith(mark)) finishReturn(vfs, name.slice(mark.length));
  for (const { name, inode } of [...(directoryOf(vfs)?.entries?.values() ?? [])])
    if (name.startsWith(UNFINISHED) && inode.entries) dropSnapshot(vfs, inode, name);
}
