/**
 * Enforces the limit of `/home` on a pool without quotas, the limits of its people on any pool, and a reserve in every pool.
 * Measuring `/home` takes long, so the pool's free space shows when that is due. The agents then stop the processes that
 * write (host/disk-brake.ts).
 */

import { setTimeout as delay } from 'node:timers/promises';
import { DeletedFile, DiskBrakes } from '@drvs/contracts';
import { Deadline, within } from '@drvs/drvmm-core/async';
import { SIGCONT } from '../processes/signals.js';
import { Parts } from '../supervisor/primary/parts.js';
import { Task } from '../supervisor/primary/task.js';
import { callPeer } from '../supervisor/slice/protocol.js';
import { OwnerBrakes } from './owner-brakes.js';
import { PersonalDisks } from './personal-disks.js';

const MIB = 1_048_576;
/** The pool is read before this rate could use up the room that is left. */
const FASTEST_BYTES_PER_MS = 4 * MIB;
const POLL_MS = { min: 250, max: 3_000 };
/** Measuring waits this many times as long as it took. */
const REST_FACTOR = 4;
/** Growth under the brake, beyond what its allowance explains. */
const ESCALATE_BYTES = 512 * MIB;
/** While a person is over their limit, this much growth of the pool is measured. */
const WATCHED_BYTES = 16 * MIB;
/** While a task is stopped for a person, `/home` is measured this often, to find what they have removed. */
const RECHECK_MS = 2_000;
/** A measurement waits this long for a node to list its open files. */
const NODE_WAIT_MS = 3_000;

export class DiskGuard {
  /** As `brake` of `task.usage`. */
  round: number | undefined;
  /** As `brakes` of `task.usage`. */
  brakes: DiskBrakes | undefined;
  readonly #disks: PersonalDisks;
  readonly #owners: OwnerBrakes;
  /** The usage at which that round began. */
  #brakedAtBytes = 0;
  /** Of the pool, at the last check. */
  #freeBytes = 0;
  /** What the pool has lost since the last measurement. Deletions elsewhere must not hide a writer, so gains do not count. */
  #grownBytes = Number.POSITIVE_INFINITY;
  /** By node, its latest list. */
  readonly #deleted = new Map<number, DeletedFile[]>();
  /** The accounts whose tasks have ended since the last check. A task can fill the disk between two checks. */
  readonly #endedUids = new Set<number>();
  #rest = new Deadline(0);
  #recheck = new Deadline(0);

  constructor(
    private readonly deps: Parts<
      'files' | 'table' | 'nodes' | 'peers' | 'signal' | 'people' | 'spec' | 'slice' | 'stateFolder'
    >,
  ) {
    this.#disks = new PersonalDisks(deps);
    this.#owners = new OwnerBrakes(this.#disks);
  }

  async run(): Promise<void> {
    const { table, signal, files, people } = this.deps;
    if (signal.aborted) return;
    files.usage.attach({ listDeleted: () => this.#listDeleted(), limits: people.table && this.#disks });
    while (!signal.aborted) {
      const isIdle =
        this.round === undefined &&
        this.#endedUids.size === 0 &&
        !table.alive().some(({ state }) => state === 'running');
      // A pool that fails is reported by its own probe.
      const roomBytes = isIdle ? 0 : await this.#check().catch(() => Number.POSITIVE_INFINITY);
      await delay(Math.min(POLL_MS.max, Math.max(POLL_MS.min, roomBytes / FASTEST_BYTES_PER_MS)), undefined, {
        ref: false,
      });
    }
  }

  noteEnd({ record: { account } }: Task): void {
    if (account) this.#endedUids.add(account.uid);
  }

  /** Undefined unless the task is braked for a person. */
  reasonFor({ record }: Task): string | undefined {
    return this.brakes && this.#owners.reasonFor(record);
  }

  /** @returns how much may be written before the next check */
  async #check(): Promise<number> {
    const { files, nodes } = this.deps;
    const mayMeasure = this.#rest.hasPassed;
    const unwatchedBytes = this.#unwatchedBytes();
    if (mayMeasure) this.#endedUids.clear();
    const { freeBytes, spareBytes } = await files.poolSpace();
    this.#grownBytes += Math.max(0, this.#freeBytes - freeBytes);
    this.#freeBytes = freeBytes;
    if (mayMeasure && (this.#grownBytes > unwatchedBytes || this.#awaitsRoom())) await this.#measure();
    const former = JSON.stringify([this.round, this.brakes]);
    this.#setRound(this.#leftBytes() < 0 || spareBytes < 0);
    this.brakes = this.#disks.isMeasured ? this.#personalBrakes(freeBytes, spareBytes) : undefined;
    if (JSON.stringify([this.round, this.brakes]) !== former) await nodes.sendSettings();
    this.#continueReleased();
    const roomBytes = this.#unwatchedBytes();
    return Math.min(spareBytes, Number.isFinite(roomBytes) ? roomBytes - this.#grownBytes : roomBytes);
  }

  #leftBytes(): number {
    const { hasQuota, disk } = this.deps.files;
    return hasQuota ? Number.POSITIVE_INFINITY : disk.limitBytes - disk.usedBytes;
  }

  /** How much the pool may grow before `/home` is measured. */
  #unwatchedBytes(): number {
    const disks = this.#disks;
    if (!disks.isMeasured) return this.#leftBytes();
    if (this.#owners.isAnyoneOver) return WATCHED_BYTES;
    const working = this.deps.table.alive().flatMap(({ record }) => record.account?.uid ?? []);
    const rooms = [...new Set([...working, ...this.#endedUids])].map((uid) =>
      disks.roomOf(disks.ownerOf(uid)),
    );
    // Otherwise one person's earlier growth would be found together with that of another who fills the disk.
    return Math.min(disks.shares.reserveBytes / 2, ...rooms);
  }

  #awaitsRoom(): boolean {
    const { table, files } = this.deps;
    if (!this.#disks.isMeasured) return files.usage.deletedBytes > 0;
    if (!this.#recheck.hasPassed) return false;
    return files.usage.trouble !== null || table.alive().some(({ record }) => record.isBraked);
  }

  async #measure(): Promise<void> {
    const { files, peers } = this.deps;
    const beganMs = performance.now();
    await files.usedBytes();
    if (this.#owners.isAnyoneOver) {
      const lists = this.#busyNodes().map((index) =>
        // A node of an earlier release has no such method.
        within(NODE_WAIT_MS, callPeer(peers, index, 'home.foreignFiles', {})).catch(() => []),
      );
      this.#owners.tighten((await Promise.all(lists)).flatMap((list) => list ?? []));
    }
    this.#grownBytes = 0;
    this.#rest = new Deadline(REST_FACTOR * (performance.now() - beganMs));
    this.#recheck = new Deadline(RECHECK_MS);
  }

  #busyNodes(): number[] {
    const { table, peers } = this.deps;
    const indexes = table.alive().flatMap(({ state, index }) => (state === 'running' ? index : []));
    return [...new Set(indexes)].filter((index) => peers.isUp(index));
  }

  /** For a node that is slow to respond, its previous list counts. */
  async #listDeleted(): Promise<DeletedFile[]> {
    const indexes = this.#busyNodes();
    const asking = indexes.map(async (index) =>
      this.#deleted.set(
        index,
        await callPeer(this.deps.peers, index, 'home.deletedFiles', {}).catch(() => []),
      ),
    );
    await within(NODE_WAIT_MS, Promise.all(asking));
    const files = indexes.flatMap((index) => this.#deleted.get(index) ?? []);
    return [...new Map(files.map((file) => [file.inode, file])).values()];
  }

  #setRound(isOn: boolean): void {
    const { usedBytes } = this.deps.files.disk;
    if (!isOn) this.round = undefined;
    else if (this.round === undefined || usedBytes > this.#brakedAtBytes + ESCALATE_BYTES) {
      this.round = this.round === undefined ? 0 : this.round + 1;
      this.#brakedAtBytes = usedBytes;
    }
  }

  /** If a person who is braked has run into the pool's reserve, the others may use half of that. */
  #personalBrakes(freeBytes: number, spareBytes: number): DiskBrakes {
    this.#owners.update(this.deps.table.alive().map(({ record }) => record));
    const isPoolFull =
      spareBytes < 0 && -spareBytes > Math.min(this.#disks.shares.excessBytes, (freeBytes - spareBytes) / 2);
    return { all: isPoolFull ? this.round : undefined, owners: this.#owners.inForce };
  }

  /**
   * An agent continues what it has stopped, and then reports the task as not braked. So does the agent of a task that has moved,
   * whose processes are still stopped. If the brake still holds, that agent stops them again.
   */
  #continueReleased(): void {
    const { table } = this.deps;
    for (const task of table.alive()) {
      if (!task.record.isBraked || task.state !== 'running' || !task.usage || task.usage.isBraked) continue;
      task.session.signal(SIGCONT);
      task.record.isBraked = undefined;
      table.saveLater(task);
    }
  }
}
