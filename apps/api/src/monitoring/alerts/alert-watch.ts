import { isDeepStrictEqual } from 'node:util';
import type { AlertMetric } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { Alert } from '../../gen/client.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { queueMail } from '../../platform/mail/mail-dispatcher.js';
import { webhookRepository } from '../webhooks/webhook.repository.js';
import { alertRepository } from './alert.repository.js';
import type { RuleRow } from './alert-view.js';
import { DEFAULT_RULES } from './default-rules.js';
import { type AlertStep, evaluate, type OpenAlert } from './evaluate.js';
import { type Measurement, measure } from './measurements.js';

const POLL_INTERVAL_MS = 5_000;
const LOCK = 'alerts';

/**
 * Checks what the rules watch, in one API process at a time. What a rule finds changes, is recorded and is sent in one
 * transaction: an alert that fires has its event, its mail and its deliveries, or none of them.
 */
@Injectable()
export class AlertWatch extends RecurringService {
  readonly #logger = new Logger('Alerts');
  protected readonly rounds = new Recurring(
    POLL_INTERVAL_MS,
    () => this.session.alone(LOCK, (held) => this.check(Date.now(), held)),
    ({ message }) => this.#logger.warn(`alert rules were not evaluated: ${message}`),
  );

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
  ) {
    super();
  }

  override async onApplicationBootstrap(): Promise<void> {
    await this.addDefaults();
    super.onApplicationBootstrap();
  }

  /** An upgrade adds the rules that are new; one whose name a user's rule has taken gets a suffix. */
  async addDefaults(): Promise<void> {
    const present = await this.database.unrestricted.alertRule.findMany({ where: { tenantId: null } });
    const isSuffixed = (name: string): boolean =>
      present.some((rule) => rule.name === (rule.isDefault ? `${name}-default` : name));
    const rules = DEFAULT_RULES.map((rule) => ({
      ...rule,
      name: isSuffixed(rule.name) ? `${rule.name}-default` : rule.name,
      comparison: rule.comparison ?? 'above',
      isDefault: true,
      createdBy: 'system',
    }));
    await alertRepository.addMissingRules(this.database.unrestricted, rules);
  }

  /** @param now milliseconds since 1970 */
  async check(now: number, held?: AbortSignal): Promise<void> {
    const rules = await this.database.unrestricted.alertRule.findMany({
      where: { enabled: true },
      include: { tenant: { select: { name: true } } },
    });
    const open = await this.database.unrestricted.alert.groupBy({
      by: ['ruleId'],
      where: { state: { not: 'resolved' } },
    });
    const alerting = new Set(open.map(({ ruleId }) => ruleId));
    const byMetric = Map.groupBy(rules, ({ metric }) => metric as AlertMetric);
    for (const [metric, watching] of byMetric) {
      const measurements = await measure(this.database.unrestricted, metric);
      const affected = watching.filter(
        (rule) =>
          alerting.has(rule.id) || measurements.some((each) => stepOf(rule, null, each, now).to !== 'none'),
      );
      if (affected.length === 0) continue;
      await this.database.system(async (tx) => {
        for (const rule of affected) await this.#judge(tx, rule, measurements, now);
        held?.throwIfAborted();
      });
    }
    await alertRepository.resolveOfDisabledRules(this.database.unrestricted, new Date(now));
  }

  async #judge(tx: Transaction, rule: RuleRow, all: readonly Measurement[], now: number): Promise<void> {
    const mine = all.filter(
      ({ subject, tenantId }) =>
        (rule.tenantId === null || rule.tenantId === tenantId) &&
        (rule.subject === null || rule.subject === subject),
    );
    const values = new Map(mine.map((measurement) => [measurement.subject, measurement]));
    const open = await tx.alert.findMany({ where: { ruleId: rule.id, state: { not: 'resolved' } } });
    const alerts = new Map(open.map((alert) => [alert.subject, alert]));
    for (const subject of new Set([...values.keys(), ...alerts.keys()])) {
      const alert = alerts.get(subject) ?? null;
      const measurement = values.get(subject) ?? null;
      await this.#take(tx, rule, subject, alert, measurement, now);
    }
  }

  async #take(
    tx: Transaction,
    rule: RuleRow,
    subject: string,
    alert: Alert | null,
    measurement: Measurement | null,
    now: number,
  ): Promise<void> {
    const step = stepOf(rule, alert, measurement, now);
    const value = measurement?.value ?? alert?.value ?? null;
    if (step.to === 'none') {
      if (alert) await alertRepository.discard(tx, alert.id);
      return;
    }
    if (step.to === 'resolved') {
      if (!alert) return;
      const at = new Date(Math.max(now, alert.since.getTime()));
      await alertRepository.update(tx, alert.id, { state: 'resolved', resolvedAt: at, value });
      await announce(tx, rule, alert, subject, value, 'resolved', now);
      return;
    }
    const data = {
      state: step.to,
      since: new Date(step.since),
      firedAt: step.to === 'firing' ? new Date(step.firedAt) : null,
      value,
    };
    if (alert && isDeepStrictEqual({ ...alert, ...data }, alert)) return;
    const tenantId = rule.tenantId ?? measurement?.tenantId ?? null;
    const row = alert
      ? await alertRepository.update(tx, alert.id, data)
      : await alertRepository.open(tx, {
          ...data,
          ruleId: rule.id,
          subject,
          tenantId,
          drvmId: measurement?.drvmId,
        });
    if (step.to === 'firing' && step.isNew) await announce(tx, rule, row, subject, value, 'raised', now);
  }
}

const stepOf = (
  rule: RuleRow,
  alert: Alert | null,
  measurement: Measurement | null,
  now: number,
): AlertStep =>
  evaluate(
    { ...rule, comparison: rule.comparison as 'above' | 'below', forMs: rule.forSeconds * 1_000 },
    alert && openAlert(alert),
    measurement?.value ?? null,
    now,
  );

function openAlert({ state, since, firedAt }: Alert): OpenAlert {
  return {
    state: state as OpenAlert['state'],
    since: since.getTime(),
    firedAt: firedAt?.getTime() ?? null,
  };
}

/** The event goes to webhooks that listen to alerts by itself; those of the rule get it whatever they listen to. */
async function announce(
  tx: Transaction,
  rule: RuleRow,
  alert: Alert,
  subject: string,
  value: number | null,
  what: 'raised' | 'resolved',
  now: number,
): Promise<void> {
  if (alert.silencedUntil !== null && alert.silencedUntil.getTime() > now) return;
  const measured =
    value === null ? 'no longer measured' : `${rule.metric} is ${Math.round(value * 100) / 100}`;
  const limit =
    what === 'raised' ? `, ${rule.comparison} ${rule.threshold}` : `, clear threshold ${rule.clearThreshold}`;
  const text = `${what === 'raised' ? rule.severity : 'resolved'}: ${rule.name} of ${subject}: ${measured}${limit}`;
  const tenant = alert.tenantId
    ? await tx.tenant.findUnique({ where: { id: alert.tenantId }, select: { name: true } })
    : null;
  const event = await recordEvent(tx, {
    kind: `alert.${what}`,
    text,
    tenantId: alert.tenantId,
    drvmIds: alert.drvmId === null ? [] : [alert.drvmId],
    tenant: tenant?.name ?? null,
    node: subject.startsWith('node/') ? subject.slice('node/'.length) : null,
    data: {
      rule: rule.name,
      subject,
      metric: rule.metric,
      value: Math.round((value ?? 0) * 100) / 100,
      threshold: rule.threshold,
    },
  });
  if (rule.webhookIds.length > 0) await webhookRepository.queueEvent(tx, rule.webhookIds, event.id);
  if (rule.mailTo.length > 0) {
    const lines = [
      text,
      '',
      `Rule: ${rule.name}`,
      `Subject: ${subject}`,
      `Since: ${alert.since.toISOString()}`,
    ];
    const mail = {
      name: rule.name,
      tenantId: rule.tenantId,
      subject: `[DRVS] ${text}`,
      body: lines.join('\n'),
    };
    for (const to of new Set(rule.mailTo)) await queueMail(tx, { origin: 'alert', to, ...mail });
  }
}
