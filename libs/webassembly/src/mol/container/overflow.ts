import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ContainerSpec,
  compareVersions,
  DrvsError,
  type ExtentStatus,
  hasTag,
  MAX_OVERFLOW_GIB,
  msg,
  type RpcContext,
  type RpcPeer,
  spreadCapacity,
  UNVERSIONED,
} from '@drvs/contracts';
import { type Message, OK, VFS } from '@drvs/drvmm-core';
import { within } from '@drvs/drvmm-core/async';
import type { DrvmMethod } from '@drvs/dvos/driver';
import { requireDiskFor } from '@drvs/dvos/driver';
import { z } from 'zod';
import { BLOCK_BYTES } from '../../abi/file-limits.js';
import { LATER } from '../../storage/extents/extent-store.js';
import { GEOMETRY } from '../../storage/extents/format.js';
import { FolderHolder } from '../../storage/extents/holder.js';
import type { ExtentHost, ExtentNode, Holder } from '../../storage/extents/host.js';
import { remoteHolder, serveHolder } from '../../storage/extents/methods.js';
import { Placer } from '../../storage/extents/placer.js';
import type { Storage } from '../../storage/storage.js';
import { SNAPSHOTS, UNFINISHED } from '../../storage/vfs/snapshots.js';
import { ExtentReports } from './extent-reports.js';
import type { ContainerParts } from './parts.js';

const TICK_MS = 200;
/** By so much the primary's store may exceed its slice while data is on its way to others. */
const STAGING_BYTES = 32 * 1_048_576;
const CALL_TIMEOUT_MS = 10_000;
/** A container that stops waits so long to hear that the primary stops too. */
const LINGER_MS = 1_000;
/** Ticks without a move after which no more room is expected. */
const IDLE_TICKS = 10;

/** From a container to all others: the disk of its slice. The primary refuses a shrink that leaves too little. */
const Disk = z.object({ diskGiB: z.int().min(0), isShrink: z.boolean() });

/** Lets a DRVM's files use the disk of all its slices: holds this node's extents, and on the primary runs the Placer. */
export class Overflow {
  readonly #holder: FolderHolder;
  #attached: { storage: Storage; placer: Placer; reports: ExtentReports; timer: NodeJS.Timeout } | null =
    null;
  /** What peers have said of their disks, which is newer than the spec. */
  readonly #disks = new Map<number, number>();
  /** What the files took when the restore that is in progress began. They are about to go. */
  #replacedBytes = 0;
  #woken: PromiseWithResolvers<void> | null = null;
  /** The disk of this slice, as all peers know it. */
  #announcedGiB: number | null = null;
  #hasPostponed = false;
  #isClosed = false;
  readonly #closed = Promise.withResolvers<void>();

  constructor(private readonly parts: ContainerParts) {
    this.#holder = new FolderHolder(parts.options.dataFolder);
  }

  #diskOf(spec: ContainerSpec, index: number): number {
    const reported = spec.peers.find((peer) => peer.index === index)?.diskGiB;
    const own = index === spec.index ? spec.limits.diskGiB : undefined;
    return (
      (own ?? (reported === undefined ? 0 : (this.#disks.get(index) ?? reported))) * this.parts.diskUnitBytes
    );
  }

  /** What the slices that stay can hold together, with all copies. */
  #spreadBytes(spec: ContainerSpec): number {
    const isOff = spec.peers.some(({ diskGiB }) => diskGiB === undefined);
    if (isOff) return 0;
    const sizes = spec.peers.flatMap(({ index, isRetiring }) =>
      isRetiring ? [] : this.#diskOf(spec, index),
    );
    return Math.floor(spreadCapacity(sizes, spec.replication?.replicas ?? 1) / BLOCK_BYTES) * BLOCK_BYTES;
  }

  /** What the files may occupy if this container is the primary. */
  usableBytes(spec: ContainerSpec): number {
    const own = this.#diskOf(spec, spec.index);
    return Math.max(
      own,
      Math.min(this.#spreadBytes(spec), own + MAX_OVERFLOW_GIB * this.parts.diskUnitBytes),
    );
  }

  get #active() {
    return this.#attached !== null && this.#attached.storage === this.parts.seat?.storage
      ? this.#attached
      : null;
  }

  /** This storage is, or is about to be, the primary's. */
  attach(storage: Storage): void {
    this.#detach();
    if (this.#isClosed) return;
    if (storage.extents.map.extents.size > 0) this.#holder.mark();
    const placer = new Placer(this.#hostOf(storage), storage.extents, this.parts.options.scrubRestMs);
    const reports = new ExtentReports(this.parts, storage.extents, placer);
    this.#attached = { storage, placer, reports, timer: setInterval(() => this.#tick(), TICK_MS).unref() };
  }

  #detach(): void {
    clearInterval(this.#attached?.timer);
    this.#attached?.placer.close();
    this.#attached = null;
    this.#wake();
  }

  #tick(): void {
    const active = this.#active;
    if (active === null) {
      if (!this.parts.switchover.target.isReceiving) this.#detach();
      return;
    }
    const { storage, placer } = active;
    this.#applyLimit();
    const restore = storage.extents.tree.root.entries!.get(SNAPSHOTS)?.inode.entries;
    if (![...(restore?.values() ?? [])].some(({ name }) => name.startsWith(UNFINISHED)))
      this.#replacedBytes = 0;
    placer.tick();
  }

  #applyLimit(): void {
    const vfs = this.#active?.storage.vfs;
    if (vfs === undefined || this.parts.switchover.isFrozen || this.#isClosed) return;
    if (vfs.usage().limitBytes !== this.parts.diskBytes) vfs.setLimit(this.parts.diskBytes);
  }

  #hostOf(storage: Storage): ExtentHost {
    const { parts } = this;
    return {
      copies: parts.spec.replication?.replicas ?? 1,
      stagingBytes: this.#stagingBytes,
      nodes: () => this.#nodes(storage),
      holder: (node) => (node === parts.spec.index ? this.#holder : this.#holderOn(node)),
      mayOverflow: () =>
        this.#spreadBytes(parts.spec) > 0 &&
        (this.#isSpread(storage) || this.#needsSmallerSuccessor(storage)),
      // A freeze first waits for requests in progress, and those may be waiting for extents.
      isFrozen: () =>
        parts.seat?.storage !== storage ||
        parts.switchover.freeze.isPacking ||
        parts.suspension.result !== null ||
        (parts.switchover.isFrozen && parts.seat.primary.isQuiet),
      change: (change) => {
        // The API must see that the DRVM uses extents before the first one is anywhere else.
        this.#holder.mark();
        storage.vfs.changeExtents(change);
      },
      checkpoint: () => this.#checkpoint(storage),
      lineage: () => storage.files.stamp!.version[0],
      wake: () => this.#wake(),
      report: (...found) => this.#active?.reports.report(...found),
      nowMs: () => performance.now(),
      random: (bits) => randomInt(1, 2 ** bits - 1),
    };
  }

  get #stagingBytes(): number {
    return Math.max(2 * GEOMETRY.extentBytes, Math.min(STAGING_BYTES, this.parts.diskUnitBytes / 4));
  }

  #holderOn(node: number): Holder {
    const holder = remoteHolder(() => {
      const rpc = this.parts.options.transport.control(node);
      if (rpc !== undefined) return rpc;
      throw new DrvsError('ContainerUnreachable', msg`${this.parts.nodes.nameOf(node)} is not responding`);
    });
    return {
      ...holder,
      get: async (...range) => {
        const bytes = await holder.get(...range);
        this.parts.disk.readBytes += bytes.length;
        this.parts.disk.operations++;
        return bytes;
      },
    };
  }

  /** Until the files outgrow the primary's slice, they all stay there. */
  #isSpread({ extents }: Storage): boolean {
    return (
      extents.map.extents.size > 0 || extents.tree.usedBytes - this.#replacedBytes > this.parts.sliceBytes
    );
  }

  /** The primary is moving to a slice that cannot hold all files, although the slices together can. */
  #needsSmallerSuccessor({ extents }: Storage): boolean {
    const { spec, switchover } = this.parts;
    const successor = switchover.source.isLeaving
      ? spec.peers.find(({ index }) => switchover.source.isGoingTo(index))
      : undefined;
    const diskBytes = successor === undefined ? 0 : this.#diskOf(spec, successor.index);
    const { usedBytes } = extents.tree;
    return diskBytes > 0 && usedBytes > diskBytes && usedBytes <= this.#spreadBytes(spec);
  }

  #nodes(storage: Storage): ExtentNode[] {
    const { spec, switchover, peers, replicas, sliceBytes } = this.parts;
    // A primary's slice that is larger than all the replicas can match is usable as ever.
    const isEven = this.#isSpread(storage) && this.#spreadBytes(spec) >= sliceBytes;
    const followers = (isEven && replicas.followers?.indexes) || [];
    return spec.peers.map(({ index, isRetiring = false }) => {
      const isSelf = index === spec.index;
      const isSuccessor =
        !isSelf && switchover.source.isGoingTo(index) && (isEven || switchover.source.isLeaving);
      const has = isSelf ? !switchover.source.isLeaving : followers.includes(index);
      const store = has ? 'has' : isSuccessor ? 'gets' : null;
      return {
        index,
        diskBytes: this.#diskOf(spec, index) + (store === null ? 0 : this.#replacedBytes),
        session: replicas.isSilent(index) ? null : peers.incarnationOf(index),
        isRetiring,
        store,
      };
    });
  }

  async #checkpoint(storage: Storage): Promise<boolean> {
    const { versions, switchover } = this.parts;
    if (switchover.isFrozen || this.#active?.storage !== storage || this.#isClosed) return false;
    const before = storage.files.stamp!.version;
    await versions.checkpoint();
    const committed = versions.committed ?? UNVERSIONED;
    // A version beyond this copy's own would be another primary's.
    const isOwn = compareVersions(committed, storage.files.stamp!.version) <= 0;
    return this.#active?.storage === storage && isOwn && compareVersions(committed, before) > 0;
  }

  /** @returns what the primary's store needs of that slice's disk */
  async makeRoom(to: number): Promise<number> {
    const { storage, placer } = this.#active!;
    const { extents } = storage;
    const isOn = () => this.#spreadBytes(this.parts.spec) > 0;
    if (!isOn() || !(this.#isSpread(storage) || this.#needsSmallerSuccessor(storage)))
      return extents.localBytes;
    placer.refresh();
    for (let idle = 0; idle < IDLE_TICKS && placer.excessBytes(to) > 0 && this.#active?.placer === placer;) {
      await sleep(TICK_MS);
      idle = placer.isMoving ? 0 : idle + 1;
    }
    const neededBytes = extents.localBytes + placer.slices.heldBytes(to);
    return Math.max(0, neededBytes - this.#stagingBytes - GEOMETRY.extentBytes - this.#replacedBytes);
  }

  /** @returns whether the call of a process will be served again */
  postpone(message: Message, data: Uint8Array): boolean {
    this.#hasPostponed = true;
    return this.parts.ipc.postpone(VFS, message, data);
  }

  #wake(): void {
    this.#woken?.resolve();
    this.#woken = null;
    if (!this.#hasPostponed) return;
    this.#hasPostponed = false;
    // Not within a change that the placer is making.
    queueMicrotask(() => this.parts.ipc.primaryChange.resumePostponed());
  }

  #nextWake(): Promise<void> {
    this.#woken ??= Promise.withResolvers();
    return this.#woken.promise;
  }

  /** Does the work again once the extents that it has missed have come. */
  async retrying<T>(work: () => T | Promise<T>): Promise<T> {
    for (;;) {
      const active = this.#active;
      const { waits, detours } = active?.storage.extents ?? {};
      try {
        return await work();
      } catch (thrown) {
        const error = DrvsError.from(thrown);
        if (error.code !== 'StorageDamaged' || active === null || active !== this.#active) throw thrown;
        const { extents } = active.storage;
        if (extents.waits === waits || this.#isClosed)
          throw extents.detours === detours ? thrown : this.#explained(error);
        await this.#nextWake();
        if (active !== this.#active) throw this.parts.redirect();
      }
    }
  }

  #explained(error: DrvsError): DrvsError {
    const trouble = this.trouble;
    if (trouble === null) return error;
    return new DrvsError('StorageDamaged', msg`${error.texts.message}; ${trouble}`, {
      hint: 'If a node is down, bring it back (`drvs node list`). Otherwise restore the file from a backup, or remove it.',
      details: error.details,
      cause: error,
    });
  }

  /** Serves a request from outside. @throws DrvsError InsufficientResources when its data has no room */
  async serving<T>(method: DrvmMethod, { body, signal }: RpcContext, work: () => T | Promise<T>): Promise<T> {
    const active = this.#active;
    if (method === 'archive.beginImport' && this.#replacedBytes === 0)
      this.#replacedBytes = active?.storage.extents.localBytes ?? 0;
    // Replicas take file data whatever happens here, so a write waits for room before it begins.
    while (active !== null && body.length > 0 && hasTag(method, 'storesBody')) {
      const { extents } = active.storage;
      const status = extents.localBytes <= extents.quietBytes ? OK : active.placer.admit(body.length);
      // A restore has always been allowed to exceed the disk until it replaces the present files.
      if (status === OK || (status !== LATER && method === 'archive.write')) break;
      if (status !== LATER) throw this.#noRoom(active.placer);
      await this.#nextWake();
      signal.throwIfAborted();
      if (active !== this.#active) throw this.parts.redirect();
    }
    return this.retrying(work);
  }

  #noRoom({ slices }: Placer): DrvsError {
    const away = slices.nodes.flatMap(({ index, session }) =>
      session === null ? this.parts.nodes.nameOf(index) : [],
    );
    const cause =
      away.length > 0 ? `${away.join(', ')} cannot be reached` : slices.failure || 'the others have no room';
    return new DrvsError(
      'InsufficientResources',
      msg`the slice of the DRVM's primary is full, and ${cause}`,
      {
        hint: 'Remove files, give the DRVM more disk, or bring its nodes back (`drvs node list`).',
        details: { class: 'diskGiB' },
      },
    );
  }

  serve(peer: number, rpc: RpcPeer): void {
    serveHolder(rpc, this.#holder, () => {
      if (peer !== this.parts.primaryIndex)
        throw new DrvsError(
          'StateConflict',
          msg`this container does not know container ${peer} as the primary`,
        );
    });
    rpc.handle('extents.disk', (params) => this.#onDiskAnnounced(peer, Disk.parse(params)));
    rpc.handle('extents.stopping', async () => {
      await within(LINGER_MS, this.#closed.promise);
      if (this.parts.state === 'stopping') await this.#closed.promise;
      return {};
    });
    // A peer that misses this has lost its link, and is told again on the next one.
    this.#announceDisk(rpc, this.parts.spec, false).catch(() => {});
  }

  #announceDisk(rpc: RpcPeer, { limits: { diskGiB } }: ContainerSpec, isShrink: boolean): Promise<unknown> {
    return rpc.call('extents.disk', { diskGiB, isShrink }, { timeoutMs: CALL_TIMEOUT_MS });
  }

  #onDiskAnnounced(peer: number, { diskGiB, isShrink }: z.infer<typeof Disk>): object {
    const { spec } = this.parts;
    const before = { diskGiB: this.#disks.get(peer), usableBytes: this.usableBytes(spec) };
    this.#disks.set(peer, diskGiB);
    const usableBytes = this.usableBytes(spec);
    const usedBytes = this.#active?.storage.extents.tree.usedBytes ?? 0;
    if (isShrink && usableBytes < before.usableBytes && usedBytes > usableBytes) {
      if (before.diskGiB === undefined) this.#disks.delete(peer);
      else this.#disks.set(peer, before.diskGiB);
      requireDiskFor(usedBytes, usableBytes);
    }
    this.#applyLimit();
    return {};
  }

  /** Before a spec with another disk is applied. @throws DrvsError StateConflict when the files would no longer fit */
  async negotiate(spec: ContainerSpec): Promise<void> {
    const { parts } = this;
    this.#announcedGiB = null;
    if (parts.seat !== null) return;
    const rpc = parts.options.transport.control(parts.primaryIndex);
    // A primary that cannot be asked hears of it later, and moves what it can.
    await (rpc && this.#announceDisk(rpc, spec, spec.limits.diskGiB < parts.spec.limits.diskGiB))?.catch(
      (error: unknown) => {
        if (DrvsError.from(error).code === 'StateConflict') throw error;
      },
    );
  }

  /** @throws DrvsError StateConflict when the spec omits a node that responds and has extents */
  requireVacated(spec: ContainerSpec): void {
    const slices = this.#active?.placer.slices;
    slices?.refresh();
    for (const { index, nodeName } of this.parts.spec.peers) {
      if (
        !slices?.isUp(index) ||
        slices.heldBytes(index) === 0 ||
        spec.peers.some((peer) => peer.index === index)
      )
        continue;
      throw new DrvsError(
        'StateConflict',
        msg`files of the DRVM have data on ${nodeName}, which the spec omits`,
        {
          hint: 'Drain the node, or take it out of the DRVM with `drvs drvm resize`, which moves the data first.',
        },
      );
    }
  }

  /** A spec has been applied. */
  updated(): void {
    const { spec, options } = this.parts;
    this.#active?.placer.refresh();
    if (this.#announcedGiB === spec.limits.diskGiB) return;
    this.#announcedGiB = spec.limits.diskGiB;
    for (const { index } of spec.peers) {
      const rpc = index === spec.index ? undefined : options.transport.control(index);
      // A peer that misses it gets it in its next session.
      if (rpc !== undefined) this.#announceDisk(rpc, spec, false).catch(() => undefined);
    }
  }

  get status(): ExtentStatus | undefined {
    this.#active?.placer.refresh();
    return this.#active?.reports.status;
  }

  get trouble(): string | null {
    return this.#active?.reports.trouble ?? null;
  }

  /** When no process here runs any more. Those of the primary may still need this node's extents. */
  async close(graceMs: number): Promise<void> {
    const { parts } = this;
    this.#isClosed = true;
    this.#closed.resolve();
    this.#detach();
    if (parts.seat !== null || !this.#holder.exists) return;
    await parts.options.transport
      .control(parts.primaryIndex)
      ?.call('extents.stopping', {}, { timeoutMs: graceMs + LINGER_MS })
      .catch(() => undefined);
  }
}
