import { z } from 'zod';
import { MAX_PROJECTS } from './projects.js';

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

/** The partition of a DRVM that defines none. */
export const MAIN_PARTITION = 'main';
/** The QOS of a job that names none. */
export const NORMAL_QOS = 'normal';
/** Slurm's highest priority tier. It bounds the priority of a QOS too. */
export const MAX_PRIORITY = 65_533;

const Name = z
  .string()
  .regex(/^[A-Za-z0-9][\w.-]{0,63}$/, 'expected up to 64 letters, digits, and . _ -')
  .meta({ example: 'long' });
const Word = z
  .string()
  .regex(/^[\w.:/=-]{1,200}$/, 'expected one word')
  .meta({ example: 'node1' });
const Minutes = z.int().min(1).max(MAX_MINUTES);
const Priority = z.int().min(0).max(MAX_PRIORITY);

/** These apply in addition to the limits of the whole queue. */
const Terms = z
  .object({
    isClosed: z.boolean().describe('It refuses new jobs, and starts none of those that wait'),
    projects: z.array(Word).max(MAX_PROJECTS).describe('The projects that may use it. Absent: all jobs may'),
    maxMinutes: Minutes.describe('Longest time limit'),
    maxRunningJobs: Count.describe('Jobs of one person that run in it at once'),
    maxQueuedJobs: Count.describe('Jobs of one person that wait or run in it'),
    maxCpus: Count.describe("CPUs of one person's running jobs in it"),
    maxGpus: z.int().min(0).max(1_000_000).describe("GPUs of one person's running jobs in it"),
  })
  .partial();

export const Partition = z
  .strictObject({
    name: Name,
    aliases: z.array(Name).max(16).optional().describe('Other names that jobs may use for it'),
    isDefault: z
      .boolean()
      .optional()
      .describe('It takes the jobs that name no partition. By default the first does'),
    nodes: z.array(Word).max(1_024).optional().describe('Nodes by name'),
    features: z
      .array(Word)
      .max(16)
      .optional()
      .describe('It also has each node with all of these. Without these and `nodes`, it has all nodes'),
    priorityTier: Priority.optional().describe('Jobs of a higher tier start first. The default is 1'),
    defaultMinutes: Minutes.optional().describe('Time limit of a job that gives none'),
    defaultMemoryPerCpuMiB: z
      .int32()
      .min(1)
      .optional()
      .describe('Memory for each CPU of a job that asks for none'),
    maxNodes: Count.optional().describe('Nodes of one job'),
    allowedQos: z.array(Name).max(66).optional().describe('The only QOS that its jobs may have. Absent: any'),
    ...Terms.shape,
  })
  .describe('A named set of nodes, with limits for the jobs that run in it');
export type Partition = z.infer<typeof Partition>;

export const Qos = z
  .strictObject({
    name: Name,
    isDefault: z.boolean().optional().describe('It takes the jobs that name no QOS, in place of `normal`'),
    priority: Priority.optional().describe(
      'Within a tier, jobs of a higher priority start first. The default is 0',
    ),
    ...Terms.shape,
  })
  .describe('A named set of limits and a priority, which jobs choose with `--qos`');
export type Qos = z.infer<typeof Qos>;

export const GpuType = z
  .strictObject({
    name: z
      .string()
      .regex(/^(?=.*[a-z])[a-z0-9][a-z0-9_.-]{0,63}$/, 'expected up to 64 small letters, digits, and . _ -')
      .meta({ example: 'a100' }),
    gpus: z.array(Word).min(1).max(1_024).describe('NODE for all GPUs of a node, or NODE/NUMBER for one'),
  })
  .describe('Replaces the detected type of some GPUs');
export type GpuType = z.infer<typeof GpuType>;

/** What the queue knows of a node's hardware. The API derives it, so it does not depend on that node's release. */
export const QueueNode = z.object({
  name: z.string(),
  features: z.array(z.string()),
  /** Nodes of one group have the same instruction sets. */
  cpuGroup: z.string().optional(),
  /** By the key of the device. */
  gpuTypes: z.record(z.string(), z.string()).optional(),
  /** Present while the node is cordoned with a reason. `at` is in ms since 1970. */
  cordon: z.object({ reason: z.string(), by: z.string(), at: z.number() }).optional(),
});
export type QueueNode = z.infer<typeof QueueNode>;

export const NodeRule = z
  .object({
    partition: z.string().optional(),
    constraint: z.string().optional().describe('Features, as for `sbatch --constraint`'),
    excludedNodes: z.array(z.string()).optional(),
    reservedNodes: z.array(z.string()).optional().describe('Those that reservations close to it now'),
  })
  .describe('Where a job may run');
export type NodeRule = z.infer<typeof NodeRule>;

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
    partitions: z
      .array(Partition)
      .max(64)
      .describe('Without any, all nodes are one partition, which takes any name'),
    qos: z
      .array(Qos)
      .max(64)
      .describe('`normal` and `preemptible` always exist, and may be listed to give them limits'),
    gpuTypes: z.array(GpuType).max(64),
    keptCpusPerGpu: z
      .int()
      .min(0)
      .max(1_024)
      .describe(
        'CPUs, with their share of the memory, that are kept for each free GPU from jobs that fit on nodes without GPUs. The default is 1',
      ),
  })
  .partial()
  .describe('The rules of a job queue. An absent field sets no limit');
export type QueuePolicy = z.infer<typeof QueuePolicy>;

export const defaultPartitionOf = <T extends { isDefault?: boolean | null }>(
  partitions: readonly T[],
): T | undefined => partitions.find(({ isDefault }) => isDefault) ?? partitions[0];

/**
 * The QOS of a job that names none: the default one if the job may use it, and else, as in Slurm, the only one that it may use.
 * @param usable those that are open to the job's project, apart from `preemptible`
 */
export const defaultQosOf = (usable: readonly Qos[]): string =>
  (usable.find(({ isDefault }) => isDefault) ?? (usable.length === 1 ? usable[0] : undefined))?.name ??
  NORMAL_QOS;

/** The names in partitions that match none of a DRVM's nodes: mistakes, or nodes that are yet to join. */
export const absentNodesOf = (
  partitions: readonly { nodes?: readonly string[] | null }[],
  present: readonly string[],
): string[] => [...new Set(partitions.flatMap(({ nodes }) => nodes ?? [])).difference(new Set(present))];

export const MAX_IMPORT_FILES = 64;
/** Of all files of an import together. It leaves room for JSON's escapes in a request of 1 MiB. */
export const MAX_IMPORT_BYTES = 900 * 1_024;
