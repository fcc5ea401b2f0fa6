import { DrvsError, msg, RESOURCE_CLASSES, type ResourceAmounts } from '@drvs/contracts';
import { searchSets } from './candidate-search.js';
import { sortOut } from './eligibility.js';
import { giveCpuToGuest } from './lender-cpu.js';
import { chooseNodes, compareNames, coversAll } from './node-choice.js';
import { inSomeGroup } from './node-groups.js';
import {
  MAX_SLICES,
  MIN_SLICE,
  type NodeSnapshot,
  type PlacementPlan,
  type PlacementRequest,
  type PlannedSlice,
} from './placement-request.js';
import { withDiskFor } from './pool-room.js';
import { refuse } from './refusal.js';
import { sizeRange } from './set-sizes.js';
import { ceilingOf, isPackedClass, splitEvenly, splitPacked } from './split.js';

/**
 * Placement of a new DRVM: a pure function from a request and a snapshot of the ledger to slices on nodes.
 *
 * A DRVM's amounts may be split over nodes as one likes, class by class, as long as each slice can live (a smallest
 * amount of CPU and memory). So for a *given* set of nodes the classes do not bind each other, and the set is good if
 * and only if in each class the free amounts add up to what is asked. What is left is the choice of the set: greedy by
 * the policy's taste, repaired by local search, exhaustive where the cluster is small enough (`node-choice.ts`).
 *
 * Invariants of a plan: the slices add up to the request exactly; no slice exceeds what its node has free; each slice
 * is at least MIN_SLICE; no node twice; all or nothing.
 */
/**
 * @returns the slices, primary first, and why the other nodes were left out.
 * @throws DrvsError InvalidInput when no cluster could hold it as asked, NotFound for an unknown node's name,
 * InsufficientResources when this cluster cannot now; its details are a `PlacementRefusal`.
 */
export function placeDrvm(request: PlacementRequest, nodes: readonly NodeSnapshot[]): PlacementPlan {
  requireSound(request);
  const snapshot = nodes.map((node) => withDiskFor(request, node));
  const candidates = namedNodes(request, snapshot) ?? snapshot;
  return inSomeGroup(request, candidates, (inGroup) => placeOn(inGroup, snapshot, candidates));
}

function placeOn(
  request: PlacementRequest,
  snapshot: readonly NodeSnapshot[],
  candidates: readonly NodeSnapshot[],
): PlacementPlan {
  const { eligible, rejected } = sortOut(candidates, request);
  const slices = needsSetSearch(request, eligible)
    ? (searchSets(request, eligible, { seed: 0, wanted: 1 })[0]?.slices ?? null)
    : chooseAndSplit(request, eligible);
  if (slices === null)
    throw refuse(request, snapshot, candidates, eligible, rejected, choose(request, eligible) ?? eligible);
  const judged = new Set([...slices.map(({ node }) => node), ...rejected.map(({ node }) => node)]);
  const isNamed = candidates !== snapshot;
  const rule = isNamed ? 'not-named' : 'not-needed';
  const reason = isNamed
    ? 'other nodes were requested by name'
    : `${request.policy} prefers the chosen nodes`;
  for (const { name } of snapshot) if (!judged.has(name)) rejected.push({ node: name, rule, reason });
  return { slices, rejected };
}

/** Rules that bind the nodes of a set to each other, which the choice by taste does not know. */
function needsSetSearch(request: PlacementRequest, eligible: readonly NodeSnapshot[]): boolean {
  return (
    (request.devices?.length ?? 0) > 0 ||
    (request.spreadOver ?? 'node') !== 'node' ||
    eligible.some(({ step }) => RESOURCE_CLASSES.some((name) => step[name] > 1))
  );
}

function chooseAndSplit(request: PlacementRequest, eligible: readonly NodeSnapshot[]): PlannedSlice[] | null {
  const chosen = choose(request, eligible);
  return chosen !== null && coversAll(chosen, request.total) ? slicesOn(chosen, request) : null;
}

/** @throws DrvsError InvalidInput when no cluster could hold it as asked */
export function requireSound({ total, nodes, ceiling }: PlacementRequest): void {
  const count = typeof nodes === 'number' ? nodes : (nodes?.length ?? 1);
  if (!Number.isInteger(count) || count < 1 || count > MAX_SLICES) {
    throw new DrvsError('InvalidInput', msg`a DRVM must span 1 to ${MAX_SLICES} nodes, not ${count}`, {
      field: 'nodes',
    });
  }
  for (const [name, field, unit] of [
    ['cpuMilli', 'cpu', 'thousandths of a vCPU'],
    ['memoryMiB', 'memoryMiB', 'MiB'],
  ] as const) {
    const min = MIN_SLICE[name] * count;
    if (total[name] >= min) continue;
    const max = Math.floor(total[name] / MIN_SLICE[name]);
    throw new DrvsError(
      'InvalidInput',
      msg`${count === 1 ? 'a DRVM needs' : msg`${count} nodes need`} at least ${min} ${unit}; ${total[name]} were requested`,
      {
        field,
        hint:
          max >= 1 ? msg`Request more, or use at most ${max} node${max === 1 ? '' : 's'}.` : 'Request more.',
        details: { class: name, requested: total[name], minimum: min },
      },
    );
  }
  const low = ceiling && RESOURCE_CLASSES.find((name) => ceiling[name] < total[name]);
  if (ceiling && low) {
    throw new DrvsError(
      'InvalidInput',
      msg`the ceiling of ${low}, ${ceiling[low]}, is below the ${total[low]} guaranteed`,
      {
        field: 'ceiling',
        hint: 'The ceiling must be at least the guarantee.',
        details: { class: low, ceiling: ceiling[low], guaranteed: total[low] },
      },
    );
  }
}

/** @throws DrvsError InvalidInput, NotFound */
export function namedNodes(
  { nodes }: PlacementRequest,
  snapshot: readonly NodeSnapshot[],
): NodeSnapshot[] | null {
  if (nodes === null || typeof nodes === 'number') return null;
  if (new Set(nodes).size !== nodes.length) {
    throw new DrvsError('InvalidInput', 'a node is named twice', {
      field: 'nodes',
      hint: 'A DRVM has one slice per node; request a larger slice instead.',
    });
  }
  const byName = new Map(snapshot.map((node) => [node.name, node]));
  return nodes.map((name) => {
    const node = byName.get(name);
    if (node) return node;
    throw new DrvsError('NotFound', msg`there is no node named ${name}`, {
      field: 'nodes',
      hint: snapshot.length === 0 ? 'No node has joined yet.' : `See \`drvs node list\`.`,
    });
  });
}

/** The nodes to use; null when there are too few of them. */
function choose(request: PlacementRequest, eligible: readonly NodeSnapshot[]): NodeSnapshot[] | null {
  const { nodes, total, policy } = request;
  if (nodes !== null && typeof nodes !== 'number')
    return eligible.length === nodes.length ? [...eligible] : null;
  if (typeof nodes === 'number') {
    return eligible.length < nodes ? null : chooseNodes(eligible, nodes, total, policy);
  }
  const { first, max } = sizeRange(request, eligible);
  if (max < 1) return null;
  let best: NodeSnapshot[] | null = null;
  for (let count = first; count <= max; count++) {
    best = chooseNodes(eligible, count, total, policy);
    if (coversAll(best, total)) return best;
    // Where even the best sets of one size fail, larger ones seldom fail by little: try a few more sizes, then all nodes.
    if (count - first > COUNTS_TRIED && count < max) count = max - 1;
  }
  return best;
}

const COUNTS_TRIED = 32;

function slicesOn(chosen: NodeSnapshot[], request: PlacementRequest): PlannedSlice[] {
  const { total, exclusive } = request;
  const shares = chosen.map(() => ({ cpuMilli: 0, memoryMiB: 0, diskGiB: 0, networkMbps: 0 }));
  for (const name of RESOURCE_CLASSES) {
    const split = isPackedClass(request, name) ? splitPacked : splitEvenly;
    const parts = split(
      total[name],
      chosen.map((node) => Math.max(0, node.free[name])),
      MIN_SLICE[name],
    );
    for (const [place, part] of parts.entries()) (shares[place] as ResourceAmounts)[name] = part;
  }
  if (request.hasLenders) giveCpuToGuest(shares, (place) => chosen[place]!.free.cpuMilli);
  const slices = chosen.map((node, place) => ({ node, amounts: shares[place] as ResourceAmounts }));
  // Where the user named nodes, the first named is the primary; else the one with the most memory, which the servers use.
  if (request.nodes === null || typeof request.nodes === 'number') {
    slices.sort(
      (a, b) =>
        b.amounts.memoryMiB - a.amounts.memoryMiB ||
        b.amounts.cpuMilli - a.amounts.cpuMilli ||
        compareNames(a.node.name, b.node.name),
    );
  }
  return slices.map(({ node, amounts }, index) => ({
    nodeId: node.id,
    node: node.name,
    index,
    amounts,
    ...ceilingOf(amounts, request),
    exclusive,
    ...reasonFor(request, slices.length),
  }));
}

/** Says nothing of what the node has besides: the plan may be shown to whoever asked for it. */
function reasonFor(request: PlacementRequest, count: number): Pick<PlannedSlice, 'reason' | 'why'> {
  if (request.nodes !== null && typeof request.nodes !== 'number')
    return { reason: 'requested by name', why: { code: 'asked-for' } };
  if (request.policy === 'pack')
    return { reason: `pack uses the fewest nodes that suffice (${count})`, why: { code: 'fewest-nodes' } };
  const nodes = `${count} node${count === 1 ? '' : 's'}`;
  return {
    reason: `spread over ${nodes}, those with the most free capacity first`,
    why: { code: 'most-free' },
  };
}
