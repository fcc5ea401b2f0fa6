import { Injectable, Logger } from '@nestjs/common';
import { mailNotices, type Notice } from '../../drvms/leases/lease-notices.js';
import { deletionTimeOf } from '../../drvms/model/lease-warnings.js';
import type { FinalBackup } from '../../gen/client.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { finalBackupRepository } from './final-backup.repository.js';

const CHECK_EVERY_MS = 5_000;
/** How long a mail waits for the other deletions of its course or department. */
const MAX_WAIT_MS = 86_400_000;

export const deletionNoticeOf = (backup: FinalBackup): Notice => ({
  ...backup,
  kind: 'deleted',
  at: backup.keptUntil,
  backup: backup.id,
});

/** Tells people how to get the files of a deleted DRVM. Deletions that are due together make one mail for each person. */
@Injectable()
export class DeletionMailer extends RecurringService {
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, () => this.check(), new Logger('Leases'));

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly settings: SettingsService,
  ) {
    super();
  }

  async check(): Promise<void> {
    const unannounced = (tx: Transaction): Promise<FinalBackup[]> =>
      finalBackupRepository.kept(tx, { isAnnounced: false });
    if ((await unannounced(this.database.unrestricted)).length === 0) return;
    const portalUrl = await this.settings.get('signIn.portalUrl');
    await this.session.alone('deletion-mail', () =>
      this.database.system(async (tx) => {
        // In this order: a DRVM that is deleted in between is in both, not in neither.
        const unfinished = await unfinishedGroups(tx);
        const ready = [...Map.groupBy(await unannounced(tx), groupOf)].flatMap(([group, backups]) =>
          unfinished.has(group) &&
          backups.every(({ deletedAt }) => Date.now() - deletedAt.getTime() < MAX_WAIT_MS)
            ? []
            : backups,
        );
        await mailNotices(tx, ready.map(deletionNoticeOf), portalUrl);
        await finalBackupRepository.markAnnounced(
          tx,
          ready.map(({ id }) => id),
        );
      }),
    );
  }
}

const groupOf = ({ courseId, tenantId }: Pick<FinalBackup, 'courseId' | 'tenantId'>): string =>
  courseId ?? tenantId;

/** The courses and departments with a deletion that is due and has met no fault. */
async function unfinishedGroups(tx: Transaction): Promise<Set<string>> {
  const leases = await tx.lease.findMany({
    where: { state: 'ended', isHeld: false, keptBecause: null },
    include: { drvm: { select: { seat: { select: { courseId: true } } } } },
  });
  return new Set(
    leases
      .filter((lease) => deletionTimeOf(lease.endedAt ?? lease.endsAt, lease).getTime() <= Date.now())
      .map(({ tenantId, drvm }) => groupOf({ tenantId, courseId: drvm?.seat?.courseId ?? null })),
  );
}
