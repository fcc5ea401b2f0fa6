import { ClusterPlanView, DrvsError, msg, type OperationView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { CHANGING_DRVM } from '../../drvms/model/drvm-view.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorId } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { requireUseOfAll } from '../../platform/grants/drvm-access.js';
import { requireFresh } from './plan-basis.js';
import { claimsOf, clashOf } from './plan-claims.js';
import { notFound, PlanRecords, planView } from './plan-records.js';
import { PlanWork } from './plan-work.js';

/** A plan that is carried out at once is made so often at most. */
const PLANNED_ATTEMPTS = 3;

/** Starts the operation that carries a plan out, unless the plan is stale or touches what another has claimed. */
@Injectable()
export class PlanAdmission {
  /** Set by the failure detector. It runs in the transaction that accepts the plan. */
  beforeEvacuation?: (tx: Transaction, node: { id: string; name: string }) => Promise<void>;

  constructor(
    private readonly database: Database,
    private readonly records: PlanRecords,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
  ) {}

  /**
   * Has the plan carried out, once.
   * @throws DrvsError StaleGeneration when it is too old or what it counts on has changed; StateConflict when it was
   * carried out before; OperationUnderWay while another plan, or a change of one of its DRVMs, is under way
   */
  async apply(actor: Actor, id: string, cause?: string): Promise<OperationView> {
    requirePermission(actor, 'plan:write');
    const { kind, drvmIds } = await this.records.find(actor, id);
    await this.database.as(actor, (tx) => requireUseOfAll(tx, actor, drvmIds));
    if (kind !== 'balance' && kind !== 'undo') requirePermission(actor, 'node:write');
    const requireMay = (view: ClusterPlanView): void => {
      if (needsWholeCluster(view)) requirePermission(actor, 'node:write');
    };
    return this.carryOut(actor, id, requireMay, cause);
  }

  /** @param requireMay checks the permissions that the steps need */
  async carryOut(
    actor: Actor,
    id: string,
    requireMay: (view: ClusterPlanView) => void,
    cause?: string,
  ): Promise<OperationView> {
    const operationId = await this.database.system(async (tx) => {
      // Plans are accepted one after another: each sees what those before it claim.
      await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.plans'))::text`;
      const row = await tx.plan.findUnique({ where: { id } });
      if (!row) throw notFound(id);
      await requireFresh(tx, row);
      const view = planView(row);
      requireMay(view);
      await requireUnclaimed(tx, view);
      const { node, steps: work, rejected, origin } = view;
      if (view.kind === 'evacuate' && row.nodeId !== null)
        await this.beforeEvacuation?.(tx, { id: row.nodeId, name: node! });
      const params: PlanWork = {
        plan: id,
        kind: view.kind,
        node,
        nodeId: row.nodeId,
        work,
        rejected,
        origin,
        cause,
      };
      const operation = await this.operations.start(tx, {
        kind: 'plan.apply',
        subject: node === null ? `plan/${view.kind}` : `node/${node}`,
        tenantId: row.tenantId,
        drvmId: null,
        params: toJson({ ...params, requesterId: actorId(actor) }),
        actor,
      });
      await this.records.markApplied(tx, id, operation.id);
      await this.audit.append(tx, actor, 'plan.apply', `plan/${id}`, row.tenantId, {
        kind: view.kind,
        node,
        moves: view.cost.moves,
        steps: work.length,
        origin,
        operation: operation.id,
      });
      return operation.id;
    });
    return this.operations.show(actor, operationId);
  }
}

/** Plans again if the cluster has changed between the plan and its start. */
export async function untilFresh(planAndApply: () => Promise<OperationView>): Promise<OperationView> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await planAndApply();
    } catch (error) {
      if (DrvsError.from(error).code !== 'StaleGeneration' || attempt >= PLANNED_ATTEMPTS) throw error;
    }
  }
}

/** Anything but moving processes within a DRVM is the supra-administrator's. */
const needsWholeCluster = ({ steps }: ClusterPlanView): boolean =>
  steps.some(({ action }) => action !== 'migrate-process');

/** @throws DrvsError OperationUnderWay when a plan under way, or a change of a DRVM, touches what this one counts on */
async function requireUnclaimed(tx: Transaction, plan: ClusterPlanView): Promise<void> {
  const own = claimsOf(plan.steps, plan.node);
  const open = await tx.operation.findMany({
    where: { state: { in: ['queued', 'running'] }, kind: 'plan.apply' },
    select: { id: true, subject: true, params: true },
    orderBy: { id: 'asc' },
  });
  for (const { id, subject, params } of open) {
    const work = PlanWork.safeParse(params);
    if (!work.success) continue;
    const clash = clashOf(own, claimsOf(work.data.work, work.data.node));
    if (clash === null) continue;
    const what =
      'node' in clash
        ? clash.node
        : (plan.steps.flatMap((step) =>
            'drvmId' in step && step.drvmId === clash.drvmId ? [step.drvm] : [],
          )[0] ?? clash.drvmId);
    throw new DrvsError(
      'OperationUnderWay',
      msg`another plan that touches ${what} is being carried out (${subject})`,
      {
        hint: msg`Wait for it (\`drvs op wait ${id}\`) or stop it (\`drvs op cancel ${id}\`), then plan again.`,
        details: { operation: id, ...clash },
      },
    );
  }
  const change = await tx.operation.findFirst({
    where: { ...CHANGING_DRVM, drvmId: { in: [...own.drvms] } },
    select: { id: true, kind: true, subject: true },
  });
  if (!change) return;
  throw new DrvsError('OperationUnderWay', msg`${change.kind} of ${change.subject} is in progress`, {
    hint: msg`Wait for it (\`drvs op wait ${change.id}\`), then plan again.`,
    details: { operation: change.id },
  });
}
