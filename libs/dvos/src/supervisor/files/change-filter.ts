/** Decides what an incremental export of /home leaves out (docs/internals/backups.md). */
import { hash } from 'node:crypto';
import type { BigIntStats } from 'node:fs';
import { statfs, utimes } from 'node:fs/promises';
import type { ArchivePiece, ExportPosition, KnownFiles } from '@drvs/contracts';
import type { Directory } from './directory.js';

const NFS_MAGIC = 0x6969;
/** On a tmpfs, a write through a memory mapping may never update the file's times. */
const TMPFS_MAGIC = 0x0102_1994;
/** A second write within one tick of the file system's clock leaves the times as they are. Some take the writer's clock. */
const TICK_MS = { fine: 100, wholeSeconds: 3_000 };
/** 132 bits. */
const STAMP_LENGTH = 22;

export class ChangeFilter {
  #stamps = new Set<string>();
  #until: string | undefined;
  #position: ExportPosition;

  /** @param beganAtMs by the file system's clock */
  private constructor(
    position: ExportPosition,
    private readonly beganAtMs: number,
    readonly isNfs: boolean,
  ) {
    this.#position = position;
  }

  /** @param scratch a directory in the same file system, whose times are set to read that clock */
  static async begin(position: ExportPosition, scratch: Directory): Promise<ChangeFilter> {
    const { type } = await statfs(scratch.inode.path);
    // If that fails, as in a full pool, the earlier time only leaves more files without a stamp.
    await utimes(scratch.inode.path, new Date(), new Date()).catch(() => undefined);
    const { ctimeMs } = await scratch.inode.statNow();
    return new ChangeFilter(position, type === TMPFS_MAGIC ? 0 : Number(ctimeMs), type === NFS_MAGIC);
  }

  /**
   * The stamp of a file that is about to be read. A write sets the times when it begins. So a file that has not changed since
   * the export began can only be in a write from before then, and the API looks for such writers before it reads.
   */
  stampBeforeReading(path: string, stats: BigIntStats): string | undefined {
    const tickMs = stats.ctimeNs % 1_000_000_000n === 0n ? TICK_MS.wholeSeconds : TICK_MS.fine;
    return Number(stats.ctimeMs) + tickMs <= this.beganAtMs ? stampOf(path, stats) : undefined;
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
  offsetOf({ stamp, mapHash }: Pick<ArchivePiece, 'stamp' | 'mapHash'>): number {
    const { partial } = this.#position;
    return partial !== undefined && partial.stamp === stamp && partial.mapHash === mapHash
      ? partial.offset
      : 0;
  }

  /** Only the first piece after an interruption can continue a file. */
  noteSent(): void {
    this.#position.partial = undefined;
  }

  /** @returns undefined unless the previous backup has this version of the file */
  knownStampOf(path: string, stats: BigIntStats): string | undefined {
    const stamp = this.#stamps.size > 0 ? stampOf(path, stats) : undefined;
    return stamp !== undefined && this.#stamps.has(stamp) ? stamp : undefined;
  }
}

/** Identifies a version of a file on every node. */
function stampOf(path: string, { ino, size, mtimeNs, ctimeNs, mode, uid, gid }: BigIntStats): string {
  const version = `${ino} ${size} ${mtimeNs} ${ctimeNs} ${mode} ${uid} ${gid} ${path}`;
  return hash('sha256', version, 'base64url').slice(0, STAMP_LENGTH);
}

/** In the order of the walk, where a directory's contents precede its next sibling. */
const comesAfter = (path: string, other: string): boolean =>
  path.replaceAll('/', '\0') > other.replaceAll('/', '\0');
