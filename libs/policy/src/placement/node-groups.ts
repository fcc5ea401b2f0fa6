/** Some kinds of DVOS need nodes that are alike, in architecture and storage pool for instance. Such nodes form a group. */

import { DrvsError } from '@drvs/contracts';
import { alikeTraitsOf, isEligible } from './eligibility.js';
import type { NodeSnapshot, PlacementRequest } from './placement-request.js';
import { requirePoolRoom } from './pool-room.js';

/**
 * Tries a placement in one group after another, the one with the most free memory first.
 * @throws the refusal of the first group where it could fit later, or else of the first group
 */
export function inSomeGroup<T>(
  request: PlacementRequest,
  nodes: readonly NodeSnapshot[],
  place: (request: PlacementRequest) => T,
): T {
  const { host } = request;
  if (host === undefined || host.chosen !== undefined) return place(request);
  const refusals: DrvsError[] = [];
  for (const chosen of groupsOf(request, nodes)) {
    try {
      const inGroup = { ...request, host: { ...host, chosen } };
      requirePoolRoom(inGroup, nodes, request.total.diskGiB);
      return place(inGroup);
    } catch (error) {
      if (!(error instanceof DrvsError) || error.code !== 'InsufficientResources') throw error;
      refusals.push(error);
    }
  }
  // Without any group, every node is rejected for what it lacks.
  if (refusals.length === 0) return place({ ...request, host: { ...host, chosen: [] } });
  throw refusals.find(({ details }) => details?.verdict === 'not-now') ?? refusals[0];
}

function groupsOf(request: PlacementRequest, nodes: readonly NodeSnapshot[]): string[][] {
  const groups = new Map<string, { traits: string[]; freeMiB: number }>();
  for (const node of nodes) {
    const traits = request.host && alikeTraitsOf(node, request.host);
    if (!traits) continue;
    const group = groups.get(traits.join()) ?? { traits, freeMiB: 0 };
    if (isEligible(node, request)) group.freeMiB += node.free.memoryMiB;
    groups.set(traits.join(), group);
  }
  return [...groups.values()].sort((a, b) => b.freeMiB - a.freeMiB).map(({ traits }) => traits);
}
