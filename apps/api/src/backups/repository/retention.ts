import type { BackupView } from '@drvs/contracts';
import type { BackupSchedule } from '../../platform/settings/backup-settings.js';

const DAY_MS = 86_400_000;
/** 1 January 1970 was a Thursday, and weeks begin on Monday. */
const EPOCH_WEEKDAY = 3;

type Candidate = Pick<BackupView, 'id' | 'drvmId' | 'createdAt' | 'state' | 'isScheduled' | 'isForeign'>;
type Policy = Omit<BackupSchedule, 'cron'>;

/**
 * The ids of the backups that retention removes: only scheduled ones of this cluster, and only those that are older than a
 * verified one of the same DRVM. Periods count when they have a backup, so a time without backups removes nothing.
 */
export function expiredBackups(backups: readonly Candidate[], policy: Policy): string[] {
  const own = backups
    .filter(({ isScheduled, isForeign }) => isScheduled && !isForeign)
    .toSorted((a, b) => b.createdAt.localeCompare(a.createdAt));
  return [...Map.groupBy(own, ({ drvmId }) => drvmId).values()].flatMap((series) => {
    const newestVerified = series.findIndex(({ state }) => state === 'verified');
    if (newestVerified < 0) return [];
    const kept = keptOf(
      series.filter(({ state }) => state !== 'damaged'),
      policy,
    );
    return series
      .slice(newestVerified + 1)
      .filter((backup) => !kept.has(backup))
      .map(({ id }) => id);
  });
}

/** The ids of this cluster's backups that were kept for a time, which has passed. */
export function lapsedBackups(
  backups: readonly Pick<BackupView, 'id' | 'isForeign' | 'keptUntil'>[],
  now: Date,
): string[] {
  return backups
    .filter(({ isForeign, keptUntil }) => !isForeign && keptUntil !== undefined && new Date(keptUntil) <= now)
    .map(({ id }) => id);
}

function keptOf(newestFirst: readonly Candidate[], policy: Policy): Set<Candidate> {
  // This locale writes YYYY-MM-DD.
  const dates = new Intl.DateTimeFormat('sv-SE', { timeZone: policy.timeZone });
  const dayOf = ({ createdAt }: Candidate): string => dates.format(new Date(createdAt));
  const newestOfEach = (count: number, periodOf: (backup: Candidate) => unknown): Candidate[] =>
    [...Map.groupBy(newestFirst, periodOf).values()].slice(0, count).map(([newest]) => newest!);
  return new Set([
    ...newestFirst.slice(0, policy.keepLast),
    ...newestOfEach(policy.keepDaily, dayOf),
    ...newestOfEach(policy.keepWeekly, (backup) =>
      Math.floor((Date.parse(dayOf(backup)) / DAY_MS + EPOCH_WEEKDAY) / 7),
    ),
    ...newestOfEach(policy.keepMonthly, (backup) => dayOf(backup).slice(0, 'YYYY-MM'.length)),
  ]);
}
