import {
  DrvsError,
  type ErrorCode,
  msg,
  type OperationKind,
  type OperationState,
  type OperationView,
  type Page,
  textFields,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { z } from 'zod';
import type { DrvmWantedState, Operation, Prisma } from '../gen/client.js';
import { type Actor, actorId, actorLabel } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { currentRequestId } from '../platform/access/request-id.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { TRANSIENT_ERRORS } from '../platform/background-jobs/transient-errors.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { newId } from '../platform/database/new-id.js';
import { requireUseOfAll, withinReach } from '../platform/grants/drvm-access.js';
import { keyset, type PageQuery } from '../platform/http/paging.js';
import { isId } from '../platform/http/reference.js';
import { PRESENT } from '../platform/resources/parking.js';
import { requestedDeadline } from './deadline.js';
import { operationRepository } from './operation.repository.js';
import { OperationHandlers } from './operation-handlers.js';
import type { PlannedSlice } from './operation-plan.js';
import { OperationQueue } from './operation-queue.js';
import { type OperationRows, type OperationWithSteps, operationView } from './operation-view.js';
import { requireNotQuarantined } from './quarantine-guard.js';
import { hasEnded, ROLLBACK_MODES } from './state-machine.js';

export interface OperationRequest {
  kind: OperationKind;
  /** For instance `drvm/fisica` or `drvm/fisica/pid/12`. */
  subject: string;
  tenantId: string | null;
  drvmId: string | null;
  params: Prisma.InputJsonObject;
  actor: Actor;
}

export interface OperationFilter extends PageQuery {
  /** A DRVM's id, or its name, or `tenant~name`. */
  drvm?: string;
  state?: OperationState;
  kind?: string;
  /** As it is written in operations, or the beginning of it: `drvm/fisica` finds its processes too. */
  subject?: string;
  /** Who asked: `user/ana`, or only `ana`. */
  actor?: string;
  /** Asked for at or after this, and before that. */
  from?: Date;
  to?: Date;
}

const withSteps = { steps: { orderBy: { position: 'asc' } } } satisfies Prisma.OperationInclude;
/** A member with more operations than this has enough of them for a page among the newest of the table. */
const MAX_CANDIDATES = 500;
/** A waiting request polls this often, in case a notification is lost. */
const POLL_INTERVAL_MS = 1_000;

/** Accepts work, shows it, and takes requests about it. */
@Injectable()
export class OperationsService {
  readonly #logger = new Logger('Operations');

  constructor(
    private readonly database: Database,
    private readonly queue: OperationQueue,
    private readonly notices: LedgerSession,
    private readonly audit: AuditService,
    private readonly handlers: OperationHandlers,
  ) {}

  /**
   * Records an operation and its steps in the caller's transaction, in which what it is about is changed too, and
   * queues it once that is committed.
   *
   * @throws the unique violation of `operation_one_per_drvm` or `operation_one_migration_per_process`, which the user
   * is reported as OperationUnderWay or MigrationUnderWay
   */
  async start(tx: Transaction, request: OperationRequest): Promise<Operation> {
    const { kind, subject, tenantId, drvmId, params, actor } = request;
    if (drvmId !== null) await requireNotQuarantined(tx, drvmId);
    const drvm =
      drvmId === null
        ? null
        : await tx.drvm.findUnique({
            where: { id: drvmId },
            select: {
              wantedState: true,
              slices: {
                where: PRESENT,
                select: { id: true, index: true, node: { select: { id: true, name: true } } },
              },
            },
          });
    const slices = (drvm?.slices ?? []).map(({ id, index, node }) => ({
      sliceId: id,
      nodeId: node.id,
      nodeName: node.name,
      index,
    }));
    const executor = this.handlers.executorOf(kind);
    const operation = await operationRepository.create(tx, {
      kind,
      subject,
      tenantId,
      drvmId,
      params: { wantedBefore: drvm?.wantedState ?? null, ...params },
      requestedBy: actorLabel(actor),
      requestId: currentRequestId(),
      deadlineAt: requestedDeadline(Date.now()),
      nodeIds: await nodesOf(tx, kind, slices, params, executor.nodeNames?.(params) ?? []),
      steps: {
        create: executor
          .plan(kind, slices, params)
          .map(({ position, name }) => ({ position, ...textFields('name', name) })),
      },
    });
    this.database.afterCommit(tx, () => this.#admit());
    return operation;
  }

  /** Starts an operation that concerns no DRVM, and audits it under its kind. @returns its id */
  async startAudited(
    tx: Transaction,
    request: Omit<OperationRequest, 'drvmId'>,
    details: Prisma.InputJsonObject = {},
  ): Promise<string> {
    const { actor, kind, subject, tenantId } = request;
    const { id } = await this.start(tx, { ...request, drvmId: null });
    await this.audit.append(tx, actor, kind, subject, tenantId, { operation: id, ...details });
    return id;
  }

  /**
   * As `start`, as rows for a statement that writes them with the DRVM that they are about; `admitSoon` comes after it.
   */
  rowsOf(request: OperationRequest & { drvmId: string; slices: readonly PlannedSlice[] }): OperationRows {
    const { kind, subject, drvmId, params, actor, slices } = request;
    const id = newId();
    return {
      operation: {
        id,
        kind,
        subject,
        drvmId,
        params: { wantedBefore: 'running', ...params },
        requestedBy: actorLabel(actor),
        requestId: currentRequestId() ?? null,
        deadlineAt: requestedDeadline(Date.now())?.toISOString() ?? null,
        nodeIds: [...new Set(slices.map(({ nodeId }) => nodeId))],
      },
      steps: this.handlers
        .executorOf(kind)
        .plan(kind, slices, params)
        .map(({ position, name }) => ({
          operationId: id,
          position,
          ...textFields('name', name),
        })),
    };
  }

  /** Gives what waits its place; nobody waits for that. */
  admitSoon(): void {
    void this.#admit();
  }

  /** When the queue is away the operation stays in the ledger and is queued by the next sweep. */
  async #admit(): Promise<void> {
    await this.queue
      .admit()
      .catch((error: unknown) =>
        this.#logger.warn(`operations wait for the next sweep: ${(error as Error).message}`),
      );
  }

  /** The newest first. */
  async list(actor: Actor, filter: OperationFilter): Promise<Page<OperationView>> {
    requirePermission(actor, 'operation:read');
    const page = keyset(filter, 'id', 'desc', z.uuid());
    const rows = await this.database.as(actor, async (tx) =>
      tx.operation.findMany({
        ...page.args,
        where: { AND: [await candidatesOf(tx, actor), conditionOf(filter), page.where] },
        include: withSteps,
      }),
    );
    return page.of(rows, (row) => this.#view(row));
  }

  async show(actor: Actor, id: string): Promise<OperationView> {
    requirePermission(actor, 'operation:read');
    const row = isId(id)
      ? await this.database.as(actor, (tx) => tx.operation.findUnique({ where: { id }, include: withSteps }))
      : null;
    if (!row) throw notFound(id);
    return this.#view(row);
  }

  #view(row: OperationWithSteps): OperationView {
    return operationView(row, this.handlers.awaitedNodes(row));
  }

  /** Returns when it has ended, or as it is when `timeoutMs` have passed. */
  async wait(actor: Actor, id: string, timeoutMs: number, signal: AbortSignal): Promise<OperationView> {
    const deadline = new Deadline(timeoutMs);
    for (let isAuthorized = false; ; isAuthorized = true) {
      const changed = this.notices.next(
        'drvs_operation',
        id,
        Math.min(POLL_INTERVAL_MS, deadline.remainingMs),
        signal,
      );
      changed.catch(() => undefined);
      if (!isAuthorized || deadline.hasPassed || !(await this.#isUnderWay(id))) {
        const view = await this.show(actor, id);
        if (hasEnded(view.state) || deadline.hasPassed) return view;
      }
      await changed;
    }
  }

  /** One query, where `show` needs five: each step and each log line of an operation wakes those who wait for it. */
  async #isUnderWay(id: string): Promise<boolean> {
    const row = await this.database.unrestricted.operation.findUnique({
      where: { id },
      select: { state: true },
    });
    return row !== null && !hasEnded(row.state);
  }

  /** Every state of it that is seen, until it has ended. */
  async *follow(actor: Actor, id: string, signal: AbortSignal): AsyncGenerator<OperationView> {
    for (let last = ''; ;) {
      const changed = this.notices.next('drvs_operation', id, POLL_INTERVAL_MS, signal);
      changed.catch(() => undefined);
      const view = await this.show(actor, id);
      const now = JSON.stringify(view);
      if (now !== last) yield view;
      last = now;
      if (hasEnded(view.state)) return;
      await changed;
    }
  }

  /**
   * Asks for it to be cancelled. What can be undone is undone at the next border of a step; what cannot is cancelled
   * only while it has not begun.
   */
  async cancel(actor: Actor, id: string): Promise<OperationView> {
    const before = await this.show(actor, id);
    await this.#requireMayChange(actor, before);
    if (hasEnded(before.state)) throw conflict(before, 'It has ended: there is nothing to cancel.');
    await this.database.as(actor, (tx) => this.#record(tx, actor, 'operation.cancel', id));
    const now = new Date();
    const count =
      ROLLBACK_MODES[before.kind] !== 'none'
        ? await this.database.as(actor, (tx) => operationRepository.requestCancel(tx, { id }, now))
        : await this.#cancelQueued(actor, id, now);
    // One that waits for its place is cancelled at once.
    await this.#admit();
    const after = await this.show(actor, id);
    if (count === 0) throw conflict(after, `A ${after.kind} cannot be cancelled once it has started.`);
    return after;
  }

  /** With the request, what it wanted of the DRVM is taken back too. */
  #cancelQueued(actor: Actor, id: string, now: Date): Promise<number> {
    return this.database.as(actor, async (tx) => {
      const count = await operationRepository.cancelQueued(tx, id, now);
      const operation = await tx.operation.findUnique({ where: { id } });
      const before = (operation?.params as { wantedBefore?: DrvmWantedState } | null)?.wantedBefore;
      if (count === 1 && operation?.drvmId && operation.kind.startsWith('drvm.') && before) {
        await this.handlers.drvms.restoreWantedState(tx, operation.drvmId, before);
      }
      return count;
    });
  }

  /** Puts a failed operation in the queue again; steps that were done are not done again. */
  async retry(actor: Actor, id: string): Promise<OperationView> {
    const before = await this.show(actor, id);
    await this.#requireMayChange(actor, before);
    if (before.error?.code === 'ProcessesLost')
      throw conflict(before, 'All its steps are done. Start the processes that were lost again.');
    await this.database.as(actor, async (tx) => {
      if (
        !(await operationRepository.requeue(tx, id, {
          deadlineAt: requestedDeadline(Date.now()),
          requestId: currentRequestId(),
        }))
      ) {
        throw conflict(before, 'Only a failed operation can be retried; send a new request instead.');
      }
      // The primary would answer the same key with the same failure. After a timeout, that key fetches the outcome.
      if (before.kind === 'process.migrate' && !TRANSIENT_ERRORS.has(before.error?.code as ErrorCode))
        await operationRepository.renewRequestKey(tx, id);
      await this.#record(tx, actor, 'operation.retry', id);
      this.database.afterCommit(tx, () => this.#admit());
    });
    return this.show(actor, id);
  }

  async #record(tx: Transaction, actor: Actor, action: string, id: string): Promise<void> {
    const { kind, subject, tenantId } = await tx.operation.findUniqueOrThrow({ where: { id } });
    await this.audit.append(tx, actor, action, `operation/${id}`, tenantId, { kind, subject });
  }

  async #requireMayChange(actor: Actor, { id, kind, requestedBy }: OperationView): Promise<void> {
    requirePermission(actor, 'operation:write');
    if (actor.role === 'supra-admin' || actor.role === 'tenant-admin') return;
    if (actor.role === 'member' && (kind === 'process.migrate' || kind === 'plan.apply')) {
      const operation = await this.database.as(actor, (tx) => tx.operation.findUnique({ where: { id } }));
      if (!operation) throw notFound(id);
      // Plans that 0.4.0 applied have only the label.
      const { requesterId } = operation.params as { requesterId?: string };
      const isOwn = requesterId ? requesterId === actorId(actor) : requestedBy === actorLabel(actor);
      if (kind === 'process.migrate' || isOwn)
        return this.database.as(actor, (tx) => requireUseOfAll(tx, actor, operation.drvmIds));
    }
    throw new DrvsError('NotAllowed', msg`The role ${actor.role} may not change this operation`, {
      hint: 'Ask an administrator of the department.',
    });
  }
}

/** Works on these: with too many at once on a node, the next one waits. */
async function nodesOf(
  tx: Transaction,
  kind: OperationKind,
  slices: readonly PlannedSlice[],
  params: Prisma.InputJsonObject,
  names: string[],
): Promise<string[]> {
  const isMigration = kind === 'process.migrate';
  const held = slices.filter(({ nodeName }) => !isMigration || nodeName === params.to);
  const rows =
    names.length === 0
      ? []
      : await tx.node.findMany({ where: { name: { in: [...new Set(names)] } }, select: { id: true } });
  return [...new Set([...held.map(({ nodeId }) => nodeId), ...rows.map(({ id }) => id)])];
}

function conditionOf({
  drvm,
  state,
  kind,
  subject,
  actor,
  from,
  to,
}: OperationFilter): Prisma.OperationWhereInput {
  return {
    state,
    kind,
    ...(subject === undefined ? {} : { subject: { startsWith: subject } }),
    ...(actor === undefined
      ? {}
      : { requestedBy: actor.includes('/') ? actor : { in: [`user/${actor}`, `token/${actor}`] } }),
    ...(from === undefined && to === undefined ? {} : { createdAt: { gte: from, lt: to } }),
    ...(drvm === undefined ? {} : aboutDrvm(drvm)),
  };
}

function aboutDrvm(reference: string): Prisma.OperationWhereInput {
  if (isId(reference)) return { drvmId: reference };
  const [tenant, name] = reference.includes('~') ? reference.split('~', 2) : [undefined, reference];
  // By the subject: the DRVM itself may be gone.
  return {
    OR: [{ subject: `drvm/${name}` }, { subject: { startsWith: `drvm/${name}/` } }],
    ...(tenant === undefined ? {} : { tenant: { name: tenant } }),
  };
}

const notFound = (id: string) =>
  new DrvsError('NotFound', msg`There is no operation ${id.slice(0, 64)}`, { hint: 'See `drvs op list`.' });

const conflict = ({ kind, subject, state }: OperationView, hint: string) =>
  new DrvsError('StateConflict', msg`The operation ${kind} of ${subject} is ${state}`, { hint });

/** Narrows a list by an index. Row-level security still checks each row. */
async function candidatesOf(tx: Transaction, actor: Actor): Promise<Prisma.OperationWhereInput> {
  if (actor.role !== 'member') return withinReach(tx, actor);
  const [row] = await tx.$queryRaw<{ ids: string[] | null }[]>`
    SELECT app_operation_candidates(${MAX_CANDIDATES}::int)::text[] AS ids`;
  return row?.ids ? { id: { in: row.ids } } : withinReach(tx, actor);
}
