/** The file API on a guest. */

import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import { Readable } from 'node:stream';
import {
  DrvsError,
  type FileStat,
  msg,
  RelativePath,
  TreeBatchBuilder,
  type TreeEntry,
  withBody,
} from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { FileMethods, Params } from '../../driver/methods.js';
import { codeOf, systemError, unless } from '../../supervisor/files/directory.js';
import { fileError, MORE_DISK_HINT } from '../../supervisor/files/file-errors.js';
import { Listing, MAX_READ_BYTES } from '../../supervisor/files/file-operations.js';
import { requireWritable, withContents } from '../../supervisor/files/tree-batches.js';
import type { TaskKind } from '../../supervisor/primary/kind.js';
import { GUEST_DATA_BYTES } from './guest-agent.js';
import { type GuestFile, type GuestFiles, UNCHANGED } from './guest-files.js';

async function explained<T>(path: string, done: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const code = codeOf(error);
    if (code === 'ENOSPC')
      throw new DrvsError('InsufficientResources', msg`${path} does not fit on the guest’s disk`, {
        hint: MORE_DISK_HINT,
      });
    const known = fileError(error, '', path, done);
    throw known.code === 'Internal'
      ? new DrvsError('StateConflict', msg`the guest reports ${code} for ${path}`)
      : known;
  }
}

const statOf = (path: string, { name: _, modifiedMs, ...rest }: GuestFile): FileStat => ({
  ...rest,
  path,
  modifiedAt: new Date(modifiedMs).toISOString(),
});

export function guestFileMethods(files: GuestFiles): FileMethods {
  const change = (path: string, done: string, work: () => Promise<unknown>): Promise<Record<string, never>> =>
    explained(path, done, work).then(() => ({}));
  return {
    'file.write': (params, { body }) => explained(params.path, 'written', () => write(files, params, body)),
    'file.read': ({ path, offset, length }) =>
      explained(path, 'read', async () => {
        const { bytes, ...result } = await files.readVersion(path, offset, Math.min(length, MAX_READ_BYTES));
        return withBody(result, bytes);
      }),
    'file.stat': ({ path, ofLink }) =>
      explained(path, 'found', async () => statOf(path, await files.stat(path, !ofLink))),
    'file.list': ({ path }) => explained(path, 'listed', () => list(files, path)),
    'file.makeDirectory': ({ path, parents }) =>
      change(path, 'created', () => (parents ? files.ensureDirectory(path) : files.call('mkdir', path))),
    'file.rename': ({ from, to, noReplace }) =>
      change(`${from} → ${to}`, 'renamed', () =>
        noReplace ? files.call('rename', from, [1], to) : files.rename(from, to),
      ),
    'file.remove': ({ path, recursive }) =>
      change(path, 'removed', async () => {
        if (['/', '/home'].includes(posix.resolve('/', path))) throw systemError('EBUSY');
        await files.call('remove', path, [Number(recursive)]);
      }),
    'file.readTree': ({ path, after }) =>
      explained(path, 'read', async () => {
        const batch = new TreeBatchBuilder();
        await fill(files, batch, path, '', after?.split('/') ?? []);
        const { entries, isFull, contents } = batch;
        return withBody({ entries, next: isFull ? entries.at(-1)!.path : null }, Buffer.concat(contents));
      }),
    async 'file.writeTree'({ path, entries }, { body }) {
      for (const [entry, content] of withContents(entries, body)) {
        const target = posix.join(path, entry.path);
        await explained(target, 'written', () => writeEntry(files, target, entry, content));
      }
      return {};
    },
  };
}

export const guestUploads = (files: GuestFiles): TaskKind['uploads'] => ({
  requireRoom: async () => {},
  reserveUpload: async () => {},
  async openInput(path, { start = 0 } = {}) {
    const read = (offset: number, length: number): Promise<Buffer> =>
      explained(path, 'read', () => files.read(path, offset, length));
    async function* pieces(): AsyncGenerator<Buffer> {
      for (let offset = start, length = 1; length > 0; offset += length) {
        const bytes = await read(offset, GUEST_DATA_BYTES);
        length = bytes.length;
        yield bytes;
      }
    }
    await read(0, 0);
    return Readable.from(pieces());
  },
  async removeTemporary(paths = []) {
    for (const path of paths)
      await files.call('remove', path).catch(unless('ENOENT')).catch(logFailure('removing a temporary file'));
  },
});

async function write(
  files: GuestFiles,
  { path, offset, truncate, size, mustExist, parents, mode }: Params<'file.write'>,
  body: Uint8Array,
): Promise<{ size: number }> {
  if (parents) await files.ensureDirectory(posix.dirname(path));
  if (!mustExist) await files.call('create', path, [mode]).catch(unless('EEXIST'));
  if (truncate) await files.call('truncate', path, [0]);
  await files.write(path, offset, body);
  if (size !== undefined) await files.call('truncate', path, [size]);
  return { size: (await files.stat(path)).size };
}

async function list(files: GuestFiles, path: string): Promise<FileStat[]> {
  const found = await files.stat(path);
  if (found.kind !== 'directory') return [statOf(path, found)];
  const listing = new Listing(path);
  for await (const file of files.list(path)) listing.add(statOf(posix.join(path, file.name), file));
  return listing.entries;
}

async function fill(
  files: GuestFiles,
  batch: TreeBatchBuilder,
  root: string,
  prefix: string,
  [resumeAt, ...resumeBelow]: readonly string[],
): Promise<void> {
  const resumed =
    resumeAt && (await files.stat(`${root}/${prefix}${resumeAt}`, false).catch(unless('ENOENT')));
  if (resumed && resumed.kind === 'directory')
    await fill(files, batch, root, `${prefix}${resumeAt}/`, resumeBelow);
  for await (const { name, kind, size, ...rest } of files.list(`${root}/${prefix}`, resumeAt)) {
    if (batch.isFull) return;
    const path = prefix + name;
    if (!RelativePath.safeParse(path).success) throw systemError('ENAMETOOLONG');
    // After an error the client requests this file by itself, and reports it.
    const content =
      kind === 'file'
        ? await readSmall(files, `${root}/${path}`, size).catch(unless('EACCES', 'ENOENT'))
        : null;
    batch.add(
      { ...rest, path, kind: kind === 'device' ? 'special' : kind, size: kind === 'file' ? size : 0 },
      content ?? undefined,
    );
    if (kind === 'directory') await fill(files, batch, root, `${path}/`, []);
  }
}

/** @returns null unless the whole file was read, and still has the size that it was listed with */
async function readSmall(files: GuestFiles, path: string, size: number): Promise<Buffer | null> {
  // Several requests could each read another file.
  if (size >= GUEST_DATA_BYTES) return null;
  const bytes = await files.read(path, 0, size + 1);
  return bytes.length === size ? bytes : null;
}

async function writeEntry(
  files: GuestFiles,
  path: string,
  { kind, target, mode, modifiedMs }: TreeEntry,
  content: Uint8Array | null,
): Promise<void> {
  requireWritable(path, { kind, target });
  if (kind === 'directory') await files.call('mkdir', path).catch(unless('EEXIST'));
  if (kind === 'directory' || (kind === 'file' && content === null)) {
    if ((await files.stat(path, false)).kind !== kind) throw systemError('EEXIST');
  } else {
    const draft = posix.join(path, `../.${randomUUID()}.part`);
    try {
      await (target === undefined
        ? files.call('create', draft, [mode])
        : files.call('symlink', draft, [], target));
      if (kind === 'file') await files.write(draft, 0, content!);
      await files.rename(draft, path);
    } catch (error) {
      await files.call('remove', draft).catch(unless('ENOENT'));
      throw error;
    }
  }
  await files.call('attributes', path, [
    kind === 'symlink' ? UNCHANGED : mode,
    Math.round(modifiedMs * 1000),
  ]);
}
