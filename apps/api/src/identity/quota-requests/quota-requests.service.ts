import {
  type Amounts,
  DrvsError,
  joinMessages,
  type Localizable,
  msg,
  type Page,
  QUOTA_REQUEST_STATES,
  type QuotaRequestState,
  type QuotaRequestView,
  RESOURCE_CLASSES,
  type ResourceAmounts,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Prisma, QuotaRequest, Tenant } from '../../gen/client.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { keyset, PageQuery } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';
import { fromAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { AMOUNT_TEXT } from '../tenants/quota.js';
import { MAX_AMOUNT, tenantRepository } from '../tenants/tenant.repository.js';
import { findTenant, quotaOf } from '../tenants/tenants.service.js';

/** Open requests of one department; more would bury what matters. */
const MAX_OPEN = 10;

const amount = z.int().min(0).max(MAX_AMOUNT).default(0);
const More = z.strictObject({
  cpu: z
    .number()
    .min(0)
    .max(MAX_AMOUNT / 1000)
    .default(0)
    .describe('vCPUs'),
  memoryMiB: amount,
  diskGiB: amount,
  networkMbps: amount,
});
const Words = z.string().trim().max(1_000);
const Reason = Words.min(1, 'a reason is required');

export const QuotaRequestQuery = PageQuery.extend({ state: z.enum(QUOTA_REQUEST_STATES).optional() });
export type QuotaRequestQuery = z.infer<typeof QuotaRequestQuery>;
export const NewQuotaRequest = z.strictObject({
  tenant: z.string().max(100).optional().describe('Default: your own department'),
  more: More.describe('The requested increase of the quota'),
  reason: Reason,
});
export type NewQuotaRequest = z.infer<typeof NewQuotaRequest>;
export const QuotaApproval = z.strictObject({
  granted: More.optional().describe('Default: the full amount requested'),
  answer: Words.default(''),
});
export type QuotaApproval = z.infer<typeof QuotaApproval>;
export const QuotaRefusal = z.strictObject({ reason: Reason });
export type QuotaRefusal = z.infer<typeof QuotaRefusal>;

type Row = QuotaRequest & { tenant: Tenant };

/** Departments that ask for more than their quota allows: open, then approved, refused or withdrawn, once and for all. */
@Injectable()
export class QuotaRequestsService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  /** The newest first. */
  async list(actor: Actor, { state, ...query }: QuotaRequestQuery): Promise<Page<QuotaRequestView>> {
    requirePermission(actor, 'quota:read');
    const page = keyset(query, 'id', 'desc', z.uuid());
    const rows = await this.database.as(actor, (tx) =>
      tx.quotaRequest.findMany({ ...page.args, where: { state, ...page.where }, include: { tenant: true } }),
    );
    return page.of(rows, viewOf);
  }

  async show(actor: Actor, id: string): Promise<QuotaRequestView> {
    requirePermission(actor, 'quota:read');
    return this.database.as(actor, async (tx) => viewOf(await find(tx, id)));
  }

  /** @throws DrvsError StateConflict for a class without a limit, or when too many wait already */
  async ask(actor: Actor, { tenant, more, reason }: NewQuotaRequest): Promise<QuotaRequestView> {
    requirePermission(actor, 'quota:request');
    const reference = tenant ?? actor.tenantId;
    if (reference === null)
      throw new DrvsError('InvalidInput', 'you belong to no department', {
        field: 'tenant',
        hint: 'Name the department that needs more.',
      });
    const asked = fromAmounts(more);
    if (RESOURCE_CLASSES.every((name) => asked[name] === 0))
      throw new DrvsError('InvalidInput', 'no increase is requested', {
        field: 'more',
        hint: 'Say how much more of cpu, memoryMiB, diskGiB or networkMbps is needed.',
      });
    return this.database.as(actor, async (tx) => {
      const row = await findTenant(tx, reference);
      const quota = quotaOf(row);
      const unlimited = RESOURCE_CLASSES.filter((name) => asked[name] > 0 && quota[name] === null);
      if (unlimited.length > 0)
        throw new DrvsError('StateConflict', msg`${row.name} has no limit on ${unlimited.join(', ')}`, {
          field: 'more',
          hint: 'A shortage of these comes from the capacity of the cluster, not from the quota.',
        });
      const open = await tx.quotaRequest.count({ where: { tenantId: row.id, state: 'open' } });
      if (open >= MAX_OPEN)
        throw new DrvsError('StateConflict', msg`${open} requests of ${row.name} are already pending`, {
          hint: 'Withdraw those that are no longer needed.',
        });
      const made = await tx.quotaRequest.create({
        data: {
          tenantId: row.id,
          moreCpuMilli: asked.cpuMilli,
          moreMemoryMiB: asked.memoryMiB,
          moreDiskGiB: asked.diskGiB,
          moreNetworkMbps: asked.networkMbps,
          reason,
          requestedBy: actorLabel(actor),
        },
        include: { tenant: true },
      });
      await this.#record(tx, actor, made, 'requested', `requested ${sentence(asked)} more for ${row.name}`, {
        more,
        reason,
      });
      return viewOf(made);
    });
  }

  /** @throws DrvsError InvalidInput for more than was asked, StateConflict when it is decided already */
  approve(actor: Actor, id: string, { granted, answer }: QuotaApproval): Promise<QuotaRequestView> {
    requirePermission(actor, 'quota:decide');
    return this.#decide(actor, id, async (tx, request) => {
      const asked = moreOf(request);
      const given = granted === undefined ? asked : fromAmounts(granted);
      const above = RESOURCE_CLASSES.filter((name) => given[name] > asked[name]);
      if (above.length > 0)
        throw new DrvsError('InvalidInput', msg`more ${above.join(', ')} than was requested`, {
          field: 'granted',
          hint: msg`The request is for ${sentence(asked)}. To set any other quota, use \`drvs tenant quota\`.`,
        });
      if (RESOURCE_CLASSES.every((name) => given[name] === 0))
        throw new DrvsError('InvalidInput', 'nothing is granted', {
          field: 'granted',
          hint: 'Refuse the request, and say why.',
        });
      await tenantRepository.raiseQuota(tx, request.tenantId, given);
      const isWhole = RESOURCE_CLASSES.every((name) => given[name] === asked[name]);
      return {
        data: { state: 'approved', granted: { ...toAmounts(given) }, answer },
        summary: `granted ${request.tenant.name} ${sentence(given)} more${isWhole ? '' : `, of ${sentence(asked)} requested`}`,
      };
    });
  }

  refuse(actor: Actor, id: string, { reason }: QuotaRefusal): Promise<QuotaRequestView> {
    requirePermission(actor, 'quota:decide');
    return this.#decide(actor, id, async (_, request) => ({
      data: { state: 'refused', answer: reason },
      summary: `refused ${request.tenant.name} ${sentence(moreOf(request))} more`,
    }));
  }

  withdraw(actor: Actor, id: string): Promise<QuotaRequestView> {
    requirePermission(actor, 'quota:request');
    return this.#decide(actor, id, async (_, request) => ({
      data: { state: 'withdrawn' },
      summary: `withdrew the request for ${sentence(moreOf(request))} more for ${request.tenant.name}`,
    }));
  }

  async #decide(
    actor: Actor,
    id: string,
    decision: (
      tx: Transaction,
      request: Row,
    ) => Promise<{
      data: { state: Exclude<QuotaRequestState, 'open'>; granted?: Prisma.InputJsonObject; answer?: string };
      summary: string;
    }>,
  ): Promise<QuotaRequestView> {
    return this.database.as(actor, async (tx) => {
      await find(tx, id);
      // Two who decide at once: the second sees what the first has said.
      await tx.$queryRaw`SELECT 1 FROM quota_request WHERE id = ${id}::uuid FOR UPDATE`;
      const request = await find(tx, id);
      if (request.state !== 'open')
        throw new DrvsError(
          'StateConflict',
          msg`${request.decidedBy} has ${request.state} the request already`,
          {
            hint: 'A new request can be made.',
            details: { state: request.state },
          },
        );
      const { data, summary } = await decision(tx, request);
      const decided = await tx.quotaRequest.update({
        where: { id },
        data: { ...data, decidedBy: actorLabel(actor), decidedAt: new Date() },
        include: { tenant: true },
      });
      await this.#record(tx, actor, decided, data.state, summary, {
        ...(data.granted ? { granted: data.granted } : {}),
        answer: data.answer ?? '',
      });
      return viewOf(decided);
    });
  }

  /** The department and the supra-administrators read of it alike. */
  async #record(
    tx: Transaction,
    actor: Actor,
    { id, tenant, reason, answer }: Row,
    what: 'requested' | Exclude<QuotaRequestState, 'open'>,
    summary: string,
    details: Prisma.InputJsonObject,
  ): Promise<void> {
    const why = what === 'requested' ? reason : answer;
    await recordEvent(tx, {
      kind: `quota.${what}`,
      tenantId: tenant.id,
      tenant: tenant.name,
      text: `${actorLabel(actor)} ${summary}${why === '' ? '' : `: ${why}`}`,
      data: { by: actorLabel(actor) },
    });
    await this.audit.append(tx, actor, `quota.${what}`, `quota-request/${id}`, tenant.id, details);
  }
}

async function find(tx: Transaction, id: string): Promise<Row> {
  const row = isId(id)
    ? await tx.quotaRequest.findUnique({ where: { id }, include: { tenant: true } })
    : null;
  if (row) return row;
  throw new DrvsError('NotFound', msg`there is no request ${id}`, { hint: 'See `drvs quota list`.' });
}

const moreOf = (row: QuotaRequest): ResourceAmounts => ({
  cpuMilli: row.moreCpuMilli,
  memoryMiB: row.moreMemoryMiB,
  diskGiB: row.moreDiskGiB,
  networkMbps: row.moreNetworkMbps,
});

const sentence = (amounts: ResourceAmounts): Localizable =>
  joinMessages(
    RESOURCE_CLASSES.filter((name) => amounts[name] > 0).map((name) => AMOUNT_TEXT[name](amounts[name])),
    ', ',
  );

function viewOf(row: Row): QuotaRequestView {
  return {
    id: row.id,
    tenant: row.tenant.name,
    state: row.state as QuotaRequestState,
    more: toAmounts(moreOf(row)),
    reason: row.reason,
    requestedBy: row.requestedBy,
    createdAt: row.createdAt.toISOString(),
    granted: row.granted as Amounts | null,
    answer: row.answer,
    decidedBy: row.decidedBy,
    decidedAt: row.decidedAt?.toISOString() ?? null,
  };
}
