import { type CpuProfile, type PauseCost, type ResourceAmounts, type SentText } from '@drvs/contracts';

/**
 * The cluster as the planners see it: plain values, no references between them, so that a snapshot can be stored,
 * sent, and replayed. Amounts, loads and bytes are whole numbers; times are milliseconds of one clock.
 */
export interface ClusterSnapshot {
  /** Names this state (a generation or a hash); a plan says from which one it was made. */
  id: string;
  atMs: number;
  nodes: NodeRecord[];
  drvms: DrvmRecord[];
  slices: SliceRecord[];
  processes: ProcessRecord[];
  /** Moves of slices and processes that were begun in the hour before `atMs`: they count against the churn budget. */
  movesLastHour: number;
}

export type NodePowerState = 'up' | 'down' | 'off' | 'powering-on';

/** A node as a resource provider: what may be given of a class is (total - reserved) x ratio, rounded down. */
export interface NodeRecord {
  id: string;
  name: string;
  state: NodePowerState;
  /** Keeps what it has and gets nothing new. */
  isCordoned: boolean;
  /** Whether it is proven that a node which is `down` no longer runs anything (power cut, lease expired, operator). */
  isFenced: boolean;
  total: ResourceAmounts;
  reserved: ResourceAmounts;
  /** Allocation ratio by class; above 1 is overcommitment. */
  ratio: ResourceAmounts;
  /** For instance `arch=x64`, `ssd`. */
  traits: string[];
  /** Decides where the native tasks of its slices can move. */
  cpu?: CpuProfile;
  /** Only a DRVM that tolerates each of them gets a slice here. */
  taints: string[];
  /** Failure domain: what shares a power line, a rack or a switch. */
  domain: string;
  power: PowerModel;
  /** Since when its load has been above the hot mark, below the cold mark; null when it is not. */
  hotSinceMs: number | null;
  coldSinceMs: number | null;
}

/** Measured, or stated where nothing measures: draw is linear in CPU utilisation between idle and full. */
export interface PowerModel {
  idleWatts: number;
  fullWatts: number;
  offWatts: number;
  bootSeconds: number;
  /** Something can switch it on again, and its owner lets it be switched off. */
  isControlled: boolean;
  /** It once failed to come back: it is not switched off or counted upon until an operator has checked it. */
  hasFailedToWake: boolean;
}

export interface DrvmRecord {
  id: string;
  name: string;
  tenant: string;
  /** Its kind, for `capabilitiesOf`; without it, the default one. */
  dvos?: string;
  /** Of migrating its programs; without it, that of the policy. */
  pauseCost?: PauseCost;
  /** Share of what is lent, relative to others'. */
  weight: number;
  /** No other DRVM on its nodes. */
  isExclusive: boolean;
  /** Traits that its nodes must have. */
  requires: string[];
  /** Taints of nodes that it puts up with. */
  tolerates: string[];
  /** Ids of DRVMs that may not share a node with it. */
  avoids: string[];
  /** What two replicas of a group may not share. */
  replicasApart: 'node' | 'domain';
  /** Copies of its files; default 1. No plan takes it below `minNodesFor(replicas)` nodes that are up. */
  replicas?: number;
  /** It is stopped or suspended. */
  isStopped?: boolean;
}

/**
 * A parked slice keeps its allocation on a drained node, and runs nothing until the node returns.
 * - `empty`: it has no container and is no peer. Its DRVM runs on the other slices.
 * - `stopped`: its DRVM is stopped, and needs this slice to start.
 * - `suspended`: as `stopped`, but the drain suspended the DRVM, so the node's return resumes it.
 */
export type Parking = 'empty' | 'stopped' | 'suspended';

/** What a DRVM has on a node; at most one per DRVM and node. In every class guaranteed <= held <= ceiling. */
export interface SliceRecord {
  drvmId: string;
  nodeId: string;
  guaranteed: ResourceAmounts;
  /** Up to this it may borrow. */
  ceiling: ResourceAmounts;
  /** The limit in force now: the guarantee and what is borrowed. */
  held: ResourceAmounts;
  used: ResourceAmounts;
  /** What it would use with no limit: what it uses and what waits. */
  wanted: ResourceAmounts;
  /** Since when it has wanted clearly less than it holds; null when it does not. */
  idleSinceMs: number | null;
  movedAtMs: number | null;
  /**
   * Why it cannot move for now, whatever is in it: it has a device of its node, its DRVM is busy or silent, it holds
   * files or programs that cannot be moved, or its DRVM is replicated and has another node down.
   */
  stays?: 'pinned-process' | 'busy' | 'stopped-home' | 'batch-primary' | 'no-migration' | 'replica-down';
  /** A move would close a published port, so the slice is not moved merely for load or energy. */
  hasPublishedPort?: boolean;
  /** The servers and files of its DRVM are in it: they are lost with its node. */
  isHome?: boolean;
  /** It has the only image of its suspended DRVM's programs. */
  hasImage?: boolean;
  /** Bytes that go with it besides its processes, where they are more than SLICE_STATE_BYTES: the files of a primary. */
  stateBytes?: number;
  /** Of a stopped slice that has released its CPU and memory: its guarantee when it runs again. */
  toStart?: ResourceAmounts;
  /** Its DRVM is suspended: its programs are not listed, and will resume where the slice is. */
  isSuspended?: boolean;
  /** Where the suspended jobs in it must not resume. */
  excludedNodeIds?: readonly string[];
  parking?: Parking;
}

export interface ProcessRecord {
  drvmId: string;
  /** Unique in its DRVM. */
  pid: number;
  nodeId: string;
  /** CPU that it wants, in thousandths of a vCPU; part of what its slice wants. */
  cpuMilli: number;
  /** Its part of the memory that its slice uses; for a job, its reservation. */
  imageBytes: number;
  /** What a migration sends; by default `imageBytes`. */
  usedBytes?: number;
  /** Replicas of one group stay apart. */
  replicaGroup: string | null;
  /** It stays on its node: it holds a device there, or its DVOS has no migration. */
  isPinned: boolean;
  /** Why its DVOS cannot save it, where that is what pins it. */
  pinnedBecause?: SentText;
  /** The nodes that its job's partition, constraint or exclusions rule out. */
  excludedNodeIds?: readonly string[];
  movedAtMs: number | null;
}

/** A slice with no process in it takes less than a container of its own; this many bytes of state go with a slice. */
export const SLICE_STATE_BYTES = 1 << 20;
