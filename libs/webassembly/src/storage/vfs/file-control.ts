import { DrvsError, type FileStat, msg, type TreeEntry } from '@drvs/contracts';
import { ENOSPC, OK } from '../../abi/statuses.js';
import {
  FILE_BLOCK_DEVICE,
  FILE_CHARACTER_DEVICE,
  FILE_DIRECTORY,
  FILE_REGULAR,
  FILE_SYMLINK,
} from '../../abi/vfs-calls.js';
import { type ImportStep, importStep } from '../backup/tree-import.js';
import { AbsolutePaths, inHostFolder, isDirectory, notFound } from './absolute-paths.js';
import { ImportedInode } from './host-folders.js';
import type { Inode } from './inode.js';
import { move, removeDirectory, removeFile, resize } from './link.js';
import { FOLLOW, KEEP_LAST } from './path.js';
import { isVirtual } from './procfs.js';
import { MAX_SCRIPT_DEPTH, type ProgramFile, programIn, scriptOf } from './program-file.js';
import { isPosition, readContent, writeAt } from './read-write.js';
import { scriptLine } from './script.js';
import { emptyDirectory, hasSnapshots, takeSnapshot } from './snapshots.js';
import type { VfsState } from './state.js';

const MAX_READ_FILE_BYTES = 1_048_576;
const MODE_MASK = 0o7777;

/** File operations by absolute path, for the DRVM's administration. Failures throw DrvsError. */
export class FileControl {
  protected readonly paths: AbsolutePaths;

  constructor(protected readonly vfs: VfsState) {
    this.paths = new AbsolutePaths(vfs);
  }

  /** Returns a copy of at most MAX_READ_FILE_BYTES. */
  readFile(
    path: string,
    offset = 0,
    length = MAX_READ_FILE_BYTES,
  ): { bytes: Uint8Array; size: number; eof: boolean } {
    const inode = this.paths.regular(path);
    if (!isPosition(offset) || !isPosition(length)) throw invalidRange(path, offset, length);
    const bytes = new Uint8Array(Math.max(0, Math.min(length, MAX_READ_FILE_BYTES, inode.size - offset)));
    this.paths.check(readContent(this.vfs, inode, offset, bytes), path, 'read');
    return { bytes, size: inode.size, eof: offset + bytes.length >= inode.size };
  }

  /** Differs after the file was written or replaced. */
  versionOf(path: string): string {
    const { number, content, size, modifiedMs, changedMs } = this.paths.regular(path);
    return [number, content, size, modifiedMs, changedMs].join();
  }

  /** @throws NotFound, InvalidInput, PayloadTooLarge */
  program(path: string, depth = 0): ProgramFile {
    const inode = this.paths.regular(path);
    const line = scriptLine(this.vfs, inode);
    if (line === null) return programIn(this.vfs, inode, path);
    if (depth === MAX_SCRIPT_DEPTH) {
      throw new DrvsError('InvalidInput', msg`${path}: too many levels of script interpreters`);
    }
    try {
      return scriptOf(this.program(line[0], depth + 1), line, path);
    } catch (error) {
      if (!(error instanceof DrvsError && error.code === 'NotFound')) throw error;
      throw new DrvsError(
        'NotFound',
        msg`${path} needs the interpreter ${line[0]}, which does not exist in the DRVM`,
      );
    }
  }

  /** @throws PayloadTooLarge beyond `maxBytes` */
  readWhole(path: string, maxBytes: number): Uint8Array {
    const inode = this.paths.regular(path);
    if (inode.size > maxBytes) {
      throw new DrvsError(
        'PayloadTooLarge',
        msg`${path} has ${inode.size} bytes; the limit here is ${maxBytes}`,
      );
    }
    const bytes = new Uint8Array(inode.size);
    this.paths.check(this.vfs.storeOf(inode).read(inode.content, 0, bytes), path, 'read');
    return bytes;
  }

  /** Creates the file if necessary. After an error, some of the bytes may have been written. */
  writeFile(
    path: string,
    bytes: Uint8Array,
    options: {
      offset?: number;
      truncate?: boolean;
      parents?: boolean;
      mode?: number;
      mustExist?: boolean;
    } = {},
  ): { size: number } {
    const { offset = 0, truncate = false, parents = false, mode = 0o644 } = options;
    if (!isPosition(offset)) throw invalidRange(path, offset, bytes.length);
    let inode = this.paths.findToChange(path, FOLLOW, parents);
    if (!inode && options.mustExist) throw notFound(path);
    if (!inode && this.vfs.lookup.mustBeDirectory) throw isDirectory(path);
    if (!inode) inode = this.paths.made(this.vfs.make(FILE_REGULAR, mode & MODE_MASK), path);
    if (inode.entries) throw isDirectory(path);
    if (inode.kind === FILE_CHARACTER_DEVICE || inode.kind === FILE_BLOCK_DEVICE) {
      throw new DrvsError('InvalidInput', msg`${path} is a device, not a file`);
    }
    if (truncate) this.paths.check(resize(this.vfs, inode, 0), path, 'emptied');
    const count = writeAt(this.vfs, inode, offset, bytes, false);
    this.paths.check(count < 0 ? count : count < bytes.length ? ENOSPC : OK, path, 'written');
    return { size: inode.size };
  }

  /** Follows links; describes a dangling link itself. */
  stat(path: string): FileStat {
    const inode = this.paths.find(path, FOLLOW) ?? this.paths.find(path, 0);
    if (!inode) throw notFound(path);
    return describe(path, inode);
  }

  /** A directory's entries, sorted, or the file itself. Links among the entries are not followed. */
  list(path: string): FileStat[] {
    const inode = this.paths.existing(path);
    if (inode instanceof ImportedInode) throw inHostFolder(path);
    if (!inode.entries) return [describe(path, inode)];
    const prefix = path.replace(/\/+$/, '');
    return [...inode.entries.values()]
      .map((entry) => describe(`${prefix}/${entry.name}`, entry.inode))
      .sort((a, b) => (a.path < b.path ? -1 : 1));
  }

  /** As lstat(2); null when the directory has no such name. */
  entry(path: string): Omit<TreeEntry, 'path' | 'inline'> | null {
    const inode = this.paths.find(path, KEEP_LAST);
    if (!inode) return null;
    const kind = KIND_NAMES[inode.kind] ?? 'device';
    return {
      kind: kind === 'device' || isVirtual(inode) ? 'special' : kind,
      mode: inode.mode & MODE_MASK,
      modifiedMs: inode.modifiedMs + inode.modifiedNanos / 1e6,
      size: kind === 'file' ? inode.size : 0,
      target: inode.target || undefined,
    };
  }

  names(path: string): string[] {
    const inode = this.paths.directory(path);
    if (inode instanceof ImportedInode) throw inHostFolder(path);
    return Array.from(inode.entries!.values(), ({ name }) => name);
  }

  /** Does not follow a link. The time is kept to the microsecond. */
  setAttributes(path: string, mode: number, modifiedMs: number): void {
    const inode = this.paths.findToChange(path, KEEP_LAST);
    if (!inode) throw notFound(path);
    inode.mode = mode & MODE_MASK;
    inode.modifiedMs = Math.floor(modifiedMs);
    inode.modifiedNanos = Math.min(999, Math.round((modifiedMs % 1) * 1000)) * 1000;
    inode.changedMs = this.vfs.now();
    this.vfs.tree.markDirty(inode);
  }

  /** With `parents`, as `mkdir -p`. */
  makeDirectory(path: string, parents = false): void {
    const inode = this.paths.findToChange(path, FOLLOW, parents);
    if (inode) {
      if (parents && inode.entries) return;
      throw new DrvsError('AlreadyExists', msg`${path} exists`);
    }
    const { parent, name } = this.vfs.lookup;
    if (hasSnapshots(this.vfs, parent)) this.paths.check(takeSnapshot(this.vfs, name), path, 'made');
    else this.paths.made(this.vfs.make(FILE_DIRECTORY, 0o755), path);
  }

  link(target: string, path: string): void {
    if (this.paths.find(path, KEEP_LAST)) throw new DrvsError('AlreadyExists', msg`${path} exists`);
    this.paths.made(this.vfs.make(FILE_SYMLINK, 0o777, 0, target), path);
  }

  chmod(path: string, mode: number): void {
    const inode = this.paths.findToChange(path, FOLLOW);
    if (!inode) throw notFound(path);
    inode.mode = mode & MODE_MASK;
    inode.changedMs = this.vfs.now();
    this.vfs.tree.markDirty(inode);
  }

  /** Atomic; a file or an empty directory of the new name is replaced. */
  rename(from: string, to: string): void {
    this.paths.findToChange(from, KEEP_LAST);
    const { inode, parent, name } = this.vfs.lookup;
    if (!inode) throw notFound(from);
    this.paths.findToChange(to, KEEP_LAST);
    this.paths.check(move(this.vfs, inode, parent, name), `${from} → ${to}`, 'renamed');
  }

  /** As `rename`, but keeps the replaced file's owner and, if asked, its mode. */
  replace(from: string, to: string, keepsMode = false): void {
    const [old, next] = [to, from].map((path) => this.paths.findToChange(path, KEEP_LAST));
    if (old?.kind === FILE_REGULAR && next?.kind === FILE_REGULAR) {
      next.uid = old.uid;
      next.gid = old.gid;
      if (keepsMode) next.mode = old.mode;
      this.vfs.tree.markDirty(next);
    }
    this.rename(from, to);
  }

  /** Programs that have the files open keep them. */
  remove(path: string, recursive = false): void {
    this.paths.findToChange(path, KEEP_LAST);
    const { inode, name } = this.vfs.lookup;
    if (!inode) throw notFound(path);
    if (name === '') throw new DrvsError('InvalidInput', msg`${path} cannot be removed: give a name`);
    if (!inode.entries) {
      this.paths.check(removeFile(this.vfs), path, 'removed');
      return;
    }
    if (inode.entries.size > 0 && !recursive) {
      throw new DrvsError('StateConflict', msg`${path} is a directory that is not empty`, {
        hint: 'Use recursive removal to remove its contents.',
      });
    }
    if (!hasSnapshots(this.vfs, this.vfs.lookup.parent)) emptyDirectory(this.vfs, inode);
    this.paths.findToChange(path, KEEP_LAST);
    this.paths.check(removeDirectory(this.vfs), path, 'removed');
  }

  importArchive(step: ImportStep): void {
    importStep(this.vfs, step);
  }
}

function describe(path: string, inode: Inode): FileStat {
  return {
    path,
    kind: KIND_NAMES[inode.kind]!,
    size: inode.size,
    mode: inode.mode,
    modifiedAt: new Date(inode.modifiedMs).toISOString(),
    ...(inode.kind === FILE_SYMLINK ? { target: inode.target } : {}),
  };
}

const KIND_NAMES: Readonly<Record<number, FileStat['kind']>> = {
  [FILE_REGULAR]: 'file',
  [FILE_DIRECTORY]: 'directory',
  [FILE_SYMLINK]: 'symlink',
  [FILE_CHARACTER_DEVICE]: 'device',
  [FILE_BLOCK_DEVICE]: 'device',
};

function invalidRange(path: string, offset: number, length: number): DrvsError {
  return new DrvsError(
    'InvalidInput',
    msg`${path}: offset ${offset} and length ${length} must be whole numbers, not negative`,
  );
}
