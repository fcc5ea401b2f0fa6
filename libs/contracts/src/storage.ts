import { z } from 'zod';
import { capabilitiesOf } from './dvos.js';
import { DrvsError } from './errors.js';
import { type Localizable, msg } from './localizable/index.js';

/**
 * How far a copy of a DRVM's files has come: [lineage, epoch, generation], compared in that order.
 * The lineage changes when an operator gives up lost data, the epoch with the primary, the generation with writes.
 */
export const StorageVersion = z.tuple([z.int().min(0), z.int().min(0), z.int().min(0)]);
export type StorageVersion = z.infer<typeof StorageVersion>;

/** Of storage that exists, but was written before there were versions or has not reported one yet. */
export const UNVERSIONED: StorageVersion = [0, 0, 0];

/** Negative when `a` is older. */
export const compareVersions = (a: StorageVersion, b: StorageVersion): number =>
  a[0] - b[0] || a[1] - b[1] || a[2] - b[2];

/** An operator's consent to go on without a current copy. It is used up once the storage has this lineage. */
export const StorageReset = z.object({ lineage: z.int().min(1), from: z.enum(['empty', 'stale']) });
export type StorageReset = z.infer<typeof StorageReset>;

/** The DRVM has storage, and no copy older than `version` may be served. */
export const StorageSpec = z.object({ version: StorageVersion, reset: StorageReset.optional() });

export const StorageStatus = z.object({
  /** The latest version that the container knows to have been committed; null: none. */
  version: StorageVersion.nullable(),
  /** No node has a current copy. */
  isLost: z.boolean(),
  /** The container has the files open as their primary. */
  isPrimary: z.boolean().optional(),
});
export type StorageStatus = z.infer<typeof StorageStatus>;

/** In a container's data folder: its copies of remote extents. */
export const EXTENTS_FOLDER = 'extents';

/** What files may occupy beyond the primary's slice: the map of their extents is in its memory. */
export const MAX_OVERFLOW_GIB = 256;

/** How the files of a DRVM are spread over its slices. */
export const ExtentStatus = z.object({
  usedBytes: z.number(),
  /** Without the slices that are retiring. */
  usableBytes: z.number(),
  /** Data is on its way from one slice to another. */
  isMoving: z.boolean(),
  /** Why the latest attempt to move some failed. */
  failure: z.string(),
  /** Extents that have no good copy on a node that responds. */
  unavailable: z.int(),
  /** Those of the DRVM, and former ones on which it still has extents. */
  slices: z.array(
    z.object({
      index: z.int(),
      /** Of remote extents. */
      heldBytes: z.number(),
      /** By which it is beyond its disk. */
      excessBytes: z.number(),
      /** It has no file that is waiting to be removed. */
      isClean: z.boolean(),
      /** Some of the files that have data there and on no other node that responds. */
      soleFiles: z.array(z.string()),
    }),
  ),
});
export type ExtentStatus = z.infer<typeof ExtentStatus>;

/**
 * What files can occupy on slices of these sizes when each byte is on `copies` of them: the largest T for which
 * the sum of min(size, T) is at least copies × T.
 */
export function spreadCapacity(sizes: readonly number[], copies: number): number {
  const descending = sizes.toSorted((a, b) => b - a);
  let rest = descending.reduce((sum, size) => sum + size, 0);
  for (let left = copies; left > 0; left--) {
    const largest = descending[copies - left] ?? 0;
    if (largest * left <= rest) return rest / left;
    rest -= largest;
  }
  return 0;
}

/** What the files of a DRVM can occupy, in GiB, rounded down to a thousandth. */
export function usableDiskGiB(
  { dvos, replicas }: { dvos: string; replicas: number },
  slices: readonly { diskGiB: number; isHome: boolean }[],
): number {
  const { pooledFiles, spreadFiles } = capabilitiesOf(dvos);
  const sizes = slices.map(({ diskGiB }) => diskGiB);
  const together = pooledFiles || spreadFiles ? spreadCapacity(sizes, replicas) : 0;
  const own = slices.find(({ isHome }) => isHome)?.diskGiB ?? 0;
  const usable = Math.max(own, Math.floor(together * 1_000) / 1_000);
  return spreadFiles ? Math.min(usable, own + MAX_OVERFLOW_GIB) : usable;
}

export const storageLostHint = (drvm: string, dvos?: string): Localizable =>
  capabilitiesOf(dvos).pooledFiles
    ? msg`Mount the right storage pool, bring the folder back, or restore a backup (\`drvs backup list\`). To go on without the files: \`drvs drvm start ${drvm} --fresh\`.`
    : msg`Bring the disk back, or restore a backup (\`drvs backup list\`). To go on without the lost data: \`drvs drvm start ${drvm} --accept-stale\` uses the newest outdated copy, \`drvs drvm start ${drvm} --fresh\` starts empty. Both keep what remains on the nodes.`;

/** Whether a system call has failed for lack of disk space. */
export const isDiskFull = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as { code?: string } | null)?.code ?? '');

export const nodeDiskFull = (cause?: unknown): DrvsError =>
  new DrvsError('InsufficientResources', 'the disk of the node is full', {
    hint: 'Free disk space on that node, or use another.',
    cause,
  });
