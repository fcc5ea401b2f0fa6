import {
  ARCHIVE_BATCH_BYTES,
  ARCHIVE_BATCH_PIECES,
  type ArchiveBatch,
  type ArchiveEntry,
  type ArchivePiece,
  type ArchiveTotals,
  DrvsError,
  MAX_ARCHIVE_PATH_LENGTH,
  msg,
} from '@drvs/contracts';
import { OK } from '../../abi/statuses.js';
import { FILE_REGULAR, FILE_SYMLINK } from '../../abi/vfs-calls.js';
import type { Inode } from '../vfs/inode.js';
import { PAGE_BYTES } from '../vfs/page-cache.js';
import { LEFT_OUT } from '../vfs/snapshots.js';
import type { VfsState } from '../vfs/state.js';
import { FrozenData } from './frozen-data.js';

/** What can change of an inode. Copied to a typed array: the heap of a small container has no room for a second tree. */
const FIELDS = ['content', 'size', 'mode', 'uid', 'gid', 'modifiedMs', 'modifiedNanos'] as const;

/** All files as they are when this is constructed, read batch by batch while programs go on writing. */
export class TreeExport {
  readonly totals: ArchiveTotals = { files: 0, bytes: 0 };
  /** One element per name, depth first. */
  readonly #names: string[] = [];
  readonly #parents: number[] = [];
  readonly #inodes: Inode[] = [];
  readonly #fields: Float64Array;
  /** The first name of each file that has several. */
  readonly #firstNames = new Map<Inode, number>();
  readonly #data: FrozenData;
  #index = 0;
  #offset = 0;

  /** @param folder of the host, for data that is overwritten before it is read */
  constructor(
    private readonly vfs: VfsState,
    folder: string,
  ) {
    this.#walk(vfs.tree.root);
    this.#fields = new Float64Array(this.#inodes.length * FIELDS.length);
    const sizes = new Map<number, number>();
    for (const [index, inode] of this.#inodes.entries()) {
      for (const [at, field] of FIELDS.entries()) this.#fields[index * FIELDS.length + at] = inode[field];
      this.totals.files++;
      if (inode.entries || this.#firstNames.has(inode)) continue;
      if (inode.links > 1) this.#firstNames.set(inode, index);
      if (inode.kind !== FILE_REGULAR || inode.size === 0) continue;
      sizes.set(inode.content, inode.size);
      this.totals.bytes += inode.size;
    }
    this.#data = new FrozenData(vfs.store, sizes, folder);
    vfs.exporting = this.#data;
  }

  /** Without pieces at the end. @throws DrvsError naming a file that is damaged */
  next(): ArchiveBatch {
    if (this.#data.failure !== null) {
      throw new DrvsError(
        'StateConflict',
        msg`data that changed during the backup was not saved: ${this.#data.failure}`,
        {
          hint: 'Check the free space on the primary node of the DRVM, or stop the DRVM for the backup.',
        },
      );
    }
    const pieces: ArchivePiece[] = [];
    const body = Buffer.allocUnsafe(ARCHIVE_BATCH_BYTES);
    let filled = 0;
    let room = ARCHIVE_BATCH_BYTES;
    while (this.#index < this.#inodes.length && pieces.length < ARCHIVE_BATCH_PIECES && room >= PAGE_BYTES) {
      const entry = this.#entry(this.#index);
      // Whole pages are read past the page cache, which stays the guests'.
      const length = Math.min(entry.size - this.#offset, room - (room % PAGE_BYTES));
      const offset = this.#offset;
      if (!this.#advance(entry, body.subarray(filled, filled + length))) {
        // Damage fails only the first piece of a batch, so that the call can be repeated after a repair.
        if (pieces.length > 0) break;
        throw new DrvsError(
          'StorageDamaged',
          msg`/${entry.path} is damaged on the disk, so no backup was made`,
          {
            hint: 'Replace or remove the file, or restore an earlier backup: `drvs backup list`.',
          },
        );
      }
      pieces.push({ entry, offset, length });
      filled += length;
      room -= length + entry.path.length + entry.target.length;
    }
    return { pieces, body: body.subarray(0, filled) };
  }

  close(): void {
    this.vfs.exporting = null;
    this.#data.close();
  }

  /** @returns false when the file is damaged */
  #advance({ size }: ArchiveEntry, target: Uint8Array): boolean {
    const content = this.#field(this.#index, 'content');
    if (target.length > 0 && this.#data.readFrozen(content, this.#offset, target) !== OK) return false;
    this.#offset += target.length;
    if (this.#offset < size) return true;
    this.#data.release(content);
    this.#index++;
    this.#offset = 0;
    return true;
  }

  #walk(root: Inode): void {
    const add = (name: string, parent: number, inode: Inode): number => {
      this.#names.push(name);
      this.#parents.push(parent);
      return this.#inodes.push(inode) - 1;
    };
    const stack = [{ index: add('', 0, root), rest: root.entries!.values() }];
    for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
      const next = top.rest.next();
      if (next.done) {
        stack.pop();
        continue;
      }
      const { name, inode } = next.value;
      if (top.index === 0 && LEFT_OUT.has(name)) continue;
      if (inode.entries) stack.push({ index: add(name, top.index, inode), rest: inode.entries.values() });
      else if (inode.kind === FILE_REGULAR || inode.kind === FILE_SYMLINK) add(name, top.index, inode);
    }
  }

  #entry(index: number): ArchiveEntry {
    const inode = this.#inodes[index]!;
    const first = this.#firstNames.get(inode) ?? index;
    const kind = first === index ? kindOf(inode) : 'link';
    return {
      path: this.#path(index),
      kind,
      target: kind === 'link' ? this.#path(first) : inode.target,
      size: kind === 'file' ? this.#field(index, 'size') : 0,
      mode: this.#field(index, 'mode') & 0o7777,
      uid: this.#field(index, 'uid') >>> 0,
      gid: this.#field(index, 'gid') >>> 0,
      // Guests set times freely; one that an archive cannot hold must not fail the backup.
      modifiedMs: clamp(this.#field(index, 'modifiedMs'), Number.MAX_SAFE_INTEGER),
      modifiedNanos: clamp(this.#field(index, 'modifiedNanos'), 999_999),
    };
  }

  #field(index: number, field: (typeof FIELDS)[number]): number {
    return this.#fields[index * FIELDS.length + FIELDS.indexOf(field)]!;
  }

  #path(index: number): string {
    let path = this.#names[index]!;
    for (let at = this.#parents[index]!; at !== 0; at = this.#parents[at]!)
      path = `${this.#names[at]}/${path}`;
    if (path.length <= MAX_ARCHIVE_PATH_LENGTH) return path;
    throw new DrvsError(
      'InvalidInput',
      msg`/${path.slice(0, 200)}… is longer than ${MAX_ARCHIVE_PATH_LENGTH} characters`,
      {
        hint: 'Move or remove that directory; a backup cannot hold such a path.',
      },
    );
  }
}

const kindOf = ({ entries, kind }: Inode): ArchiveEntry['kind'] =>
  entries ? 'directory' : kind === FILE_SYMLINK ? 'symlink' : 'file';

const clamp = (value: number, max: number): number => Math.min(Math.max(Math.floor(value) || 0, 0), max);
