/** Reads and writes directory trees in batches, for `drvs cp`. No link below the given directory is followed. */
import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import {
  DrvsError,
  msg,
  replaceValue,
  splitContents,
  TREE_BATCH_BYTES,
  TreeBatchBuilder,
  type TreeEntry,
  type TreePage,
} from '@drvs/contracts';
import type { FileControl } from '../vfs/file-control.js';

const below = (root: string, path: string): string => (root.endsWith('/') ? root + path : `${root}/${path}`);

export function readTree(
  vfs: FileControl,
  root: string,
  after: string | null,
): { page: TreePage; contents: Uint8Array } {
  const batch = new TreeBatchBuilder();
  for (const entry of walk(vfs, root, '', after?.split('/') ?? [])) {
    const isSmall = entry.kind === 'file' && entry.size <= TREE_BATCH_BYTES;
    batch.add(entry, isSmall ? contentOf(vfs, below(root, entry.path)) : undefined);
    if (batch.isFull) break;
  }
  const { entries, isFull, contents } = batch;
  return { page: { entries, next: isFull ? entries.at(-1)!.path : null }, contents: Buffer.concat(contents) };
}

function* walk(
  vfs: FileControl,
  root: string,
  prefix: string,
  [resumeAt = '', ...resumeBelow]: readonly string[],
): Generator<Omit<TreeEntry, 'inline'>> {
  const names = vfs.names(below(root, prefix)).filter((name) => name >= resumeAt);
  for (const name of names.sort()) {
    const path = prefix + name;
    const entry = { ...vfs.entry(below(root, path))!, path };
    if (name !== resumeAt) yield entry;
    if (entry.kind === 'directory') yield* walk(vfs, root, `${path}/`, name === resumeAt ? resumeBelow : []);
  }
}

function contentOf(vfs: FileControl, path: string): Uint8Array | undefined {
  try {
    return vfs.readWhole(path, TREE_BATCH_BYTES);
  } catch (error) {
    // The client then requests this file separately and gets the error, so the rest of the tree is still copied.
    if (error instanceof DrvsError) return undefined;
    throw error;
  }
}

export function writeTree(
  vfs: FileControl,
  root: string,
  entries: readonly TreeEntry[],
  body: Uint8Array,
): void {
  const pairs = splitContents(entries, body);
  if (pairs === null)
    throw new DrvsError('InvalidInput', msg`the inline files do not add up to the ${body.length} bytes sent`);
  const checked = new Set(['.']);
  for (const [entry, content] of pairs) {
    for (let parent = posix.dirname(entry.path); !checked.has(parent); parent = posix.dirname(parent)) {
      const kind = vfs.entry(below(root, parent))?.kind;
      if (kind !== 'directory') throw conflict(below(root, parent), kind, 'directory');
      checked.add(parent);
    }
    const path = below(root, entry.path);
    writeEntry(vfs, path, entry, content);
    vfs.setAttributes(path, entry.kind === 'symlink' ? 0o777 : entry.mode, entry.modifiedMs);
  }
}

function writeEntry(vfs: FileControl, path: string, entry: TreeEntry, content: Uint8Array | null): void {
  const { kind, target, mode } = entry;
  if (kind === 'special' || (kind === 'symlink') !== (target !== undefined))
    throw new DrvsError('InvalidInput', msg`${path} must be a file, a directory, or a link with a target`);
  const existing = vfs.entry(path)?.kind;
  if (kind === 'directory' || (kind === 'file' && content === null)) {
    if (kind === 'directory' && existing === undefined) vfs.makeDirectory(path);
    else if (existing !== kind) throw conflict(path, existing, kind);
    return;
  }
  if (existing === 'directory' || existing === 'special') throw conflict(path, existing, kind);
  // What exists is replaced by a rename, so that it survives a full disk.
  const draft = existing === undefined ? path : below(posix.dirname(path), `.${randomUUID()}.part`);
  try {
    if (target === undefined) vfs.writeFile(draft, content!, { mode });
    else vfs.link(target, draft);
    if (draft !== path) vfs.replace(draft, path);
  } catch (error) {
    if (vfs.entry(draft) !== null) vfs.remove(draft);
    const { code, texts } = DrvsError.from(error);
    throw new DrvsError(code, replaceValue(texts.message, draft, path), { hint: texts.hint, cause: error });
  }
}

function conflict(path: string, found: TreeEntry['kind'] | undefined, wanted: string): DrvsError {
  if (found === undefined) return new DrvsError('NotFound', msg`${path} does not exist in the DRVM`);
  const name = found === 'special' ? 'special file' : found;
  return new DrvsError('AlreadyExists', msg`${path} is a ${name} and cannot be replaced by a ${wanted}`, {
    hint: 'Remove it, or copy to another place.',
  });
}
