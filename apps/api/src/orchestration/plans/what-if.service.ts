import {
  type Amounts,
  DrvsError,
  type ResourceAmounts,
  type SupposedClusterView,
  type WhatIfView,
} from '@drvs/contracts';
import {
  type ClusterSnapshot,
  capacityOf,
  type PlanStep,
  type SupposedDrvm,
  scoreOf,
  suppose,
} from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { findDrvm } from '../../drvms/model/drvm-view.js';
import { hostNeedsOf } from '../../drvms/placement/placement-terms.js';
import type { Tenant } from '../../gen/client.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { findTenant, quotaOf } from '../../identity/tenants/tenants.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { eachClass, fromAmounts, sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { SiteService } from '../../platform/settings/site.service.js';
import { liveSnapshot } from './live-snapshot.js';
import { LiveStates } from './live-state.service.js';
import { policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';
import type { WhatIfRequest } from './what-if-request.js';

/** Shows the cluster as it would be with other nodes, DRVMs or load. Nothing is changed or kept. */
@Injectable()
export class WhatIfService {
  constructor(
    private readonly database: Database,
    private readonly states: LiveStates,
    private readonly settings: PlannerSettings,
    private readonly site: SiteService,
  ) {}

  /** @throws DrvsError NotFound for a node, DRVM or department that is not there */
  async ask(actor: Actor, request: WhatIfRequest): Promise<WhatIfView> {
    requirePermission(actor, 'node:write');
    const named = await this.database.as(actor, async (tx) => {
      const like = new Map<string, string>();
      for (const reference of request.addNodes.map((each) => each.like))
        like.set(reference, (await findNode(tx, reference)).id);
      const tenants = new Map<string, Tenant>();
      for (const { tenant } of request.addDrvms) tenants.set(tenant, await findTenant(tx, tenant));
      const removeNodes: { id: string; name: string }[] = [];
      for (const reference of request.removeNodes) removeNodes.push(await findNode(tx, reference));
      const removeDrvms: string[] = [];
      for (const reference of request.removeDrvms) removeDrvms.push((await findDrvm(tx, reference)).id);
      return { like, tenants, removeNodes, removeDrvms };
    });
    const added = request.addNodes
      .flatMap(({ like, count }) => Array<string>(count).fill(named.like.get(like)!))
      .map((like, place) => ({ id: `new-node-${place + 1}`, name: `new-node-${place + 1}`, like }));
    const host = hostNeedsOf((await this.site.defaultDvos()).defaultDvos);
    const drvms = request.addDrvms
      .flatMap(({ count, ...each }) => Array<typeof each>(count).fill(each))
      .map(({ tenant, nodes, use, ...asked }, place): SupposedDrvm => {
        const name = `new-drvm-${place + 1}`;
        const total = fromAmounts({ networkMbps: 0, ...asked });
        const policy = nodes === undefined ? 'pack' : 'spread';
        return {
          id: name,
          name,
          tenant: named.tenants.get(tenant)!.id,
          request: { total, nodes: nodes ?? null, exclusive: false, policy, host },
          use,
        };
      });
    const seen = await this.states.observe(actor);
    const before = liveSnapshot(seen);
    const supposed = suppose(before, policyOf(await this.settings.kept()), {
      load: request.load,
      removeDrvms: named.removeDrvms,
      addNodes: added,
      removeNodes: named.removeNodes.map(({ id }) => id),
      addDrvms: drvms,
      planner: request.planner,
    });
    const after = supposed.snapshot;
    const isNew = new Set(added.map(({ id }) => id));
    const nameOf = namesOf([before, after]);
    return {
      at: new Date(seen.atMs).toISOString(),
      before: clusterView(before, isNew, nameOf),
      after: clusterView(after, isNew, nameOf),
      steps: supposed.steps.map((step) => stepView(step, nameOf)),
      violations: [
        ...supposed.violations,
        ...overQuota([...new Set(named.tenants.values())], before, named.removeDrvms, drvms),
      ],
      plans: [
        ...named.removeNodes.map(({ name }) => ({ kind: 'drain' as const, node: name })),
        ...(request.planner === 'none' ? [] : [{ kind: request.planner, node: null }]),
      ],
    };
  }
}

function overQuota(
  tenants: readonly Tenant[],
  { drvms, slices }: ClusterSnapshot,
  removed: readonly string[],
  added: readonly SupposedDrvm[],
): WhatIfView['violations'] {
  return tenants.flatMap((tenant) => {
    const own = new Set(
      drvms.filter((drvm) => drvm.tenant === tenant.id && !removed.includes(drvm.id)).map(({ id }) => id),
    );
    const held = sumAmounts(slices.filter(({ drvmId }) => own.has(drvmId)).map((slice) => slice.guaranteed));
    const asked = sumAmounts(
      added.filter((drvm) => drvm.tenant === tenant.id).map((drvm) => drvm.request.total),
    );
    try {
      requireQuota(tenant.name, quotaOf(tenant), held, asked);
      return [];
    } catch (error) {
      return [{ what: tenant.name, rule: 'over-quota', reason: DrvsError.from(error).message }];
    }
  });
}

function clusterView(
  snapshot: ClusterSnapshot,
  isNew: ReadonlySet<string>,
  nameOf: (id: string) => string,
): SupposedClusterView {
  const { nodesOn, watts, strain, unmetCpuMilli } = scoreOf(snapshot);
  const onNode = Map.groupBy(snapshot.slices, ({ nodeId }) => nodeId);
  const sum = (amounts: readonly ResourceAmounts[]): Amounts => toAmounts(sumAmounts(amounts));
  return {
    nodesOn,
    watts: rounded(watts),
    strain: rounded(strain),
    unmetCpu: unmetCpuMilli / 1000,
    nodes: snapshot.nodes.map((node) => {
      const slices = (onNode.get(node.id) ?? []).map((slice) => ({
        drvmId: slice.drvmId,
        guaranteed: slice.guaranteed,
        used: eachClass((name) => Math.min(slice.used[name], slice.held[name])),
      }));
      return {
        name: node.name,
        state: node.state,
        isNew: isNew.has(node.id),
        capacity: toAmounts(capacityOf(node)),
        allocated: sum(slices.map(({ guaranteed }) => guaranteed)),
        used: sum(slices.map(({ used }) => used)),
        slices: slices.map(({ drvmId, guaranteed, used }) => ({
          drvm: nameOf(drvmId),
          allocated: toAmounts(guaranteed),
          used: toAmounts(used),
        })),
      };
    }),
  };
}

/** Steps name what they are about by id; some of it is gone in the end, some was not there before. */
function namesOf(snapshots: readonly ClusterSnapshot[]): (id: string) => string {
  const names = new Map(
    snapshots.flatMap(({ nodes, drvms }) => [...nodes, ...drvms].map(({ id, name }) => [id, name])),
  );
  return (id) => names.get(id) ?? id;
}

function stepView(step: PlanStep, nameOf: (id: string) => string): WhatIfView['steps'][number] {
  const named = (id: string | undefined) => (id === undefined ? null : nameOf(id));
  return {
    action: step.action,
    drvm: named('drvm' in step ? step.drvm : undefined),
    node: named('node' in step ? step.node : undefined),
    from: named('from' in step ? step.from : undefined),
    to: named('to' in step ? step.to : undefined),
    reason: step.reason,
    why: { code: step.why.code },
  };
}

const rounded = (value: number): number => Math.round(value * 1000) / 1000;
