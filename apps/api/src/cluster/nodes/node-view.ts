import {
  type AllocationView,
  kindsOf,
  NO_RESOURCES,
  NODE_DOWN_AFTER_MS,
  type NodeDetailView,
  NodeInventory,
  type NodeView,
  notesOf,
  RESOURCE_CLASSES,
  ResourceAmounts,
} from '@drvs/contracts';
import type { Inventory, Node, Slice } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { seesWholeCluster } from '../../platform/access/permissions.js';
import { chargedOf, sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { cordonOf, placeOf, probationOf, traitsOf } from './node-rules.js';

export const WITH_LEDGER = {
  inventories: true,
  ports: { select: { port: true, drvm: { select: { name: true } } }, orderBy: { port: 'asc' } },
  slices: {
    include: { drvm: { select: { name: true, replicas: true } }, tenant: { select: { name: true } } },
    orderBy: { drvmId: 'asc' as const },
  },
} as const;

/** What of a node is listed. */
export const NODE_FIELDS = [
  'id',
  'name',
  'wantedState',
  'agentVersion',
  'used',
  'labels',
  'traits',
  'taints',
  'probation',
  'cordon',
  'lastSeenAt',
  'heardAt',
  'generation',
] as const;
type Ledger = Pick<Inventory, 'class' | 'total' | 'reserved' | 'used' | 'allocationRatio' | 'step'>;
/** A node as it is listed: of its slices that the reader may see, the sums. */
export type NodeSummary = Pick<Node, (typeof NODE_FIELDS)[number]> & {
  inventories: Ledger[];
  /** Slices that a drain has to bring away. */
  occupied: number;
  /** The DRVM that has the node for itself. */
  exclusiveTo: string | null;
  /** Of its containers, each once. */
  versions: string[];
  given: ResourceAmounts;
  usedByGiven: Pick<ResourceAmounts, 'cpuMilli' | 'memoryMiB'>;
};

export type SliceRow = Slice & { drvm: { name: string; replicas: number }; tenant: { name: string } };
export type NodeRow = Node & {
  inventories: Inventory[];
  slices: SliceRow[];
  ports: { port: number; drvm: { name: string } }[];
};

/**
 * What a drain has to move off: a slice with programs in it, or one that is a DRVM's primary (its servers and files are
 * there), or one of a replicated DRVM (a replica or a vote). As a Prisma condition and as a predicate.
 */
export const OCCUPYING = {
  OR: [{ isHome: true, parking: null }, { processes: { gt: 0 } }, { drvm: { replicas: { gt: 1 } } }],
};
export const occupies = ({
  isHome,
  parking,
  processes,
  drvm,
}: Pick<SliceRow, 'isHome' | 'parking' | 'processes' | 'drvm'>): boolean =>
  (isHome && !parking) || processes > 0 || drvm.replicas > 1;

/**
 * What a node is, from what is wanted of it and from when its agent was heard last. It is drained when nothing of any
 * DRVM would be lost with it: no slice on it is `occupied`.
 */
export function nodeState(
  node: Pick<Node, 'wantedState' | 'lastSeenAt'>,
  occupied: number,
  now: number,
): NodeView['state'] {
  if (node.wantedState === 'off') return 'off';
  if (node.lastSeenAt === null || now - node.lastSeenAt.getTime() > NODE_DOWN_AFTER_MS) return 'down';
  if (node.wantedState === 'drained') return occupied === 0 ? 'drained' : 'draining';
  return 'up';
}

/** By class, of the ledger: offered, held back for the host, given away, and what can still be given. */
export function ledgerOf(inventories: readonly Ledger[]): {
  total: ResourceAmounts;
  heldBack: ResourceAmounts;
  given: ResourceAmounts;
  free: ResourceAmounts;
  step: ResourceAmounts;
} {
  const total = { ...NO_RESOURCES };
  const heldBack = { ...NO_RESOURCES };
  const given = { ...NO_RESOURCES };
  const free = { ...NO_RESOURCES };
  const step = { cpuMilli: 1, memoryMiB: 1, diskGiB: 1, networkMbps: 1 };
  for (const row of inventories) {
    total[row.class] = row.total;
    heldBack[row.class] = row.reserved;
    given[row.class] = row.used;
    free[row.class] = Math.floor((row.total - row.reserved) * row.allocationRatio) - row.used;
    step[row.class] = row.step;
  }
  return { total, heldBack, given, free, step };
}

export function summaryOf({ slices, ...node }: NodeRow): NodeSummary {
  const usedByGiven = { cpuMilli: 0, memoryMiB: 0 };
  for (const { usedCpuMilli, usedMemoryMiB } of slices) {
    usedByGiven.cpuMilli += usedCpuMilli;
    usedByGiven.memoryMiB += usedMemoryMiB;
  }
  return {
    ...node,
    occupied: slices.filter(occupies).length,
    exclusiveTo: slices.find(({ exclusive }) => exclusive)?.drvm.name ?? null,
    versions: [...new Set(slices.flatMap(({ containerVersion }) => containerVersion ?? []))],
    given: sumAmounts(slices.map(chargedOf)),
    usedByGiven,
  };
}

/**
 * A node as the actor may see it. A tenant sees of a node its own share as if that were all of it: what the node has
 * besides, and who else is on it, is nobody's business there.
 */
export function nodeViewOf(node: NodeSummary, actor: Actor, now = Date.now()): NodeView {
  const base = {
    name: node.name,
    id: node.id,
    state: nodeState(node, node.occupied, now),
    exclusiveTo: node.exclusiveTo,
    probation: probationOf(node),
    cordon: cordonOf(node),
    taints: seesWholeCluster(actor) ? node.taints : [],
    ...(seesWholeCluster(actor) ? placeOf(node) : { rack: null, site: null }),
    lastSeenAt: (node.heardAt ?? node.lastSeenAt)?.toISOString() ?? null,
    agentVersion: node.agentVersion,
    containerVersions: node.versions.filter((version) => version !== node.agentVersion).sort(),
    generation: node.generation,
  };
  if (!seesWholeCluster(actor)) {
    const own = toAmounts(node.given);
    const used = toAmounts({ ...NO_RESOURCES, ...node.usedByGiven });
    return { ...base, capacity: own, reserved: own, allocated: own, used, labels: {} };
  }
  const { total, heldBack, given } = ledgerOf(node.inventories);
  return {
    ...base,
    capacity: toAmounts(total),
    reserved: toAmounts(sumAmounts([heldBack, given])),
    allocated: toAmounts(given),
    used: toAmounts(looseAmounts(node.used)),
    labels: labelsOf(node),
  };
}

/** Heartbeats may measure fractions, which the strict schema of amounts does not take. */
function looseAmounts(value: unknown): ResourceAmounts {
  const amounts = { ...NO_RESOURCES };
  for (const name of RESOURCE_CLASSES) {
    const measured = (value as Partial<Record<string, unknown>> | null)?.[name];
    if (typeof measured === 'number' && Number.isFinite(measured)) amounts[name] = measured;
  }
  return amounts;
}

export function labelsOf({ labels }: Pick<Node, 'labels'>): Record<string, string> {
  if (typeof labels !== 'object' || labels === null || Array.isArray(labels)) return {};
  return Object.fromEntries(
    Object.entries(labels).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

export function nodeDetailViewOf(row: NodeRow, actor: Actor, now = Date.now()): NodeDetailView {
  const view = nodeViewOf(summaryOf(row), actor, now);
  const inventory = NodeInventory.safeParse(row.inventory);
  const found = seesWholeCluster(actor) && inventory.success ? inventory.data : null;
  return {
    ...view,
    host: found ? toAmounts(found.host) : view.capacity,
    interfaces: found?.interfaces ?? [],
    devices: found?.devices ?? [],
    traits: seesWholeCluster(actor) ? traitsOf(row) : [],
    kinds: found ? kindsOf(traitsOf(row), notesOf(found)) : [],
    enforcement: inventory.success
      ? inventory.data.enforcement
      : {
          cpu: 'fuel-only',
          memory: 'kernel-only',
          namespaces: [],
          user: 'shared-uid',
          notes: ['not reported'],
        },
    allocations: row.slices.map((slice) => allocationViewOf(slice, row.name)),
    ports: row.ports.map(({ port, drvm }) => ({ port, drvm: drvm.name })),
  };
}

export function allocationViewOf(slice: SliceRow, node: string): AllocationView {
  return {
    id: slice.id,
    drvm: slice.drvm.name,
    drvmId: slice.drvmId,
    tenant: slice.tenant.name,
    node,
    index: slice.index,
    ...toAmounts(slice),
    exclusive: slice.exclusive,
  };
}
