/** A DRVM on demand holds CPU and memory only while it runs. It needs nodes on which it could run, however full they are now. */

import {
  capabilitiesOf,
  DrvsError,
  NO_RESOURCES,
  type ResourceAmounts,
  type ResourceClass,
} from '@drvs/contracts';
import { type NodeSnapshot, type PlacementPlan, type PlacementRequest, placeDrvm } from '@drvs/policy';
import { requireQuota } from '../../identity/tenants/quota.js';
import { chargedOf, eachClass } from '../../platform/resources/amounts.js';

interface Demand {
  onDemand?: boolean;
}

/** What a new DRVM, or a slice of it, takes from its quota at once. */
export const chargeOf = ({ onDemand }: Demand, amounts: ResourceAmounts): ResourceAmounts =>
  chargedOf({ ...amounts, isReleased: onDemand === true });

/** Changes a snapshot as if the plan were carried out, for planning several DRVMs on it. */
export function occupy(
  nodes: readonly NodeSnapshot[],
  { slices }: PlacementPlan,
  demand: Demand & { dvos: string },
): void {
  for (const { nodeId, amounts, exclusive, devices = [] } of slices) {
    const node = nodes.find(({ id }) => id === nodeId)!;
    const taken = chargeOf(demand, amounts);
    if (capabilitiesOf(demand.dvos).pooledFiles) {
      if (node.pool) node.pool.usedGiB += taken.diskGiB;
      taken.diskGiB = 0;
    }
    node.free = eachClass((name) => node.free[name] - taken[name]);
    node.slices++;
    node.isExclusive ||= exclusive;
    for (const device of node.devices ?? []) device.isFree &&= !devices.some(({ id }) => id === device.id);
  }
}

/** The node as if nothing ran on it. */
export function withoutLoad<Node extends NodeSnapshot>(node: Node): Node {
  const { cpuMilli, memoryMiB } = node.capacity ?? node.free;
  return { ...node, free: { ...node.free, cpuMilli, memoryMiB } };
}

/** Those on demand go to the nodes with the fewest slices for their memory, so that many can start where they are. */
export function placeNew(
  { onDemand }: Demand,
  request: PlacementRequest,
  snapshot: readonly NodeSnapshot[],
): PlacementPlan {
  if (!onDemand) return placeDrvm(request, snapshot);
  const crowding = ({ slices, free }: NodeSnapshot): number => (slices + 1) / Math.max(1, free.memoryMiB);
  const nodes = snapshot.map(withoutLoad).sort((a, b) => crowding(a) - crowding(b));
  const least = typeof request.nodes === 'number' ? request.nodes : request.nodes ? nodes.length : 1;
  for (let count = least; count < nodes.length; count *= 2) {
    try {
      return placeDrvm(request, nodes.slice(0, count));
    } catch (error) {
      // The last attempt, on all nodes, gives the reason.
      if (!(error instanceof DrvsError)) throw error;
    }
  }
  return placeDrvm(request, nodes);
}

/** @throws DrvsError QuotaExceeded if it could not start even while no other DRVM of its department ran */
export function requireQuotaToStart(
  tenant: string,
  quota: Record<ResourceClass, number | null>,
  total: ResourceAmounts,
): void {
  requireQuota(tenant, { ...quota, diskGiB: null, networkMbps: null }, NO_RESOURCES, total);
}
