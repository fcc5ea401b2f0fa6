/**
 * Enforces the limit of `/home` on a pool without quotas, and keeps a reserve in every pool. Measuring `/home` takes long, so
 * the pool's free space shows when that is due. The agents then stop the processes that write (host/disk-brake.ts).
 */

import { setTimeout as delay } from 'node:timers/promises';
import { Deadline } from '@drvs/drvmm-core/async';
import { SIGCONT } from '../processes/signals.js';
import { Parts } from '../supervisor/primary/parts.js';
import { callPeer } from '../supervisor/slice/protocol.js';

const MIB = 1_048_576;
/** The pool is read before this rate could use up the room that is left. */
const FASTEST_BYTES_PER_MS = 4 * MIB;
const POLL_MS = { min: 250, max: 3_000 };
/** Measuring waits this many times as long as it took. */
const REST_FACTOR = 4;
const RESERVE = { share: 0.02, maxBytes: 1_024 * MIB };
/** Growth under the brake, beyond what its allowance explains. */
const ESCALATE_BYTES = 512 * MIB;

export class DiskGuard {
  /** As `brake` of `task.usage`. */
  round: number | undefined;
  /** The usage at which that round began. */
  #brakedAtBytes = 0;
  /** Of the pool, at the last check. */
  #freeBytes = 0;
  /** What the pool has lost since the last measurement. Deletions elsewhere must not hide a writer, so gains do not count. */
  #grownBytes = Number.POSITIVE_INFINITY;
  #deletedBytes = 0;
  #rest = new Deadline(0);

  constructor(private readonly deps: Parts<'files' | 'table' | 'nodes' | 'peers' | 'signal'>) {}

  async run(): Promise<void> {
    const { table, signal } = this.deps;
    while (!signal.aborted) {
      const isIdle = this.round === undefined && !table.alive().some(({ state }) => state === 'running');
      // A pool that fails is reported by its own probe.
      const roomBytes = isIdle ? 0 : await this.#check().catch(() => Number.POSITIVE_INFINITY);
      await delay(Math.min(POLL_MS.max, Math.max(POLL_MS.min, roomBytes / FASTEST_BYTES_PER_MS)), undefined, {
        ref: false,
      });
    }
  }

  /** @returns how much may be written before the next check */
  async #check(): Promise<number> {
    const { files, table } = this.deps;
    const { freeBytes, sizeBytes } = await files.poolSpace();
    const spareBytes =
      sizeBytes > 0
        ? freeBytes - Math.min(RESERVE.maxBytes, sizeBytes * RESERVE.share)
        : Number.POSITIVE_INFINITY;
    const left = (): number =>
      files.hasQuota ? Number.POSITIVE_INFINITY : files.disk.limitBytes - files.disk.usedBytes;
    this.#grownBytes += Math.max(0, this.#freeBytes - freeBytes);
    this.#freeBytes = freeBytes;
    const isDue = this.#grownBytes > left() || left() < 0 || this.#deletedBytes > 0;
    if (isDue && this.#rest.hasPassed) await this.#measure();
    await this.#setBrake(left() < 0 || spareBytes < 0);
    if (this.round === undefined) {
      for (const task of table
        .alive()
        .filter(({ record, state }) => record.isBraked && state === 'running')) {
        task.session.signal(SIGCONT);
        task.record.isBraked = undefined;
        table.saveLater(task);
      }
    }
    return Math.min(spareBytes, files.hasQuota ? left() : left() - this.#grownBytes);
  }

  async #measure(): Promise<void> {
    const { files, table, peers } = this.deps;
    const beganMs = performance.now();
    const indexes = new Set(table.alive().flatMap(({ state, index }) => (state === 'running' ? index : [])));
    const lists = await Promise.all(
      [...indexes].map((index) => callPeer(peers, index, 'home.deletedFiles', {}).catch(() => [])),
    );
    this.#deletedBytes = new Map(lists.flat().map(({ inode, bytes }) => [inode, bytes]))
      .values()
      .reduce((sum, bytes) => sum + bytes, 0);
    await files.usedBytes(this.#deletedBytes);
    this.#grownBytes = 0;
    this.#rest = new Deadline(REST_FACTOR * (performance.now() - beganMs));
  }

  async #setBrake(isOn: boolean): Promise<void> {
    const { usedBytes } = this.deps.files.disk;
    const former = this.round;
    if (!isOn) this.round = undefined;
    else if (former === undefined || usedBytes > this.#brakedAtBytes + ESCALATE_BYTES) {
      this.round = former === undefined ? 0 : former + 1;
      this.#brakedAtBytes = usedBytes;
    }
    if (this.round !== former) await this.deps.nodes.sendSettings();
  }
}
