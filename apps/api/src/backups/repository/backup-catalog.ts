import { setTimeout as delay } from 'node:timers/promises';
import {
  type ArchiveBatch,
  type BackupView,
  DrvsError,
  descriptorOf,
  type Localizable,
  messageOf,
  msg,
  reviveMessage,
} from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { BACKUP_KINDS } from '../../drvms/lifecycle/backup-work.js';
import type { Backup, BackupState, Prisma } from '../../gen/client.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import type { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { readFiles, readPart } from './incremental/read-files.js';
import { removableVolumes, unusedVolumes, volumesToVerify } from './incremental/volume-policy.js';
import { type Listing, Restic, type ResticSnapshot, unreadableSnapshots } from './restic.js';
import { UnreadableSnapshot } from './snapshot-streams.js';
import {
  backupIdOf,
  isDataOf,
  isManifest,
  Manifest,
  manifestsIn,
  mayHideNewer,
  type OnProgress,
  type StoredImage,
} from './stored-backup.js';
import { readImage, unusedImages } from './stored-image.js';
import { readRunFiles } from './stored-runs.js';

const LOCK_POLL_MS = 200;
/** So that a run over many DRVMs with one image reads it once. */
const IMAGE_VERIFIED_MS = 3_600_000;

export function backupViewOf({
  id,
  tenant,
  drvm,
  drvmId,
  isForeign,
  manifest,
  verifiedAt,
  damage,
  damageText,
}: Backup): BackupView {
  const { createdAt, files, bytes, isScheduled, keptUntil, replacedBy, snapshot, incremental } =
    Manifest.parse(manifest);
  return {
    id,
    kind: drvmId === null ? 'control-plane' : 'drvm',
    tenant,
    drvm,
    drvmId,
    createdAt,
    files,
    bytes,
    readBytes: incremental?.readBytes,
    jobs: incremental?.jobs,
    isScheduled,
    keptUntil,
    replacedBy,
    isForeign,
    state: damage !== null ? 'damaged' : verifiedAt === null ? 'unverified' : 'verified',
    verifiedAt: verifiedAt?.toISOString() ?? null,
    damage,
    damageText: damage === null ? undefined : descriptorOf(reviveMessage(damage, damageText)),
    resticSnapshot: snapshot,
  };
}

/** The configured repository, and the table that lists its backups. The repository is the truth; a scan rebuilds the table. */
@Injectable()
export class BackupCatalog {
  /** By restic snapshot, when this process last read an image in full. */
  readonly #imagesVerifiedAt = new Map<string, number>();

  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly session: LedgerSession,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  state(): Promise<BackupState> {
    return this.database.unrestricted.backupState.findFirstOrThrow();
  }

  async setState(data: Partial<BackupState>): Promise<void> {
    await this.database.unrestricted.backupState.updateMany({ data });
  }

  /** The configured repository, or the one given; it is not touched. */
  async repository(signal: AbortSignal, given?: RepositorySetting): Promise<Restic> {
    const setting = given ??
      (await this.settings.get('backup.repository')) ?? { location: this.config.backupFolder };
    return new Restic(this.config.restic, setting, signal);
  }

  /** The configured repository, scanned first if the table describes another. */
  async open(signal: AbortSignal): Promise<Restic> {
    const restic = await this.repository(signal);
    if ((await this.state()).location !== restic.location) await this.scan(restic);
    return restic;
  }

  async openForWriting(signal: AbortSignal): Promise<Restic> {
    const restic = await this.open(signal);
    if (await restic.exists()) return restic;
    await this.#refuseIfVanished(restic);
    await this.create(restic, signal);
    return restic;
  }

  /** Makes the repository unless it exists. Two `restic init` at once would leave two master keys. */
  async create(restic: Restic, signal: AbortSignal): Promise<void> {
    const init = async () => ((await restic.exists()) ? restic.probe() : restic.init());
    while (!(await this.session.alone('backup-init', init))) await delay(LOCK_POLL_MS, undefined, { signal });
  }

  /** A backup stays listed while any of its snapshots exists, also one that cannot be read. Those raise the alert. */
  async scan(restic: Restic): Promise<Listing> {
    const { backup } = this.database.unrestricted;
    // Read first: a backup that is added during the scan is not missing.
    const known = await this.manifests();
    const exists = await restic.exists();
    if (!exists) await this.#refuseIfVanished(restic);
    const { snapshots, unreadable } = exists ? await restic.list() : { snapshots: [], unreadable: [] };
    const manifests = manifestsIn(snapshots);
    const found = new Set(snapshots.map(backupIdOf));
    const isUnreadable = (manifest: Manifest): boolean => unreadable.some((id) => isDataOf(manifest, id));
    const gone = known.filter((manifest) => !found.has(manifest.id) && !isUnreadable(manifest));
    const { location } = await this.state();
    if (location !== null && location !== restic.location) await this.#saveVerifications(location);
    await backup.deleteMany({ where: { id: { in: gone.map(({ id }) => id) } } });
    await this.add(manifests);
    await this.#restoreVerifications(restic.location);
    await backup.updateMany({
      where: { id: { in: [...known, ...manifests].filter(isUnreadable).map(({ id }) => id) } },
      data: { damage: 'restic cannot read its snapshot' },
    });
    await this.setState({ location: restic.location, unreadableSnapshots: unreadable });
    return { snapshots, unreadable };
  }

  /** A repository does not record what was verified, and the table is about to describe another one. */
  async #saveVerifications(location: string): Promise<void> {
    await this.database.unrestricted.$executeRaw`
      INSERT INTO former_verification (location, backup_id, verified_at, damage, damage_text)
      SELECT ${location}, id, verified_at, damage, damage_text FROM backup WHERE verified_at IS NOT NULL
      ON CONFLICT DO NOTHING`;
  }

  async #restoreVerifications(location: string): Promise<void> {
    await this.database.unrestricted.$executeRaw`
      WITH former AS (DELETE FROM former_verification WHERE location = ${location} RETURNING *)
      UPDATE backup SET verified_at = former.verified_at, damage = former.damage, damage_text = former.damage_text
      FROM former WHERE backup.id = former.backup_id AND backup.verified_at IS NULL`;
  }

  /** @throws DrvsError BackupFailed, after the scan, when a snapshot cannot be read */
  async scanAll(restic: Restic): Promise<ResticSnapshot[]> {
    const { snapshots, unreadable } = await this.scan(restic);
    if (unreadable.length > 0) throw unreadableSnapshots(restic.location, unreadable);
    return snapshots;
  }

  /** Scans, as the table may come from an older database. @throws DrvsError StateConflict, BackupFailed */
  async requireNewest(chosen: Manifest, signal: AbortSignal): Promise<void> {
    const listing = await this.scan(await this.repository(signal));
    const known = await this.manifests();
    const newer = known.find(
      ({ id, clusterId, drvm, replacedBy }) =>
        replacedBy === undefined &&
        id > chosen.id &&
        clusterId === chosen.clusterId &&
        drvm?.id === chosen.drvm?.id,
    );
    if (newer) {
      throw new DrvsError(
        'StateConflict',
        msg`the repository has a newer backup, ${newer.id} of ${newer.createdAt}`,
        {
          hint: 'The list of backups was out of date, and has been reloaded. Try again.',
        },
      );
    }
    if (!mayHideNewer(listing, known, chosen)) return;
    throw new DrvsError(
      'BackupFailed',
      msg`a newer backup than ${chosen.id} of ${chosen.createdAt} may be in the snapshots that restic cannot read`,
      {
        hint: msg`A supra-administrator sees how to repair them with \`drvs backup repository scan\`. To accept this backup, name it: \`drvs backup restore ${chosen.id}\`.`,
      },
    );
  }

  async manifests(where: Prisma.BackupWhereInput = {}): Promise<Manifest[]> {
    const rows = await this.database.unrestricted.backup.findMany({ where, orderBy: { id: 'desc' } });
    return rows.map(({ manifest }) => Manifest.parse(manifest));
  }

  async add(manifests: readonly Manifest[]): Promise<void> {
    const { clusterId } = await this.state();
    const data = manifests.map((manifest) => {
      const { id, drvm } = manifest;
      const owner = { tenantId: drvm?.tenantId, tenant: drvm?.tenant, drvmId: drvm?.id, drvm: drvm?.name };
      return { id, ...owner, isForeign: manifest.clusterId !== clusterId, manifest };
    });
    await this.database.unrestricted.backup.createMany({ data, skipDuplicates: true });
  }

  async manifest(id: string): Promise<Manifest> {
    const row = await this.database.unrestricted.backup.findUnique({ where: { id } });
    if (row) return Manifest.parse(row.manifest);
    throw new DrvsError('NotFound', msg`the backup ${id} is no longer in the repository`, {
      hint: 'See `drvs backup list`.',
    });
  }

  /** The backup that a DRVM's next one builds on: its newest, if that is incremental and not known to be damaged. */
  async parentFor(drvmId: string): Promise<Manifest | undefined> {
    const row = await this.database.unrestricted.backup.findFirst({
      where: { drvmId, isForeign: false },
      orderBy: { id: 'desc' },
    });
    const manifest = row?.damage === null ? Manifest.parse(row.manifest) : undefined;
    return manifest?.incremental && manifest;
  }

  /**
   * Reads all of a backup and records the result. @returns its bytes without holes
   * @param image `recent`: one that was verified within the last hour is not read again. `skip`: a restore may not need it
   * @throws DrvsError BackupDamaged, BackupFailed
   */
  async verify(
    restic: Restic,
    id: string,
    onProgress: OnProgress,
    image: 'read' | 'recent' | 'skip' = 'read',
  ): Promise<number> {
    const manifest = await this.manifest(id);
    const copy = manifest.drvm?.image;
    let dataBytes = 0;
    const readAll = async (): Promise<void> => {
      dataBytes = 0;
      await readFiles(
        restic,
        manifest,
        (batch) => {
          dataBytes += dataBytesIn(batch);
        },
        onProgress,
      );
      await readRunFiles(restic, manifest, () => {});
      if (copy && image !== 'skip') await this.verifyImage(restic, copy, image === 'recent');
    };
    await this.#requireIntact(restic, manifest, readAll);
    if (!copy || image !== 'skip') await this.#record([id], null);
    return dataBytes;
  }

  /** Verifies a scheduled backup. Of an incremental one, it reads the new volumes and a rotating part of the others. */
  async verifyScheduled(restic: Restic, id: string, onProgress: OnProgress): Promise<void> {
    const manifest = await this.manifest(id);
    if (!manifest.incremental) return void (await this.verify(restic, id, onProgress, 'recent'));
    const { id: drvmId, image } = manifest.drvm!;
    const verified = await this.manifests({ drvmId, verifiedAt: { not: null }, damage: null });
    await this.#requireIntact(restic, manifest, async () => {
      await readPart(restic, manifest, volumesToVerify(manifest, verified), onProgress);
      if (image) await this.verifyImage(restic, image, true);
    });
    await this.#record([id], null);
  }

  async #record(ids: string[], damage: Localizable | null): Promise<void> {
    await this.database.unrestricted.backup.updateMany({
      where: { id: { in: ids } },
      data: { verifiedAt: new Date(), damage: damage && String(damage), damageText: damage ?? '' },
    });
  }

  /** Records a failure of `read` as damage, also of the other backups that share the unreadable volume. */
  async #requireIntact(restic: Restic, { id, drvm }: Manifest, read: () => Promise<void>): Promise<void> {
    const attempt = (): Promise<Error | null> =>
      read().then(
        () => null,
        async (error: Error) => {
          // A repository that is away says nothing about the backup.
          await restic.probe();
          return error;
        },
      );
    // Readers take no lock, so a prune may have repacked the data under the first attempt.
    const error = (await attempt()) && (await attempt());
    if (error === null) return;
    const damage = messageOf(error);
    const sharing =
      error instanceof UnreadableSnapshot
        ? (await this.manifests({ drvmId: drvm?.id })).filter((each) => isDataOf(each, error.snapshot))
        : [];
    await this.#record([id, ...sharing.map((each) => each.id)], damage);
    throw new DrvsError('BackupDamaged', msg`the backup ${id} is damaged: ${damage}`, {
      hint: 'Use another backup (`drvs backup list`), and repair the repository as docs/operating/backups.md describes.',
    });
  }

  /** @param isKnown a verification within the last hour counts */
  async verifyImage(restic: Restic, image: StoredImage, isKnown: boolean): Promise<void> {
    const key = `${restic.location} ${image.snapshot}`;
    if (isKnown && Date.now() - (this.#imagesVerifiedAt.get(key) ?? 0) < IMAGE_VERIFIED_MS) return;
    this.#imagesVerifiedAt.delete(key);
    await readImage(restic, image, async (data) => {
      for await (const _ of data);
    });
    this.#imagesVerifiedAt.set(key, Date.now());
  }

  /** The copies of an image that backups name, the newest first. */
  async copiesOf(digest: string, where: Prisma.BackupWhereInput = {}): Promise<StoredImage[]> {
    const manifest = { path: ['drvm', 'image', 'digest'], equals: digest };
    const copies = (await this.manifests({ ...where, manifest })).map(({ drvm }) => drvm!.image!);
    return [...Map.groupBy(copies, ({ snapshot }) => snapshot).values()].map(([newest]) => newest!);
  }

  /** Removes the backups that `choose` picks from a fresh scan, the images and volumes that only they need, and what interrupted backups have left. */
  async remove(restic: Restic, choose: (backups: BackupView[]) => string[]): Promise<string[]> {
    const { backup, image } = this.database.unrestricted;
    const digests = async () =>
      (await image.findMany({ select: { digest: true } })).map(({ digest }) => digest);
    const before = await digests();
    const snapshots = await this.scanAll(restic);
    const ids = choose((await backup.findMany()).map(backupViewOf));
    const chosen = snapshots.filter((snapshot) => ids.includes(backupIdOf(snapshot) ?? ''));
    const { clusterId } = await this.state();
    const images = unusedImages(snapshots, ids, clusterId, [...before, ...(await digests())]);
    const doomed = new Set([...chosen, ...images, ...(await this.#abandoned(snapshots))]);
    await restic.forget([...doomed].map(({ id }) => id));
    await backup.deleteMany({ where: { id: { in: ids } } });
    await this.#forgetVolumes(restic, unusedVolumes(snapshots, ids, clusterId));
    if (snapshots.length > 0) await restic.prune();
    return ids;
  }

  /** A backup that builds on a removed one is either still in progress, or has its manifest in the second listing. */
  async #forgetVolumes(restic: Restic, unused: readonly ResticSnapshot[]): Promise<void> {
    if (unused.length === 0) return;
    const running = await this.database.unrestricted.operation.findMany({
      where: { kind: { in: [...BACKUP_KINDS, 'drvm.restore'] }, state: { in: ['queued', 'running'] } },
      select: { drvmId: true },
    });
    const busyDrvms = running.map(({ drvmId }) => drvmId);
    await restic.forget(removableVolumes(unused, busyDrvms, await restic.snapshots()).map(({ id }) => id));
  }

  /** Archives without a manifest whose operation is on record as failed, or as completed with another archive. */
  async #abandoned(snapshots: readonly ResticSnapshot[]): Promise<ResticSnapshot[]> {
    const manifests = Map.groupBy(manifestsIn(snapshots), ({ id }) => id);
    const loose = snapshots.flatMap((snapshot) => {
      const id = backupIdOf(snapshot);
      if (id === undefined || isManifest(snapshot)) return [];
      return manifests.get(id)?.some((each) => isDataOf(each, snapshot.id)) ? [] : [{ id, snapshot }];
    });
    const failed = await this.database.unrestricted.operation.findMany({
      where: { id: { in: loose.map(({ id }) => id) }, state: { in: ['failed', 'compensated', 'cancelled'] } },
      select: { id: true },
    });
    return loose
      .filter(({ id }) => manifests.has(id) || failed.some((each) => each.id === id))
      .map(({ snapshot }) => snapshot);
  }

  /** A disk that is not mounted must not be replaced by a new, empty repository. */
  async #refuseIfVanished({ location }: Restic): Promise<void> {
    if ((await this.state()).location !== location) return;
    const count = await this.database.unrestricted.backup.count();
    if (count === 0) return;
    throw new DrvsError(
      'BackupFailed',
      msg`the backup repository ${location} is missing; it held ${count} backups`,
      {
        hint: msg`Mount its disk. To begin an empty repository there: \`drvs backup repository set ${location}\`.`,
      },
    );
  }
}

const ZEROS = Buffer.alloc(4_096);

/** Without the blocks of zeros, which a restore leaves as holes. */
function dataBytesIn({ body }: ArchiveBatch): number {
  let bytes = 0;
  for (let at = 0; at < body.length; at += ZEROS.length) {
    const block = body.subarray(at, at + ZEROS.length);
    if (!ZEROS.subarray(0, block.length).equals(block)) bytes += block.length;
  }
  return bytes;
}
