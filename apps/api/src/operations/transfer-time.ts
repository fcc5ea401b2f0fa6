import { MAX_OVERFLOW_GIB } from '@drvs/contracts';

const GIB = 2 ** 30;
/** A little more than a GiB takes at 100 Mbit/s. */
const MS_PER_GIB = 100_000;

/** What a step that moves so much memory gets on top of its usual deadline, which covers the first GiB. */
export const transferTimeMs = (bytes: number): number => Math.floor(bytes / GIB) * MS_PER_GIB;

/** The same for a step that takes so much disk from a slice, which may be full of extents. */
export const vacateTimeMs = (diskGiB: number): number =>
  Math.min(Math.max(0, diskGiB), MAX_OVERFLOW_GIB) * MS_PER_GIB;
