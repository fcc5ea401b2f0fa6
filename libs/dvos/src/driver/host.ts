/**
 * The host half of a driver. It runs in the agent, with the agent's privileges, for a kind whose guests run outside the
 * container's process. The agent restarts while containers run on, so all state must be in the kernel or in files.
 */

import {
  type ContainerSpec,
  type CpuProfile,
  type GivenDevice,
  type NodeNote,
  type RpcContext,
  type RpcHandler,
  type Verdict,
} from '@drvs/contracts';
import type { Cgroup } from '../host/cgroups/cgroup-tree.js';
import type { ImageBuilder } from '../host/images/image-job.js';
import type { NetworkStatus } from '../host/network/slice-network.js';
import { type VersionedProgram } from '../host/program-versions.js';

/** One for each kind on a node. */
export interface DvosHost {
  /** Called often, so it runs and fetches nothing. The notes give obstacles and remedies to `drvs node show` and `drvs doctor`. */
  fingerprint(): { isUsable: boolean; notes: NodeNote[]; cpu?: Partial<CpuProfile> };
  /** Runs the programs and trials that `fingerprint` reports. Called at the start and then regularly, so it repeats nothing that has passed. */
  prove(): Promise<void>;
  /** For `drvs doctor`, within 10 s: whether its guests can be saved and restored here. Nothing if they cannot run here. */
  checkMigration?(): Promise<Verdict | undefined>;
  /** The programs that `drvs doctor` lists and `drvs node refresh` updates. */
  readonly programs?: readonly VersionedProgram[];
  /** An image that the kind builds itself, once for each storage pool. */
  readonly defaultImage?: { diagnose(): Promise<Verdict | undefined>; refresh(): Promise<string> };
  /** Quick checks before a start is accepted. @throws DrvsError */
  admit(spec: ContainerSpec, signal: AbortSignal): Promise<void>;
  /** Creates the storage of a new DRVM without a container. */
  provision?(spec: ContainerSpec): Promise<void>;
  /** A method of the file API on a DRVM that is stopped, and that may have no slice here. */
  callFiles?(drvmId: string, method: string, params: unknown, context: RpcContext): Promise<unknown>;
  /** The same object until `remove`. Null for a spec without this kind's settings, which its container rejects. */
  sliceOf(spec: ContainerSpec): HostSlice | null;
  /** The DRVMs that have left something on this host, also under a former agent. */
  list(): string[];
  /** Removes all of a slice, with its container's process and its cgroups. */
  remove(drvmId: string): Promise<void>;
  /** The digest of the image that the node must keep unpacked for this DRVM. */
  imageOf?(spec: ContainerSpec): string | null;
  /** Runs the commands of an image build. */
  buildImage?: ImageBuilder;
}

/**
 * One DRVM on a node.
 *
 *     prepare ─▶ reset ─▶ limit ─▶ the container starts ─┬─▶ services, limit, update ─▶ close
 *                    adopt (after the agent's restart) ──┘
 */
export interface HostSlice {
  /** Fetches what the DRVM needs. It may take minutes, so the start's timeout does not apply. */
  prepare(spec: ContainerSpec): Promise<void>;
  /** Before each launch of the container: removes what an earlier one has left. */
  reset(spec: ContainerSpec): Promise<void>;
  /** Reads the state of a container that a former agent started. */
  adopt(spec: ContainerSpec): Promise<void>;

  /** Its guests run on when the container crashes, so only a stop closes the slice. */
  readonly outlivesContainer?: boolean;

  /** For the container's own process, below the slice's cgroup. */
  readonly processGroup: Cgroup;
  /** The host user of the container, which also opens its devices. */
  uidOf(spec: ContainerSpec): number;
  /** Sets the guests' limits; the agent sets the slice's. @throws DrvsError StateConflict when they use more already */
  limit(spec: ContainerSpec): void;
  /** CPU that the slice has beyond its limit at present, to save and restore guests. */
  readonly extraCpuMilli?: number;
  /** Kills the guests that run on resources which `spec` takes away. It does not depend on the container. */
  reclaim?(spec: ContainerSpec): Promise<void>;
  /** Applies the rest of a spec. @param devices those that the agent has granted */
  update(spec: ContainerSpec, devices: readonly GivenDevice[]): Promise<void>;
  /** How the guests are confined, for ContainerState.isolation. It is stored when the container starts. */
  readonly isolation: string;
  /** The limits that are known only while it runs, also for ContainerState.isolation. */
  describeLimits(): string[];

  /** The privileged requests of the container, by method. It is not trusted, so each handler validates its input. */
  readonly services: Record<string, RpcHandler>;
  /** The container counts neither its guests' memory nor their traffic. */
  readonly guestMemoryBytes: number;
  networkStatus(): NetworkStatus;

  /** After the container has exited: kills the guests and removes what they used. */
  close(): Promise<void>;
}
