import { Readable } from 'node:stream';
import type { ArchiveBatch } from '@drvs/contracts';
import type { Restic } from '../restic.js';
import { readSnapshot } from '../snapshot-streams.js';
import {
  ARCHIVE,
  counted,
  type Manifest,
  type OnProgress,
  readBackup,
  type Volume,
  volumesOf,
} from '../stored-backup.js';
import { batchesOf, type Piece, piecesOfTar } from '../tar.js';
import { readIndex } from './backup-index.js';
import { readVolume, VolumeReader } from './volumes.js';

const READ_AHEAD = 4;

/** Reads all files of a backup of either format. What `take` got must not be relied on until this resolves. */
export async function readFiles(
  restic: Restic,
  manifest: Manifest,
  take: (batch: ArchiveBatch) => unknown,
  onProgress: OnProgress,
): Promise<void> {
  if (manifest.incremental === undefined) return readBackup(restic, manifest, take, onProgress);
  // The repository is read while a batch is taken.
  const batches = counted(batchesOf(piecesOf(restic, manifest)), manifest, onProgress);
  for await (const batch of Readable.from(batches, { highWaterMark: READ_AHEAD })) await take(batch);
}

/** Reads the index of an incremental backup and some of its volumes. @throws UnreadableSnapshot */
export async function readPart(
  restic: Restic,
  manifest: Manifest,
  volumes: readonly Volume[],
  onProgress: OnProgress,
): Promise<void> {
  for await (const _ of readIndex(restic, manifest));
  for (const [at, volume] of volumes.entries()) {
    for await (const _ of readVolume(restic, volume));
    await onProgress((at + 1) / volumes.length);
  }
}

/** Reads the entries of a backup that have the wanted paths, each folder before its contents. */
export type PieceReader = (isWanted: (path: string) => boolean) => AsyncIterable<Piece>;

export const readerOf = (restic: Restic, manifest: Manifest): PieceReader =>
  async function* (isWanted) {
    if (manifest.incremental !== undefined) return yield* piecesOf(restic, manifest, isWanted);
    for await (const piece of readSnapshot(restic, manifest.snapshot, ARCHIVE, piecesOfTar))
      if (isWanted(piece.entry.path)) yield piece;
  };

async function* piecesOf(
  restic: Restic,
  manifest: Manifest,
  isWanted: (path: string) => boolean = () => true,
): AsyncGenerator<Piece> {
  await using volumes = new VolumeReader(restic, volumesOf(manifest));
  for await (const entry of readIndex(restic, manifest)) if (isWanted(entry.path)) yield* volumes.read(entry);
}
