import {
  DrvsError,
  joinMessages,
  type Localizable,
  MIN_SLICE_CPU_MILLI,
  MIN_SLICE_MEMORY_MIB,
  msg,
  RESOURCE_CLASSES,
  type ResourceAmounts,
  type ResourceClass,
} from '@drvs/contracts';
import { giveCpuToGuest } from '../placement/lender-cpu.js';
import { MAX_SLICES, type RejectedNode, type RejectionRule } from '../placement/placement-request.js';
import { amountsText, describeAmounts, mapAmounts } from '../snapshot/amounts.js';
import { minNodesFor } from '../snapshot/replication.js';
import { distribute } from './distribute.js';

/** A slice as it is, with what of its guarantee cannot be taken from it because it is in use. */
export interface ResizableSlice {
  nodeId: string;
  node: string;
  guaranteed: ResourceAmounts;
  ceiling: ResourceAmounts;
  inUse: ResourceAmounts;
  processes: number;
  /** It runs the DRVM's servers. */
  isHome: boolean;
  /** The DRVM has a published port or a device on its node. */
  isBound?: boolean;
}

/** What a node could give besides what it has given; may be negative where hardware was lost. */
export interface ResizeNode {
  id: string;
  name: string;
  free: ResourceAmounts;
  capacity: ResourceAmounts;
  /** Null when the DRVM may get something new there; else why not. */
  closed: Pick<RejectedNode, 'rule' | 'reason'> | null;
}

export interface ResizeRequest {
  /** New sums over the DRVM; classes left out stay as they are. */
  total: Partial<ResourceAmounts>;
  /** New sums of the ceilings; those left out keep what they are above the guarantees. */
  ceiling: Partial<ResourceAmounts>;
  /** How many nodes, or ids of nodes to come and to go. */
  nodes: number | { add: readonly string[]; remove: readonly string[] } | null;
  /** Copies that the DRVM keeps of its files; default 1. */
  replicas?: number;
  /** Of a DRVM with one guest: the id of the node where that runs, or null. The other slices only lend it memory. */
  guestNode?: string | null;
}

export interface ResizedSlice {
  nodeId: string;
  node: string;
  /** Null for a slice that is added. */
  before: { guaranteed: ResourceAmounts; ceiling: ResourceAmounts } | null;
  /** Null for a slice that is removed. */
  after: { guaranteed: ResourceAmounts; ceiling: ResourceAmounts } | null;
  reason: string;
  why: { code: 'comes' | 'in-proportion' | 'goes' };
}

export interface ResizePlan {
  /** Those that come first, then those that stay and change, then those that go. */
  slices: ResizedSlice[];
  /** Nodes that were not chosen, and why. */
  rejected: { node: string; rule: RejectionRule; reason: string }[];
}

const MIN_AMOUNTS: ResourceAmounts = {
  cpuMilli: MIN_SLICE_CPU_MILLI,
  memoryMiB: MIN_SLICE_MEMORY_MIB,
  diskGiB: 0,
  networkMbps: 0,
};

/**
 * How a DRVM's slices are to change so that together they are what is asked for. Slices that stay keep their proportions
 * to each other, as far as what is in use and what their nodes have free allow; one that comes gets an average part.
 *
 * @throws DrvsError InvalidInput for a request that can never be met (unknown or doubled nodes, no node left, less than
 * the least slice); StateConflict for less than is in use; InsufficientResources for more than the nodes have free. The
 * last two say in their details, by class, what was asked for and what would fit.
 */
export function planResize(
  request: ResizeRequest,
  slices: readonly ResizableSlice[],
  nodes: readonly ResizeNode[],
): ResizePlan {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const { comes, goes, rejected } = chooseNodes(request, slices, nodes, byId);
  const stays = slices.filter(({ nodeId }) => !goes.includes(nodeId));
  const parts = [...stays.map(({ nodeId }) => nodeId), ...comes];
  if (goes.length > comes.length) requireQuorum(request, parts.filter((id) => !isDown(byId.get(id))).length);
  const guaranteed = parts.map(() => ({ ...MIN_AMOUNTS }));
  for (const name of RESOURCE_CLASSES) {
    const amounts = distributeClass(name, request, slices, stays, comes, byId);
    for (const [index, amount] of amounts.entries()) guaranteed[index]![name] = amount;
  }
  const { guestNode } = request;
  // A running guest whose slice is removed may go to any other.
  if (guestNode === null || (guestNode !== undefined && parts.includes(guestNode))) {
    const maxMilli = (at: number): number =>
      (stays[at]?.guaranteed.cpuMilli ?? 0) + Math.max(0, byId.get(parts[at]!)?.free.cpuMilli ?? 0);
    giveCpuToGuest(guaranteed, maxMilli, 1, guestNode === null ? undefined : parts.indexOf(guestNode));
  }
  requireReplicaDisks(request, slices, guaranteed);
  const ceilings = ceilingsOf(request, slices, stays, guaranteed, parts, byId);
  const after = parts.map((_, index) => ({ guaranteed: guaranteed[index]!, ceiling: ceilings[index]! }));
  return {
    slices: [
      ...comes.map((nodeId, index): ResizedSlice => {
        const terms = after[stays.length + index]!;
        return {
          nodeId,
          node: byId.get(nodeId)?.name ?? nodeId,
          before: null,
          after: terms,
          reason: `added with ${describeAmounts(terms.guaranteed)}, an average share; the node has room for it`,
          why: { code: 'comes' },
        };
      }),
      ...stays.flatMap((slice, index): ResizedSlice[] => {
        const { nodeId, node } = slice;
        const before = { guaranteed: slice.guaranteed, ceiling: slice.ceiling };
        const terms = after[index]!;
        if (isSame(before, terms)) return [];
        const reason = describeChange(before, terms);
        return [{ nodeId, node, before, after: terms, reason, why: { code: 'in-proportion' } }];
      }),
      ...slices
        .filter(({ nodeId }) => goes.includes(nodeId))
        .map(
          ({ nodeId, node, guaranteed: has, ceiling, processes, isHome }): ResizedSlice => ({
            nodeId,
            node,
            before: { guaranteed: has, ceiling },
            after: null,
            reason: `removed; ${processes === 0 ? 'nothing runs there' : `its ${processes} process${processes === 1 ? '' : 'es'} move to the other nodes first`}${isHome ? ', and the primary moves too' : ''}`,
            why: { code: 'goes' },
          }),
        ),
    ],
    rejected,
  };
}

function chooseNodes(
  { nodes: wish }: ResizeRequest,
  slices: readonly ResizableSlice[],
  nodes: readonly ResizeNode[],
  byId: ReadonlyMap<string, ResizeNode>,
): { comes: string[]; goes: string[]; rejected: ResizePlan['rejected'] } {
  const has = new Set(slices.map(({ nodeId }) => nodeId));
  if (wish === null) return { comes: [], goes: [], rejected: [] };
  if (typeof wish !== 'number') {
    const comes = [...new Set(wish.add)];
    const goes = [...new Set(wish.remove)];
    for (const id of comes) {
      const node = byId.get(id);
      if (has.has(id)) throw invalid(msg`the DRVM is already on ${node?.name ?? id}`);
      if (goes.includes(id)) throw invalid(msg`${node?.name ?? id} cannot be both added and removed`);
      if (node === undefined || node.closed !== null)
        throw closed(node?.name ?? id, node?.closed?.reason ?? msg`it is unknown`);
    }
    const foreign = goes.find((id) => !has.has(id));
    if (foreign !== undefined) throw invalid(msg`the DRVM is not on ${byId.get(foreign)?.name ?? foreign}`);
    requireCount(slices.length + comes.length - goes.length);
    return { comes, goes, rejected: [] };
  }
  requireCount(wish);
  if (wish <= slices.length) {
    // The primary goes last, and of the others those that are down, then the unbound ones from which the least has to move.
    const order = [...slices].sort(
      (a, b) =>
        Number(a.isHome) - Number(b.isHome) ||
        Number(isDown(byId.get(b.nodeId))) - Number(isDown(byId.get(a.nodeId))) ||
        Number(a.isBound ?? false) - Number(b.isBound ?? false) ||
        a.processes - b.processes ||
        a.guaranteed.cpuMilli - b.guaranteed.cpuMilli ||
        (a.node < b.node ? 1 : -1),
    );
    return {
      comes: [],
      goes: order.slice(0, slices.length - wish).map(({ nodeId }) => nodeId),
      rejected: [],
    };
  }
  const rejected: ResizePlan['rejected'] = [];
  const candidates: ResizeNode[] = [];
  for (const node of nodes) {
    if (has.has(node.id)) continue;
    const lacking = RESOURCE_CLASSES.filter((name) => node.free[name] < MIN_AMOUNTS[name]);
    if (node.closed !== null) rejected.push({ node: node.name, ...node.closed });
    else if (lacking.length > 0)
      rejected.push({
        node: node.name,
        rule: lacking.includes('memoryMiB') ? 'memory' : 'cpu',
        reason: `has only ${describeAmounts(node.free)} free`,
      });
    else candidates.push(node);
  }
  const missing = wish - slices.length;
  candidates.sort((a, b) => b.free.cpuMilli - a.free.cpuMilli || (a.name < b.name ? -1 : 1));
  if (candidates.length < missing) {
    throw new DrvsError(
      'InsufficientResources',
      msg`${missing} more node${missing === 1 ? '' : 's'} requested, ${candidates.length} of ${rejected.length + candidates.length} others can take a slice`,
      {
        field: 'nodes',
        hint: msg`Request at most ${slices.length + candidates.length} nodes, or bring more up.`,
        details: { rejected, fits: { nodes: slices.length + candidates.length } },
      },
    );
  }
  for (const node of candidates.slice(missing))
    rejected.push({ node: node.name, rule: 'not-needed', reason: 'other nodes have more free CPU' });
  return { comes: candidates.slice(0, missing).map(({ id }) => id), goes: [], rejected };
}

function distributeClass(
  name: ResourceClass,
  request: ResizeRequest,
  slices: readonly ResizableSlice[],
  stays: readonly ResizableSlice[],
  comes: readonly string[],
  byId: ReadonlyMap<string, ResizeNode>,
): number[] {
  const now = slices.reduce((sum, { guaranteed }) => sum + guaranteed[name], 0);
  const asked = request.total[name];
  const total = asked ?? now;
  const mean = now / slices.length;
  const free = (nodeId: string): number => Math.max(0, byId.get(nodeId)?.free[name] ?? 0);
  const shares = [
    ...stays.map(({ nodeId, guaranteed, inUse }) => ({
      min: Math.min(Math.max(MIN_AMOUNTS[name], inUse[name]), guaranteed[name] + free(nodeId)),
      max: guaranteed[name] + free(nodeId),
      weight: guaranteed[name],
    })),
    ...comes.map((nodeId) => ({
      min: Math.min(MIN_AMOUNTS[name], free(nodeId)),
      max: free(nodeId),
      weight: mean,
    })),
  ];
  const min = shares.reduce((sum, share) => sum + share.min, 0);
  const max = shares.reduce((sum, share) => sum + share.max, 0);
  // Any slice of a replicated DRVM may have to hold all its files.
  const isReplicaDisk =
    name === 'diskGiB' && (request.replicas ?? 1) > 1 && (asked !== undefined || request.nodes !== null);
  const isEven = isReplicaDisk || shares.every(({ weight }) => weight === 0);
  const parts = distribute(total, isEven ? shares.map((share) => ({ ...share, weight: 1 })) : shares);
  if (parts !== null) return parts;
  const words = amountsText({ ...NOTHING, [name]: total });
  const fits = amountsText({ ...NOTHING, [name]: total < min ? min : max });
  const details = { class: name, requested: total, fits: total < min ? min : max };
  if (total < min) {
    const used = stays
      .filter(({ inUse }) => inUse[name] > MIN_AMOUNTS[name])
      .map(({ node, inUse }) => msg`${amountsText({ ...NOTHING, [name]: inUse[name] })} on ${node}`);
    if (used.length === 0) {
      throw new DrvsError(
        'InvalidInput',
        msg`${words} is less than ${shares.length} slices of the minimum size`,
        {
          field: name,
          hint: msg`Request at least ${fits}, or fewer nodes.`,
          details,
        },
      );
    }
    throw new DrvsError('StateConflict', msg`${words} is less than is in use: ${joinMessages(used, ', ')}`, {
      field: name,
      hint: msg`${fits} would fit now. End or move some of its processes to go below that.`,
      details: {
        ...details,
        inUse: Object.fromEntries(stays.map(({ node, inUse }) => [node, inUse[name]])),
      },
    });
  }
  throw new DrvsError(
    'InsufficientResources',
    asked === undefined
      ? msg`the ${words} of the removed slices do not fit on the remaining nodes`
      : msg`${words} requested, and its nodes have room for ${fits}`,
    {
      field: name,
      hint: msg`Request at most ${fits}, or more nodes (nodes=+NAME).`,
      details: {
        ...details,
        free: Object.fromEntries(
          [...stays.map(({ nodeId }) => nodeId), ...comes].map((id) => [byId.get(id)?.name ?? id, free(id)]),
        ),
      },
    },
  );
}

/** Above its guarantee a slice may borrow: so much in all as is asked for, in proportion to the guarantees. */
function ceilingsOf(
  request: ResizeRequest,
  slices: readonly ResizableSlice[],
  stays: readonly ResizableSlice[],
  guaranteed: readonly ResourceAmounts[],
  parts: readonly string[],
  byId: ReadonlyMap<string, ResizeNode>,
): ResourceAmounts[] {
  const ceilings = guaranteed.map((amounts) => ({ ...amounts }));
  for (const name of RESOURCE_CLASSES) {
    const asked = request.ceiling[name];
    const spareOf = ({ guaranteed: has, ceiling }: ResizableSlice): number => ceiling[name] - has[name];
    if (asked === undefined) {
      for (const [index, slice] of stays.entries()) ceilings[index]![name] += spareOf(slice);
      // What a slice that goes might have borrowed, those that come may.
      const left = slices
        .filter((slice) => !stays.includes(slice))
        .reduce((sum, slice) => sum + spareOf(slice), 0);
      const newcomers = parts.length - stays.length;
      for (let index = stays.length; index < parts.length && newcomers > 0; index++)
        ceilings[index]![name] += Math.floor(left / newcomers);
      continue;
    }
    const total = guaranteed.reduce((sum, amounts) => sum + amounts[name], 0);
    if (asked < total) {
      throw new DrvsError(
        'InvalidInput',
        msg`a ceiling of ${amountsText({ ...NOTHING, [name]: asked })} is below the guarantee of ${amountsText({ ...NOTHING, [name]: total })}`,
        { field: `ceiling.${name}`, hint: 'The ceiling must be at least the guarantee.' },
      );
    }
    const shares = parts.map((id, index) => ({
      min: guaranteed[index]![name],
      max: Math.max(guaranteed[index]![name], byId.get(id)?.capacity[name] ?? 0),
      weight: Math.max(1, guaranteed[index]![name]),
    }));
    const max = shares.reduce((sum, share) => sum + share.max, 0);
    const distributed = distribute(asked, shares);
    if (distributed === null) {
      throw new DrvsError(
        'InvalidInput',
        msg`a ceiling of ${amountsText({ ...NOTHING, [name]: asked })} exceeds the total capacity of its nodes`,
        {
          field: `ceiling.${name}`,
          hint: msg`Request at most ${amountsText({ ...NOTHING, [name]: max })}.`,
          details: { class: name, requested: asked, fits: max },
        },
      );
    }
    for (const [index, amount] of distributed.entries()) ceilings[index]![name] = amount;
  }
  return ceilings;
}

const NOTHING: ResourceAmounts = { cpuMilli: 0, memoryMiB: 0, diskGiB: 0, networkMbps: 0 };

type Terms = { guaranteed: ResourceAmounts; ceiling: ResourceAmounts };

const isSame = (a: Terms, b: Terms): boolean =>
  RESOURCE_CLASSES.every(
    (name) => a.guaranteed[name] === b.guaranteed[name] && a.ceiling[name] === b.ceiling[name],
  );

function describeChange(before: Terms, after: Terms): string {
  const part = (from: ResourceAmounts, to: ResourceAmounts): string => {
    const changed = RESOURCE_CLASSES.filter((name) => from[name] !== to[name]);
    const only = (amounts: ResourceAmounts): string =>
      describeAmounts(mapAmounts((name) => (changed.includes(name) ? amounts[name] : 0)));
    return changed.length === 0 ? '' : `${only(from)} → ${only(to)}`;
  };
  const guarantee = part(before.guaranteed, after.guaranteed);
  const ceiling = part(before.ceiling, after.ceiling);
  return [
    guarantee && `its proportional share: ${guarantee}`,
    ceiling && ceiling !== guarantee && `ceiling ${ceiling}`,
  ]
    .filter(Boolean)
    .join('; ');
}

const isDown = (node: ResizeNode | undefined): boolean => node?.closed?.rule === 'not-up';

function requireQuorum({ replicas = 1 }: ResizeRequest, count: number): void {
  const needed = minNodesFor(replicas);
  if (replicas === 1 || count >= needed) return;
  throw new DrvsError(
    'InvalidInput',
    msg`a DRVM with ${replicas} replicas needs ${needed} nodes that are up to fail over, and it would have ${count}`,
    {
      field: 'nodes',
      hint: 'Add a node for each one removed: nodes=+NEW,-OLD.',
      details: { fits: { nodes: needed } },
    },
  );
}

/** A DRVM that has too few disks already may still be changed in other ways. */
function requireReplicaDisks(
  { replicas = 1 }: ResizeRequest,
  before: readonly ResizableSlice[],
  after: readonly ResourceAmounts[],
): void {
  const count = after.filter(({ diskGiB }) => diskGiB > 0).length;
  const countBefore = before.filter(({ guaranteed }) => guaranteed.diskGiB > 0).length;
  if (replicas === 1 || count >= Math.min(replicas, countBefore)) return;
  throw new DrvsError(
    'InvalidInput',
    msg`${replicas} replicas need disk on ${replicas} nodes, and ${count} would have any`,
    {
      field: 'diskGiB',
      hint: msg`Request at least ${after.length} GiB, on nodes that have free disk.`,
    },
  );
}

function requireCount(count: number): void {
  if (count >= 1 && count <= MAX_SLICES) return;
  throw invalid(msg`a DRVM must span 1 to ${MAX_SLICES} nodes, and it would have ${count}`);
}

const invalid = (message: Localizable): DrvsError =>
  new DrvsError('InvalidInput', message, { field: 'nodes', hint: 'See `drvs drvm show`.' });

const closed = (node: string, why: Localizable): DrvsError =>
  new DrvsError('InsufficientResources', msg`${node} accepts no new work: ${why}`, {
    field: 'nodes',
    hint: 'Choose another node; see `drvs node list`.',
  });
