import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  DrvsError,
  isOlderVersion,
  type MaintenanceOutcome,
  msg,
  type OperationView,
  type UpgradeNodeView,
  type UpgradePlanView,
  type UpgradeRestartView,
} from '@drvs/contracts';
import type { PlannerPolicy } from '@drvs/policy';
import { Inject, Injectable } from '@nestjs/common';
import { nodeState } from '../../cluster/nodes/node-view.js';
import type { Operation } from '../../gen/client.js';
import { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { nameOldContainers } from '../../platform/database/upgrade-gate.js';
import { clusterPlan } from '../plans/cluster-plan.js';
import type { LiveNode } from '../plans/live-snapshot.js';
import { LiveStates, type Observation } from '../plans/live-state.service.js';
import { workStepOf } from '../plans/parking-steps.js';
import { policyOf } from '../plans/planner-settings.js';
import { PlannerSettings } from '../plans/planner-settings.service.js';
import type { UpgradePlanRequest, UpgradeRequest } from './maintenance-request.js';
import { maintenanceOf } from './maintenance-work.js';
import { NodeMaintenance } from './node-maintenance.service.js';
import { isOutdated } from './outdated-containers.js';

/** Brings the agents and containers to the API's version, by a maintenance of one node after another. */
@Injectable()
export class Upgrades {
  constructor(
    private readonly database: Database,
    private readonly states: LiveStates,
    private readonly settings: PlannerSettings,
    private readonly maintenance: NodeMaintenance,
    private readonly operations: OperationsService,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  /** @throws DrvsError StateConflict if a node that is up runs containers that no rolling upgrade can replace */
  async plan(actor: Actor, allowUnprotected = false, suspend = false): Promise<UpgradePlanView> {
    requirePermission(actor, 'node:write');
    const { version } = this.config;
    const seen = await this.states.observe(actor);
    await this.#requireNoOldContainers(seen);
    const policy = policyOf(await this.settings.kept());
    const nodes: UpgradeNodeView[] = [];
    const reasons = new Map<string, Stay>();
    for (const node of seen.nodes) {
      const view = nodeStep(node, seen, version);
      nodes.push(view);
      if (view.action !== 'drain') continue;
      for (const [drvmId, reason] of staying(node, seen, policy, version, { allowUnprotected, suspend }))
        if (!reasons.has(drvmId)) reasons.set(drvmId, reason);
      // Planning the drains of a large cluster must not hold up other requests.
      await nextTurn();
    }
    const operation = (await this.#unfinished())?.id ?? null;
    return { version, nodes, restarts: await this.#restarts(seen, reasons), operation };
  }

  /**
   * Resumes the upgrade that is unfinished, or else begins one.
   * @throws DrvsError StateConflict when there is nothing to do, or `restart` is needed and missing
   */
  async run(actor: Actor, request: UpgradeRequest): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    const unfinished = await this.#unfinished();
    if (unfinished?.state === 'failed') return this.operations.retry(actor, unfinished.id);
    if (unfinished) return this.operations.show(actor, unfinished.id);
    const { restart, confirmEach, withinSeconds, allowUnprotected, drainWithinSeconds, atLimit, suspend } =
      request;
    const plan = await this.plan(actor, allowUnprotected, suspend);
    if (plan.restarts.length > 0 && restart === undefined) {
      const names = plan.restarts.map(({ drvm }) => drvm).join(', ');
      throw new DrvsError(
        'StateConflict',
        msg`only a restart, which ends their programs, can upgrade ${names}`,
        {
          field: 'restart',
          hint: 'Confirm that with --restart, or leave them running on their old containers with --no-restart.',
        },
      );
    }
    const nodes = plan.nodes.filter(({ action }) => action === 'drain' || action === 'in-place');
    const restarts = plan.restarts.filter(({ drvmId }) => restart?.includes(drvmId));
    if (nodes.length === 0 && restarts.length === 0) {
      throw new DrvsError('StateConflict', msg`there is nothing to upgrade to ${plan.version}`, {
        hint: 'Upgrade the API first. `drvs upgrade` shows the versions.',
      });
    }
    return this.maintenance.accept(actor, {
      nodes: nodes.map(({ id, name }) => ({ id, name })),
      atOnce: 1,
      work: { kind: 'wait', withinSeconds },
      mode: 'return',
      allowUnprotected,
      drainWithinSeconds,
      atLimit,
      suspend,
      upgrade: {
        version: plan.version,
        confirmEach,
        restarts: restarts.map(({ drvmId, drvm }) => ({ id: drvmId, name: drvm })),
      },
    });
  }

  async #requireNoOldContainers({ nodes, atMs }: Observation): Promise<void> {
    const up = nodes.filter((node) => !['down', 'off'].includes(nodeState(node, node.slices.length, atMs)));
    const slices = await this.database.unrestricted.slice.findMany({
      where: { nodeId: { in: up.map(({ id }) => id) }, containerVersion: { not: null } },
      select: {
        containerVersion: true,
        tenant: { select: { name: true } },
        drvm: { select: { name: true } },
        node: { select: { name: true } },
      },
      orderBy: [{ drvm: { name: 'asc' } }, { node: { name: 'asc' } }],
    });
    const containers = slices.map(({ tenant, drvm, node, containerVersion }) => ({
      tenant: tenant.name,
      drvm: drvm.name,
      node: node.name,
      version: containerVersion!,
    }));
    const { version } = this.config;
    const names = nameOldContainers(containers, version);
    if (!names) return;
    throw new DrvsError(
      'StateConflict',
      msg`these DRVMs run containers that are too old for ${version}: ${names}`,
      {
        hint: 'Nothing was changed. Stop or restart them, which keeps their files, and run the upgrade again.',
      },
    );
  }

  /** The latest upgrade, if it runs, or if it failed at a node that is still cordoned. */
  async #unfinished(): Promise<Pick<Operation, 'id' | 'state'> | null> {
    const { operation, node } = this.database.unrestricted;
    const latest = await operation.findFirst({
      where: { kind: 'node.maintain', subject: { startsWith: 'upgrade/' } },
      orderBy: { id: 'desc' },
      select: { id: true, state: true, params: true, result: true },
    });
    if (latest?.state === 'queued' || latest?.state === 'running') return latest;
    if (latest?.state !== 'failed') return null;
    if (maintenanceOf(latest.params)?.upgrade?.version !== this.config.version) return null;
    const { nodes = [] } = (latest.result ?? {}) as Partial<MaintenanceOutcome>;
    const left = nodes.filter(({ state }) => state === 'closed' || state === 'drained');
    const where = { name: { in: left.map((each) => each.node) }, wantedState: 'drained' as const };
    return (await node.count({ where })) > 0 ? latest : null;
  }

  async #restarts(seen: Observation, reasons: ReadonlyMap<string, Stay>): Promise<UpgradeRestartView[]> {
    const drvms = await this.database.unrestricted.drvm.findMany({
      where: { id: { in: [...reasons.keys()] }, wantedState: 'running' },
      select: { id: true, name: true, tenant: { select: { name: true } } },
      orderBy: [{ name: 'asc' }, { id: 'asc' }],
    });
    return drvms.map(({ id, name, tenant }) => ({
      drvm: name,
      drvmId: id,
      tenant: tenant.name,
      processes: seen.processes.get(id)?.length ?? 0,
      ...reasons.get(id)!,
    }));
  }
}

function nodeStep(node: LiveNode, { atMs }: Observation, version: string): UpgradeNodeView {
  const { id, name, agentVersion, slices } = node;
  const state = nodeState(node, slices.length, atMs);
  const drains = slices.some((slice) => isOutdated(slice, version));
  const action = drains ? 'drain' : isOlderVersion(agentVersion, version) ? 'in-place' : 'none';
  const versions = new Set(slices.flatMap(({ containerVersion }) => containerVersion ?? []));
  return {
    id,
    name,
    state,
    agentVersion,
    containerVersions: [...versions].filter((each) => each !== agentVersion).sort(),
    action: action !== 'none' && (state === 'down' || state === 'off') ? 'skip' : action,
  };
}

type Stay = Pick<UpgradeRestartView, 'reason' | 'node' | 'rule'>;

/** By DRVM, why a drain of the node would leave its outdated container there. */
function staying(
  node: LiveNode,
  seen: Observation,
  policy: PlannerPolicy,
  version: string,
  options: UpgradePlanRequest,
): [drvmId: string, reason: Stay][] {
  const wish = { kind: 'drain', nodeId: node.id, remove: false, ...options } as const;
  const { steps, rejected } = clusterPlan(seen, policy, wish, true);
  const moved = new Set(
    steps
      .map(workStepOf)
      .flatMap((step) => (step.action === 'move-slice' || step.action === 'parking' ? [step.drvmId] : [])),
  );
  return node.slices
    .filter((slice) => isOutdated(slice, version) && !moved.has(slice.drvmId) && !seen.busy.has(slice.drvmId))
    .map(({ drvmId }) => {
      const name = seen.drvms.find(({ id }) => id === drvmId)?.name;
      const why = rejected.find(({ what }) => what === `${name}@${node.name}`);
      return [
        drvmId,
        {
          reason: `it cannot leave ${node.name}${why ? `: ${why.reason}` : ''}`,
          node: node.name,
          rule: why?.rule,
        },
      ];
    });
}
