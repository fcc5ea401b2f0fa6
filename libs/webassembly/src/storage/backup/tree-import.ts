/**
 * Imports an archive as an unfinished snapshot, which then replaces all files in one step. A crash before that step leaves
 * the old files, and the next start removes what was imported. All state is in the tree, so replicas replay the steps.
 */
import { type ArchiveBatch, type ArchiveEntry, type ArchiveTotals, DrvsError, msg } from '@drvs/contracts';
import { MAX_INODES, MAX_NAME_BYTES, MAX_PATH_BYTES } from '../../abi/file-limits.js';
import { OK } from '../../abi/statuses.js';
import { FILE_DIRECTORY, FILE_REGULAR, FILE_SYMLINK } from '../../abi/vfs-calls.js';
import { damagedFile } from '../vfs/damage.js';
import type { Inode } from '../vfs/inode.js';
import { LEFT_OUT, replaceFilesWith, SNAPSHOTS, sweepSnapshots, UNFINISHED } from '../vfs/snapshots.js';
import type { VfsState } from '../vfs/state.js';

export type ImportStep = { session: string } & (
  | ({ step: 'begin' } & ArchiveTotals)
  | ({ step: 'write' } & ArchiveBatch)
  | { step: 'commit' }
);

/** So that a full tree can be imported beside the system files of a new DRVM. */
const SPARE_INODES = 1_000;
const FILE_KINDS = { file: FILE_REGULAR, directory: FILE_DIRECTORY, symlink: FILE_SYMLINK } as const;

/** @throws DrvsError; the present files are unchanged then */
export function importStep(vfs: VfsState, step: ImportStep): void {
  if (step.step === 'begin') begin(vfs, step.session, step);
  else if (step.step === 'write') write(vfs, staged(vfs, step.session), step);
  else commit(vfs, step.session);
}

/** @throws DrvsError when the tree has no place for an archive */
export function requireImportable(vfs: VfsState, { files, bytes }: ArchiveTotals): void {
  const { root, count } = vfs.tree;
  if (bytes > vfs.limitBytes) {
    throw new DrvsError(
      'InsufficientResources',
      msg`the backup has ${bytes} bytes, the disk of the DRVM ${vfs.limitBytes}`,
      {
        hint: 'Give the DRVM more disk (`drvs drvm resize`), or restore it as a new one (--as NAME --disk SIZE).',
      },
    );
  }
  if (count > SPARE_INODES && count + files > MAX_INODES) {
    throw new DrvsError(
      'InsufficientResources',
      msg`the ${files} files of the backup and the ${count} present ones exceed the limit of ${MAX_INODES}`,
      { hint: 'Remove files or snapshots first, or restore it as a new DRVM (--as NAME).' },
    );
  }
  const snapshots = root.entries!.get(SNAPSHOTS)?.inode;
  if (snapshots && !snapshots.entries)
    throw new DrvsError('StateConflict', msg`/${SNAPSHOTS} is not a directory`, {
      hint: 'Rename or remove it.',
    });
}

function begin(vfs: VfsState, session: string, totals: ArchiveTotals): void {
  sweepSnapshots(vfs);
  requireImportable(vfs, totals);
  const { root } = vfs.tree;
  const snapshots = root.entries!.get(SNAPSHOTS)?.inode ?? make(vfs, root, SNAPSHOTS, FILE_DIRECTORY);
  make(vfs, snapshots, UNFINISHED + session, FILE_DIRECTORY);
}

function write(vfs: VfsState, top: Inode, { pieces, body }: ArchiveBatch): void {
  let at = 0;
  for (const { entry, offset, length } of pieces) {
    const inode = offset === 0 ? create(vfs, top, entry) : find(top, entry.path);
    const bytes = body.subarray(at, at + length);
    at += length;
    if (entry.kind !== 'file') continue;
    if (inode?.kind !== FILE_REGULAR || inode.size !== offset || bytes.length !== length)
      throw malformed(entry);
    // Only the first piece of a batch continues a file, so the batch can be repeated once the extent is back.
    if (vfs.store.prepareWrite(inode.content, offset, length, null) !== OK)
      throw damagedFile(`/${entry.path}`, 'restored');
    // Zeros stay a hole.
    if (bytes.some((byte) => byte !== 0)) requireStored(vfs.store.write(inode.content, offset, bytes));
    vfs.tree.setSize(inode, offset + length);
    vfs.tree.markDirty(inode);
  }
  // Keeps the blocking sync of the commit short, which also reports a failure.
  vfs.store.syncLater(null, false, () => {});
}

function commit(vfs: VfsState, session: string): void {
  const { mode, uid, gid, modifiedMs, modifiedNanos } = staged(vfs, session);
  requireStored(vfs.store.sync(null));
  replaceFilesWith(vfs, session);
  const { root } = vfs.tree;
  if (find(root, SNAPSHOTS)!.entries!.size === 0)
    vfs.commit({ kind: 'unlink', parent: root.number, name: SNAPSHOTS, at: vfs.now() });
  setAttributes(vfs, root, { mode, uid, gid, modifiedMs, modifiedNanos });
  requireStored(vfs.store.sync(null));
}

function create(vfs: VfsState, top: Inode, entry: ArchiveEntry): Inode {
  if (entry.path === '') return setAttributes(vfs, top, entry);
  const slash = entry.path.lastIndexOf('/');
  const name = entry.path.slice(slash + 1);
  const parent = slash < 0 ? top : find(top, entry.path.slice(0, slash));
  if (!parent?.entries || parent.entries.get(name) || !isName(name) || LEFT_OUT.has(entry.path))
    throw malformed(entry);
  const { modifiedMs, modifiedNanos } = parent;
  const inode =
    entry.kind === 'link'
      ? link(vfs, parent, name, find(top, entry.target))
      : makeEntry(vfs, parent, name, entry.kind, entry.target);
  if (inode === null) throw malformed(entry);
  Object.assign(parent, { modifiedMs, modifiedNanos });
  vfs.tree.markDirty(parent);
  return setAttributes(vfs, inode, entry);
}

function link(vfs: VfsState, parent: Inode, name: string, inode: Inode | undefined): Inode | null {
  if (inode === undefined || inode.entries) return null;
  vfs.commit({ kind: 'link', inode: inode.number, parent: parent.number, name, at: vfs.now() });
  return inode;
}

function makeEntry(
  vfs: VfsState,
  parent: Inode,
  name: string,
  kind: keyof typeof FILE_KINDS,
  target: string,
): Inode | null {
  return Buffer.byteLength(target) > MAX_PATH_BYTES
    ? null
    : make(vfs, parent, name, FILE_KINDS[kind], target);
}

function make(vfs: VfsState, { number: parent }: Inode, name: string, file: number, target = ''): Inode {
  const inode = vfs.tree.nextNumber;
  const owner = { mode: 0o755, uid: 0, gid: 0 };
  vfs.commit({ kind: 'make', inode, file, device: 0, parent, name, target, at: vfs.now(), ...owner });
  return vfs.tree.get(inode)!;
}

function setAttributes(
  vfs: VfsState,
  inode: Inode,
  {
    mode,
    uid,
    gid,
    modifiedMs,
    modifiedNanos,
  }: Pick<Inode, 'mode' | 'uid' | 'gid' | 'modifiedMs' | 'modifiedNanos'>,
): Inode {
  vfs.tree.markDirty(inode);
  return Object.assign(inode, { mode, uid, gid, modifiedMs, modifiedNanos });
}

/** Follows no symbolic link and no `..`, so an archive cannot reach the present files. */
const find = (top: Inode, path: string): Inode | undefined =>
  path.split('/').reduce<Inode | undefined>((inode, name) => inode?.entries?.get(name)?.inode, top);

const isName = (name: string): boolean =>
  !['', '.', '..'].includes(name) && !name.includes('\0') && Buffer.byteLength(name) <= MAX_NAME_BYTES;

function staged(vfs: VfsState, session: string): Inode {
  const top = find(vfs.tree.root, `${SNAPSHOTS}/${UNFINISHED}${session}`);
  if (top === undefined) throw new DrvsError('ContainerUnreachable', 'the DRVM restarted during the restore');
  return top;
}

const malformed = ({ path }: ArchiveEntry): DrvsError =>
  new DrvsError('InvalidInput', msg`the archive is malformed at /${path.slice(0, 200)}`);

function requireStored(status: number): void {
  if (status === OK) return;
  throw new DrvsError('InsufficientResources', 'the disk of the primary node is full or failing', {
    hint: 'A restore needs room on that node for the backup beside the present files.',
  });
}
