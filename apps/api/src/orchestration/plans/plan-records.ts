import { ClusterPlanView, DrvsError, msg, type Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Plan, Prisma } from '../../gen/client.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';
import type { PlannedCluster } from './cluster-plan.js';
import type { Observation } from './live-state.service.js';
import { basisOf, PLAN_GOOD_FOR_MS } from './plan-basis.js';

const WITH_STATE = { operation: { select: { state: true } } } as const;
type PlanRow = Plan & { operation?: { state: string } | null };

/** What is asked for, with what was found for it. */
export interface Question {
  /** Whose it is; null: the cluster's. */
  tenantId: string | null;
  kind: ClusterPlanView['kind'];
  node: { id: string; name: string } | null;
  request: Prisma.InputJsonObject;
  origin: ClusterPlanView['origin'];
}

/** Stores plans, and reads them. */
@Injectable()
export class PlanRecords {
  constructor(private readonly database: Database) {}

  /** The newest first. */
  async list(actor: Actor, query: PageQuery): Promise<Page<ClusterPlanView>> {
    requirePermission(actor, 'plan:read');
    const page = keyset(query, 'id', 'desc', z.uuid());
    const rows = await this.database.as(actor, (tx) =>
      tx.plan.findMany({ ...page.args, include: WITH_STATE }),
    );
    return page.of(rows, planView);
  }

  async show(actor: Actor, id: string): Promise<ClusterPlanView> {
    return planView(await this.find(actor, id));
  }

  async markApplied(tx: Transaction, id: string, operationId: string): Promise<void> {
    await tx.plan.update({ where: { id }, data: { appliedAt: new Date(), operationId } });
  }

  async discardUnapplied(id: string): Promise<void> {
    await this.database.unrestricted.plan.deleteMany({ where: { id, appliedAt: null } });
  }

  async keep(
    actor: Actor,
    { kind, node, tenantId, request, origin }: Question,
    seen: Observation,
    planned: PlannedCluster,
  ): Promise<ClusterPlanView> {
    const { snapshot, steps, gain, cost, rejected } = planned;
    const row = await this.database.as(actor, (tx) =>
      tx.plan.create({
        data: {
          kind,
          tenantId,
          drvmIds: seen.drvms.filter((drvm) => drvm.tenantId === tenantId).map(({ id }) => id),
          nodeId: node?.id,
          node: node?.name,
          snapshot,
          basis: basisOf(seen, planned, node),
          steps: steps as unknown as Prisma.InputJsonArray,
          gain,
          cost,
          rejected: rejected as unknown as Prisma.InputJsonArray,
          request,
          origin,
          requestedBy: actorLabel(actor),
        },
      }),
    );
    return planView(row);
  }

  async find(actor: Actor, id: string): Promise<PlanRow> {
    requirePermission(actor, 'plan:read');
    const row = isId(id)
      ? await this.database.as(actor, (tx) => tx.plan.findUnique({ where: { id }, include: WITH_STATE }))
      : null;
    if (!row) throw notFound(id);
    return row;
  }
}

export function planView(row: PlanRow): ClusterPlanView {
  const { createdAt, operationId } = row;
  // The schema drops the columns that the view lacks.
  return ClusterPlanView.parse({
    ...row,
    createdAt: createdAt.toISOString(),
    expiresAt: new Date(createdAt.getTime() + PLAN_GOOD_FOR_MS).toISOString(),
    operation: operationId,
    operationState: row.operation?.state,
  });
}

export const notFound = (id: string): DrvsError =>
  new DrvsError('NotFound', msg`There is no plan ${id.slice(0, 64)}`, { hint: 'See `drvs plan list`.' });
