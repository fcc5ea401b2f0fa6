import { once } from 'node:events';
import { PassThrough, pipeline, type Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import {
  type ArchiveBatch,
  DrvsError,
  type ExpiryNoticeView,
  type FinalBackupView,
  msg,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { byRecipient, classNotices, leaseNotices } from '../../drvms/leases/lease-notices.js';
import type { FinalBackup, Prisma } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { administersDrvms, personOf } from '../../platform/grants/drvm-access.js';
import { isId } from '../../platform/http/reference.js';
import { BackupCatalog } from '../repository/backup-catalog.js';
import { readerOf, readFiles } from '../repository/incremental/read-files.js';
import type { Restic } from '../repository/restic.js';
import { Manifest } from '../repository/stored-backup.js';
import { readOwnRunFiles, readRunFiles } from '../repository/stored-runs.js';
import { batchesOf, toTar } from '../repository/tar.js';
import { deletionNoticeOf } from './deletion-mailer.js';
import { finalBackupRepository } from './final-backup.repository.js';
import { accountsIn, filesOf, hasAccounts } from './personal-files.js';

/** Each download runs restic on the API host. */
const DOWNLOADS_AT_ONCE = 8;

/** A backup as one actor may have it. */
interface Offer extends FinalBackup {
  /** The user to whose files it is limited. */
  onlyOf: string | null;
}

const heldBy = (userId: string): Prisma.FinalBackupWhereInput[] => [
  { ownerIds: { has: userId } },
  { memberIds: { has: userId } },
];

/** The backups of DRVMs that were deleted after their leases. They are for those who had files there, and for the administrators. */
@Injectable()
export class FinalBackupsService {
  #downloads = 0;

  constructor(
    private readonly database: Database,
    private readonly catalog: BackupCatalog,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor): Promise<FinalBackupView[]> {
    const rows = await this.#within(actor, {});
    const tenants = await this.database.unrestricted.tenant.findMany({
      where: { id: { in: rows.map(({ tenantId }) => tenantId) } },
    });
    return rows.map(({ id, drvm, tenantId, course, deletedAt, keptUntil, manifest, onlyOf }) => {
      const { files, bytes } = Manifest.parse(manifest);
      const tenant = tenants.find((each) => each.id === tenantId)?.name ?? '';
      const times = { deletedAt: deletedAt.toISOString(), keptUntil: keptUntil.toISOString() };
      return { id, drvm, tenant, course, ...times, files, bytes, isWhole: onlyOf === null };
    });
  }

  /** The end of the actor's class, and what they have been told by mail, or would have been with an address, while it is still true. */
  async notices(actor: Actor): Promise<ExpiryNoticeView[]> {
    requirePermission(actor, 'drvm:read');
    const { unrestricted: tx } = this.database;
    const isAdministrator = administersDrvms(actor);
    const userId = isAdministrator ? actor.userId : await this.database.as(actor, personOf);
    if (userId === null) return [];
    const tenantId = actor.tenantId ?? undefined;
    const posts = await tx.courseStaff.findMany({ where: { userId, role: 'teacher' } });
    const taught = { courseId: { in: posts.map(({ courseId }) => courseId) } };
    const drvm = {
      OR: [
        { ownerId: userId },
        { users: { some: { userId } } },
        { seat: { members: { some: { userId } } } },
        { seat: taught },
      ],
    };
    const owned = { OR: [...heldBy(userId), taught] };
    const told = await byRecipient<ExpiryNoticeView['kind']>(tx, [
      ...(await classNotices(tx, Date.now(), { tenantId, ...drvm })),
      ...(await leaseNotices(tx, Date.now(), { tenantId, ...(!isAdministrator && { drvm }) })),
      ...(await this.#available({ tenantId, ...(!isAdministrator && owned) })).map(deletionNoticeOf),
    ]);
    return [...told].find(([{ id }]) => id === userId)?.[1] ?? [];
  }

  /** @returns a tar.gz archive of the files and runs that the actor may have. The stream fails if the backup is not intact. */
  async download(actor: Actor, id: string): Promise<{ name: string; stream: Readable }> {
    const [backup] = isId(id) ? await this.#within(actor, { id }) : [];
    if (!backup)
      throw new DrvsError('NotFound', msg`there is no backup ${id.slice(0, 64)}`, {
        hint: 'See `drvs backup deleted`.',
      });
    const userId = administersDrvms(actor) ? actor.userId : await this.database.as(actor, personOf);
    const manages = administersDrvms(actor) || backup.ownerIds.includes(userId!);
    const stop = new AbortController();
    const restic = await this.#repositoryOf(backup, stop.signal);
    await this.audit.record(actor, 'backup.download', `backup/${id}`, backup.tenantId, { drvm: backup.drvm });
    if (this.#downloads >= DOWNLOADS_AT_ONCE)
      throw new DrvsError('OperationUnderWay', 'too many backups are being downloaded', {
        hint: 'Try again in a moment.',
      });
    this.#downloads++;
    const batches = new PassThrough({ objectMode: true, highWaterMark: 2 });
    const take = (batch: ArchiveBatch): unknown =>
      batches.write(batch) || once(batches, 'drain', { signal: stop.signal });
    const stream = pipeline(toTar(batches), createGzip({ level: 1 }), () => {});
    stream.once('close', () => {
      this.#downloads--;
      stop.abort();
      batches.destroy();
    });
    const manifest = Manifest.parse(backup.manifest);
    // With the site's accounts, a manager cannot read the output of others either.
    const readRuns = (): Promise<void> =>
      manages && manifest.drvm?.request.accounts !== 'site'
        ? readRunFiles(restic, manifest, take)
        : readOwnRunFiles(restic, manifest, userId, take);
    readOffer(restic, backup, take)
      .then(readRuns)
      .then(
        () => batches.end(),
        (error: Error) => stream.destroy(error),
      );
    return { name: `${backup.drvm}.tar.gz`, stream };
  }

  /** The site may have changed its repository since. A former folder opens with the password that is kept in it. */
  async #repositoryOf({ id, location }: FinalBackup, signal: AbortSignal): Promise<Restic> {
    if (await this.database.unrestricted.backup.count({ where: { id } }))
      return this.catalog.repository(signal);
    const former = location.startsWith('/') && (await this.catalog.repository(signal, { location }));
    if (former && (await former.exists().catch(() => false))) return former;
    throw new DrvsError('BackupFailed', msg`the backup ${id} is in a repository that is no longer in use`, {
      hint: 'Ask a supra-administrator to copy it into the present repository.',
    });
  }

  async #within(actor: Actor, where: Prisma.FinalBackupWhereInput): Promise<Offer[]> {
    requirePermission(actor, 'drvm:read');
    return [
      ...(await this.#ofOwnDepartment(actor, where)),
      ...(await this.#ofOtherDepartments(actor, where)),
    ];
  }

  /** The actor's own files in the DRVMs to which their department was admitted. */
  async #ofOtherDepartments(actor: Actor, where: Prisma.FinalBackupWhereInput): Promise<Offer[]> {
    const { tenantId } = actor;
    const userId = tenantId === null ? null : await this.database.as(actor, personOf);
    if (tenantId === null || userId === null) return [];
    const shared = await this.database.unrestricted.$queryRaw<{ id: string }[]>`
      SELECT drvm_id::text AS id FROM multi_department_drvm WHERE tenant_id <> ${tenantId}::uuid`;
    const drvmId = { in: shared.map(({ id }) => id) };
    const rows = await this.#available({ AND: [where, { drvmId, memberIds: { has: userId } }] });
    return rows.map((row) => ({ ...row, onlyOf: userId }));
  }

  async #ofOwnDepartment(actor: Actor, where: Prisma.FinalBackupWhereInput): Promise<Offer[]> {
    const tenantId = actor.tenantId ?? undefined;
    if (administersDrvms(actor))
      return (await this.#available({ ...where, tenantId })).map((row) => ({ ...row, onlyOf: null }));
    const userId = await this.database.as(actor, personOf);
    if (userId === null) return [];
    return (await this.#available({ ...where, tenantId, OR: heldBy(userId) })).map((row) => ({
      ...row,
      onlyOf: hasAccounts(Manifest.parse(row.manifest)) && !row.ownerIds.includes(userId) ? userId : null,
    }));
  }

  /** Without those that an administrator has deleted. */
  async #available(where: Prisma.FinalBackupWhereInput): Promise<FinalBackup[]> {
    const { unrestricted } = this.database;
    const rows = await finalBackupRepository.kept(unrestricted, where);
    if (rows.length === 0) return [];
    const { location } = await this.catalog.state();
    const listed = await unrestricted.backup.findMany({
      where: { id: { in: rows.map(({ id }) => id) } },
      select: { id: true },
    });
    return rows.filter((row) => row.location !== location || listed.some(({ id }) => id === row.id));
  }
}

async function readOffer(
  restic: Restic,
  offer: Offer,
  take: (batch: ArchiveBatch) => unknown,
): Promise<void> {
  const manifest = Manifest.parse(offer.manifest);
  if (offer.onlyOf === null) return readFiles(restic, manifest, take, async () => {});
  const read = readerOf(restic, manifest);
  const account = (await accountsIn(read)).findLast(({ personId }) => personId === offer.onlyOf)!;
  for await (const batch of batchesOf(filesOf(read, account))) await take(batch);
}
