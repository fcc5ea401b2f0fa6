import { z } from 'zod';

/** Limits of each container of a DRVM that no inventory counts. Null: the default. */
export const Tuning = z.object({
  /** Its share where the CPUs of a node do not suffice for all quotas. By default 100 for each vCPU that it holds there. */
  cpuWeight: z.int().min(1).max(10_000).nullable(),
  /** The CPUs of the host that it runs on. By default, and on a host that has none of them, all. */
  cpus: z.array(z.int().min(0).max(4_095)).min(1).max(4_096).nullable(),
  /** Reads and writes of its files that reach the disk. By default there is no limit. */
  diskMiBps: z.int().min(1).max(1_000_000).nullable(),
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
  limitedMs: z.object({ cpu: z.number().min(0), disk: z.number().min(0), network: z.number().min(0) }),
});
export type ContainerLoad = z.infer<typeof ContainerLoad>;

export const DrvmLimitsView = Tuning.extend({
  drvm: z.string(),
  generation: z.int(),
  /** `load` is null where no container runs, or the node does not answer. */
  slices: z.array(z.object({ node: z.string(), load: ContainerLoad.nullable() })),
});
export type DrvmLimitsView = z.infer<typeof DrvmLimitsView>;
