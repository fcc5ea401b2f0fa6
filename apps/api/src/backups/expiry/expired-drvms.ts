import { statfs } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { compareReleases, DrvsError, msg, type StoredAccount } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { holdingOf, WITH_OWNERS } from '../../drvms/leases/lease-audience.js';
import { LeaseLoop, type LeaseRow } from '../../drvms/leases/lease-loop.js';
import { DrvmCommandsService } from '../../drvms/lifecycle/drvm-commands.service.js';
import { deletionTimeOf } from '../../drvms/model/lease-warnings.js';
import { leaseRepository } from '../../drvms/repositories/lease.repository.js';
import type { Prisma } from '../../gen/client.js';
import { actorLabel, SYSTEM } from '../../platform/access/actor.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { isId } from '../../platform/http/reference.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { BACKUPS_AT_ONCE } from '../api/backup-scheduler.js';
import { BackupsService } from '../api/backups.service.js';
import { BackupCatalog } from '../repository/backup-catalog.js';
import { readerOf } from '../repository/incremental/read-files.js';
import { Manifest } from '../repository/stored-backup.js';
import { type DeletionFacts, nextDeletionStep } from './deletion-step.js';
import { finalBackupRepository } from './final-backup.repository.js';
import { accountsIn, hasAccounts } from './personal-files.js';

const DAY_MS = 86_400_000;
const MIB = 2 ** 20;
/** Left free beside a repository in a folder, whose disk may also hold the database. */
const RESERVE_MIB = 1_024;
/** The backups of earlier nodes lack the snapshots of guests, and may have stale bytes. */
const COMPLETE_BACKUPS_SINCE = '0.6.0';
/** Something else has changed the DRVM or its lease meanwhile, and the next check decides. */
const OVERTAKEN = ['OperationUnderWay', 'StateConflict', 'NotFound'];

/** Deletes the DRVMs whose keep period is over, each only after a verified backup of its final state. */
@Injectable()
export class ExpiredDrvms {
  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly commands: DrvmCommandsService,
    private readonly backups: BackupsService,
    private readonly catalog: BackupCatalog,
    leases: LeaseLoop,
  ) {
    leases.registerDeleter((due, nowMs, held) => this.#advance(due, nowMs, held));
  }

  async #advance(due: LeaseRow[], nowMs: number, held: AbortSignal): Promise<void> {
    const { unrestricted } = this.database;
    let running = await unrestricted.operation.count({
      where: { kind: 'drvm.backup', state: { in: ['queued', 'running'] }, requestedBy: actorLabel(SYSTEM) },
    });
    // Those that have failed before go last, so that they hold up no others.
    for (const lease of due.toSorted((a, b) => Number(!!a.keptBecause) - Number(!!b.keptBecause))) {
      held.throwIfAborted();
      try {
        const facts = await factsOf(unrestricted, lease);
        const step = nextDeletionStep(facts, Date.now());
        if (step.fault !== undefined) await this.#keep(lease, step.fault);
        if (step.do === 'stop') await this.commands.stop(SYSTEM, lease.drvmId, null);
        if (step.do === 'delete') await this.#delete(lease, facts.latest!.id, held);
        if (step.do === 'back-up' && running < BACKUPS_AT_ONCE) {
          await this.#backUp(lease, nowMs, held);
          running++;
        }
      } catch (error) {
        const { code, message } = DrvsError.from(error);
        if (!OVERTAKEN.includes(code)) await this.#keep(lease, message);
      }
    }
  }

  async #delete(lease: LeaseRow, backupId: string, signal: AbortSignal): Promise<void> {
    const backup = await this.database.unrestricted.backup.findUniqueOrThrow({ where: { id: backupId } });
    const manifest = Manifest.parse(backup.manifest);
    const accounts = hasAccounts(manifest)
      ? await accountsIn(readerOf(await this.catalog.repository(signal), manifest))
      : null;
    await this.commands.removeIf(SYSTEM, lease.drvmId, (tx) => confirm(tx, lease, backupId, accounts));
  }

  async #backUp({ drvmId, generation }: LeaseRow, nowMs: number, signal: AbortSignal): Promise<void> {
    const nodes = await this.database.unrestricted.node.findMany({
      where: { slices: { some: { drvmId } } },
      select: { name: true, agentVersion: true },
    });
    const old = nodes.find(({ agentVersion }) => compareReleases(agentVersion, COMPLETE_BACKUPS_SINCE) < 0);
    if (old) throw new DrvsError('BackupFailed', msg`${old.name} must be upgraded to make a complete backup`);
    const { location } = await this.catalog.repository(signal);
    const use = await this.database.unrestricted.drvmDiskUse.findUnique({ where: { drvmId } });
    if (isAbsolute(location) && (await freeMiBAt(location)) < (use?.usedMiB ?? 0) + RESERVE_MIB)
      throw new DrvsError('BackupFailed', 'the disk of the backup repository is too full');
    const days = await this.settings.get('leases.finalBackupDays');
    const keptUntil = new Date(nowMs + days * DAY_MS).toISOString();
    await this.backups.create(
      SYSTEM,
      { drvm: drvmId, controlPlane: false, verify: true },
      { keptUntil, finalFor: generation },
    );
  }

  /** The alert `backup-failed` fires while a lease has this mark. */
  async #keep(lease: LeaseRow, cause: string): Promise<void> {
    if (cause === lease.keptBecause) return;
    await this.database.system(async (tx) => {
      const isUpdated = await leaseRepository.updateIfUnchanged(tx, lease, { keptBecause: cause });
      if (!isUpdated || lease.keptBecause !== null) return;
      await recordEvent(tx, {
        ...aboutDrvm(lease.drvm),
        kind: 'lease.deletion-blocked',
        text: `${lease.drvm.name} is not deleted, because it has no complete, verified backup: ${cause}`,
        data: { cause },
      });
    });
  }
}

async function factsOf(tx: Transaction, lease: LeaseRow): Promise<DeletionFacts> {
  const { drvmId, drvm, generation, endedAt, endsAt } = lease;
  const latestOf = (kind: Prisma.StringFilter) =>
    tx.operation.findFirst({ where: { drvmId, kind }, orderBy: [{ endedAt: 'desc' }, { id: 'desc' }] });
  const latest = await latestOf({ startsWith: 'drvm.', not: 'drvm.delete' });
  const isVerified =
    latest?.kind === 'drvm.backup' &&
    (await tx.backup.count({ where: { id: latest.id, verifiedAt: { not: null }, damage: null } })) > 0;
  const deletedAt = isVerified ? (await latestOf({ equals: 'drvm.delete' }))?.endedAt : null;
  return {
    leaseGeneration: generation,
    dueAtMs: deletionTimeOf(endedAt ?? endsAt, lease).getTime(),
    isStopped: drvm.wantedState === 'stopped',
    latest,
    isVerified,
    deletionFailedAtMs:
      deletedAt && latest?.endedAt && deletedAt > latest.endedAt ? deletedAt.getTime() : null,
  };
}

/** Decides again with the DRVM and its lease locked, and records who may download the backup. */
async function confirm(
  tx: Transaction,
  lease: LeaseRow,
  id: string,
  accounts: StoredAccount[] | null,
): Promise<void> {
  const { drvmId, generation } = lease;
  const unchanged = await tx.$queryRaw<unknown[]>`SELECT 1 FROM lease
    WHERE drvm_id = ${drvmId}::uuid AND generation = ${generation} AND state = 'ended' AND NOT is_held FOR UPDATE`;
  const facts = await factsOf(tx, lease);
  if (
    unchanged.length === 0 ||
    facts.latest?.id !== id ||
    nextDeletionStep(facts, Date.now()).do !== 'delete'
  )
    throw new DrvsError('StateConflict', msg`${lease.drvm.name} has changed since its backup`);
  const { manifest } = await tx.backup.findUniqueOrThrow({ where: { id } });
  const keptUntil = Manifest.parse(manifest).keptUntil!;
  const holding = holdingOf(await tx.drvm.findUniqueOrThrow({ where: { id: drvmId }, include: WITH_OWNERS }));
  await finalBackupRepository.add(tx, {
    ...holding,
    memberIds: await withAccess(tx, drvmId, accounts ?? holding.memberIds.map((personId) => ({ personId }))),
    id,
    drvmId,
    location: (await tx.backupState.findFirstOrThrow()).location!,
    manifest: manifest!,
    keptUntil,
  });
  await recordEvent(tx, {
    ...aboutDrvm(lease.drvm),
    kind: 'lease.files-deleted',
    text: `${lease.drvm.name} is being deleted, as its keep period is over; the backup ${id} has its files until ${keptUntil}`,
  });
}

/** The users who may still use the DRVM. One of the site's accounts, which has a gid, must still be theirs. */
async function withAccess(
  tx: Transaction,
  drvmId: string,
  accounts: Partial<StoredAccount>[],
): Promise<string[]> {
  const ids = accounts.map(({ personId }) => personId ?? '').filter(isId);
  const users = await tx.$queryRaw<{ id: string; siteAccount: string | null }[]>`
    SELECT u.id::text, u.site_account AS "siteAccount" FROM app_user u, usable_drvm(u.id, ${drvmId}::uuid)
    WHERE u.id = ANY (${ids}::uuid[])`;
  return users
    .filter(({ id, siteAccount }) => {
      const { gid, name } = accounts.findLast(({ personId }) => personId === id)!;
      return gid === undefined || name === siteAccount;
    })
    .map(({ id }) => id);
}

/** The first backup creates the folder. */
async function freeMiBAt(path: string): Promise<number> {
  const disk = await statfs(path).catch(() => null);
  return disk ? (disk.bavail * disk.bsize) / MIB : freeMiBAt(dirname(path));
}
