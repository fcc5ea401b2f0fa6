import { DrvsError } from '@drvs/contracts';
import {
  type BeforeApplicationShutdown,
  Injectable,
  Logger,
  type OnApplicationBootstrap,
} from '@nestjs/common';
import { MAX_ATTEMPTS, pauseMs } from '../../platform/background-jobs/delivery-retry.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { eventHorizon } from '../../platform/events/event-horizon.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { type Delivered, webhookRepository } from './webhook.repository.js';
import { type PostOutcome, post } from './webhook-client.js';
import { deliveryBody, deliveryHeaders, webhookSecretContext } from './webhooks.service.js';

/** In case a notification is lost, or an event was not yet settled when it was announced. */
const POLL_INTERVAL_MS = 250;
/** The poll interval while no webhook is enabled. */
const IDLE_POLL_INTERVAL_MS = 1_000;
/** Several events that come close together are fetched together. */
const GATHER_MS = 20;
/** Webhooks that this process serves at once; each is one request under way. */
const WEBHOOKS_AT_ONCE = 32;
/** Deliveries of one webhook read at once. */
const BATCH = 100;
/** Deliveries that arrived are noted so many at a time, and at the end of a batch. */
const NOTED_TOGETHER = 10;
/** With more than this waiting, the oldest are given up: a receiver that is away for long does not fill the ledger. */
const MAX_BACKLOG = 10_000;

/** Enabled webhooks, beginning with those whose first delivery may go out now. */
const ENABLED = {
  name: 'enabled-webhooks',
  text: `SELECT w.id::text, (w.retry_at IS NULL OR w.retry_at <= now())
      AND EXISTS (SELECT FROM webhook_delivery d WHERE d.webhook_id = w.id AND d.state = 'pending') AS is_due
    FROM webhook w WHERE w.enabled ORDER BY is_due DESC, w.retry_at NULLS FIRST LIMIT ${WEBHOOKS_AT_ONCE}`,
};

interface DeliveryRow {
  id: bigint;
  kind: string;
  event: unknown;
  attempts: number;
}
interface Hook {
  id: string;
  tenantId: string | null;
  tenantName: string | null;
  url: string;
  secret: Uint8Array;
}

/**
 * Brings the outbox to its receivers: at least once, of each webhook one after another in the order of the events. A
 * delivery that fails is tried again and keeps those behind it waiting; after the last attempt it is given up (dead) and
 * the next one gets its turn. A webhook is served by one process at a time, the one that holds its lock, which ends
 * with the process: what was not written down as delivered is delivered by another.
 */
@Injectable()
export class WebhookDispatcher implements OnApplicationBootstrap, BeforeApplicationShutdown {
  readonly #logger = new Logger('Webhooks');
  readonly #stop = new AbortController();
  readonly #served = new Map<string, Promise<void>>();
  #loop: Promise<void> = Promise.resolve();

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly secrets: SecretBox,
    private readonly settings: SettingsService,
  ) {}

  onApplicationBootstrap(): void {
    this.#loop = this.#run();
  }

  async beforeApplicationShutdown(): Promise<void> {
    this.#stop.abort(new DrvsError('NodeUnreachable', 'The API is shutting down'));
    await this.#loop;
    await Promise.allSettled(this.#served.values());
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    let intervalMs = POLL_INTERVAL_MS;
    while (!signal.aborted) {
      const next = this.session.nextOf('drvs_event', intervalMs, signal).catch(() => undefined);
      try {
        const hooks = await this.database.readSystem<{ id: string; is_due: boolean }>(ENABLED, []);
        intervalMs = hooks.length > 0 ? POLL_INTERVAL_MS : IDLE_POLL_INTERVAL_MS;
        for (const { id, is_due } of hooks) if (is_due) this.#serve(id);
      } catch (error) {
        if (!signal.aborted) this.#logger.warn((error as Error).message);
      }
      await next;
      if (!signal.aborted) await new Promise((resolve) => setTimeout(resolve, GATHER_MS));
    }
  }

  #serve(id: string): void {
    if (this.#served.has(id) || this.#served.size >= WEBHOOKS_AT_ONCE) return;
    const serving = this.#serveAlone(id)
      .catch((error: unknown) => {
        if (!this.#stop.signal.aborted) this.#logger.warn(`webhook ${id}: ${(error as Error).message}`);
      })
      .finally(() => this.#served.delete(id));
    this.#served.set(id, serving);
  }

  async #serveAlone(id: string): Promise<void> {
    const deliver = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted && (await this.#batch(id, signal)));
    };
    await this.session.alone(`webhook/${id}`, deliver, this.#stop.signal);
  }

  /** False when there is nothing more to do now. */
  async #batch(id: string, signal: AbortSignal): Promise<boolean> {
    const { unrestricted } = this.database;
    const row = await unrestricted.webhook.findUnique({
      where: { id },
      include: { tenant: { select: { name: true } } },
    });
    if (!row?.enabled || (row.retryAt !== null && row.retryAt.getTime() > Date.now())) return false;
    const hook: Hook = { ...row, tenantName: row.tenant?.name ?? null };
    const secret = this.secrets.open(hook.secret, webhookSecretContext(hook.id)).toString('utf8');
    const allowPrivate = await this.settings.get('webhooks.allowPrivateAddresses');
    const horizon = await eventHorizon(this.database);
    const batch = await unrestricted.$queryRaw<DeliveryRow[]>`
      SELECT id, kind, event, attempts FROM webhook_delivery
      WHERE webhook_id = ${id}::uuid AND state = 'pending' AND event_id <= ${horizon}
      ORDER BY event_id LIMIT ${BATCH}`;
    let delivered: Delivered[] = [];
    try {
      for (const delivery of batch) {
        if (signal.aborted) return false;
        const outcome = await this.#post(hook, delivery, secret, allowPrivate, signal);
        if (!outcome.isDelivered) {
          // First, or noting them would cancel the pause that this failure sets.
          await webhookRepository.markDelivered(unrestricted, id, delivered.splice(0));
          // Whether it arrived is not known: it goes out again.
          if (signal.aborted || !(await this.#failed(hook, delivery, outcome))) return false;
          continue;
        }
        delivered.push({ id: delivery.id, status: outcome.status });
        if (delivered.length < NOTED_TOGETHER) continue;
        await webhookRepository.markDelivered(unrestricted, id, delivered);
        delivered = [];
      }
    } finally {
      await webhookRepository.markDelivered(unrestricted, id, delivered);
    }
    return batch.length === BATCH;
  }

  #post(
    hook: Hook,
    delivery: DeliveryRow,
    secret: string,
    allowPrivate: boolean,
    signal: AbortSignal,
  ): Promise<PostOutcome> {
    const body = deliveryBody(hook.id, delivery.event);
    return post(new URL(hook.url), {
      body,
      headers: deliveryHeaders(secret, String(delivery.id), Date.now(), body),
      allowPrivate,
      signal,
    });
  }

  /** False when it is to be tried again later; true when it is given up. */
  async #failed(hook: Hook, delivery: DeliveryRow, outcome: PostOutcome): Promise<boolean> {
    const attempts = delivery.attempts + 1;
    const isDead = attempts >= MAX_ATTEMPTS;
    await this.database.system(async (tx) => {
      const retryAt = isDead ? null : new Date(Date.now() + pauseMs(attempts, Math.random()));
      await webhookRepository.recordFailure(tx, hook.id, { id: delivery.id, attempts }, outcome, retryAt);
      await this.#trim(tx, hook);
      if (!isDead || delivery.kind.startsWith('webhook.')) return;
      await this.#record(
        tx,
        hook,
        `the event ${delivery.kind} could not be delivered to ${hook.url} in ${attempts} attempts (${outcome.error}); send it again with \`drvs webhook redeliver ${hook.id} ${delivery.id}\``,
      );
    });
    return isDead;
  }

  async #trim(tx: Transaction, hook: Hook): Promise<void> {
    const dropped = await webhookRepository.trimBacklog(tx, hook.id, MAX_BACKLOG);
    if (dropped > 0) {
      await this.#record(
        tx,
        hook,
        `${dropped} deliveries to ${hook.url} were dropped because more than ${MAX_BACKLOG} were pending; send them again with \`drvs webhook redeliver ${hook.id} all-dead\``,
      );
    }
  }

  async #record(tx: Transaction, { tenantId, tenantName, url }: Hook, text: string): Promise<void> {
    await recordEvent(tx, { kind: 'webhook.failed', tenantId, tenant: tenantName, text, data: { url } });
  }
}
