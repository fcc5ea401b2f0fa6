/** Writes an incremental backup (docs/internals/backups.md): the changed files, an index of all files, and then the manifest. */
import { hash } from 'node:crypto';
import type { ArchivePiece } from '@drvs/contracts';
import type { Restic } from '../restic.js';
import { UnreadableSnapshot } from '../snapshot-streams.js';
import {
  type About,
  backupTags,
  type Manifest,
  type OnProgress,
  type Volume,
  volumesOf,
  writeManifest,
} from '../stored-backup.js';
import { isLastPiece, type Piece } from '../tar.js';
import { type IndexEntry, IndexWriter, readIndex } from './backup-index.js';
import { PreviousFiles } from './previous-files.js';
import { originTags, volumesToCompact } from './volume-policy.js';
import { LayerWriter, storedBytesOf, VolumeReader } from './volumes.js';

export type Change = Piece &
  Pick<ArchivePiece, 'stamp' | 'inodeNumber' | 'mapHash' | 'isUnchanged' | 'inode'>;

export interface ChangeSource {
  readonly estimatedBytes: number;
  /** The bytes of files that the DRVM has sent so far. */
  readonly readBytes: number;
  queue(): AsyncIterable<{ page: string; jobs: number }>;
  /** Every entry of the tree. An entry that is not sent to its end is not part of the backup. */
  changes(previous: PreviousFiles): AsyncIterable<Change>;
}

/** @throws UnreadableSnapshot when the repository has lost a part of `newest`, the DRVM's previous backup */
export async function writeChanges(
  restic: Restic,
  about: About,
  newest: Manifest | undefined,
  source: ChangeSource,
  onProgress: OnProgress,
): Promise<Manifest> {
  const createdAt = new Date().toISOString();
  // Any copy in a backup that did not check for writers may be stale.
  const parent = newest?.incremental?.checksWriters ? newest : undefined;
  const inherited = parent ? volumesOf(parent) : [];
  const treeBytes = Math.max(source.estimatedBytes, parent?.bytes ?? 0, 1);
  await using index = new IndexWriter(restic, [...backupTags(about), ...originTags(about)]);
  await using layer = new LayerWriter(restic, originTags(about), treeBytes);
  await using previous = new PreviousFiles(parent && readIndex(restic, parent));
  await using reader = new VolumeReader(restic, inherited);
  const parts = { layer, previous, reader, compacted: volumesToCompact(inherited) };

  // The queue comes first, so that it has every job whose results the files may lack.
  let jobs = 0;
  for await (const each of source.queue()) {
    await index.add({ queue: each.page });
    jobs += each.jobs;
  }
  const totals = { files: 0, bytes: 0 };
  let holeBytes = 0;
  const usedBytes = new Map<string, number>();
  for await (const change of source.changes(previous)) {
    await onProgress((totals.bytes + change.offset) / treeBytes);
    const entry = await store(change, parts);
    if (entry === undefined) continue;
    await index.add(entry);
    usedBytes.set(entry.volume, (usedBytes.get(entry.volume) ?? 0) + storedBytesOf(entry));
    totals.files++;
    totals.bytes += entry.size;
    holeBytes += (entry.sparseSize ?? entry.size) - entry.size;
  }

  const shared = inherited.filter(({ name }) => usedBytes.has(name));
  const [snapshot, written] = await Promise.all([index.end(), layer.end(), requirePresent(restic, shared)]);
  const volumes = [...shared, ...written].map((each) => ({
    ...each,
    usedBytes: usedBytes.get(each.name) ?? 0,
  }));
  const round = (parent?.incremental?.round ?? 0) + Number(about.isScheduled);
  const incremental = { volumes, round, jobs, readBytes: source.readBytes, checksWriters: true };
  const format =
    holeBytes > 0 ? { format: 3 as const, holeBytes } : { format: about.runs ? (3 as const) : (2 as const) };
  return await writeManifest(restic, { ...format, ...about, ...totals, createdAt, snapshot, incremental });
}

interface Parts {
  layer: LayerWriter;
  previous: PreviousFiles;
  reader: VolumeReader;
  compacted: ReadonlySet<string>;
}

/** @returns the entry for the index, once its last piece is stored */
async function store(
  change: Change,
  { layer, previous, reader, compacted }: Parts,
): Promise<IndexEntry | undefined> {
  const { path, size, sparseSize, kind } = change.entry;
  const stamp = kind === 'file' ? change.stamp : stampOfHeader(change);
  const known = kind !== 'file' || change.isUnchanged ? previous.find(stamp) : undefined;
  if (known?.path !== path) {
    if (change.isUnchanged) throw new Error(`the previous backup lacks the unchanged file /${path}`);
    const place = await layer.write(change);
    return isLastPiece(change) ? { path, size, sparseSize, stamp, ...place } : undefined;
  }
  if (!compacted.has(known.volume)) return known;
  const copy = { ...known };
  for await (const piece of reader.read(known)) Object.assign(copy, await layer.write(piece));
  return copy;
}

/** Directories and links have no data, so the DRVM always sends them. */
const stampOfHeader = ({ entry, inode }: Change): string =>
  hash('sha256', JSON.stringify([entry, inode?.key]), 'base64url');

async function requirePresent(restic: Restic, volumes: readonly Volume[]): Promise<void> {
  if (volumes.length === 0) return;
  const ids = await restic.snapshotIds();
  const lost = volumes.find(({ snapshot }) => !ids.some((id) => id.startsWith(snapshot)));
  if (lost) throw new UnreadableSnapshot(lost.snapshot, new Error(`the volume ${lost.name} is missing`));
}
