import type { Hierarchies } from './cgroups/hierarchies.js';
import type { GpuFindings } from './gpu.js';
import type { JobHooks } from './health/job-hooks.js';
import type { ImageStore } from './images/image-store.js';
import type { HostLog } from './log.js';
import type { NodeKey } from './network/node-key.js';
import type { Pool } from './pool/pool.js';
import type { Privileges } from './privileges.js';

/** What the agent gives to the host half of every driver. */
export interface NodeResources {
  /** The name of this agent among those of the host. */
  readonly scope: string;
  readonly hierarchies: Hierarchies;
  readonly privileges: Privileges;
  readonly pool: Pool;
  readonly networkKey?: NodeKey;
  readonly jobHooks?: JobHooks;
  readonly images: ImageStore;
  /** Guests must not reach it as a host of the Internet. */
  readonly apiHost: string;
  /** The agent's data folder and its pool, which guests must not read. */
  readonly privateFolders: readonly string[];
  /** On the node's own disk, for the scratch disks of jobs. */
  readonly scratchFolder: string;
  /** On the node's own disk, for unpacked SIF files. */
  readonly containersFolder: string;
  /** Native programs may use Intel AMX. */
  readonly allowsAmx: boolean;
  /** QEMU's CPU model for guests that first boot here. */
  readonly guestCpu?: string;
  /** As the node's CDI files describe them now. */
  findGpus?(): GpuFindings;
  /** The path of one of the agent's own bundled programs. */
  programPath(name: string): string;
  readonly log: HostLog;
  /** Makes the agent take the fingerprints again now. */
  onFingerprintChange(): void;
}
