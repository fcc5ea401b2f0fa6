import {
  Amounts,
  ClusterPlanStep,
  ClusterPlanView,
  DrvsError,
  msg,
  type OperationView,
  PLANNER_KINDS,
  type PlannerKind,
} from '@drvs/contracts';
import type { Departure, DrainMeasures } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { DemandForecast } from '../../cluster/power/demand-forecast.js';
import { findDrvm } from '../../drvms/model/drvm-view.js';
import { type Actor, SYSTEM } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { requireUseOfAll } from '../../platform/grants/drvm-access.js';
import { fromAmounts } from '../../platform/resources/amounts.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { clusterPlan, type PlanWish } from './cluster-plan.js';
import { LiveStates, type Observation, withoutPins } from './live-state.service.js';
import { PlanAdmission, untilFresh } from './plan-admission.js';
import { PlanRecords, type Question } from './plan-records.js';
import type { PlanRequest } from './plan-request.js';
import { modeOf, policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';
import { waitingSlices } from './waiting-slices.js';

export interface DrainOptions extends DrainMeasures {
  /** A slice leaves without its GPUs, once no task uses them. */
  leavesGpus?: boolean;
}

/** Makes plans of the running cluster. */
@Injectable()
export class PlansService {
  constructor(
    private readonly database: Database,
    private readonly states: LiveStates,
    private readonly records: PlanRecords,
    private readonly admission: PlanAdmission,
    private readonly settings: PlannerSettings,
    private readonly clusterSettings: SettingsService,
    private readonly forecast: DemandForecast,
  ) {}

  /**
   * Nothing is changed but that the plan is kept. A department plans moves of processes within its own DRVMs.
   * @param retriesPinned plans as if no task were pinned, since its obstacle may be gone
   * @throws DrvsError StateConflict for a kind that is switched off, or a node in no state for it
   */
  async make(
    actor: Actor,
    request: PlanRequest,
    origin: ClusterPlanView['origin'] = 'request',
    retriesPinned = false,
    { leavesGpus, ...measures }: DrainOptions = {},
  ): Promise<ClusterPlanView> {
    requirePermission(actor, 'plan:write');
    if (request.kind !== 'balance') requirePermission(actor, 'node:write');
    const kept = await this.settings.kept();
    if (isPlannerKind(request.kind) && modeOf(kept, request.kind) === 'off') {
      throw new DrvsError('StateConflict', msg`plans to ${request.kind} are switched off`, {
        hint: msg`Switch them on: drvs policy set ${request.kind}=manual`,
      });
    }
    const node = 'node' in request ? await this.database.as(actor, (tx) => findNode(tx, request.node)) : null;
    const wish = await this.#wish(request, node);
    const observed = await this.states.observe(actor);
    const seen = { ...(retriesPinned ? withoutPins(observed) : observed), leavesGpus };
    const planned = clusterPlan(seen, policyOf(kept), { ...wish, ...measures }, seesWholeCluster(actor));
    const { kind, ...asked } = request;
    const question = { kind, node, tenantId: actor.tenantId, request: asked, origin };
    return this.records.keep(actor, question, seen, planned);
  }

  /**
   * Brings what a DRVM has on nodes that break its rules to nodes that keep them, at once. Whoever may set its rules may
   * ask for it: nothing of others moves, and their DRVMs are not named.
   * @throws DrvsError StateConflict when it breaks none, or nothing of it can be repaired now
   */
  async repairRules(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'drvm:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    const policy = policyOf(await this.settings.kept());
    return untilFresh(async () => {
      const all = await this.states.observe(SYSTEM);
      const seen = actor.tenantId === null ? all : withoutNamesOfOthers(all, tenantId);
      const planned = clusterPlan(seen, policy, { kind: 'mend', drvmId: id }, true);
      if (planned.steps.length === 0) {
        const why = planned.rejected.filter(({ what }) => what.startsWith(name)).map(({ reason }) => reason);
        throw new DrvsError(
          'StateConflict',
          why.length === 0
            ? msg`${name} breaks none of its rules: there is nothing to fix`
            : msg`the rule violations of ${name} cannot be fixed now: ${why.join('; ')}`,
          { hint: msg`See \`drvs drvm rules ${name}\`.`, details: { reasons: why } },
        );
      }
      const request = { drvm: id };
      const question: Question = { kind: 'balance', node: null, tenantId, request, origin: 'request' };
      const plan = await this.records.keep(actor, question, seen, planned);
      return this.admission.carryOut(actor, plan.id, () => undefined);
    });
  }

  /**
   * A plan of the way back from one that was carried out, as far as it was.
   * @throws DrvsError StateConflict when it was not carried out, or is not over yet
   */
  async undo(actor: Actor, id: string): Promise<ClusterPlanView> {
    requirePermission(actor, 'plan:write');
    const row = await this.records.find(actor, id);
    const operation =
      row.operationId === null
        ? null
        : await this.database.as(actor, (tx) =>
            tx.operation.findUnique({
              where: { id: row.operationId! },
              include: { steps: { orderBy: { position: 'asc' } } },
            }),
          );
    if (!operation) {
      throw new DrvsError('StateConflict', 'The plan has not been carried out: there is nothing to undo', {
        hint: 'See `drvs plan list`.',
      });
    }
    if (operation.endedAt === null) {
      throw new DrvsError('StateConflict', 'The plan is still being carried out', {
        hint: msg`Stop it first: drvs op cancel ${operation.id}`,
        details: { operation: operation.id },
      });
    }
    if (row.kind !== 'balance') requirePermission(actor, 'node:write');
    await this.database.as(actor, (tx) => requireUseOfAll(tx, actor, row.drvmIds));
    const work = z.array(ClusterPlanStep).parse(row.steps);
    const done = work.filter((_, position) => operation.steps[position]?.state === 'succeeded');
    const policy = policyOf(await this.settings.kept());
    const seen = await this.states.observe(actor);
    const planned = clusterPlan(seen, policy, { kind: 'undo', done }, seesWholeCluster(actor));
    const node = row.node === null || row.nodeId === null ? null : { id: row.nodeId, name: row.node };
    const { tenantId } = actor;
    const question: Question = { kind: 'undo', node, tenantId, request: { plan: id }, origin: 'request' };
    return this.records.keep(actor, question, seen, planned);
  }

  async #wish(request: PlanRequest, node: { id: string } | null): Promise<PlanWish> {
    switch (request.kind) {
      case 'balance':
        return { kind: 'balance' };
      case 'reallocate':
        return { kind: 'reallocate', lendsCpu: !(await this.clusterSettings.get('lending.enabled')) };
      case 'consolidate':
        return { kind: 'consolidate', forecastCpuMilli: await this.forecast.peakExpected('consolidate') };
      case 'power':
        return {
          kind: 'power',
          forecastCpuMilli: await this.forecast.peakExpected('power'),
          waiting: await waitingSlices(this.database.unrestricted),
        };
      case 'drain':
        return {
          kind: 'drain',
          nodeId: node!.id,
          remove: request.remove,
          allowUnprotected: request.allowUnprotected,
        };
      case 'evacuate':
        return { kind: 'evacuate', nodeId: node!.id };
      case 'restore': {
        const departures = request.mode === 'return' ? await this.#departures(node!.id) : [];
        return { kind: 'restore', nodeId: node!.id, mode: request.mode, departures };
      }
    }
  }

  async #departures(nodeId: string): Promise<Departure[]> {
    const rows = await this.database.unrestricted.departure.findMany({
      where: { nodeId },
      orderBy: [{ leftAt: 'asc' }, { position: 'asc' }],
    });
    return rows.map(({ drvmId, toNodeId, guaranteed, ceiling, pids, merged }) => ({
      drvm: drvmId,
      from: nodeId,
      to: toNodeId,
      guaranteed: fromAmounts(Amounts.parse(guaranteed)),
      ceiling: fromAmounts(Amounts.parse(ceiling)),
      pids: z.array(z.int()).parse(pids),
      merges: merged,
    }));
  }
}

const isPlannerKind = (kind: string): kind is PlannerKind =>
  (PLANNER_KINDS as readonly string[]).includes(kind);

/** What others have is reckoned with, and keeps its name. */
const withoutNamesOfOthers = (seen: Observation, tenantId: string): Observation => ({
  ...seen,
  drvms: seen.drvms.map((drvm) =>
    drvm.tenantId === tenantId ? drvm : { ...drvm, name: 'a DRVM of another department' },
  ),
});
