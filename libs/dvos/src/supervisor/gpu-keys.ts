import type { ContainerSpec } from '@drvs/contracts';
import { CDI_PREFIX } from '@drvs/contracts';

/** Of the GPUs that are attached to a slice. */
export const gpuKeysOf = ({ definition }: ContainerSpec): string[] =>
  definition?.deviceKeys?.filter((key) => key.startsWith(CDI_PREFIX)) ?? [];

/** With several accounts, a task outside the queue could otherwise use the GPU of another person's job. */
export const areGpusOnlyInJobs = ({ linux }: ContainerSpec): boolean =>
  linux?.accounts !== undefined || linux?.queue?.gpusOnlyInJobs === true;
