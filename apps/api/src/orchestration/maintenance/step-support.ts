import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, type ErrorBody, msg, type PlanOutcome } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { nodeState } from '../../cluster/nodes/node-view.js';
import type { Operation, Prisma } from '../../gen/client.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { type RetryPolicy, retry } from '../../operations/retry.js';
import { hasEnded } from '../../operations/state-machine.js';
import type { OperationContext } from '../../operations/step-executor.js';
import type { Actor } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Database } from '../../platform/database/database.js';
import { type MaintainedNode, type MaintenanceWork, maintenanceOf } from './maintenance-work.js';

/** A plan or a node is polled this often, in case a notification is lost. */
export const POLL_INTERVAL_MS = 1_000;
/** Another plan has what this one needs, or the cluster has just changed: asked for again after this. */
const ASK_AGAIN_MS = 2_000;
/** A DRVM that is being changed now keeps a node from being empty: drained again after this. */
export const BUSY_PAUSE_MS = 5_000;

type Begin = () => Promise<{ id: string }>;
export type Child = Pick<Operation, 'id' | 'state' | 'result' | 'error' | 'lostProcesses'>;

/** What the steps of a maintenance share: they start operations of their own, and wait for those and for nodes. */
@Injectable()
export class StepSupport {
  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
  ) {}

  /** The child that a step has begun in this run of the operation, or before a crash in it; null when there is none. */
  async childOf(cause: string, operationId: string): Promise<string | null> {
    const { startedAt } = await this.database.unrestricted.operation.findUniqueOrThrow({
      where: { id: operationId },
      select: { startedAt: true },
    });
    const child = await this.database.unrestricted.operation.findFirst({
      where: {
        // Ids rise with time: older operations need not be searched.
        id: { gt: operationId },
        kind: { in: ['plan.apply', 'drvm.start'] },
        params: { path: ['cause'], equals: cause },
        OR: [{ endedAt: null }, { endedAt: { gte: startedAt ?? new Date(0) } }],
      },
      orderBy: { id: 'desc' },
      select: { id: true },
    });
    return child?.id ?? null;
  }

  /** Waits while another plan has what this one needs. */
  async begin(
    begin: Begin,
    deadline: Deadline,
    { log }: Pick<OperationContext, 'log'>,
    signal: AbortSignal,
  ): Promise<string> {
    let logged = '';
    const policy: RetryPolicy = {
      pauseMs: ASK_AGAIN_MS,
      isRetryable: ({ code }) => code === 'OperationUnderWay' || code === 'StaleGeneration',
      onRetry({ message, texts }) {
        if (message !== logged) log(msg`waits: ${texts.message}`);
        logged = message;
      },
    };
    signal.throwIfAborted();
    return (await retry(policy, { withinMs: deadline.remainingMs, signal }, () => begin())).id;
  }

  async ended(id: string, signal: AbortSignal): Promise<Child> {
    for (;;) {
      const changed = this.session.next('drvs_operation', id, POLL_INTERVAL_MS, signal);
      changed.catch(() => undefined);
      const child = await this.database.unrestricted.operation.findUnique({
        where: { id },
        select: { id: true, state: true, result: true, error: true, lostProcesses: true },
      });
      if (!child) throw new DrvsError('NotFound', msg`The operation ${id} no longer exists`);
      if (hasEnded(child.state)) return child;
      await changed;
    }
  }

  /** A plan under way ends between two of its moves. */
  async endChild(cause: string, { operationId }: OperationContext, signal: AbortSignal): Promise<void> {
    const id = await this.childOf(cause, operationId);
    if (id === null) return;
    await operationRepository.requestCancel(
      this.database.unrestricted,
      { id, cancelRequestedAt: null },
      new Date(),
    );
    await this.ended(id, signal);
  }

  /** @throws DrvsError NodeUnreachable when its agent has not come back by then */
  async untilUp({ id, name }: MaintainedNode, deadline: Deadline, signal: AbortSignal): Promise<void> {
    for (;;) {
      const node = await this.database.unrestricted.node.findUnique({ where: { id } });
      if (!node) throw new DrvsError('NotFound', msg`${name} was removed meanwhile`);
      const state = nodeState(node, 0, Date.now());
      if (state !== 'down' && state !== 'off') return;
      if (deadline.hasPassed) {
        throw new DrvsError('NodeUnreachable', msg`${name} is ${state}`, {
          hint: msg`Start its agent, or switch it on: drvs node power on ${name}`,
        });
      }
      await delay(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  /** When this run of the step began, in milliseconds: a retry gives the whole time again, a crash does not. */
  async begunAt(operationId: string, position: number): Promise<number> {
    const step = await this.database.unrestricted.operationStep.findUniqueOrThrow({
      where: { operationId_position: { operationId, position } },
      select: { startedAt: true, operation: { select: { startedAt: true } } },
    });
    return Math.max(step.startedAt?.getTime() ?? 0, step.operation.startedAt?.getTime() ?? 0);
  }
}

export function workOf({ params }: Pick<OperationContext, 'params'>): MaintenanceWork {
  const work = maintenanceOf(params);
  if (work) return work;
  throw new DrvsError('Internal', 'the operation has no maintenance parameters');
}

export const causeOf = ({ operationId }: OperationContext, position: number): string =>
  `${operationId}.${position}`;

export const actorOf = (context: OperationContext): Actor => ({
  ...workOf(context).by,
  role: 'supra-admin',
  tenantId: null,
});

export const outcomeIn = ({ result }: Pick<Child, 'result'>): PlanOutcome => result as unknown as PlanOutcome;

export const childOutput = (child: Child): Prisma.InputJsonObject => ({
  operation: child.id,
  outcome: child.result as Prisma.InputJsonValue,
});

export function notDone(what: string, { id, state, error }: Child): DrvsError {
  const message = error
    ? DrvsError.fromBody(error as unknown as ErrorBody).texts.message
    : msg`its plan is ${state}`;
  return new DrvsError('StateConflict', msg`${what}: ${message}`, {
    hint: msg`See \`drvs op show ${id}\`.`,
    details: { operation: id },
  });
}
