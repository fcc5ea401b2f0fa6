/**
 * Keeps the processes on the slices as the guests' records say. Changes run one at a time, and each is followed by a
 * reconciliation, which is also their rollback and the recovery of a new primary: it kills every process that no record
 * names, and then lets the named ones run.
 */

import {
  type ContainerEvent,
  type DiskCounters,
  DVOS_MEMORY_MIB,
  type ResumeRefusal,
  type VmRoom,
  type VmSpec,
  vmRoomMiB,
} from '@drvs/contracts';
import { Deadline, SerialQueue, within } from '@drvs/drvmm-core/async';
import { Changes } from '../../driver/changes.js';
import { logFailure } from '../../driver/log-failure.js';
import type { Basics } from '../../supervisor/primary/kind.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { VmResult } from '../protocol.js';
import { type GuestRecord, type Jail, noSuchGuest, partsOf, writeGuestRecords } from '../record.js';
import { DiskLimit } from './disk-limit.js';
import { Guest } from './guest.js';
import { Lan } from './lan.js';
import type { Slices } from './slices.js';

const MEASURE_MS = 1_500;
const CHECK_EVERY_MS = 2_000;
/** A start of the DRVM waits this long for its guests to boot. Requests wait on. */
const START_WAIT_MS = 30_000;

interface GuestsDeps
  extends Parts<'table' | 'links' | 'nodes' | 'tasks'>,
    Basics<'slice' | 'files' | 'stateFolder' | 'signal' | 'spec' | 'emit' | 'track'> {
  reconcile(): Promise<void>;
  /** The process that reads the disk of a suspended guest. No record names it. */
  readerJail(): Jail | null | undefined;
}

export class Guests {
  readonly all: Guest[];
  readonly lan: Lan | null;
  readonly diskLimit: DiskLimit;
  readonly counters: DiskCounters = { readBytes: 0, writtenBytes: 0, operations: 0 };
  /** By slice, as last listed. */
  readonly jails = new Map<number, VmResult<'vm.list'>>();
  /** Why the last boot or resume has failed. */
  refusal: ResumeRefusal | undefined;
  /** No guest may boot or resume. */
  isHeld: boolean;
  /** Until it passes, a shutdown cuts the power at once. */
  forcedStop = new Deadline(0);
  /** Until it passes, a boot that has failed is not tried again. */
  nextBoot = new Deadline(0);
  /** While a boot waits for slices to join. */
  slicesAwaited: Deadline | null = null;
  /** QEMU makes one copy of a disk at a time. */
  readonly copying = new SerialQueue();
  readonly #queue = new SerialQueue();
  readonly #routes = new Map<number, string>();
  readonly #changes = new Changes();
  readonly #startWait = new Deadline(START_WAIT_MS);
  #isDue = true;
  #isStored = true;
  #isOutdated = false;

  constructor(
    readonly deps: GuestsDeps,
    readonly slices: Slices,
    records: GuestRecord[],
    isStorageOnly: boolean,
  ) {
    this.isHeld = isStorageOnly;
    this.diskLimit = new DiskLimit(deps.files);
    this.lan = this.spec.guests > 1 ? new Lan() : null;
    const storeLater = (): void => {
      this.#isOutdated = true;
    };
    const guestDeps = { ...deps, slices, storeLater, lan: this.lan, wake: () => this.wake() };
    this.all = Array.from(
      { length: this.spec.guests },
      (_, nth) => new Guest(records[nth] ?? { number: nth + 1 }, guestDeps),
    );
  }

  get spec(): VmSpec {
    return this.deps.spec().vm!;
  }

  get stops(): number {
    return this.deps.spec().stops ?? 0;
  }

  get running(): Guest[] {
    return this.all.filter(({ record }) => record.instance);
  }

  get isReady(): boolean {
    return (
      this.isHeld ||
      this.all.every(
        ({ state, record }) =>
          (state !== 'booting' || this.#startWait.hasPassed) && (record.instance || record.isPoweredOff),
      )
    );
  }

  at(index: number): Guest | undefined {
    return this.all.find((guest) => guest.index === index);
  }

  /** @throws DrvsError NotFound */
  named(name: string): Guest {
    const guest = this.all.find((each) => each.name === name);
    if (guest) return guest;
    throw noSuchGuest(name);
  }

  /** What the slices have free. Those that are being drained come last. */
  rooms(): VmRoom[] {
    const usable = this.deps.nodes.usable();
    const parts = this.running.flatMap(({ instance }) => partsOf(instance));
    return this.slices.peers
      .all()
      .toSorted((a, b) => Number(!!a.isClosed) - Number(!!b.isClosed))
      .flatMap(({ index }) => {
        const node = usable.find((each) => each.index === index);
        if (node === undefined) return [];
        // A guest cannot give memory back.
        const { borrowedMiB = 0 } = this.deps.nodes.reportOf(index)!;
        const usedMiB = parts.reduce(
          (sum, { jail, chargedMiB }) => sum + (jail.index === index ? chargedMiB : 0),
          0,
        );
        return {
          index,
          cpuMilli: node.cpuMilli,
          freeMiB: vmRoomMiB(node.memoryLimitBytes / 2 ** 20 + DVOS_MEMORY_MIB) - borrowedMiB - usedMiB,
        };
      });
  }

  async watch(): Promise<void> {
    void this.diskLimit.watch(this.deps.signal, () => this.wake());
    while (!this.deps.signal.aborted) {
      this.#isDue = false;
      await this.change(async () => {});
      await this.#changes.within(this.slicesAwaited ? 100 : CHECK_EVERY_MS, () => this.#isDue);
    }
  }

  wake(): void {
    this.#isDue = true;
    this.nextBoot = new Deadline(0);
    this.#changes.notify();
  }

  change<T>(work: () => Promise<T>): Promise<T> {
    const reconcile = (): Promise<void> => this.deps.reconcile().catch(logFailure('checking the guests'));
    return this.deps.track(this.#queue.run(() => work().finally(reconcile)));
  }

  /** After a failure, nobody knows which version the pool has, so nothing is killed or continued until a write succeeds. */
  async store(): Promise<void> {
    this.deps.signal.throwIfAborted();
    this.#isStored = false;
    this.#isOutdated = false;
    await writeGuestRecords(
      this.deps.stateFolder,
      this.all.map(({ record }) => record),
    );
    this.#isStored = true;
  }

  emit(
    kind: ContainerEvent['kind'],
    text: string,
    pid: number | null = null,
    data?: ContainerEvent['data'],
  ): void {
    const { peers } = this.slices;
    this.deps.emit({ kind, pid, node: peers.nameOf(peers.self), text, data });
  }

  /** A failure is made up for by the next reconciliation. */
  async route(): Promise<void> {
    const guests = this.running.map(({ record, instance }) => ({ slot: record.number, ...instance.qemu }));
    const key = JSON.stringify(guests);
    const outdated = [...this.jails.keys()].filter(
      (index) => this.slices.peers.isUp(index) && this.#routes.get(index) !== key,
    );
    await Promise.all(
      outdated.map((index) =>
        this.slices
          .call(index, 'vm.route', { guests })
          .then(() => this.#routes.set(index, key), logFailure('routing')),
      ),
    );
  }

  /** Kills the processes that no record names. */
  async sweep(): Promise<void> {
    const { peers } = this.slices;
    if (!this.#isStored || this.#isOutdated) await this.store();
    const named = this.running.flatMap(({ instance }) => [
      instance.mirror?.to.name,
      ...partsOf(instance).map(({ jail }) => jail.name),
    ]);
    named.push(this.deps.readerJail()?.name);
    const sweeps = peers.all().map(async ({ index }) => {
      try {
        if (!this.deps.nodes.hasJoined(index)) throw peers.unreachable(index);
        const jails = await this.slices.call(index, 'vm.list', {});
        this.jails.set(index, jails);
        for (const { name } of jails) if (!named.includes(name)) await this.slices.kill({ index, name });
      } catch {
        // Nothing is known of that slice, so nothing there counts as gone.
        this.jails.delete(index);
        this.#routes.delete(index);
      }
    });
    await Promise.all(sweeps);
    for (const index of this.jails.keys()) if (!peers.has(index)) this.jails.delete(index);
  }

  /** Updates the CPU times of the last sweep, which are too old for a plan's measurement. */
  async measure(): Promise<void> {
    const updates = [...this.jails.keys()].map(async (index) => {
      for (const { name, cpuMs } of await this.slices.call(index, 'vm.list', {}))
        Object.assign(this.jails.get(index)?.find((jail) => jail.name === name) ?? {}, { cpuMs });
    });
    await within(MEASURE_MS, Promise.allSettled(updates));
  }

  /** By the last sweep: it has ended, or its node was fenced. */
  isGone({ index, name }: Jail): boolean {
    return (
      !this.slices.peers.has(index) ||
      this.jails.get(index)?.some((jail) => jail.name === name && jail.isRunning) === false
    );
  }
}
