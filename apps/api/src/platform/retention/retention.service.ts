import { Injectable, Logger } from '@nestjs/common';
import { Recurring } from '../background-jobs/recurring.js';
import { RecurringService } from '../background-jobs/recurring-service.js';
import { Database } from '../database/database.js';
import { unconfirmedRestore } from '../database/restore-detection.js';
import { SettingsService } from '../settings/settings.service.js';

const SWEEP_EVERY_MS = 10 * 60_000;
const DAY_MS = 86_400_000;
/** Retention in days of what has no setting. */
const KEPT_DAYS = {
  idempotencyKeys: 1,
  deadTokens: 30,
  plans: 30,
  mail: 30,
  /** After their own time, so that a clock that is briefly wrong takes nobody's access. */
  finalBackups: 30,
  events: 90,
  alerts: 90,
  runs: 90,
  /** A counter that returns after this starts at zero. */
  usageCounters: 90,
  /** A year can be compared with the ones before. */
  energy: 1_100,
  /** The forecast uses four weeks of history. */
  demand: 35,
  /** Longer than any of their samples. */
  telemetrySubjects: 410,
};

/** Deletes expired rows. The audit log is kept, and so is all history while a restored database is unconfirmed. */
@Injectable()
export class RetentionService extends RecurringService {
  readonly #logger = new Logger('Maintenance');
  protected readonly rounds = new Recurring(
    SWEEP_EVERY_MS,
    () => this.sweep(),
    ({ message }) => this.#logger.warn(`the sweep failed: ${message}`),
  );

  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
  ) {
    super();
  }

  async sweep(now = Date.now()): Promise<void> {
    const { unrestricted } = this.database;
    const before = (days: number) => new Date(now - days * DAY_MS);
    const older = (days: number) => ({ lt: before(days) });
    const dead = older(KEPT_DAYS.deadTokens);
    await unrestricted.session.deleteMany({ where: { expiresAt: older(0) } });
    await unrestricted.ltiLaunch.deleteMany({ where: { expiresAt: older(0) } });
    await unrestricted.idempotencyKey.deleteMany({ where: { createdAt: older(KEPT_DAYS.idempotencyKeys) } });
    await unrestricted.enrolmentToken.deleteMany({ where: { expiresAt: dead } });
    await unrestricted.accountLink.deleteMany({ where: { expiresAt: dead } });
    await unrestricted.apiToken.deleteMany({ where: { OR: [{ revokedAt: dead }, { expiresAt: dead }] } });
    if (await unconfirmedRestore(unrestricted)) return;
    await unrestricted.finalBackup.deleteMany({ where: { keptUntil: older(KEPT_DAYS.finalBackups) } });
    await unrestricted.plan.deleteMany({ where: { createdAt: older(KEPT_DAYS.plans) } });
    await unrestricted.event.deleteMany({ where: { at: older(KEPT_DAYS.events) } });
    const runs = before(KEPT_DAYS.runs);
    await unrestricted.$executeRaw`DELETE FROM run WHERE state <> 'running' AND coalesce(ended_at, started_at) < ${runs}
      AND stored_bytes = 0`;
    await unrestricted.energyHour.deleteMany({ where: { hour: older(KEPT_DAYS.energy) } });
    await unrestricted.energyShare.deleteMany({ where: { hour: older(KEPT_DAYS.energy) } });
    await unrestricted.demandHour.deleteMany({ where: { hour: older(KEPT_DAYS.demand) } });
    const operations = older(await this.settings.get('operations.keptDays'));
    const deliveries = older(await this.settings.get('webhooks.keptDays'));
    const usage = before(await this.settings.get('usage.keptDays'));
    await unrestricted.operation.deleteMany({ where: { endedAt: operations } });
    await unrestricted.webhookDelivery.deleteMany({ where: { endedAt: deliveries } });
    await unrestricted.alert.deleteMany({ where: { resolvedAt: older(KEPT_DAYS.alerts) } });
    await unrestricted.$executeRaw`DELETE FROM mail_outbox WHERE created_at < ${before(KEPT_DAYS.mail)}`;
    await unrestricted.$executeRaw`DELETE FROM usage_span WHERE to_at < ${usage}`;
    await unrestricted.$executeRaw`DELETE FROM usage_measured WHERE hour < ${usage}`;
    await unrestricted.$executeRaw`DELETE FROM job_history WHERE submitted_at < ${usage} AND ended_at < ${usage}`;
    await unrestricted.$executeRaw`DELETE FROM job_loan WHERE ended_at < ${usage}`;
    await unrestricted.$executeRaw`DELETE FROM usage_daily WHERE day < ${usage}::date`;
    await unrestricted.$executeRaw`DELETE FROM usage_course c WHERE NOT EXISTS (SELECT FROM drvm WHERE id = c.drvm_id)
      AND NOT EXISTS (SELECT FROM usage_span WHERE drvm_id = c.drvm_id)`;
    await unrestricted.$executeRaw`DELETE FROM usage_counter WHERE at < ${before(KEPT_DAYS.usageCounters)}`;
    await unrestricted.$executeRaw`DELETE FROM telemetry_subject WHERE last_at < ${before(KEPT_DAYS.telemetrySubjects)}`;
  }
}
