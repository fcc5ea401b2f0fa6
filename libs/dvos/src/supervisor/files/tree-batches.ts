/** Reads and writes directory trees in batches, for `drvs cp`. No link below the given directory is followed. */
import { randomUUID } from 'node:crypto';
import { unlink } from 'node:fs/promises';
import { posix } from 'node:path';
import {
  DrvsError,
  msg,
  RelativePath,
  splitContents,
  TREE_BATCH_BYTES,
  TreeBatchBuilder,
  type TreeEntry,
  type TreePage,
} from '@drvs/contracts';
import { type Directory, DirectoryStack, modeOf, readAt, systemError, unless, writeAt } from './directory.js';
import { kindOf, modifiedMsOf } from './file-operations.js';
import { type HomeFolder, Lookup } from './lookup.js';

type Explain = (error: unknown, path: string) => unknown;

/** @param explain turns the host's error about a directory below `root` into the user's */
export async function readTree(
  home: HomeFolder,
  root: string,
  after: string | null,
  changedAfterMs?: number,
  explain: Explain = (error) => error,
): Promise<{ page: TreePage & { changed?: string[] }; contents: Uint8Array }> {
  await using found = await Lookup.of(home, root, 'read', { follow: true });
  await using directory = await found.directory.enter(found.name, 'read');
  const batch = new TreeBatchBuilder();
  const watch = changedAfterMs === undefined ? undefined : { afterMs: changedAfterMs, changed: [] };
  await fill(batch, directory, '', after?.split('/') ?? [], explain, watch);
  const { entries, isFull, contents } = batch;
  return {
    page: { entries, next: isFull ? entries.at(-1)!.path : null, changed: watch?.changed },
    contents: Buffer.concat(contents),
  };
}

async function fill(
  batch: TreeBatchBuilder,
  directory: Directory,
  prefix: string,
  [resumeAt = '', ...resumeBelow]: readonly string[],
  explain: Explain,
  watch?: { afterMs: number; changed: string[] },
): Promise<void> {
  const names = await directory.names().catch((error: unknown) => Promise.reject(explain(error, prefix)));
  for (const name of names) {
    if (batch.isFull) return;
    const stats = name < resumeAt ? null : await directory.stat(name);
    if (stats === null) continue;
    const path = prefix + name;
    if (!RelativePath.safeParse(path).success) throw systemError('ENAMETOOLONG');
    const kind: TreeEntry['kind'] = kindOf(stats) ?? 'special';
    if (name !== resumeAt) {
      const size = kind === 'file' ? Number(stats.size) : 0;
      const target = kind === 'symlink' ? await directory.target(name) : undefined;
      // After an error the client requests this file by itself and reports it, so the rest is still copied.
      const content =
        kind === 'file' && size <= TREE_BATCH_BYTES && (await small(directory, name).catch(() => null));
      const entry = { path, kind, mode: modeOf(stats), modifiedMs: modifiedMsOf(stats), size, target };
      batch.add(entry, content || undefined);
      if (watch && kind === 'file' && Number(((await directory.stat(name)) ?? stats).ctimeMs) > watch.afterMs)
        watch.changed.push(path);
    }
    if (kind !== 'directory' || batch.isFull) continue;
    await using below = await directory.enter(name, 'read').catch(unless('ENOENT', 'ENOTDIR'));
    if (below) await fill(batch, below, `${path}/`, name === resumeAt ? resumeBelow : [], explain, watch);
  }
}

async function small(directory: Directory, name: string): Promise<Uint8Array | null> {
  await using inode = await directory.hold(name);
  await using file = await inode.open('read');
  const size = Number(inode.stats.size);
  return size <= TREE_BATCH_BYTES ? await readAt(file, 0, size) : null;
}

/** @param explain turns the host's error about one path into the user's */
export async function writeTree(
  home: HomeFolder,
  root: string,
  entries: readonly TreeEntry[],
  body: Uint8Array,
  explain: (error: unknown, path: string) => DrvsError,
): Promise<void> {
  const pairs = withContents(entries, body);
  await using found = await Lookup.of(home, root, 'read', { follow: true });
  await using top = await found.directory.enter(found.name, 'write');
  await using stack = new DirectoryStack(top);
  for (const [entry, content] of pairs) {
    const path = posix.join(root, entry.path);
    const parents = entry.path.split('/');
    const name = parents.pop()!;
    try {
      const directory = await stack.moveTo(parents, 'write');
      await writeEntry(directory, name, path, entry, content);
      await directory.setAttributes(name, entry.mode, entry.modifiedMs);
    } catch (error) {
      throw explain(error, path);
    }
  }
}

/** Pairs each entry with its inline content. @throws DrvsError InvalidInput */
export function withContents(
  entries: readonly TreeEntry[],
  body: Uint8Array,
): [TreeEntry, Uint8Array | null][] {
  const pairs = splitContents(entries, body);
  if (pairs !== null) return pairs;
  throw new DrvsError('InvalidInput', msg`the inline files do not add up to the ${body.length} bytes sent`);
}

export function requireWritable(path: string, { kind, target }: Pick<TreeEntry, 'kind' | 'target'>): void {
  if (kind === 'special' || (kind === 'symlink') !== (target !== undefined))
    throw new DrvsError('InvalidInput', msg`${path} must be a file, a directory, or a link with a target`);
}

async function writeEntry(
  directory: Directory,
  name: string,
  path: string,
  { kind, target, mode }: TreeEntry,
  content: Uint8Array | null,
): Promise<void> {
  requireWritable(path, { kind, target });
  const stats = await directory.stat(name);
  const existing = stats && (kindOf(stats) ?? 'special file');
  if (kind === 'directory' || (kind === 'file' && content === null)) {
    if (kind === 'directory' && existing === null) await directory.createDirectory(name);
    else if (existing !== kind) throw conflict(path, existing, kind);
    return;
  }
  if (existing === 'directory' || existing === 'special file') throw conflict(path, existing, kind);
  // What exists is replaced by a rename, so that it survives a full pool.
  const draft = `.${randomUUID()}.part`;
  try {
    if (target !== undefined) await directory.createSymlink(draft, target);
    else {
      await using file = await directory.createFile(draft, mode);
      await writeAt(file, 0, content!);
      if (existing !== null) await file.datasync();
    }
    await directory.move(draft, directory, name);
  } catch (error) {
    await unlink(directory.pathOf(draft)).catch(unless('ENOENT'));
    throw error;
  }
}

export function conflict(path: string, found: string | null, wanted: string): Error {
  if (found === null) return systemError('ENOENT');
  return new DrvsError('AlreadyExists', msg`${path} is a ${found} and cannot be replaced by a ${wanted}`, {
    hint: 'Remove it, or copy to another place.',
  });
}
