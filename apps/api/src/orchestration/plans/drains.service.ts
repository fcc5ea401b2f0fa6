import { ClusterPlanView, DrvsError, msg, type NodeDetailView, type OperationView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { cordon, uncordon } from '../../cluster/nodes/cordon.js';
import { nodeDetailViewOf } from '../../cluster/nodes/node-view.js';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { clusterPlan, type PlanWish } from './cluster-plan.js';
import { forgetDepartures } from './departures.js';
import { LiveStates } from './live-state.service.js';
import { parkingStepsOf } from './parking-steps.js';
import { PlanAdmission, untilFresh } from './plan-admission.js';
import { PlanRecords, type Question } from './plan-records.js';
import type { PlanRequest } from './plan-request.js';
import { policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';
import { type DrainOptions, PlansService } from './plans.service.js';

/** Takes a node out of service and brings it back, each by a plan that is carried out at once. */
@Injectable()
export class DrainsService {
  constructor(
    private readonly database: Database,
    private readonly plans: PlansService,
    private readonly records: PlanRecords,
    private readonly admission: PlanAdmission,
    private readonly states: LiveStates,
    private readonly settings: PlannerSettings,
    private readonly audit: AuditService,
  ) {}

  /**
   * Closes the node first, so that nothing new comes to it while the plan is made; then carries out a drain. One that
   * stopped half way goes on with what is left.
   * @param remove the node is removed for good once it is empty
   * @param cause the step of another operation that wants it
   */
  async drain(
    actor: Actor,
    reference: string,
    remove = false,
    cause?: string,
    allowUnprotected?: boolean,
    options: DrainOptions = {},
  ): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    const node = await this.database.as(actor, async (tx) =>
      nodeDetailViewOf(await findNode(tx, reference), actor),
    );
    if (node.state === 'down' || node.state === 'off') {
      throw new DrvsError(
        'StateConflict',
        msg`${node.name} is ${node.state}, only a node that is up can be drained`,
        {
          hint:
            node.state === 'down'
              ? 'When it is lost: drvs plan evacuate NODE, once it is fenced.'
              : 'Power it on first. If it is to stay off: drvs plan evacuate NODE.',
        },
      );
    }
    const isClosed = await this.database.system(async (tx) => {
      const closed = await cordon(tx, node.id, actorLabel(actor));
      await this.audit.append(tx, actor, 'node.drain', `node/${node.name}`, null, {
        remove,
        ...(allowUnprotected && { allowUnprotected }),
      });
      return closed;
    });
    try {
      return await this.#planned(
        actor,
        { kind: 'drain', node: node.id, remove, allowUnprotected },
        cause,
        options,
      );
    } catch (error) {
      // Nothing was begun: it takes work again, as before.
      if (isClosed) await this.database.system((tx) => uncordon(tx, node.id, actorLabel(actor)));
      throw error;
    }
  }

  /** Opens a node again, and by `mode` brings back what a drain moved off it. */
  async restore(
    actor: Actor,
    reference: string,
    mode: Extract<PlanRequest, { kind: 'restore' }>['mode'] = 'return',
    cause?: string,
  ): Promise<OperationView> {
    const operation = await this.#planned(actor, { kind: 'restore', node: reference, mode }, cause);
    await this.audit.record(actor, 'node.restore', operation.subject, null, {
      mode,
      operation: operation.id,
    });
    return operation;
  }

  /** Brings back the parked slices of a node that is open, and moves nothing else. */
  async unpark(actor: Actor, node: { id: string; name: string }): Promise<void> {
    const seen = await this.states.observe(actor);
    const wish: PlanWish = { kind: 'restore', nodeId: node.id, mode: 'stay', departures: [] };
    const planned = clusterPlan(seen, policyOf(await this.settings.kept()), wish, true);
    if (planned.steps.length === 0 || parkingStepsOf(planned.steps).length < planned.steps.length) return;
    const question: Question = { kind: 'restore', node, tenantId: null, request: {}, origin: 'automatic' };
    const { id } = await this.records.keep(actor, question, seen, planned);
    await this.admission.apply(actor, id).finally(() => this.records.discardUnapplied(id));
  }

  /** Opens a node again, at once; what left it stays where it is. */
  async open(actor: Actor, reference: string): Promise<NodeDetailView> {
    requirePermission(actor, 'node:write');
    const { id, name } = await this.database.as(actor, (tx) => findNode(tx, reference));
    return this.database.system(async (tx) => {
      if (await uncordon(tx, id, actorLabel(actor))) {
        await forgetDepartures(tx, id);
        await this.audit.append(tx, actor, 'node.restore', `node/${name}`, null, { mode: 'stay' });
      }
      return nodeDetailViewOf(await findNode(tx, id), actor);
    });
  }

  /** A plan made and carried out at once; made anew where the cluster changed in that moment. */
  #planned(
    actor: Actor,
    request: PlanRequest,
    cause?: string,
    options?: DrainOptions,
  ): Promise<OperationView> {
    const make = (): Promise<ClusterPlanView> =>
      this.plans.make(actor, request, 'request', request.kind === 'drain', options);
    return untilFresh(async () => this.admission.apply(actor, (await make()).id, cause));
  }
}
