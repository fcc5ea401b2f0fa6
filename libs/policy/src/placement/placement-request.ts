import { MIN_SLICE_CPU_MILLI, MIN_SLICE_MEMORY_MIB, type ResourceAmounts } from '@drvs/contracts';

export type PlacementPolicy = 'spread' | 'pack';

export interface PlacementRequest {
  /** Copies of its files; default 1. With more, every node needs free disk, and disk is split evenly under any policy. */
  replicas?: number;
  /** One slice runs a guest, and the others only lend it memory. */
  hasLenders?: boolean;
  /** Each slice must be able to run the others' jobs during a drain, so `pack` chooses only the nodes, and not the sizes. */
  hasEvenSlices?: boolean;
  total: ResourceAmounts;
  /** How many nodes, or which ones by name; null leaves the number to the policy. */
  nodes: number | readonly string[] | null;
  /** No other DRVM on its nodes. */
  exclusive: boolean;
  policy: PlacementPolicy;
  /** Up to this it may borrow; at least `total` in every class. Without it, no more than `total`. */
  ceiling?: ResourceAmounts;
  /** Traits that each of its nodes must have, or must not have. */
  require?: readonly string[];
  forbid?: readonly string[];
  /** What its DVOS needs of a node. */
  host?: HostNeeds;
  /** Taints that it puts up with: `key`, `key=value`, or `*` for all. */
  tolerate?: readonly string[];
  /** No two of its slices in one rack, or in one site; by default no two are on one node. */
  spreadOver?: FailureDomain;
  /** Ids of DRVMs: only on nodes that hold all of the first, on none that holds one of the second. */
  togetherWith?: readonly string[];
  apartFrom?: readonly string[];
  /** Devices, which its slices have between them. */
  devices?: readonly DeviceNeed[];
}

export interface HostNeeds {
  /** Without these a node cannot run the DVOS. */
  traits: readonly string[];
  /** Prefixes, such as `arch=`: each node needs such a trait, and all nodes of the DRVM the same. */
  alike: readonly string[];
  /** Traits that either all nodes of the DRVM have, or none. */
  allOrNone?: readonly string[];
  /** Those traits, once they are chosen. */
  chosen?: readonly string[];
  /** The network of the DRVM's own address, and the nodes that are on it. */
  segment?: { name: string; nodeIds: readonly string[] };
  /** Its disk is in the nodes' storage pool. */
  isPooled?: boolean;
}

export interface PoolRoom {
  trait: string;
  capacityGiB: number;
  usedGiB: number;
}

export type FailureDomain = 'node' | 'rack' | 'site';

export interface DeviceNeed {
  /** For instance `gpu`. */
  type: string;
  count: number;
  traits: readonly string[];
}

export interface DeviceSnapshot {
  id: string;
  /** Stable within the node. */
  key: string;
  type: string;
  traits: readonly string[];
  /** Unassigned, and in service. */
  isFree: boolean;
}

export interface NodeSnapshot {
  /** One object for all nodes of that storage pool. Absent while its capacity is unknown. */
  pool?: PoolRoom;
  id: string;
  name: string;
  /** Only nodes that are `up` get new slices. */
  state: 'up' | 'down' | 'draining' | 'drained' | 'off';
  /** What can still be given, by class; negative where a node has lost hardware. */
  free: ResourceAmounts;
  /** Amounts of a class are given in multiples of this. */
  step: ResourceAmounts;
  slices: number;
  /** Why it is gets no new slices although it responds: it came and went too often, or came back after it was fenced. */
  heldOut?: string | null;
  /** Held by one DRVM alone. */
  isExclusive: boolean;
  /** What it could give if nothing were given; without it, it is never said that something can never be. */
  capacity?: ResourceAmounts;
  /** Its burn-in check has not been passed, or not yet. */
  isOnProbation?: boolean;
  traits?: readonly string[];
  /** `key=value:NoSchedule`. */
  taints?: readonly string[];
  /** A node that says none is a rack, or a site, of its own. */
  rack?: string | null;
  site?: string | null;
  drvmIds?: readonly string[];
  devices?: readonly DeviceSnapshot[];
  /** Draw when idle; without it a node that wakes from holding nothing is reckoned like any other. */
  idleWatts?: number;
}

export interface PlannedSlice {
  nodeId: string;
  node: string;
  /** 0 is the primary. */
  index: number;
  amounts: ResourceAmounts;
  /** Up to this the slice may borrow, where the request says so. */
  ceiling?: ResourceAmounts;
  /** Devices of the node that it is given. */
  devices?: { id: string; key: string; type: string }[];
  exclusive: boolean;
  reason: string;
  why: { code: PlacementReason };
}

/** Why a slice is where it is: the whole vocabulary. */
export type PlacementReason = 'asked-for' | 'fewest-nodes' | 'most-free' | 'best-set';

export interface RejectedNode {
  node: string;
  rule: RejectionRule;
  reason: string;
}

/** Why a node is left out: the whole vocabulary. */
export const REJECTION_RULES = [
  'not-up',
  'cordoned',
  'held-out',
  'probation',
  'tainted',
  'trait-missing',
  'trait-forbidden',
  'dvos-unsupported',
  'other-group',
  'not-together',
  'not-apart',
  'exclusive-to-another',
  'not-empty',
  'cpu',
  'memory',
  'disk',
  'not-named',
  'not-needed',
] as const;
export type RejectionRule = (typeof REJECTION_RULES)[number];

export interface PlacementPlan {
  slices: PlannedSlice[];
  rejected: RejectedNode[];
}

/** Containers of one DRVM at most (`ContainerSpec.index`). */
export const MAX_SLICES = 1024;

export const MIN_SLICE: ResourceAmounts = {
  cpuMilli: MIN_SLICE_CPU_MILLI,
  memoryMiB: MIN_SLICE_MEMORY_MIB,
  diskGiB: 0,
  networkMbps: 0,
};
