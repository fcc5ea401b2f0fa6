import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import type { PostOutcome } from './webhook-client.js';
import { type WebhookRow, WITH_TENANT } from './webhook-view.js';

export interface Delivered {
  id: bigint;
  status: number | null;
}

/** The writes to the tables `webhook` and `webhook_delivery`. The caller owns the transaction. */
export const webhookRepository = {
  /** The secret is encrypted with the row's id, so that it cannot be moved to another row; it is set afterwards. */
  create(tx: Transaction, data: Omit<Prisma.WebhookCreateManyInput, 'secret'>): Promise<WebhookRow> {
    return tx.webhook.create({ data: { ...data, secret: new Uint8Array() }, include: WITH_TENANT });
  },

  update(tx: Transaction, id: string, data: Prisma.WebhookUpdateManyMutationInput): Promise<WebhookRow> {
    return tx.webhook.update({ where: { id }, data, include: WITH_TENANT });
  },

  async remove(tx: Transaction, id: string): Promise<void> {
    await tx.webhook.delete({ where: { id } });
  },

  /** For these webhooks, whatever kinds of event they subscribe to. */
  async queueEvent(tx: Transaction, ids: string[], eventId: bigint): Promise<void> {
    await tx.$executeRaw`
      INSERT INTO webhook_delivery (webhook_id, tenant_id, event_id, kind, event)
      SELECT w.id, w.tenant_id, e.id, e.kind, jsonb_build_object('id', e.id::text,
        'at', to_char(e.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'), 'kind', e.kind,
        'tenant', e.tenant, 'drvm', e.drvm, 'node', e.node, 'text', e.text, 'data', e.data)
      FROM webhook w, event e WHERE w.id = ANY(${ids}::uuid[]) AND w.enabled AND e.id = ${eventId}
      ON CONFLICT (webhook_id, event_id) DO NOTHING`;
  },

  /** Several in one transaction: a process that dies before it sends only these again. */
  async markDelivered(tx: Transaction, id: string, delivered: readonly Delivered[]): Promise<void> {
    if (delivered.length === 0) return;
    const ids = delivered.map((delivery) => delivery.id);
    const statuses = delivered.map(({ status }) => status ?? 0);
    await tx.$executeRaw`
      WITH noted AS (
        UPDATE webhook_delivery d SET state = 'delivered', attempts = d.attempts + 1, status = n.status, error = NULL,
          ended_at = clock_timestamp()
        FROM unnest(${ids}::bigint[], ${statuses}::int[]) AS n (id, status) WHERE d.id = n.id AND d.state = 'pending'
      )
      UPDATE webhook SET failures = 0, retry_at = NULL, last_success_at = clock_timestamp(), last_error = NULL
      WHERE id = ${id}::uuid`;
  },

  /** @param retryAt null gives the delivery up */
  async recordFailure(
    tx: Transaction,
    id: string,
    delivery: { id: bigint; attempts: number },
    { status, error, errorText }: PostOutcome,
    retryAt: Date | null,
  ): Promise<void> {
    const dead = retryAt === null ? { state: 'dead', endedAt: new Date() } : {};
    await tx.webhookDelivery.updateMany({
      where: { id: delivery.id, state: 'pending' },
      data: { attempts: delivery.attempts, status, error, ...dead },
    });
    await tx.webhook.updateMany({
      where: { id },
      data: { failures: { increment: 1 }, retryAt, lastError: error, lastErrorText: errorText },
    });
  },

  /** Gives up all pending deliveries but the newest. @returns how many */
  trimBacklog(tx: Transaction, id: string, kept: number): Promise<number> {
    return tx.$executeRaw`
      UPDATE webhook_delivery SET state = 'dead', ended_at = now(), error = 'too many were waiting'
      WHERE webhook_id = ${id}::uuid AND state = 'pending' AND event_id <= (
        SELECT event_id FROM webhook_delivery WHERE webhook_id = ${id}::uuid AND state = 'pending'
        ORDER BY event_id DESC OFFSET ${kept} LIMIT 1)`;
  },

  /** @returns how many deliveries are pending again */
  async requeue(tx: Transaction, id: string, which: Prisma.WebhookDeliveryWhereInput): Promise<number> {
    const data = { state: 'pending', attempts: 0, endedAt: null, status: null, error: null };
    return (await tx.webhookDelivery.updateMany({ where: { AND: [{ webhookId: id }, which] }, data })).count;
  },
};
