import type { ContainerSpec, ResourceAmounts } from '@drvs/contracts';
import type { NodeResources } from '../host/node-resources.js';
import type { DvosHost } from './host.js';

/** How the agent starts the process of a container. */
export interface Launch {
  readonly nodeFlags: readonly string[];
  /** Host threads and processes in the slice's cgroup. */
  readonly maxPids: number;
  /** Added to the grace period of a stop. */
  readonly shutdownMs?: number;
}

/**
 * All that the agent knows of a kind. The half that runs in the container is DvosContainer, and the kind's capabilities
 * are in libs/contracts, where the control plane can read them.
 */
export interface DvosDriver {
  /** Probes this host. @returns the traits to add to the node; null when the kind cannot run here */
  fingerprint(): readonly string[] | null;
  launch(limits: ResourceAmounts, spec?: ContainerSpec): Launch;
  /** Called once, when the agent starts. A kind whose container needs no privileges has none. */
  createHost?(node: NodeResources): DvosHost;
  /** Fills the programs folder now, as a node otherwise does at its first need. @param isNamed also with the large parts */
  fetchPrograms?(isNamed?: boolean): Promise<void>;
}
