import {
  DrvsError,
  type Localizable,
  msg,
  requireFeature,
  reviveMessage,
  textFields,
  type WaitingView,
} from '@drvs/contracts';
import { fairOrder, type PlacementRefusal, type WaitingDemand } from '@drvs/policy';
import { Injectable, Logger } from '@nestjs/common';
import type { WaitingRequest } from '../../gen/client.js';
import { isActive } from '../../identity/auth/account-state.js';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { clusterTotals } from '../../identity/tenants/cluster-totals.js';
import { devicesByTenant } from '../../identity/tenants/device-quota.js';
import { findTenant, usedByTenant } from '../../identity/tenants/tenants.service.js';
import { findUsersOf } from '../../identity/users/department-users.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { violates } from '../../platform/database/sql-state.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { isId } from '../../platform/http/reference.js';
import { fromAmounts } from '../../platform/resources/amounts.js';
import { SiteService } from '../../platform/settings/site.service.js';
import { withDefaults } from '../placement/drvm-defaults.js';
import { NewDrvm, requireReplicas, type SettledDrvm } from '../placement/drvm-request.js';
import { vmSpecAsked } from '../placement/guest-request.js';
import { leaseColumns } from '../placement/lease-request.js';
import { devicesAsked } from '../placement/placement-terms.js';
import { type Created, DrvmCreationService } from './drvm-creation.service.js';
import { afterRefusal, isDue, isHolding, type WaitingTurn } from './queue-rule.js';

const POLL_INTERVAL_MS = 2_000;
/** Requests checked in one pass; the rest wait for the next. */
const MAX_CHECKS_PER_PASS = 50;
const MAX_WAITING_PER_TENANT = 200;
/** Requests that no longer wait are shown for so long. */
const ENDED_SHOWN_MS = 7 * 86_400_000;
const REASON_LENGTH = 500;
const DUE_REQUESTS = {
  name: 'due-requests',
  text: `SELECT 1 FROM waiting_request WHERE state = 'waiting' AND (not_before IS NULL OR not_before <= $1)`,
};

/**
 * Creations that wait for room, let in by dominant-resource fairness (`fairOrder`) and by the rule in `queue-rule.ts`.
 * Durable: one API process at a time checks them, and another goes on where it died.
 */
@Injectable()
export class QueueService extends RecurringService {
  readonly #logger = new Logger('Queue');
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, () => this.check(), this.#logger);
  #ledgerSeen = '';

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly creation: DrvmCreationService,
    private readonly audit: AuditService,
    private readonly site: SiteService,
  ) {
    super();
  }

  /** Creates it, or puts it in the queue when it does not fit now, or when its lease begins later. */
  async createOrWait(actor: Actor, asked: NewDrvm): Promise<Created | { waiting: WaitingView }> {
    const startsAt = asked.lease ? leaseColumns(asked.lease, new Date()).startsAt : null;
    if (startsAt !== null && startsAt.getTime() > Date.now()) {
      requirePermission(actor, 'drvm:write');
      const input = withDefaults(asked, await this.site.defaultDvos());
      if (!vmSpecAsked(input) && input.replicas > 1) requireFeature(input.dvos, 'replicas', 'replicas');
      if (input.replicate) requireReplicas(input);
      return {
        waiting: await this.#enqueue(
          actor,
          input,
          startsAt,
          msg`its lease begins at ${startsAt.toISOString()}`,
        ),
      };
    }
    try {
      return await this.creation.create(actor, asked);
    } catch (error) {
      if (asked.whenFull !== 'wait' || !isForNow(error)) throw error;
      const input = withDefaults(asked, await this.site.defaultDvos());
      return { waiting: await this.#enqueue(actor, input, null, (error as DrvsError).texts.message) };
    }
  }

  /** Those that wait, in the order in which they would be let in, then those that ended lately. */
  async list(actor: Actor): Promise<WaitingView[]> {
    requirePermission(actor, 'drvm:read');
    const rows = await this.database.as(actor, (tx) =>
      tx.waitingRequest.findMany({
        where: { OR: [{ state: 'waiting' }, { endedAt: { gt: new Date(Date.now() - ENDED_SHOWN_MS) } }] },
        orderBy: { createdAt: 'asc' },
        take: 1_000,
      }),
    );
    const views = await this.#views(rows);
    return views.sort(
      (a, b) => (a.position ?? Number.POSITIVE_INFINITY) - (b.position ?? Number.POSITIVE_INFINITY) || 0,
    );
  }

  async show(actor: Actor, id: string): Promise<WaitingView> {
    requirePermission(actor, 'drvm:read');
    const row = isId(id)
      ? await this.database.as(actor, (tx) => tx.waitingRequest.findUnique({ where: { id } }))
      : null;
    if (!row) throw noSuch(id);
    return (await this.#views([row]))[0] as WaitingView;
  }

  async cancel(actor: Actor, id: string): Promise<WaitingView> {
    requirePermission(actor, 'drvm:write');
    const before = await this.show(actor, id);
    const isCancelled = await this.database.as(actor, async (tx) => {
      const [row] = await tx.waitingRequest.updateManyAndReturn({
        where: { id: before.id, state: 'waiting' },
        data: {
          state: 'cancelled',
          endedAt: new Date(),
          ...reasonColumns(msg`cancelled by ${actorLabel(actor)}`),
        },
      });
      if (row)
        await this.audit.append(tx, actor, 'queue.cancel', `drvm/${row.name}`, row.tenantId, { request: id });
      return row !== undefined;
    });
    if (!isCancelled) {
      throw new DrvsError(
        'StateConflict',
        msg`the request for ${before.name} is ${before.state}: it is no longer queued`,
        {
          hint: before.drvm
            ? msg`The DRVM exists: \`drvs drvm show ${before.drvm}\`.`
            : 'Submit a new request.',
        },
      );
    }
    return this.show(actor, id);
  }

  async #enqueue(
    actor: Actor,
    input: SettledDrvm,
    notBefore: Date | null,
    reason: Localizable,
  ): Promise<WaitingView> {
    if (input.candidate !== undefined) {
      throw new DrvsError('InvalidInput', 'a request that names a candidate cannot be queued', {
        field: 'candidate',
        hint: 'Leave the candidate out, or do not wait.',
      });
    }
    const reference = input.tenant ?? actor.tenantId ?? '';
    const tenant = await this.database.as(actor, (tx) => findTenant(tx, reference));
    await requireAllowedDvos(this.database.unrestricted, actor, tenant, input.dvos);
    // By id: the name may be someone else's by the time there is room.
    const references = input.owner === undefined ? [] : [input.owner];
    const [owner] = (await findUsersOf(this.database.unrestricted, tenant, references, 'owner')).values();
    try {
      const id = await this.database.as(actor, async (tx) => {
        const waiting = await tx.waitingRequest.count({ where: { tenantId: tenant.id, state: 'waiting' } });
        if (waiting >= MAX_WAITING_PER_TENANT) {
          throw new DrvsError(
            'StateConflict',
            msg`${waiting} requests of ${tenant.name} are already queued`,
            {
              hint: 'Cancel some: `drvs queue list`.',
            },
          );
        }
        if (await tx.drvm.count({ where: { tenantId: tenant.id, name: input.name } }))
          throw nameWaits(tenant.name, input.name);
        const row = await tx.waitingRequest.create({
          data: {
            tenantId: tenant.id,
            name: input.name,
            input: toJson({ ...input, tenant: tenant.name, owner: owner?.id }),
            actor: { ...actor },
            requestedBy: actorLabel(actor),
            notBefore,
            ...reasonColumns(reason),
          },
        });
        await recordEvent(tx, {
          kind: 'drvm.queued',
          drvmIds: [row.id],
          tenantId: tenant.id,
          tenant: tenant.name,
          text: `${actorLabel(actor)} requested ${input.name}, which is queued: ${reason}`.slice(
            0,
            REASON_LENGTH,
          ),
          data: { by: actorLabel(actor), name: input.name },
        });
        await this.audit.append(tx, actor, 'drvm.queue', `drvm/${input.name}`, tenant.id, {
          request: row.id,
        });
        return row.id;
      });
      return await this.show(actor, id);
    } catch (error) {
      if (violates(error, 'waiting_request_name')) throw nameWaits(tenant.name, input.name);
      throw error;
    }
  }

  #waiting(): Promise<WaitingRequest[]> {
    return this.database.unrestricted.waitingRequest.findMany({
      where: { state: 'waiting' },
      orderBy: { createdAt: 'asc' },
    });
  }

  /** One pass, in this process while in no other. */
  async check(): Promise<void> {
    if (await this.database.exists(DUE_REQUESTS, [new Date()]))
      await this.session.alone('queue', (held) => this.#letIn(held));
  }

  async #letIn(held: AbortSignal): Promise<void> {
    const ledger = await this.#ledgerStamp();
    const hasChanged = ledger !== this.#ledgerSeen;
    const now = Date.now();
    const due = (await this.#waiting()).filter(
      ({ notBefore }) => notBefore === null || notBefore.getTime() <= now,
    );
    const refused: WaitingRequest[] = [];
    const letInAfter = new Map<string, number>();
    let checks = 0;
    for (const row of await this.#inOrder(due)) {
      const turn = turnOf(row);
      if (checks >= MAX_CHECKS_PER_PASS || !isDue(turn, now, hasChanged)) continue;
      held.throwIfAborted();
      checks++;
      const wasLetIn = await this.#tryOne(row);
      if (wasLetIn) for (const { id } of refused) letInAfter.set(id, (letInAfter.get(id) ?? 0) + 1);
      else {
        refused.push(row);
        if (isHolding(turn, now)) break;
      }
    }
    for (const row of refused) {
      const turn = afterRefusal(turnOf(row), letInAfter.get(row.id) ?? 0, now);
      await this.database.unrestricted.waitingRequest.updateMany({
        where: { id: row.id, state: 'waiting' },
        data: {
          attempts: turn.attempts,
          passedOver: turn.passedOver,
          nextLookAt: new Date(turn.nextCheckAtMs),
          holdUntil: turn.holdUntilMs === null ? null : new Date(turn.holdUntilMs),
        },
      });
    }
    // A pass that was interrupted, or did not reach all of them, has decided nothing for the rest.
    if (checks < MAX_CHECKS_PER_PASS) this.#ledgerSeen = ledger;
  }

  /** Whether it no longer waits for room: it was let in, or can never be. */
  async #tryOne(row: WaitingRequest): Promise<boolean> {
    try {
      const actor = await this.#stillAllowed(row);
      const input = NewDrvm.parse(row.input);
      const { drvm, operation } = await this.creation.create(actor, input);
      await this.#end(row, 'admitted', 'there was room', drvm.id, operation.id);
      return true;
    } catch (error) {
      const { message } = DrvsError.from(error).texts;
      if (!(error instanceof DrvsError)) throw error;
      if (isForNow(error)) {
        await this.database.unrestricted.waitingRequest.updateMany({
          where: { id: row.id, state: 'waiting' },
          data: reasonColumns(message),
        });
        return false;
      }
      if (error.code === 'AlreadyExists' && (await this.#wasCreated(row))) return true;
      await this.#end(row, 'refused', message, null, null);
      return true;
    }
  }

  /** A process that died between creating the DRVM and saying so left its name taken by this very request. */
  async #wasCreated(row: WaitingRequest): Promise<boolean> {
    const drvm = await this.database.unrestricted.drvm.findUnique({
      where: { tenantId_name: { tenantId: row.tenantId, name: row.name } },
      include: { operations: { where: { kind: 'drvm.create' }, select: { id: true }, take: 1 } },
    });
    if (!drvm || drvm.createdAt < row.createdAt || drvm.operations[0] === undefined) return false;
    await this.#end(row, 'admitted', 'there was room', drvm.id, drvm.operations[0].id);
    return true;
  }

  async #end(
    row: WaitingRequest,
    state: 'admitted' | 'refused',
    reason: Localizable,
    drvmId: string | null,
    operationId: string | null,
  ): Promise<void> {
    await this.database.system(async (tx: Transaction) => {
      const { count } = await tx.waitingRequest.updateMany({
        where: { id: row.id, state: 'waiting' },
        data: { state, ...reasonColumns(reason), endedAt: new Date(), drvmId, operationId },
      });
      if (count === 0) return;
      const tenant = await tx.tenant.findUnique({ where: { id: row.tenantId }, select: { name: true } });
      await recordEvent(tx, {
        kind: `drvm.queue-${state}`,
        drvmIds: drvmId === null ? [row.id] : [],
        tenantId: row.tenantId,
        tenant: tenant?.name ?? null,
        drvmId,
        drvm: drvmId === null ? null : row.name,
        text: `${row.name}, requested by ${row.requestedBy}, was ${state === 'admitted' ? 'admitted' : `removed from the queue: ${reason}`}`,
        data: { by: row.requestedBy, name: row.name },
      });
    });
  }

  /** In whose name it is made may have lost the right meanwhile. */
  async #stillAllowed(row: WaitingRequest): Promise<Actor> {
    const actor = row.actor as unknown as Actor;
    const { unrestricted } = this.database;
    const user =
      actor.userId === null ? null : await unrestricted.user.findUnique({ where: { id: actor.userId } });
    const token =
      actor.tokenId === null
        ? null
        : await unrestricted.apiToken.findUnique({ where: { id: actor.tokenId } });
    const now = new Date();
    const isGone =
      (user !== null && !isActive(user)) ||
      (actor.userId !== null &&
        actor.tokenId === null &&
        (user?.role !== actor.role || user.tenantId !== actor.tenantId)) ||
      (actor.tokenId !== null &&
        (!token || token.revokedAt !== null || (token.expiresAt !== null && token.expiresAt <= now)));
    if (!isGone) return actor;
    throw new DrvsError('NotAllowed', msg`${row.requestedBy} may no longer create it`, {
      hint: 'Submit a new request.',
    });
  }

  async #ledgerStamp(): Promise<string> {
    const [row] = await this.database.unrestricted.$queryRaw<{ stamp: string }[]>`
      SELECT concat_ws('/', (SELECT sum(generation) FROM inventory), (SELECT sum(generation) FROM node),
        (SELECT sum(generation) FROM device), (SELECT sum(generation) FROM tenant),
        (SELECT count(*) FROM node WHERE last_seen_at > now() - interval '8 seconds')) AS stamp`;
    return row?.stamp ?? '';
  }

  async #inOrder(rows: readonly WaitingRequest[]): Promise<WaitingRequest[]> {
    if (rows.length < 2) return [...rows];
    const { unrestricted: tx } = this.database;
    const ids = [...new Set(rows.map(({ tenantId }) => tenantId))];
    const tenants = await tx.tenant.findMany({
      where: { id: { in: ids } },
      select: { id: true, weight: true },
    });
    const used = await usedByTenant(tx, ids);
    const devices = await devicesByTenant(tx, ids);
    const holders = tenants.map(({ id, weight }) => ({
      id,
      weight,
      used: { ...used.get(id), ...devices.get(id) },
    }));
    const demands = rows.map((row): WaitingDemand & { row: WaitingRequest } => {
      const parsed = NewDrvm.safeParse(row.input);
      const asked = parsed.success ? { ...fromAmounts(parsed.data), ...devicesAsked(parsed.data) } : {};
      return { id: row.id, tenant: row.tenantId, asked, sinceMs: row.createdAt.getTime(), row };
    });
    return fairOrder(demands, holders, await clusterTotals(tx)).map(({ row }) => row);
  }

  async #views(rows: readonly WaitingRequest[]): Promise<WaitingView[]> {
    const order = (await this.#inOrder(await this.#waiting())).map(({ id }) => id);
    const { unrestricted: tx } = this.database;
    const tenants = await tx.tenant.findMany({
      where: { id: { in: rows.map(({ tenantId }) => tenantId) } },
      select: { id: true, name: true },
    });
    const drvms = await tx.drvm.findMany({
      where: { id: { in: rows.flatMap(({ drvmId }) => (drvmId === null ? [] : [drvmId])) } },
      select: { id: true, name: true },
    });
    return rows.map((row) => ({
      id: row.id,
      tenant: tenants.find(({ id }) => id === row.tenantId)?.name ?? '',
      name: row.name,
      state: row.state as WaitingView['state'],
      position: row.state === 'waiting' ? order.indexOf(row.id) + 1 : null,
      ...textFields('reason', reviveMessage(row.reason, row.reasonText)),
      attempts: row.attempts,
      notBefore: row.notBefore?.toISOString() ?? null,
      nextLookAt: row.state === 'waiting' ? row.nextLookAt.toISOString() : null,
      requestedBy: row.requestedBy,
      createdAt: row.createdAt.toISOString(),
      endedAt: row.endedAt?.toISOString() ?? null,
      drvm: drvms.find(({ id }) => id === row.drvmId)?.name ?? null,
      operation: row.operationId,
    }));
  }
}

/** Refused for now: room may come, a quota may be raised or freed. What can never be is not waited for. */
function isForNow(error: unknown): boolean {
  if (!(error instanceof DrvsError)) return false;
  if (error.code === 'InsufficientResources')
    return (error.details as Partial<PlacementRefusal> | undefined)?.verdict !== 'never';
  if (error.code !== 'QuotaExceeded') return false;
  const over = (error.details?.over ?? []) as { requested: number; quota: number }[];
  return over.every(({ requested, quota }) => requested <= quota);
}

const reasonColumns = (reason: Localizable) => ({
  reason: String(reason).slice(0, REASON_LENGTH),
  reasonText: reason,
});

function turnOf(row: WaitingRequest): WaitingTurn {
  return {
    attempts: row.attempts,
    passedOver: row.passedOver,
    nextCheckAtMs: row.nextLookAt.getTime(),
    holdUntilMs: row.holdUntil?.getTime() ?? null,
  };
}

function nameWaits(tenant: string, name: string): DrvsError {
  return new DrvsError(
    'AlreadyExists',
    msg`${tenant} has a DRVM named ${name}, or a queued request for one`,
    {
      field: 'name',
      hint: 'Choose another name; see `drvs drvm list` and `drvs queue list`.',
    },
  );
}

function noSuch(id: string): DrvsError {
  return new DrvsError('NotFound', msg`there is no request ${id.slice(0, 64)} in the queue`, {
    hint: 'See `drvs queue list`.',
  });
}
