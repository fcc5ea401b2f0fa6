/** Decides when guests pause because their files take too much of the pool. Snapshots and the output of runs let those files outgrow the disks. */

import { setTimeout as delay } from 'node:timers/promises';
import type { PoolFiles } from '../../supervisor/files/pool-files.js';
import { pollMsFor } from '../../supervisor/files/pool-share.js';

const MIB = 1_048_576;
/** For firmware, and the tables of snapshots. */
const MARGIN = { share: 0.01, bytes: 64 * MIB };
/** Less growth of the pool is not measured, and guests that took less of its reserve keep running. */
const GROWTH_BYTES = 16 * MIB;
const MIN_POLL_MS = 250;
const PAUSED_POLL_MS = 2_000;

export class DiskLimit {
  /** What the guests wait for. Null while they may run. */
  awaited: string | null = null;
  /** The most that the pool has had free since the last measurement. */
  #freeBytes = Number.POSITIVE_INFINITY;

  constructor(
    private readonly files: Pick<PoolFiles, 'poolSpace' | 'usedBytes' | 'disk' | 'isLeftToQuota'>,
  ) {}

  async watch(signal: AbortSignal, onChange: () => void): Promise<void> {
    while (!signal.aborted) {
      const former = this.awaited;
      // A pool that fails is reported by its own probe.
      const waitMs = await this.check().catch(() => PAUSED_POLL_MS);
      if (this.awaited !== former) onChange();
      await delay(waitMs, undefined, { ref: false });
    }
  }

  /** @returns the time until the next check */
  async check(): Promise<number> {
    const { freeBytes, roomBytes } = await this.files.poolSpace();
    this.#freeBytes = Math.max(this.#freeBytes, freeBytes);
    const unwatchedBytes = Math.max(GROWTH_BYTES, Math.min(roomBytes, this.#leftBytes()));
    if (this.awaited !== null || this.#freeBytes - freeBytes > unwatchedBytes) {
      await this.files.usedBytes();
      this.#freeBytes = freeBytes;
    }
    this.awaited = await this.#findAwaited();
    return this.awaited === null ? Math.max(MIN_POLL_MS, pollMsFor(unwatchedBytes)) : PAUSED_POLL_MS;
  }

  async #findAwaited(): Promise<string | null> {
    if (this.#leftBytes() < 0)
      return "a snapshot or the output of runs is deleted, or the DRVM's disk is enlarged";
    const { roomBytes, takenBytes } = await this.files.poolSpace();
    return roomBytes < 0 && takenBytes > GROWTH_BYTES ? 'the storage pool has room' : null;
  }

  #leftBytes(): number {
    const { isLeftToQuota, disk } = this.files;
    return isLeftToQuota
      ? Number.POSITIVE_INFINITY
      : disk.limitBytes * (1 + MARGIN.share) + MARGIN.bytes - disk.usedBytes;
  }
}
