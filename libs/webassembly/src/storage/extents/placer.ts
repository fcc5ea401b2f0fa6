/**
 * Spreads a DRVM's file data over its slices. Runs on the primary; `tick` is to be called several times a second.
 *
 *   writes ──▶ the primary's store ──evict──▶ copies on k slices ──repair──▶ other slices
 *                     ▲                         │         │
 *                     └───────recall────────────┘         └──▶ reads, through a cache
 *
 * 1. Copies are durable before the map names them, and the store gives bytes up only when that record is durable.
 * 2. A copy never changes. A write to a remote extent brings it back first.
 * 3. A copy is removed only when no map that names it can be served again (collector.ts).
 */
import { EIO, ENOSPC, OK } from '../../abi/statuses.js';
import { Collector } from './collector.js';
import { Evictions } from './evictions.js';
import { type ExtentStore, LATER, type Overflow } from './extent-store.js';
import type { RemoteExtent } from './format.js';
import type { ExtentHost } from './host.js';
import type { Slice } from './placement.js';
import { RemoteReads } from './remote-reads.js';
import { Repairs } from './repairs.js';
import { Slices } from './slices.js';

const RECALLS_AT_ONCE = 2;
/** Writes to an extent that could not be recalled fail at once for so long. */
const RETRY_AFTER_MS = 1_000;
/** Writers that find no room wait so long for a node to come back before they get ENOSPC. */
const ROOM_PATIENCE_MS = 5_000;

export class Placer implements Overflow {
  readonly slices: Slices;
  readonly collector: Collector;
  readonly #reads: RemoteReads;
  readonly #evictions: Evictions;
  readonly #repairs: Repairs;
  readonly #recalling = new Set<RemoteExtent>();
  readonly #unrecalled = new Map<RemoteExtent, { status: number; at: number }>();
  #nextTick = Promise.withResolvers<void>();
  /** Writers wait while the store has more than this. */
  #ceilingBytes = Number.POSITIVE_INFINITY;
  /** What they may write all the same: half of what has been evicted, so that a long backlog does not stop them. */
  #creditBytes = 0;
  #stuckSince: number | null = null;
  #isPumpDue = false;
  #isClosed = false;

  constructor(
    private readonly host: ExtentHost,
    private readonly store: ExtentStore,
    scrubRestMs?: number,
  ) {
    this.slices = new Slices(host, store);
    this.collector = new Collector(host, store.map, this.slices, scrubRestMs);
    this.#reads = new RemoteReads(host, this.slices, store.geometry);
    const hooks = {
      thawed: () => this.#thawed(),
      unused: (extent: Pick<RemoteExtent, 'key' | 'copies'>) => this.collector.add(extent),
      ended: (evictedBytes: number) => {
        this.#creditBytes = Math.min(store.geometry.extentBytes, this.#creditBytes + evictedBytes / 2);
        this.#pump();
        host.wake();
      },
      mustShed: (slice: Slice) => this.#mustShed(slice),
      isClosed: () => this.#isClosed,
    };
    this.#evictions = new Evictions(host, store, this.slices, hooks);
    this.#repairs = new Repairs(host, store, this.slices, hooks);
    store.map.onDropped = hooks.unused;
    store.overflow = this;
    this.refresh();
  }

  tick(): void {
    const nowMs = this.host.nowMs();
    this.#pump();
    this.#reads.tick();
    this.#evictions.tick();
    for (const [extent, { at }] of this.#unrecalled)
      if (nowMs - at > RETRY_AFTER_MS) this.#unrecalled.delete(extent);
    if (!this.host.isFrozen()) {
      this.collector.tick();
      void this.#repairs.run();
    }
    this.#nextTick.resolve();
    this.#nextTick = Promise.withResolvers();
    this.host.wake();
  }

  /** Nothing changes the map after this. Reads go on. */
  close(): void {
    this.#isClosed = true;
    this.collector.isClosed = true;
    this.#nextTick.resolve();
  }

  /** Data is on its way somewhere. */
  get isMoving(): boolean {
    return this.#evictions.underWay > 0 || this.slices.arriving.size > 0 || this.#repairs.isProgressing;
  }

  /** By how much a slice is beyond its disk, less what it may be. */
  excessBytes(node: number): number {
    const slice = this.slices.view().find(({ index }) => index === node);
    if (slice === undefined) return 0;
    const allowed = slice.hasStore ? this.host.stagingBytes : this.store.geometry.extentBytes;
    return Math.max(0, -slice.roomBytes - allowed);
  }

  /** After the nodes, their roles or their disks have changed. */
  refresh(): void {
    const { host, slices, store } = this;
    slices.refresh();
    store.clock = host.nowMs();
    const roomOn = (roles: readonly unknown[]): number =>
      Math.min(
        ...slices.nodes
          .filter((node) => roles.includes(node.store) && !node.isRetiring)
          .map(({ index, diskBytes }) => diskBytes - (store.map.heldBytes.get(index) ?? 0)),
      );
    store.quietBytes = roomOn(['has', 'gets']);
    this.#ceilingBytes = roomOn(['has']) + host.stagingBytes;
  }

  #pump(): void {
    if (this.#isClosed) return;
    this.refresh();
    try {
      if (this.host.mayOverflow()) this.#evictions.run();
      else this.#evictions.isStuck = false;
    } catch (error) {
      this.slices.failure = (error as Error).message;
      this.#evictions.isStuck = true;
    }
    if (this.#evictions.isStuck && !this.isMoving) this.#stuckSince ??= this.host.nowMs();
    else this.#stuckSince = null;
  }

  /** A slice with the store sheds copies only when evictions do not help it. */
  #mustShed({ roomBytes, hasStore }: Slice): boolean {
    return roomBytes < -this.store.geometry.extentBytes && (!hasStore || this.#evictions.isStuck);
  }

  async #thawed(): Promise<boolean> {
    while (this.host.isFrozen() && !this.#isClosed) await this.#nextTick.promise;
    return !this.#isClosed;
  }

  read(extent: RemoteExtent, offset: number, target: Uint8Array, isLong: boolean): number {
    return this.#reads.read(extent, offset, target, isLong);
  }

  prefetch(extent: RemoteExtent, offset: number): void {
    this.#reads.prefetch(extent, offset);
  }

  admit(bytes: number): number {
    if (!this.#isPumpDue) {
      this.#isPumpDue = true;
      // Not within the call that VFS is serving.
      queueMicrotask(() => {
        this.#isPumpDue = false;
        this.#pump();
      });
    }
    if (this.store.localBytes <= this.#ceilingBytes || !this.host.mayOverflow()) return OK;
    if (this.#creditBytes > 0) {
      this.#creditBytes -= bytes;
      return OK;
    }
    const stuckMs = this.host.nowMs() - (this.#stuckSince ?? this.host.nowMs());
    return stuckMs > ROOM_PATIENCE_MS || this.#isClosed ? ENOSPC : LATER;
  }

  recall(content: number, index: number): number {
    const { extent } = this.store.map.layouts.get(content)!.remote.get(index)!;
    const availability = this.#reads.availability(extent);
    if (availability === 'no' || this.#isClosed) return EIO;
    const failed = this.#unrecalled.get(extent);
    if (failed !== undefined) return failed.status;
    if (availability === 'soon' || this.#recalling.has(extent) || this.#recalling.size >= RECALLS_AT_ONCE)
      return LATER;
    const status = this.admit(extent.length);
    if (status !== OK) return status;
    void this.#recall(content, index);
    return LATER;
  }

  async #recall(content: number, index: number): Promise<void> {
    const { host, store } = this;
    const slotNow = () => store.map.layouts.get(content)?.remote.get(index);
    const slot = slotNow()!;
    const { extent, visible } = slot;
    this.#recalling.add(extent);
    const count = Math.ceil(visible / store.geometry.partBytes);
    const parts = await Promise.all(
      Array.from({ length: count }, (_, part) => this.#reads.fetch(extent, part)),
    );
    try {
      if (parts.includes(EIO)) this.#unrecalled.set(extent, { status: EIO, at: host.nowMs() });
      if (parts.some((part) => typeof part === 'number')) return;
      do if (!(await this.#thawed())) return;
      while (host.isFrozen());
      // Replicas have forgotten a file that was removed, even while a backup reads it here.
      if (slotNow() !== slot || store.map.layouts.get(content)!.size === 0) return;
      host.change({ kind: 'recall', content, index, bytes: Buffer.concat(parts as Uint8Array[], visible) });
    } catch {
      this.#unrecalled.set(extent, { status: store.status() || EIO, at: host.nowMs() });
    } finally {
      this.#recalling.delete(extent);
      host.wake();
    }
  }
}
