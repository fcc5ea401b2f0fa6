/** Writes a batch of a tree as `cp -r` would in the person's shell. Like `cp`, it continues after an entry that is denied. */
import { rename, unlink } from 'node:fs/promises';
import { posix } from 'node:path';
import { DrvsError, type TreeEntry, type UploadTarget } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import {
  type Directory,
  DirectoryStack,
  type Inode,
  modeOf,
  readAt,
  SETGID,
  unless,
  writeAt,
} from './directory.js';
import { PERMISSION_DENIED } from './file-errors.js';
import { kindOf } from './file-operations.js';
import { Lookup } from './lookup.js';
import { creationModeOf, type PersonalUploads, temporaryName } from './personal-uploads.js';
import { conflict, requireWritable, withContents } from './tree-batches.js';

/** Its path is absolute. */
type Entry = TreeEntry & UploadTarget;
type Work = () => Promise<void>;

/** A turn changes the ids of every thread twice, which takes longer than writing a small file. */
const ENTRIES_PER_TURN = 32;

/** @throws DrvsError whose detail `denied` lists the entries that the person may not write */
export async function writePersonalTree(
  uploads: PersonalUploads,
  { path: root, entries, modes = 'exact' }: Params<'file.writeTree'>,
  body: Uint8Array,
  explain: (error: unknown, path: string) => DrvsError,
): Promise<void> {
  const pairs = withContents(entries, body);
  const created = new Set<string>();
  const denied = new Map<string, DrvsError>();
  const noteDenial =
    (path: string, entry: Entry) =>
    (cause: unknown): undefined => {
      const error = explain(cause, entry.path);
      if (error.details?.reason !== PERMISSION_DENIED) throw error;
      denied.set(path, error);
    };
  await uploads.holding(async (held) => {
    const stack = await uploads.turn(async () => {
      const found = held.use(await Lookup.of(uploads.home, root, 'write', { follow: true }));
      return held.use(new DirectoryStack(held.use(await found.directory.enter(found.name, 'as-is'))));
    });
    /** @returns the rest of the entry's work, if that takes turns of its own */
    const write = async (
      path: string,
      entry: Entry,
      content: Uint8Array | null,
    ): Promise<Work | undefined> => {
      // An exact mode or a default ACL can make a directory read-only before it has its contents.
      const access = modes === 'exact' || created.has(posix.dirname(path)) ? 'write' : 'as-is';
      const directory = await stack.moveTo(path.split('/').slice(0, -1), access);
      if (modes === 'copy' && entry.kind === 'directory' && !(await directory.stat(posix.basename(path))))
        created.add(path);
      if (await writeEntry(uploads, directory, entry, content)) return undefined;
      return () => replaceContent(uploads, entry, content!).catch(noteDenial(path, entry));
    };
    const waiting = [...pairs];
    const writeSome = async (): Promise<Work | undefined> => {
      for (let count = 0; count < ENTRIES_PER_TURN && waiting.length > 0; count++) {
        const [{ path, ...fields }, content] = waiting.shift()!;
        if ([...denied.keys()].some((above) => `${path}/`.startsWith(`${above}/`))) continue;
        const entry = { ...fields, modes, path: `${root.replace(/\/+$/, '')}/${path}` };
        const rest = await write(path, entry, content).catch(noteDenial(path, entry));
        if (rest) return rest;
      }
      return undefined;
    };
    while (waiting.length > 0) await (await uploads.turn(writeSome))?.();
  });
  const [first] = denied.values();
  if (first === undefined) return;
  throw new DrvsError(first.code, first.texts.message, {
    details: { ...first.details, denied: [...denied.keys()] },
  });
}

/** @returns false for an existing file whose content must be replaced */
async function writeEntry(
  uploads: PersonalUploads,
  directory: Directory,
  entry: Entry,
  content: Uint8Array | null,
): Promise<boolean> {
  const { path, kind, mode, modes } = entry;
  requireWritable(path, entry);
  const name = posix.basename(path);
  const stats = await directory.stat(name);
  const existing = stats && (kindOf(stats) ?? 'special file');
  if (kind === 'directory') {
    // As `cp -r` does, it keeps write access from the group and others, even under a default ACL.
    if (existing === null)
      await directory.makeAsCaller(name, modes === 'default' ? 0o777 : (mode & 0o1755) | 0o700);
    else if (existing !== kind) throw conflict(path, existing, kind);
  } else if (existing === 'directory' || existing === 'special file') throw conflict(path, existing, kind);
  else if (kind === 'file' && (existing !== null || content === null)) {
    if (content !== null && !(await hasContent(uploads, directory, name, content))) return false;
    await finishFile(uploads, entry);
    return true;
  } else await create(directory, name, entry, content);
  await finish(uploads, directory, name, entry);
  return true;
}

/** A new file or link appears complete. Until then, it already has its final permissions. */
async function create(
  directory: Directory,
  name: string,
  entry: Entry,
  content: Uint8Array | null,
): Promise<void> {
  const draft = temporaryName();
  try {
    if (entry.target !== undefined) await directory.createSymlink(draft, entry.target);
    else {
      await using file = await directory.createAsCaller(draft, creationModeOf(entry));
      await writeAt(file, 0, content!);
    }
    await rename(directory.pathOf(draft), directory.pathOf(name));
  } catch (error) {
    await unlink(directory.pathOf(draft)).catch(unless('ENOENT'));
    throw error;
  }
}

/** A batch may be repeated, and its read-only files could not be written a second time. */
async function hasContent(
  uploads: PersonalUploads,
  directory: Directory,
  name: string,
  content: Uint8Array,
): Promise<boolean> {
  await using inode = await directory.hold(name);
  if (!inode.stats.isFile() || !uploads.owns(inode) || Number(inode.stats.size) !== content.length)
    return false;
  await using file = await inode.open('read');
  return (await readAt(file, 0, content.length)).equals(content);
}

async function replaceContent(uploads: PersonalUploads, entry: Entry, content: Uint8Array): Promise<void> {
  const draft = temporaryName();
  try {
    await uploads.write(draft, entry, { offset: 0 }, content);
    await uploads.commit(draft, entry);
  } catch (error) {
    // The draft may not exist, and the first error is the one to report.
    await uploads.discard(draft, entry.path).catch(() => {});
    throw error;
  }
  await uploads.turn(() => finishFile(uploads, entry));
}

async function finishFile(uploads: PersonalUploads, entry: Entry): Promise<void> {
  await using found = await Lookup.of(uploads.home, entry.path, 'write', { follow: true });
  await finish(uploads, found.directory, found.name, entry);
}

/** Sets the mode and the time, which only the owner can. */
async function finish(
  uploads: PersonalUploads,
  directory: Directory,
  name: string,
  entry: Entry,
): Promise<void> {
  await using inode = await directory.hold(name);
  if (!uploads.owns(inode) || kindOf(inode.stats) !== entry.kind) return;
  const mode = finalModeOf(inode, entry);
  if (entry.kind !== 'symlink' && mode !== modeOf(inode.stats)) await inode.setMode(mode);
  await directory.setTime(name, entry.modifiedMs);
}

function finalModeOf({ stats }: Inode, { mode, modes, isCreated }: Entry): number {
  if (modes === 'exact') return mode | (modeOf(stats) & SETGID);
  return isCreated ? modeOf(stats) & (mode | ~0o700) : modeOf(stats);
}
