import type { BackupRepositoryView } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';
import { BackupSchedule } from '../../platform/settings/backup-settings.js';

/** Stands in `backup_state.schedule` while the site has chosen none. */
export const DEFAULT_SCHEDULE = 'default';
/** Of the control plane's backups on a site that has chosen no schedule. */
export const DEFAULT_RETENTION = BackupSchedule.parse({ cron: '@daily' });

/** What is backed up regularly. A stored null is the choice to have no schedule at all. */
export async function scheduledSubjects(
  tx: Pick<Transaction, 'setting'>,
): Promise<NonNullable<BackupRepositoryView['scheduled']>> {
  const stored = await tx.setting.findUnique({ where: { key: 'backup.schedule' } });
  if (stored === null) return 'control-plane';
  return (stored.value as { none?: boolean }).none ? 'nothing' : 'all';
}
