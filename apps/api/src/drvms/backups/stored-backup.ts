/**
 * A backup in a repository is two restic snapshots, tagged `backup:ID`: the tar archive, then the manifest. restic stores
 * whatever it has read when its input closes, also when the API was killed; so only the manifest says that a backup is complete.
 * The manifest is a tag as well, so that one `restic snapshots` lists all backups.
 */
import { type ArchiveBatch, type ArchiveTotals, DrvsError } from '@drvs/contracts';
import { z } from 'zod';
import type { Restic, ResticSnapshot } from './restic.js';
import { fromTar, toTar } from './tar.js';

const ARCHIVE = 'files.tar';
const ID_TAG = 'backup:';
const MANIFEST_TAG = 'manifest:';

export const Manifest = z.object({
  format: z.literal(1),
  id: z.uuid(),
  clusterId: z.uuid(),
  createdAt: z.iso.datetime(),
  isScheduled: z.boolean(),
  /** The restic snapshot of the archive. */
  snapshot: z.string().regex(/^[0-9a-f]{8,64}$/),
  files: z.int().min(0),
  bytes: z.int().min(0),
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
    })
    .nullable(),
});
export type Manifest = z.infer<typeof Manifest>;

/** Called with the part that is done, from 0 to 1. */
export type OnProgress = (fraction: number) => Promise<void>;

export interface ArchiveSource {
  totals: ArchiveTotals & { isEstimate?: boolean };
  batches: AsyncIterable<ArchiveBatch>;
}

export async function writeBackup(
  restic: Restic,
  about: Pick<Manifest, 'id' | 'clusterId' | 'isScheduled' | 'drvm'>,
  { totals, batches }: ArchiveSource,
  onProgress: OnProgress,
): Promise<Manifest> {
  const createdAt = new Date().toISOString();
  const tags = [
    ID_TAG + about.id,
    about.drvm ? `drvm:${about.drvm.tenant}/${about.drvm.name}` : 'control-plane',
  ];
  const count = { files: 0, bytes: 0 };
  const snapshot = await restic.store(ARCHIVE, tags, toTar(counted(batches, totals, onProgress, count)));
  const manifest: Manifest = { format: 1, ...about, ...count, createdAt, snapshot };
  const json = Buffer.from(JSON.stringify(manifest));
  await restic.store('manifest.json', [ID_TAG + about.id, MANIFEST_TAG + json.toString('base64url')], [json]);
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

export const backupIdOf = (snapshot: ResticSnapshot): string | undefined =>
  z.uuid().safeParse(tagOf(snapshot, ID_TAG)).data;

export const isManifest = (snapshot: ResticSnapshot): boolean => tagOf(snapshot, MANIFEST_TAG) !== undefined;

const tagOf = ({ tags }: ResticSnapshot, prefix: string): string | undefined =>
  tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length);

function parseManifest(tag = ''): Manifest | undefined {
  try {
    return Manifest.parse(JSON.parse(Buffer.from(tag, 'base64url').toString()));
  } catch {
    return undefined;
  }
}

async function* counted(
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
    `the archive has ${count.files} files of ${count.bytes} bytes instead of ${totals.files} of ${totals.bytes}`,
  );
}
