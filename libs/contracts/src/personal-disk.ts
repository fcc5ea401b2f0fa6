/** Disk limits for the people of a `linux` DRVM (docs/using/people.md). */
import { z } from 'zod';

const GIB = 2 ** 30;

export const DiskLimitMiB = z.int32().min(1);

export const AccountDiskLimit = z.strictObject({
  limitMiB: DiskLimitMiB.nullable().describe("Null applies the DRVM's default"),
});
export type AccountDiskLimit = z.infer<typeof AccountDiskLimit>;

export const DiskPolicy = z
  .strictObject({
    defaultLimitMiB: DiskLimitMiB.nullable().describe(
      'Disk limit of each account that has none of its own. Null sets no fixed limit',
    ),
  })
  .describe('How the people of a DRVM share its disk');
export type DiskPolicy = z.infer<typeof DiskPolicy>;

/** The last part of a disk. Each person may take half of what the others have left of it. */
export const diskReserveOf = (capacityBytes: number): number =>
  Math.min(Math.max(0, capacityBytes) / 5, 100 * GIB);

/**
 * With personal accounts, a pool's quota lies one step past the limit, so that the brake stops a fast writer before
 * everybody's writes fail. The primary asks for another step when a person has taken that room too.
 */
export const quotaStepOf = (limitBytes: number): number =>
  Math.max(1, Math.ceil(diskReserveOf(limitBytes) / GIB)) * GIB;
export const MAX_QUOTA_STEPS = 3;

/** The processes that the agents stop. In a brake's first round those are the writers, in the second all but shells, and then all. */
export const DiskBrakes = z.object({
  /** The round of the brake on all tasks. */
  all: z.int().min(0).optional(),
  /** While `/home` is measured, each node stops the writers once its tasks have written that much. A new `serial` begins anew. */
  pause: z.object({ serial: z.int(), afterBytes: z.number() }).optional(),
  /** What stopped processes may still add to the pool on each node. Past it, one that is in a long `write` is killed. */
  roomBytes: z.number().optional(),
  owners: z.array(
    z.object({
      /** The host uid of the files that are over their limit. */
      owner: z.uint32(),
      /** The account whose tasks are braked. */
      uid: z.uint32().optional(),
      /** The tasks of others that have enlarged such a file. */
      pids: z.array(z.int()),
      round: z.int().min(0),
      /** A line for the standard error of a stopped process. */
      notice: z.string().max(1_000),
    }),
  ),
});
export type DiskBrakes = z.infer<typeof DiskBrakes>;
