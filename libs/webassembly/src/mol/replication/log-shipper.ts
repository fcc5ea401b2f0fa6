import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaSetMember } from '@drvs/drvmm-core';
import type { Stamp } from '../../storage/vfs/metadata-record.js';
import type { BatchChannel } from './batch-channel.js';
import type { ReplicaSet, ReplicasHost } from './host.js';
import { encodeEntries } from './log.js';
import { callReplica } from './methods.js';
import { PrimaryRows } from './primary-rows.js';
import type { Recorder } from './recorder.js';

export const POLL_MS = 1;

/** On the primary: sends the recorded log to the replicas in batches, and releases what waited for their acknowledgements. */
export class LogShipper {
  rows = new PrimaryRows();
  /** The primary's tables may have changed since the last batch. */
  areRowsDirty = false;
  readonly sentPrograms = new Set<string>();
  readonly #waiting: { batch: number; resolve: () => void }[] = [];
  #isFlushDue = false;
  #immediate: NodeJS.Immediate | null = null;
  /** Goes with the next batch. */
  #stamp: Stamp | null = null;
  /** The latest batch that changed files, and the store's change count then. */
  #lastChange = { batch: 0, count: 0 };

  constructor(
    private readonly host: ReplicasHost,
    private readonly set: ReplicaSet,
    private readonly recorder: Recorder,
    private readonly batches: BatchChannel,
  ) {}

  /** Resolves when all replicas have everything so far, and no client cache contradicts it. */
  settled(): Promise<void> {
    const { caching } = this.host;
    if (caching.isRecalling) return caching.coherent().then(() => this.settled());
    if (!this.recorder.isOn) return Promise.resolve();
    this.areRowsDirty = true;
    this.flushSoon();
    const batch = this.set.failover.sent + 1;
    return new Promise((resolve) => this.#waiting.push({ batch, resolve }));
  }

  /** Resolves when all in-sync replicas have the stamp on disk. */
  async replicate(stamp: Stamp): Promise<boolean> {
    if (this.recorder.isOn) this.#stamp = stamp;
    await this.settled();
    return true;
  }

  /** A dropped replica keeps its copy, which must not pass for current once a change that it lacks is acknowledged. */
  async fenceAllBut(kept: readonly ReplicaSetMember[]): Promise<void> {
    const { versions, seat } = this.host;
    const { failover } = this.set;
    const { batch, count } = this.#lastChange;
    versions.fenceNextChange();
    if (batch <= failover.released && count === seat()?.storage.files.changeCount) return;
    await versions.checkpoint(async (stamp) => {
      const next = failover.sent + 1;
      void this.replicate(stamp);
      while (kept.some((member) => failover.sent - failover.lagOf(member) < next)) {
        const isLost = kept.some((member) => !failover.followers.includes(member));
        if (isLost || this.set.isClosed || failover !== this.set.failover) return false;
        await sleep(POLL_MS);
      }
      return true;
    });
  }

  /** Client caches have been recalled. */
  recalled(): void {
    this.flushSoon();
    this.recorder.release(this.recorder.isOn ? this.set.failover.released : Number.POSITIVE_INFINITY);
  }

  /** One batch takes all that arrives in this turn of the event loop. */
  flushSoon(): void {
    if (!this.recorder.isOn || this.set.isDismissing) return;
    this.#isFlushDue = true;
    this.#immediate ??= setImmediate(() => {
      this.#immediate = null;
      // Replicas serve reads: they must not show a change before caches have dropped what it replaces.
      if (this.#isFlushDue && !this.host.caching.isRecalling) this.#flush();
    });
  }

  /** Gives the present replicas the same rows as a new one gets in its copy. @returns the number of the last batch */
  settleRows(): number {
    this.areRowsDirty = true;
    if (this.recorder.isOn) this.#flush();
    else {
      const { primary, storage } = this.host.seat()!;
      this.rows.follow(primary);
      this.#stamp = null;
      this.#lastChange = { batch: 0, count: storage.files.changeCount };
    }
    return this.set.failover.sent;
  }

  release(upTo: number): void {
    this.recorder.release(upTo);
    this.host.earlyWrites.release(upTo);
    const count = this.#waiting.findIndex(({ batch }) => batch > upTo);
    for (const { resolve } of this.#waiting.splice(0, count < 0 ? this.#waiting.length : count)) resolve();
  }

  #flush(): void {
    this.#isFlushDue = false;
    const seat = this.host.seat();
    if (!this.recorder.isOn || this.set.isDismissing || seat === null) return;
    const entries = this.recorder.takeEntries();
    // A process's row goes in the same batch as its descriptors. A new primary would never close descriptors without a row.
    if (this.areRowsDirty || this.rows.hasChanges) {
      this.areRowsDirty = false;
      const rows = this.rows.follow(seat.primary, ({ programHash }) => this.#sendProgram(programHash));
      if (rows.length > 0) entries.push({ kind: 'home', rows });
    }
    if (this.#stamp !== null)
      entries.push({ ...this.#stamp, kind: 'stamp', suspendedAtStop: this.host.suspendedAtStop() });
    this.#stamp = null;
    const body = encodeEntries(entries);
    const number = this.set.failover.next();
    const count = seat.storage.files.changeCount;
    if (count !== this.#lastChange.count) this.#lastChange = { batch: number, count };
    for (const { index } of this.set.failover.followers) this.batches.send(index, number, body);
  }

  /** A process that migrates later may need its program again. */
  #sendProgram(hash: string): void {
    if (this.sentPrograms.has(hash)) return;
    this.sentPrograms.add(hash);
    void this.host.programs.instrumented(hash, null).then(
      (body) => {
        for (const { index } of this.set.failover.followers)
          callReplica(this.host.control(index), 'replica.program', { hash }, { body }).catch(() => undefined);
      },
      () => undefined,
    );
  }
}
