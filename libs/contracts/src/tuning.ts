import { z } from 'zod';

/** Limits of each container of a DRVM that no inventory counts. Null: the default. */
export const Tuning = z.object({
  cpuWeight: z
    .int()
    .min(1)
    .max(10_000)
    .nullable()
    .describe(
      'Its share when the CPUs of a node cannot meet all quotas; null: 100 per vCPU that it holds there',
    ),
  cpus: z
    .array(z.int().min(0).max(4_095))
    .min(1)
    .max(4_096)
    .nullable()
    .describe('The host CPUs that it is pinned to; all if null, or if the host has none of them'),
  diskMiBps: z
    .int()
    .min(1)
    .max(1_000_000)
    .nullable()
    .describe('Limits the reads and writes that reach the disk; null: no limit'),
});
export type Tuning = z.infer<typeof Tuning>;

/** What a container uses, as decaying averages, and how long its limits have held it. */
export const ContainerLoad = z.object({
  cpuMilli: z.number().min(0),
  diskKiBps: z.number().min(0),
  networkKiBps: z.number().min(0),
  ipcPerSecond: z.number().min(0),
  /** Of requests that cross to another node or queue. */
  ipcLatencyUs: z.number().min(0),
  /** Since its process started; of CPU, since its agent did, if that was later. */
  limitedMs: z
    .object({ cpu: z.number().min(0), disk: z.number().min(0), network: z.number().min(0) })
    .describe('Milliseconds for which each limit has throttled the container'),
});
export type ContainerLoad = z.infer<typeof ContainerLoad>;

export const DrvmLimitsView = Tuning.extend({
  drvm: z.string(),
  generation: z.int(),
  slices: z.array(
    z.object({
      node: z.string(),
      load: ContainerLoad.nullable().describe(
        'Decaying averages; null when no container runs or the node does not respond',
      ),
    }),
  ),
});
export type DrvmLimitsView = z.infer<typeof DrvmLimitsView>;
