/**
 * A backup in a repository is two restic snapshots, tagged `backup:ID`: the tar archive, then the manifest. restic stores
 * whatever it has read when its input closes, also when the API was killed; so only the manifest says that a backup is complete.
 * The manifest is a tag as well, so that one `restic snapshots` lists all backups. It may name a third snapshot, of the DRVM's
 * image, which backups share (stored-image.ts). An incremental backup has an index in place of the archive (./incremental).
 */
import {
  type ArchiveBatch,
  type ArchiveTotals,
  DrvsError,
  ImageFacts,
  msg,
  PackageSpec,
  valueOr,
} from '@drvs/contracts';
import { z } from 'zod';
import { isRequested } from '../../environments/requested.js';
import type { Listing, Restic, ResticSnapshot } from './restic.js';
import { fromTar, toTar } from './tar.js';

export const ARCHIVE = 'files.tar';
const ID_TAG = 'backup:';
const MANIFEST_TAG = 'manifest:';

const SnapshotId = z.string().regex(/^[0-9a-f]{8,64}$/);

export const StoredImage = ImageFacts.extend({
  snapshot: SnapshotId,
  name: z.string(),
  source: z.string(),
  origin: z.string(),
  commands: z.array(z.string()),
});
export type StoredImage = z.infer<typeof StoredImage>;

export const StoredEnvironment = z.object({
  name: z.string(),
  requested: z.array(z.string().refine(isRequested)),
  packages: z.array(PackageSpec),
});
export type StoredEnvironment = z.infer<typeof StoredEnvironment>;

const Volume = z.object({
  name: z.string(),
  snapshot: SnapshotId,
  bytes: z.int().min(0),
  /** The part of `bytes` that this backup's index names. */
  usedBytes: z.int().min(0),
});
export type Volume = z.infer<typeof Volume>;

export const Manifest = z.object({
  /** 2 with `incremental`, which releases up to 0.4 cannot read. 3 with `holeBytes` or `runs`, which 0.5 cannot. */
  format: z.literal([1, 2, 3]),
  id: z.uuid(),
  clusterId: z.uuid(),
  createdAt: z.iso.datetime(),
  isScheduled: z.boolean(),
  /** Retention removes the backup after this time, and not before. */
  keptUntil: z.iso.datetime().optional(),
  /** Of the files that a restore in place has replaced: the backup that it restored. */
  replacedBy: z.uuid().optional(),
  /** The restic snapshot of the archive, or of the index. */
  snapshot: SnapshotId,
  files: z.int().min(0),
  bytes: z.int().min(0),
  /** What the holes of sparse files add to `bytes`. */
  holeBytes: z.number().min(0).optional(),
  incremental: z
    .object({
      /** The oldest first. */
      volumes: z.array(Volume),
      /** Counts the scheduled backups that led to this one, to rotate their verification. */
      round: z.int().min(0),
      jobs: z.int().min(0),
      readBytes: z.int().min(0),
      /** No file has a stamp that was open for writing. Without this, as from 0.5, a reused copy may be stale. */
      checksWriters: z.boolean().optional(),
    })
    .optional(),
  /** The run history, in the backup before a deletion (stored-runs.ts). */
  runs: z.object({ snapshot: SnapshotId, files: z.int().min(0), bytes: z.int().min(0) }).optional(),
  /** Null for the control plane. */
  drvm: z
    .object({
      id: z.uuid(),
      name: z.string(),
      tenantId: z.uuid(),
      tenant: z.string(),
      /** Of a private DRVM. */
      ownerId: z.uuid().optional(),
      /** Fields of a request to create it; `placement` are those that name traits of this cluster's nodes. */
      request: z.record(z.string(), z.json()),
      placement: z.record(z.string(), z.json()),
      /** What only a supra-administrator gives. */
      grants: z.object({
        outbound: z.array(z.string()),
        cpuWeight: z.int().nullable(),
        diskMiBps: z.int().nullable(),
      }),
      /** Fields of the request that depend on what else the cluster has: devices, and affinities by id. */
      bindings: z.record(z.string(), z.array(z.json())).optional(),
      /** Settings that a restore names and does not apply, in words. */
      manual: z.record(z.string(), z.string()).optional(),
      /** Absent with the built-in image, and in backups of 0.2.0. */
      image: StoredImage.optional(),
      environment: StoredEnvironment.optional(),
    })
    .nullable(),
});
export type Manifest = z.infer<typeof Manifest>;

/** What is known of a backup before it is written. */
export type About = Pick<
  Manifest,
  'id' | 'clusterId' | 'isScheduled' | 'keptUntil' | 'replacedBy' | 'runs' | 'drvm'
>;

export const volumesOf = ({ incremental }: Manifest): Volume[] => incremental?.volumes ?? [];

/** The length of all files, with their holes. */
export const lengthOf = ({ bytes, holeBytes = 0 }: Manifest): number =>
  Math.min(bytes + holeBytes, Number.MAX_SAFE_INTEGER);

/** Called with the part that is done, from 0 to 1. */
export type OnProgress = (fraction: number) => Promise<void>;

export interface ArchiveSource {
  totals: ArchiveTotals & { isEstimate?: boolean };
  batches: AsyncIterable<ArchiveBatch>;
}

export async function writeBackup(
  restic: Restic,
  about: About,
  { totals, batches }: ArchiveSource,
  onProgress: OnProgress,
): Promise<Manifest> {
  const createdAt = new Date().toISOString();
  const tags = backupTags(about);
  const count = { files: 0, bytes: 0 };
  const snapshot = await restic.store(ARCHIVE, tags, toTar(counted(batches, totals, onProgress, count)));
  return writeManifest(restic, { format: about.runs ? 3 : 1, ...about, ...count, createdAt, snapshot });
}

export async function writeManifest(restic: Restic, manifest: Manifest): Promise<Manifest> {
  const json = Buffer.from(JSON.stringify(manifest));
  await restic.store(
    'manifest.json',
    [ID_TAG + manifest.id, MANIFEST_TAG + json.toString('base64url')],
    [json],
  );
  return manifest;
}

/** Resolves only when the whole archive was read and is intact: until then, what `take` got must not be relied on. */
export function readBackup(
  restic: Restic,
  manifest: Manifest,
  take: (batch: ArchiveBatch) => unknown,
  onProgress: OnProgress = async () => {},
): Promise<void> {
  return restic.read(manifest.snapshot, ARCHIVE, async (data) => {
    for await (const batch of counted(fromTar(data), manifest, onProgress)) await take(batch);
  });
}

/** The complete backups, newest first. Those in a format that this version does not know are left out. */
export function manifestsIn(snapshots: readonly ResticSnapshot[]): Manifest[] {
  return snapshots
    .flatMap((snapshot) => parseManifest(tagOf(snapshot, MANIFEST_TAG)) ?? [])
    .sort((a, b) => b.createdAt.localeCompare(a.createdAt));
}

/**
 * Whether the unreadable snapshots may be of a backup of the same subject that is newer than `chosen`, and not among `known`.
 * A single one can only hide a backup whose archive is still listed.
 */
export function mayHideNewer(
  { snapshots, unreadable }: Listing,
  known: readonly Manifest[],
  chosen: Manifest,
): boolean {
  const unexplained = unreadable.filter((id) => !known.some((manifest) => isDataOf(manifest, id)));
  if (unexplained.length !== 1) return unexplained.length > 1;
  const ids = new Set<string | undefined>(known.map(({ id }) => id));
  return snapshots.some(
    (snapshot) =>
      snapshot.tags.includes(subjectTag(chosen)) &&
      !ids.has(backupIdOf(snapshot)) &&
      snapshot.time > new Date(chosen.createdAt),
  );
}

/** Whether a restore of the backup reads this snapshot. */
export const isDataOf = (manifest: Manifest, id: string): boolean =>
  [manifest, manifest.runs, manifest.drvm?.image, ...volumesOf(manifest)].some(
    (part) => part && id.startsWith(part.snapshot),
  );

export const backupTags = (about: About): string[] => [ID_TAG + about.id, subjectTag(about)];

const subjectTag = ({ drvm }: Pick<Manifest, 'drvm'>): string =>
  drvm ? `drvm:${drvm.tenant}/${drvm.name}` : 'control-plane';

export const backupIdOf = (snapshot: ResticSnapshot): string | undefined =>
  z.uuid().safeParse(tagOf(snapshot, ID_TAG)).data;

export const isManifest = (snapshot: ResticSnapshot): boolean => tagOf(snapshot, MANIFEST_TAG) !== undefined;

export const tagOf = ({ tags }: ResticSnapshot, prefix: string): string | undefined =>
  tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length);

function parseManifest(tag = ''): Manifest | undefined {
  return valueOr(() => Manifest.parse(JSON.parse(Buffer.from(tag, 'base64url').toString())), undefined);
}

/** @throws DrvsError BackupFailed unless the batches add up to `totals` */
export async function* counted(
  batches: AsyncIterable<ArchiveBatch>,
  totals: ArchiveSource['totals'],
  onProgress: OnProgress,
  count: ArchiveTotals = { files: 0, bytes: 0 },
): AsyncGenerator<ArchiveBatch> {
  for await (const batch of batches) {
    count.files += batch.pieces.filter(({ offset }) => offset === 0).length;
    count.bytes += batch.body.length;
    if (!totals.isEstimate && (count.files > totals.files || count.bytes > totals.bytes)) break;
    yield batch;
    await onProgress((count.files + count.bytes) / (totals.files + totals.bytes));
  }
  if (totals.isEstimate || (count.files === totals.files && count.bytes === totals.bytes)) return;
  throw new DrvsError(
    'BackupFailed',
    msg`the archive has ${count.files} files of ${count.bytes} bytes instead of ${totals.files} of ${totals.bytes}`,
  );
}
