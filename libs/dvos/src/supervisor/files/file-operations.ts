/** The operations of the file API on single paths. They throw the host's errors. */
import type { BigIntStats } from 'node:fs';
import { rename as renameEntry, rmdir, unlink } from 'node:fs/promises';
import { DrvsError, type FileStat, msg } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { codeOf, type Directory, modeOf, readAt, systemError, unless, writeAt } from './directory.js';
import { HOME, type HomeFolder, isTop, Lookup, OUTSIDE_HOME } from './lookup.js';
import type { WriteBatch } from './piece-batches.js';

export const MAX_READ_BYTES = 1_048_576;
/** A listing is one response. */
const MAX_LISTING_BYTES = 4 * 1_048_576 - 65_536;
/** The latest time that has a four-digit year. */
const MAX_TIME_MS = 253_402_300_799_999;

/** With the ids on the host, for a person's listing. The primary replaces them with names. */
export type HostFileStat = FileStat & { hostIds?: { uid: number; gid: number } };

/** Guests set times freely. */
export const modifiedMsOf = ({ mtimeNs }: BigIntStats): number =>
  Math.min(Math.max(Number(mtimeNs / 1_000n) / 1_000, 0), MAX_TIME_MS);

export function kindOf(stats: BigIntStats): 'file' | 'directory' | 'symlink' | null {
  if (stats.isFile()) return 'file';
  return stats.isDirectory() ? 'directory' : stats.isSymbolicLink() ? 'symlink' : null;
}

export async function readFile(
  home: HomeFolder,
  { path, offset, length }: Params<'file.read'>,
): Promise<{ bytes: Uint8Array; size: number; eof: boolean; version: string }> {
  requireRange(path, offset, length);
  await using found = await Lookup.of(home, path, 'read', { follow: true });
  await using inode = await found.directory.hold(found.name);
  await using file = await inode.open('read');
  const { size, ino, ctimeMs, mtimeMs } = await file.stat();
  const bytes = await readAt(file, offset, Math.max(0, Math.min(length, MAX_READ_BYTES, size - offset)));
  // The second time covers a write during this read.
  const version = [ino, size, mtimeMs, ctimeMs, (await file.stat()).ctimeMs].join();
  return { bytes, size, eof: offset + bytes.length >= size, version };
}

export async function writeFile(
  home: HomeFolder,
  { path, offset, truncate, parents, mode, size, mustExist }: Params<'file.write'>,
  bytes: Uint8Array,
  write: WriteBatch = (file) => writeAt(file, offset, bytes),
): Promise<{ size: number }> {
  requireRange(path, offset, bytes.length);
  await using found = await Lookup.of(home, path, 'write', { follow: true, parents });
  const { directory, name, stats } = found;
  if (stats === null && mustExist) throw systemError('ENOENT');
  if (stats === null && path.endsWith('/')) throw systemError('EISDIR');
  await using inode = stats && (await directory.hold(name));
  await using file = await (inode?.open('write') ?? directory.createFile(name, mode));
  if (truncate) await file.truncate();
  await write(file);
  if (size !== undefined) await file.truncate(size);
  return { size: (await file.stat()).size };
}

/** Follows links. Of one that leads nowhere, or out of /home, it describes the link itself. */
export async function stat(home: HomeFolder, path: string, ofLink = false): Promise<FileStat> {
  if (isTop(path)) return { ...(await stat(home, `/${HOME}`)), path, mode: 0o555 };
  await using link = await Lookup.of(home, path, 'read');
  await using target =
    link.existing.isSymbolicLink() && !ofLink
      ? await Lookup.of(home, path, 'read', { follow: true }).catch(unlessDangling)
      : null;
  const { directory, name, existing } = target?.stats ? target : link;
  return await describe(home, directory, name, existing, path);
}

function unlessDangling(error: unknown): null {
  if (error instanceof DrvsError && error.details?.reason === OUTSIDE_HOME) return null;
  return unless('ENOENT', 'ENOTDIR', 'ELOOP')(error);
}

export async function list(home: HomeFolder, path: string): Promise<FileStat[]> {
  if (isTop(path)) return [await stat(home, `/${HOME}`)];
  await using found = await Lookup.of(home, path, 'read', { follow: true });
  if (!found.existing.isDirectory())
    return [await describe(home, found.directory, found.name, found.existing, path)];
  await using directory = await found.directory.enter(found.name, 'read');
  const prefix = path.replace(/\/+$/, '');
  const names = await directory.names();
  const listing = new Listing(path, names.length);
  for (const name of names) {
    const stats = await directory.stat(name);
    if (stats !== null) listing.add(await describe(home, directory, name, stats, `${prefix}/${name}`));
  }
  return listing.entries;
}

/** The entries of a directory, which must fit in one response. */
export class Listing {
  readonly entries: FileStat[] = [];
  #bytes = 0;

  constructor(
    private readonly path: string,
    private readonly total?: number,
  ) {}

  add(entry: FileStat): void {
    this.entries.push(entry);
    this.#bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (this.#bytes <= MAX_LISTING_BYTES) return;
    const count = this.total ?? `${this.entries.length}+`;
    throw new DrvsError('PayloadTooLarge', msg`${this.path} has ${count} entries, too many to list at once`, {
      hint: 'Run `ls` in the DRVM, or copy the directory with `drvs cp -r`.',
    });
  }
}

export async function makeDirectory(home: HomeFolder, path: string, parents: boolean): Promise<void> {
  if (parents && isTop(path)) return;
  await using found = await Lookup.of(home, path, 'write', { follow: true, parents });
  if (home.isAsPerson && found.isDangling) throw systemError('EEXIST');
  if (!parents || !found.stats?.isDirectory()) await found.createDirectory();
}

export async function rename(home: HomeFolder, from: string, to: string, noReplace = false): Promise<void> {
  await using source = await Lookup.of(home, from, 'write');
  await using target = await Lookup.of(home, to, 'write');
  if (source.isHome || target.isHome) throw systemError('EBUSY');
  if (/\/\.?$/.test(to) && !source.existing.isDirectory()) throw systemError('ENOTDIR');
  if (noReplace && target.stats !== null) throw systemError('EEXIST');
  if (source.existing.isFile() && target.stats !== null) {
    // A crash, or a full pool that is noticed late, must not leave neither version.
    await using inode = await source.directory.hold(source.name);
    await using file = await inode.open('read').catch(unless('EACCES'));
    await file?.datasync();
  }
  const move = (): Promise<void> =>
    home.isAsPerson
      ? renameEntry(source.directory.pathOf(source.name), target.directory.pathOf(target.name))
      : source.directory.move(source.name, target.directory, target.name);
  // A directory can only replace an empty directory.
  await (noReplace && !source.existing.isDirectory() ? withNameClaimed(target, move) : move());
}

/** Stands in for RENAME_NOREPLACE, which Node and NFS lack: an empty file takes the name, and `move` replaces that. */
async function withNameClaimed({ directory, name }: Lookup, move: () => Promise<void>): Promise<void> {
  let claim: BigIntStats;
  {
    await using file = await directory.createAsCaller(name, 0);
    claim = await file.stat({ bigint: true });
  }
  try {
    await move();
  } catch (error) {
    // Over NFS, a rename that reports an error may have happened.
    if ((await directory.stat(name))?.ino === claim.ino) await unlink(directory.pathOf(name));
    throw error;
  }
}

/** @returns false for a directory that is not empty */
export async function removeEntry(found: Lookup): Promise<boolean> {
  if (found.isHome) throw systemError('EBUSY');
  try {
    await (found.existing.isDirectory() ? rmdir : unlink)(found.directory.pathOf(found.name));
    return true;
  } catch (error) {
    if (['ENOTEMPTY', 'EEXIST'].includes(codeOf(error))) return false;
    throw error;
  }
}

async function describe(
  home: HomeFolder,
  directory: Directory,
  name: string,
  stats: BigIntStats,
  path: string,
): Promise<HostFileStat> {
  const target = stats.isSymbolicLink() && (await directory.target(name).catch(unless('ENOENT', 'EINVAL')));
  return {
    path,
    kind: kindOf(stats) ?? 'device',
    size: Number(stats.size),
    mode: modeOf(stats),
    modifiedAt: new Date(modifiedMsOf(stats)).toISOString(),
    ...(target ? { target } : {}),
    ...(home.isAsPerson && { hostIds: { uid: Number(stats.uid), gid: Number(stats.gid) } }),
  };
}

function requireRange(path: string, offset: number, length: number): void {
  if ([offset, length, offset + length].every((count) => Number.isSafeInteger(count) && count >= 0)) return;
  throw new DrvsError(
    'InvalidInput',
    msg`${path}: offset ${offset} and length ${length} must be whole numbers, not negative`,
  );
}
