/** Decides what an incremental export of /home leaves out (docs/internals/backups.md). */
import { hash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { type FileHandle, statfs } from 'node:fs/promises';
import type { ExportPosition, KnownFiles } from '@drvs/contracts';
import { type Directory, unless } from './directory.js';

const NFS_MAGIC = 0x6969;
/** A second write within one tick of the file system's clock leaves the times as they are. */
const TICK_MS = { fine: 100, wholeSeconds: 3_000 };
/** Linux writes a dirty page back after about 30 seconds. */
const MAYBE_DIRTY_MS = 120_000;
/** 132 bits. */
const STAMP_LENGTH = 22;

export class ChangeFilter {
  #stamps = new Set<string>();
  #until: string | undefined;
  #position: ExportPosition;
  #isNfs: boolean | undefined;

  constructor(position: ExportPosition) {
    this.#position = position;
  }

  setKnown({ stamps, until }: KnownFiles): void {
    this.#stamps = new Set(stamps);
    this.#until = until;
  }

  /** Whether the path lies beyond the present page of known files. */
  needsKnown(path: string): boolean {
    return this.#until !== undefined && comesAfter(path, this.#until);
  }

  /** Whether an interrupted export has passed the path already. */
  wasSent(path: string): boolean {
    const { after } = this.#position;
    return after !== undefined && !comesAfter(path, after.path);
  }

  /** The name in the directory `path` of the subdirectory in which the export was interrupted. */
  unfinishedIn(path: string): string | undefined {
    const { after } = this.#position;
    if (!after?.path.startsWith(`${path}/`)) return undefined;
    const [name, ...deeper] = after.path.slice(path.length + 1).split('/');
    return deeper.length > 0 || after.isDirectory ? name : undefined;
  }

  /** Where to start reading a file. */
  offsetOf(stamp: string | undefined): number {
    const { partial } = this.#position;
    return partial !== undefined && partial.stamp === stamp ? partial.offset : 0;
  }

  /** Only the first piece after an interruption can continue a file. */
  noteSent(): void {
    this.#position.partial = undefined;
  }

  /** @returns null unless the previous backup has this version of the file */
  async unchanged(
    parent: Directory,
    name: string,
    path: string,
  ): Promise<{ stats: BigIntStats; stamp: string } | null> {
    if (this.#stamps.size === 0) return null;
    const stats = await parent.stat(name).catch(unless('ESTALE'));
    if (!stats?.isFile()) return null;
    const stamp = stampOf(path, stats);
    if (stamp === undefined || !this.#stamps.has(stamp)) return null;
    this.#isNfs ??= (await statfs(parent.inode.path)).type === NFS_MAGIC;
    if (!this.#isNfs) return { stats, stamp };
    const current = await statByOpening(parent, name).catch(unless('ENOENT', 'ESTALE', 'EISDIR', 'ENXIO'));
    return current && stampOf(path, current) === stamp ? { stats, stamp } : null;
  }
}

/**
 * The stamp of a file that is about to be read. A write through a memory mapping updates the file's times only if its page
 * is clean, so a recently changed file is written back first.
 */
export async function stampBeforeReading(
  file: FileHandle,
  path: string,
  stats: BigIntStats,
): Promise<string | undefined> {
  const stamp = stampOf(path, stats);
  if (stamp === undefined || Date.now() - Number(stats.ctimeMs) > MAYBE_DIRTY_MS) return stamp;
  return file.datasync().then(
    () => stamp,
    () => undefined,
  );
}

/** Identifies a version of a file on every node. Undefined if the file changed too recently for its times to show the next change. */
function stampOf(path: string, stats: BigIntStats): string | undefined {
  const { ino, size, mtimeNs, ctimeNs, ctimeMs, mode, uid, gid } = stats;
  const tickMs = ctimeNs % 1_000_000_000n === 0n ? TICK_MS.wholeSeconds : TICK_MS.fine;
  if (Math.abs(Date.now() - Number(ctimeMs)) < tickMs) return undefined;
  const version = `${ino} ${size} ${mtimeNs} ${ctimeNs} ${mode} ${uid} ${gid} ${path}`;
  return hash('sha256', version, 'base64url').slice(0, STAMP_LENGTH);
}

/** An NFS client caches attributes, which hides another node's writes. Opening the file asks the server. */
async function statByOpening(parent: Directory, name: string): Promise<BigIntStats> {
  await using inode = await parent.hold(name);
  await using file = await inode.open('read');
  return await file.stat({ bigint: true });
}

/** In the order of the walk, where a directory's contents precede its next sibling. */
const comesAfter = (path: string, other: string): boolean =>
  path.replaceAll('/', '\0') > other.replaceAll('/', '\0');
