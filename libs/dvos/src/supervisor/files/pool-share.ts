/**
 * A DRVM's share of a pool that is nearly full. Of the pool's reserve, it may take half of what the other DRVMs have left.
 * So the DRVM that is stopped is the one that grew, and no DRVM needs to know of the others.
 */
import type { StatsFs } from 'node:fs';
import { DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { poolReserveOf } from '../../host/pool/pool-reserve.js';

/** This part of the reserve is left for the DRVMs' state and logs. */
const FLOOR_SHARE = 1 / 8;
/** After so long without a reading, earlier growth no longer counts as growth into the reserve. */
const FORGET_MS = 60_000;
const MIB = 1_048_576;
const FASTEST_BYTES_PER_MS = 4 * MIB;
const POLL_MS = { min: 50, max: 3_000 };

/** The pool is read again before the fastest writer could use up that room. */
export const pollMsFor = (roomBytes: number): number =>
  Math.min(POLL_MS.max, Math.max(POLL_MS.min, roomBytes / FASTEST_BYTES_PER_MS));

/** @throws DrvsError InsufficientResources unless a checkpoint of that size fits outside the reserve */
export function requireCheckpointRoom({ spareBytes }: PoolSpace, bytes: number): void {
  if (bytes <= spareBytes) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`the storage pool lacks ${Math.ceil((bytes - spareBytes) / MIB)} MiB for its checkpoint`,
    { hint: 'Free space in the storage pool, or wait until the job has ended.' },
  );
}

export interface PoolSpace {
  freeBytes: number;
  reserveBytes: number;
  /** What is free beyond the reserve. */
  spareBytes: number;
  /** What this DRVM may still add. Negative past its share. */
  roomBytes: number;
  /** What this DRVM has of the reserve. */
  takenBytes: number;
  freeFiles: number;
  /** Infinite until half of the pool's inodes are used. Then as many as are free, or the part that the DRVM's disk has of the pool. */
  allowedFiles: number;
}

export class PoolShare {
  /** The DRVM's usage before the pool ran into its reserve. */
  #baseBytes: number | undefined;
  #known = new Deadline(0);

  /** @param usedBytes undefined until `/home` has been measured */
  of(
    { bavail, blocks, bsize, files, ffree }: Omit<StatsFs, 'type' | 'bfree' | 'frsize'>,
    limitBytes: number,
    usedBytes: number | undefined,
  ): PoolSpace {
    const freeBytes = bavail * bsize;
    const reserveBytes = poolReserveOf(blocks * bsize);
    const spareBytes = blocks > 0 ? freeBytes - reserveBytes : Number.POSITIVE_INFINITY;
    if (spareBytes >= 0 || this.#known.hasPassed) this.#baseBytes = undefined;
    if (usedBytes !== undefined) this.#baseBytes = Math.min(usedBytes, this.#baseBytes ?? usedBytes);
    this.#known = new Deadline(FORGET_MS);
    const takenBytes = Math.min((usedBytes ?? 0) - (this.#baseBytes ?? 0), Math.max(0, -spareBytes));
    const leftBytes = Math.min(freeBytes, reserveBytes) - reserveBytes * FLOOR_SHARE;
    return {
      freeBytes,
      reserveBytes,
      spareBytes,
      roomBytes: Math.max(0, spareBytes) + (leftBytes - takenBytes) / 2,
      takenBytes,
      freeFiles: ffree,
      allowedFiles:
        files > 2 * ffree
          ? Math.max(ffree, (files * limitBytes) / (blocks * bsize))
          : Number.POSITIVE_INFINITY,
    };
  }
}
