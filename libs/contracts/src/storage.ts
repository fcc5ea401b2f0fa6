import { z } from 'zod';
import { capabilitiesOf } from './dvos.js';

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
});
export type StorageStatus = z.infer<typeof StorageStatus>;

export const storageLostHint = (drvm: string, dvos?: string): string =>
  capabilitiesOf(dvos).pooledFiles
    ? `Mount the right storage pool, bring the folder back, or restore a backup (\`drvs backup list\`). To go on without the files: \`drvs drvm start ${drvm} --fresh\`.`
    : `Bring the disk back, or restore a backup (\`drvs backup list\`). To go on without the lost data: \`drvs drvm start ${drvm} --accept-stale\` uses the newest outdated copy, \`drvs drvm start ${drvm} --fresh\` starts empty. Both keep what remains on the nodes.`;
