import { type CandidateSet, searchSets } from './candidate-search.js';
import { sortOut } from './eligibility.js';
import { inSomeGroup } from './node-groups.js';
import { namedNodes, placeDrvm, requireSound } from './placement.js';
import type { NodeSnapshot, PlacementRequest, RejectedNode } from './placement-request.js';
import { withDiskFor } from './pool-room.js';

export interface CandidateList {
  /** The best first. */
  candidates: CandidateSet[];
  /** The nodes that may have no slice of it, and why. */
  rejected: RejectedNode[];
}

export const MAX_CANDIDATES = 20;

/**
 * Several ways of holding a DRVM, the best first. The same for the same request, snapshot and seed.
 * @throws DrvsError as `placeDrvm`
 */
export function listCandidates(
  request: PlacementRequest,
  nodes: readonly NodeSnapshot[],
  options: { seed: number; wanted: number },
): CandidateList {
  requireSound(request);
  const snapshot = nodes.map((node) => withDiskFor(request, node));
  return inSomeGroup(request, namedNodes(request, snapshot) ?? snapshot, (inGroup) =>
    candidatesIn(inGroup, snapshot, options),
  );
}

function candidatesIn(
  request: PlacementRequest,
  snapshot: readonly NodeSnapshot[],
  options: { seed: number; wanted: number },
): CandidateList {
  const { eligible, rejected } = sortOut(namedNodes(request, snapshot) ?? snapshot, request);
  const candidates = searchSets(request, eligible, {
    seed: options.seed,
    wanted: Math.min(options.wanted, MAX_CANDIDATES),
  });
  if (candidates.length > 0) return { candidates, rejected };
  // The choice by taste considers other sets than the search; where it finds none either, it says why.
  const { slices } = placeDrvm(request, snapshot);
  const chosen = slices.map(({ node }) => eligible.find(({ name }) => name === node) as NodeSnapshot);
  const named = { ...request, nodes: chosen.map(({ name }) => name) };
  return { candidates: searchSets(named, chosen, { seed: options.seed, wanted: 1 }), rejected };
}
