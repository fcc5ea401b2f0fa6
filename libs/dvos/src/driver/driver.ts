import type { ResourceAmounts } from '@drvs/contracts';

/** How the agent starts the process of a container. */
export interface Launch {
  readonly nodeFlags: readonly string[];
  /** Host threads and processes in the slice's cgroup. */
  readonly maxPids: number;
}

/**
 * The half of a driver that the agent uses before a container exists. The other half is DvosContainer, and the kind's
 * capabilities are in libs/contracts, where the control plane can read them.
 */
export interface DvosDriver {
  /** Probes this host. @returns the traits to add to the node; null when the kind cannot run here */
  fingerprint(): readonly string[] | null;
  launch(limits: ResourceAmounts): Launch;
}
