import {
  DrvsError,
  msg,
  type NewWebhookView,
  type Page,
  type WebhookDeliveryView,
  type WebhookTestView,
  type WebhookView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Prisma } from '../../gen/client.js';
import { findTenant } from '../../identity/tenants/tenants.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { newWebhookSecret, signedHeaders } from './signature.js';
import { webhookRepository } from './webhook.repository.js';
import { post } from './webhook-client.js';
import { type Backlog, deliveryView, type WebhookRow, WITH_TENANT, webhookView } from './webhook-view.js';

const MAX_PER_TENANT = 50;
const MAX_URL_CHARACTERS = 2_000;
const Uuid = z.uuid();
const DeliveryNumber = z.string().regex(/^\d{1,18}$/);

const Url = z
  .url({ protocol: /^https?$/ })
  .max(MAX_URL_CHARACTERS)
  .refine((text) => URL.canParse(text) && new URL(text).username === '' && new URL(text).password === '', {
    message:
      'the URL must not contain a user name or password: deliveries are signed with the secret instead',
  });
const EventPattern = z
  .string()
  .max(100)
  .regex(/^(\*|[a-z0-9][a-z0-9.-]*\*?)$/, 'an event kind such as drvm.created, or a prefix such as drvm.*');

export const NewWebhook = z.strictObject({
  url: Url,
  events: z.array(EventPattern).min(1).max(50).default(['*']),
  description: z.string().max(500).default(''),
  /** By name or id; null: the whole cluster. Without it the actor's own. */
  tenant: z.string().max(100).nullable().optional(),
  /** One's own, or `whsec_` and base64; without it one is made. */
  secret: z.string().min(16).max(200).optional(),
});
export type NewWebhook = z.infer<typeof NewWebhook>;
export const WebhookChange = z.strictObject({
  url: Url.optional(),
  events: z.array(EventPattern).min(1).max(50).optional(),
  description: z.string().max(500).optional(),
  enabled: z.boolean().optional(),
});
export type WebhookChange = z.infer<typeof WebhookChange>;

export const DELIVERY_STATES = ['pending', 'delivered', 'dead'] as const;
export interface DeliveryFilter extends PageQuery {
  state?: (typeof DELIVERY_STATES)[number];
}

export const webhookSecretContext = (id: string): string => `webhook/${id}`;

/** Where events are sent to. */
@Injectable()
export class WebhooksService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly secrets: SecretBox,
    private readonly settings: SettingsService,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<WebhookView>> {
    requirePermission(actor, 'webhook:read');
    const page = keyset(query, 'id', 'asc', Uuid);
    return this.database.as(actor, async (tx) => {
      const rows = await tx.webhook.findMany({ ...page.args, include: WITH_TENANT });
      const backlogs = await backlogsOf(tx, rows);
      return page.of(rows, (row) => webhookView(row, backlogs.get(row.id) ?? NOTHING));
    });
  }

  async show(actor: Actor, id: string): Promise<WebhookView> {
    requirePermission(actor, 'webhook:read');
    return this.database.as(actor, async (tx) => {
      const row = await find(tx, id);
      return webhookView(row, (await backlogsOf(tx, [row])).get(row.id) ?? NOTHING);
    });
  }

  /** It gets what happens from now on. */
  async create(actor: Actor, input: NewWebhook): Promise<NewWebhookView> {
    requirePermission(actor, 'webhook:write');
    const secret = input.secret ?? newWebhookSecret();
    return this.database.as(actor, async (tx) => {
      const tenantId = input.tenant ? (await findTenant(tx, input.tenant)).id : actor.tenantId;
      if (input.tenant === null && actor.tenantId !== null) {
        throw new DrvsError(
          'NotAllowed',
          'only a supra-administrator may send the events of the whole cluster',
          {
            field: 'tenant',
          },
        );
      }
      if ((await tx.webhook.count({ where: { tenantId } })) >= MAX_PER_TENANT) {
        throw new DrvsError('StateConflict', msg`there are ${MAX_PER_TENANT} webhooks already`, {
          hint: 'Delete those that are not used: `drvs webhook list`.',
        });
      }
      const { url, events, description } = input;
      const made = await webhookRepository.create(tx, {
        tenantId,
        url,
        events,
        description,
        createdBy: actorLabel(actor),
      });
      const sealed = this.secrets.seal(Buffer.from(secret), webhookSecretContext(made.id));
      await webhookRepository.update(tx, made.id, { secret: sealed });
      await this.#audit(tx, actor, 'webhook.create', made, { url: made.url, events: made.events });
      return { ...webhookView(made, NOTHING), secret };
    });
  }

  async change(actor: Actor, id: string, change: WebhookChange): Promise<WebhookView> {
    requirePermission(actor, 'webhook:write');
    return this.database.as(actor, async (tx) => {
      await find(tx, id);
      // What was changed may be what kept it from succeeding.
      const row = await webhookRepository.update(tx, id, { ...change, retryAt: null });
      await this.#audit(tx, actor, 'webhook.change', row, change);
      return webhookView(row, (await backlogsOf(tx, [row])).get(row.id) ?? NOTHING);
    });
  }

  /** With its deliveries, those that were still to go out too. */
  async remove(actor: Actor, id: string): Promise<void> {
    requirePermission(actor, 'webhook:write');
    await this.database.as(actor, async (tx) => {
      const row = await find(tx, id);
      await webhookRepository.remove(tx, id);
      await this.#audit(tx, actor, 'webhook.delete', row, { url: row.url });
    });
  }

  /** Sends an event `webhook.test` at once, past the line, and says what came of it. Tried once. */
  async test(actor: Actor, id: string): Promise<WebhookTestView> {
    requirePermission(actor, 'webhook:write');
    const row = await this.database.as(actor, (tx) => find(tx, id));
    await this.audit.record(actor, 'webhook.test', `webhook/${id}`, row.tenantId, {});
    const at = Date.now();
    const event = {
      id: '0',
      at: new Date(at).toISOString(),
      kind: 'webhook.test',
      tenant: row.tenant?.name ?? null,
      drvm: null,
      node: null,
      text: `a test requested by ${actorLabel(actor)}`,
    };
    const secret = this.secrets.open(row.secret, webhookSecretContext(id)).toString('utf8');
    const body = deliveryBody(id, event);
    const began = performance.now();
    const outcome = await post(new URL(row.url), {
      body,
      headers: deliveryHeaders(secret, `test-${at}`, at, body),
      allowPrivate: await this.settings.get('webhooks.allowPrivateAddresses'),
    });
    return {
      delivered: outcome.isDelivered,
      status: outcome.status,
      error: outcome.error,
      errorText: outcome.errorText,
      milliseconds: Math.round(performance.now() - began),
    };
  }

  /** The newest first. */
  async deliveries(actor: Actor, id: string, filter: DeliveryFilter): Promise<Page<WebhookDeliveryView>> {
    requirePermission(actor, 'webhook:read');
    const page = keyset(filter, 'id', 'desc', DeliveryNumber.transform(BigInt));
    return this.database.as(actor, async (tx) => {
      await find(tx, id);
      const rows = await tx.webhookDelivery.findMany({
        ...page.args,
        where: {
          webhookId: id,
          state: filter.state,
          ...page.where,
        },
      });
      return page.of(rows, deliveryView);
    });
  }

  /** Puts an ended delivery back in the line, at the place of its event. `all-dead`: all that were given up. */
  async redeliver(actor: Actor, id: string, delivery: string): Promise<{ queued: number }> {
    requirePermission(actor, 'webhook:write');
    return this.database.as(actor, async (tx) => {
      const row = await find(tx, id);
      const which: Prisma.WebhookDeliveryWhereInput =
        delivery === 'all-dead' ? { state: 'dead' } : { id: numberOf(delivery), state: { not: 'pending' } };
      const count = await webhookRepository.requeue(tx, id, which);
      if (count === 0 && delivery !== 'all-dead') {
        throw new DrvsError(
          'NotFound',
          msg`there is no finished delivery ${delivery.slice(0, 30)} of this webhook`,
          {
            hint: msg`See \`drvs webhook deliveries ${id}\`.`,
          },
        );
      }
      await webhookRepository.update(tx, id, { retryAt: null });
      await this.#audit(tx, actor, 'webhook.redeliver', row, { delivery, count });
      await tx.$executeRaw`SELECT pg_notify('drvs_event', '0')`;
      return { queued: count };
    });
  }

  async #audit(
    tx: Transaction,
    actor: Actor,
    action: string,
    { id, tenantId }: WebhookRow,
    details: Prisma.InputJsonObject,
  ): Promise<void> {
    await this.audit.append(tx, actor, action, `webhook/${id}`, tenantId, details);
  }
}

/** What is sent. The signature is over these very bytes. */
export function deliveryBody(webhook: string, event: unknown): string {
  return JSON.stringify({ webhook, event });
}

export function deliveryHeaders(
  secret: string,
  id: string,
  at: number,
  body: string,
): Record<string, string> {
  return {
    'content-type': 'application/json',
    'user-agent': 'drvs-webhooks',
    ...signedHeaders(secret, id, at, body),
  };
}

const NOTHING: Backlog = { pending: 0, dead: 0 };

async function backlogsOf(tx: Transaction, rows: readonly { id: string }[]): Promise<Map<string, Backlog>> {
  const counts = await tx.webhookDelivery.groupBy({
    by: ['webhookId', 'state'],
    where: { webhookId: { in: rows.map(({ id }) => id) }, state: { in: ['pending', 'dead'] } },
    _count: true,
  });
  const backlogs = new Map<string, Backlog>();
  for (const { webhookId, state, _count } of counts) {
    const known = backlogs.getOrInsert(webhookId, { ...NOTHING });
    known[state as keyof Backlog] = _count;
  }
  return backlogs;
}

async function find(tx: Transaction, id: string): Promise<WebhookRow> {
  const row = isId(id) ? await tx.webhook.findUnique({ where: { id }, include: WITH_TENANT }) : null;
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no webhook ${id.slice(0, 64)}`, {
    hint: 'See `drvs webhook list`.',
  });
}

function numberOf(text: string): bigint {
  if (DeliveryNumber.safeParse(text).success) return BigInt(text);
  throw new DrvsError('InvalidInput', 'the delivery must be a number or `all-dead`', {
    field: 'delivery',
  });
}
