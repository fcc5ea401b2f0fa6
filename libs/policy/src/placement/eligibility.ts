import {
  type HostNeeds,
  MIN_SLICE,
  type NodeSnapshot,
  type PlacementRequest,
  type RejectedNode,
  type RejectionRule,
} from './placement-request.js';

/**
 * Whether a node may get a slice of this request, whatever its other nodes are; null when it may.
 * @param isEver asks of the node as it would be empty, up and open: what is left are the rules that time does not lift
 */
export function reject(node: NodeSnapshot, request: PlacementRequest, isEver = false): RejectedNode | null {
  return (
    (isEver ? null : rejectNow(node, request)) ??
    brokenTerms(node, request) ??
    rejectByRoom(node, request, isEver)
  );
}

/** Whether a node may get a slice of this request. */
export function isEligible(node: NodeSnapshot, request: PlacementRequest): boolean {
  return reject(node, request) === null;
}

/** The nodes that may get a slice of this request, and why the others may not. */
export function sortOut(
  nodes: readonly NodeSnapshot[],
  request: PlacementRequest,
): { eligible: NodeSnapshot[]; rejected: RejectedNode[] } {
  const eligible: NodeSnapshot[] = [];
  const rejected: RejectedNode[] = [];
  for (const node of nodes) {
    const rejection = reject(node, request);
    if (rejection) rejected.push(rejection);
    else eligible.push(node);
  }
  return { eligible, rejected };
}

const because = (node: NodeSnapshot, rule: RejectionRule, reason: string): RejectedNode => ({
  node: node.name,
  rule,
  reason,
});

function rejectNow(node: NodeSnapshot, { exclusive, apartFrom = [] }: PlacementRequest): RejectedNode | null {
  const isClosed = node.state === 'draining' || node.state === 'drained';
  if (isClosed && node.heldOut)
    return because(node, 'held-out', `it is cordoned for flapping: ${node.heldOut}`);
  if (isClosed)
    return because(node, 'cordoned', `it is ${node.state} and accepts no new work until it is restored`);
  if (node.state !== 'up') return because(node, 'not-up', `it is ${node.state}`);
  if (node.isOnProbation) return because(node, 'probation', 'it has not passed its burn-in check');
  if (node.isExclusive) return because(node, 'exclusive-to-another', 'it is exclusive to another DRVM');
  if (exclusive && node.slices > 0)
    return because(node, 'not-empty', 'it hosts other DRVMs and cannot become exclusive');
  if (apartFrom.some((id) => node.drvmIds?.includes(id)))
    return because(node, 'not-apart', 'it hosts a DRVM that anti-affinity excludes');
  return null;
}

/** Which rules of a request a node breaks by its traits, its taints and who is there, whether or not it has room. */
export function brokenTerms(
  node: NodeSnapshot,
  {
    require = [],
    forbid = [],
    tolerate = [],
    togetherWith = [],
    host,
  }: Pick<PlacementRequest, 'require' | 'forbid' | 'tolerate' | 'togetherWith' | 'host'>,
): RejectedNode | null {
  const unfit = host && rejectAsHost(node, host);
  if (unfit) return unfit;
  const traits = node.traits ?? [];
  const missing = require.filter((trait) => !traits.includes(trait));
  if (missing.length > 0) return because(node, 'trait-missing', `it lacks ${missing.join(', ')}`);
  const unwanted = forbid.filter((trait) => traits.includes(trait));
  if (unwanted.length > 0) return because(node, 'trait-forbidden', `it has ${unwanted.join(', ')}`);
  const taint = node.taints?.find((each) => !isTolerated(each, tolerate));
  if (taint !== undefined) return because(node, 'tainted', `its taint ${taint} is not tolerated`);
  if (togetherWith.some((id) => !node.drvmIds?.includes(id)))
    return because(node, 'not-together', 'it does not host the DRVM that affinity requires');
  return null;
}

function rejectAsHost(node: NodeSnapshot, host: HostNeeds): RejectedNode | null {
  const missing = missingOf(node, host);
  if (missing.length > 0) return because(node, 'dvos-unsupported', `it lacks ${missing.join(', ')}`);
  if (host.segment?.nodeIds.includes(node.id) === false)
    return because(
      node,
      'other-group',
      `it is not on ${host.segment.name}, the segment of the DRVM's address`,
    );
  const extra = host.chosen && allOrNoneOf(node, host).find((trait) => !host.chosen!.includes(trait));
  if (extra) return because(node, 'other-group', `it has ${extra}, which the DRVM's other nodes lack`);
  const other = host.chosen?.filter((trait) => !node.traits?.includes(trait)) ?? [];
  return other.length > 0
    ? because(node, 'other-group', `it lacks ${other.join(', ')}, which the DRVM's other nodes have`)
    : null;
}

function missingOf({ traits = [] }: NodeSnapshot, host: HostNeeds): string[] {
  return [
    ...host.traits.filter((trait) => !traits.includes(trait)),
    ...host.alike
      .filter((prefix) => !traits.some((trait) => trait.startsWith(prefix)))
      .map((prefix) => `${prefix}*`),
  ];
}

/** The traits that the other nodes of a DRVM must share with this one; null if it cannot run the DVOS. */
export function alikeTraitsOf(node: NodeSnapshot, host: HostNeeds): string[] | null {
  if (missingOf(node, host).length > 0) return null;
  const alike = host.alike.flatMap((prefix) => node.traits?.find((trait) => trait.startsWith(prefix)) ?? []);
  return [...alike, ...allOrNoneOf(node, host)];
}

const allOrNoneOf = ({ traits = [] }: NodeSnapshot, { allOrNone = [] }: HostNeeds): string[] =>
  allOrNone.filter((trait) => traits.includes(trait));

function rejectByRoom(
  node: NodeSnapshot,
  { replicas = 1 }: PlacementRequest,
  isEver: boolean,
): RejectedNode | null {
  const free = isEver ? (node.capacity ?? node.free) : node.free;
  if (free.cpuMilli < MIN_SLICE.cpuMilli) {
    return because(
      node,
      'cpu',
      `${Math.max(0, free.cpuMilli)} thousandths of a vCPU are free, a slice needs ${MIN_SLICE.cpuMilli}`,
    );
  }
  if (free.memoryMiB < MIN_SLICE.memoryMiB) {
    return because(
      node,
      'memory',
      `${Math.max(0, free.memoryMiB)} MiB are free, a slice needs ${MIN_SLICE.memoryMiB}`,
    );
  }
  if (replicas > 1 && free.diskGiB < 1) return because(node, 'disk', 'it has no free disk for a replica');
  return null;
}

/** A toleration is `key`, `key=value`, or `*`; a taint `key=value:NoSchedule`. */
export function isTolerated(taint: string, tolerations: readonly string[]): boolean {
  const mark = taint.replace(/:NoSchedule$/, '');
  const key = mark.replace(/=.*$/, '');
  return tolerations.some((each) => each === '*' || each === mark || each === key);
}
