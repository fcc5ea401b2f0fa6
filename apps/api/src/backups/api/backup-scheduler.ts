import { Deadline } from '@drvs/drvmm-core/async';
import { dueTimes } from '@drvs/policy';
import { Injectable, Logger } from '@nestjs/common';
import { BACKUP_KINDS, CONTROL_PLANE } from '../../drvms/lifecycle/backup-work.js';
import { systemActor } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { unconfirmedRestore } from '../../platform/database/restore-detection.js';
import { fallback } from '../../platform/errors/fallback.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { DEFAULT_SCHEDULE, scheduledSubjects } from '../repository/active-schedule.js';
import { BackupCatalog, backupViewOf } from '../repository/backup-catalog.js';
import { lapsedBackups } from '../repository/retention.js';
import { BackupsService } from './backups.service.js';
import { changedDrvms } from './changed-drvms.js';

const CHECK_EVERY_MS = 3_000;
/** Each backup is a restic process on the API host. */
export const BACKUPS_AT_ONCE = 2;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const SCHEDULER = systemActor('backup schedule');

/**
 * A run backs up and verifies the control plane and every DRVM, then prunes. What is left to do follows from the operations
 * since the run began, so another API process can go on with it. A time that was missed is made up for once.
 * Until the site chooses a schedule, a run has only the control plane: an hour after the first start, and then every 24 hours.
 */
@Injectable()
export class BackupScheduler extends RecurringService {
  readonly #logger = new Logger('Backups');
  #nextLapseCheck = new Deadline(HOUR_MS);
  protected readonly rounds = new Recurring(
    CHECK_EVERY_MS,
    async () => void (await this.session.alone('backup-schedule', (lock) => this.#check(lock))),
    this.#logger,
  );

  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly session: LedgerSession,
    private readonly catalog: BackupCatalog,
    private readonly backups: BackupsService,
  ) {
    super();
  }

  async #check(lock: AbortSignal): Promise<void> {
    const setting = await this.settings.get('backup.schedule');
    const state = await this.catalog.state();
    const isDefault =
      setting === null && (await scheduledSubjects(this.database.unrestricted)) === 'control-plane';
    const schedule = isDefault ? DEFAULT_SCHEDULE : setting && `${setting.cron} ${setting.timeZone}`;
    const now = new Date();
    const nextMs = isDefault
      ? nextDefaultRun(schedule === state.schedule ? state.nextRunAt : null, now.getTime())
      : setting && dueTimes(setting.cron, setting.timeZone).after(now.getTime());
    const nextRunAt = nextMs === null ? null : new Date(nextMs);
    const isDue = state.nextRunAt !== null && state.nextRunAt <= now;
    lock.throwIfAborted();
    if (schedule !== state.schedule) await this.catalog.setState({ schedule, nextRunAt, runStartedAt: null });
    else if (state.runStartedAt !== null) {
      if (await this.#advance(state.runStartedAt, isDue, !isDefault, lock))
        await this.catalog.setState({ runStartedAt: null });
    } else if (isDue) await this.catalog.setState({ nextRunAt, runStartedAt: now });
    else if (this.#nextLapseCheck.hasPassed) await this.#pruneLapsed(now);
  }

  /** Backups that are kept for a time are removed also where runs are rare or off. */
  async #pruneLapsed(now: Date): Promise<void> {
    this.#nextLapseCheck = new Deadline(HOUR_MS);
    const { unrestricted } = this.database;
    const recent = { kind: 'backup.prune', createdAt: { gt: new Date(now.getTime() - DAY_MS) } };
    if (
      (await unrestricted.operation.count({ where: recent })) > 0 ||
      (await unconfirmedRestore(unrestricted))
    )
      return;
    const backups = (await unrestricted.backup.findMany()).map(backupViewOf);
    if (lapsedBackups(backups, now).length > 0) await this.backups.prune(SCHEDULER);
  }

  /** @param isNextDue DRVMs that are still busy are not waited for. @returns whether the run is over */
  async #advance(since: Date, isNextDue: boolean, hasDrvms: boolean, lock: AbortSignal): Promise<boolean> {
    const started = await this.database.unrestricted.operation.findMany({
      where: {
        kind: { in: [...BACKUP_KINDS, 'backup.prune'] },
        createdAt: { gte: since },
        params: { path: ['isScheduled'], equals: true },
      },
      select: { kind: true, subject: true, drvmId: true, endedAt: true },
    });
    let active = started.filter(({ endedAt }) => endedAt === null).length;
    if (started.some(({ kind }) => kind === 'backup.prune')) return active === 0;
    const done = new Set(started.map(({ drvmId, subject }) => drvmId ?? subject));
    const left = [CONTROL_PLANE, ...(hasDrvms ? await changedDrvms(this.database.unrestricted) : [])].filter(
      (subject) => !done.has(subject),
    );
    for (const subject of left)
      if (active < BACKUPS_AT_ONCE && !lock.aborted && (await this.#begin(subject))) active++;
    lock.throwIfAborted();
    if (active === 0 && (left.length === 0 || isNextDue)) await this.backups.prune(SCHEDULER, true);
    return false;
  }

  /** False when the DRVM is busy or gone. */
  #begin(subject: string): Promise<boolean> {
    const controlPlane = subject === CONTROL_PLANE;
    const request = { drvm: controlPlane ? undefined : subject, controlPlane, verify: true };
    return this.backups
      .create(SCHEDULER, request, { isScheduled: true })
      .then(() => true, fallback(false, 'OperationUnderWay', 'NotFound'));
  }
}

function nextDefaultRun(last: Date | null, nowMs: number): number {
  return last === null ? nowMs + HOUR_MS : nowMs + DAY_MS - ((nowMs - last.getTime()) % DAY_MS);
}
