import { z } from 'zod';

/** 16 TiB, the largest file of ext4. */
export const MAX_SCRATCH_MIB = 16_000_000;
const MAX_MINUTES = 10 * 365 * 24 * 60;
const Count = z.int().min(1).max(1_000_000);

export const License = z.strictObject({
  name: z
    .string()
    .regex(/^[\w.@-]{1,64}$/, 'expected letters, digits, and . _ @ -')
    .meta({ example: 'matlab' }),
  count: Count,
});

export const QueuePolicy = z
  .strictObject({
    defaultMinutes: z.int().min(1).max(MAX_MINUTES).describe('Time limit of a job that gives none'),
    maxMinutes: z
      .int()
      .min(1)
      .max(MAX_MINUTES)
      .describe('Longest time limit, and the default without `defaultMinutes`'),
    defaultScratchMiB: z.int().min(1).max(MAX_SCRATCH_MIB).describe('Scratch disk of a job without `--tmp`'),
    maxRunningJobs: Count.describe('Jobs of one person that run at once'),
    maxQueuedJobs: Count.describe('Jobs of one person that wait or run'),
    maxCpus: Count.describe("CPUs of one person's running jobs"),
    maxGpus: Count.describe("GPUs of one person's running jobs"),
    outsideCpu: z
      .number()
      .min(0.1)
      .max(65_536)
      .describe("CPUs of one person's tasks outside the queue, on each node"),
    outsideMemoryMiB: z
      .int32()
      .min(64)
      .describe("Memory of one person's tasks outside the queue, on each node"),
    recallSeconds: z
      .int()
      .min(10)
      .max(3_600)
      .describe(
        "Lends idle memory and CPUs to other DRVMs' preemptible jobs, which must leave within this time of a recall",
      ),
    gpusOnlyInJobs: z
      .boolean()
      .describe(
        'Tasks that start outside the queue get no GPUs. With personal or site accounts they never get any',
      ),
    licenses: z.array(License).max(100).describe('What jobs may ask for with `--licenses`'),
  })
  .partial()
  .describe('The rules of a job queue. An absent field sets no limit');
export type QueuePolicy = z.infer<typeof QueuePolicy>;
