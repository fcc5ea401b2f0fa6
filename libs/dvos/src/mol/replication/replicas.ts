import {
  type ContainerMethods,
  type ContainerPeer,
  DrvsError,
  type Replication,
  type RpcPeer,
} from '@drvs/contracts';
import {
  type Charter,
  type CharterCommand,
  type CharterMember,
  EINVAL,
  ENOSYS,
  type Endpoint,
  type IpcKernel,
  isSameMember,
  OK,
  Succession,
  type SuccessionEffect,
  SYSTASK,
} from '@drvs/drvmm-core';
import type { z } from 'zod';
import type { ServerPort } from '../../abi/server.js';
import type { Versions } from '../../storage/durability/versions.js';
import type { Storage, StorageHandover } from '../../storage/storage.js';
import type { Stamp } from '../../storage/vfs/metadata-record.js';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import type { Programs } from '../../wasm/programs.js';
import type { FileCaching } from '../cache/file-caching.js';
import type { PrimaryState, PrimaryTables } from '../primary/primary-state.js';
import { CallLedger } from '../process-replication/call-ledger.js';
import type { PrimarySeat, Switchover } from '../switchover/switchover.js';
import { Answers } from './answers.js';
import { BatchChannel } from './batch-channel.js';
import type { EarlyWrites } from './early-writes.js';
import { Follower, mayBeRead } from './follower.js';
import { CharterGroup, type GroupHost } from './group.js';
import { decodeEntries, encodeEntries } from './log.js';
import { callReplica, type ReplicaMethod, ReplicaMethods } from './methods.js';
import { PrimaryRows } from './primary-rows.js';
import { Probes } from './probes.js';
import { LEASE_MS, ReadLease } from './read-lease.js';
import { Recorder } from './recorder.js';

/** Home looks for missing followers so often; a container that refused is not asked again for a while. */
const TICK_MS = 500;
const REFUSED_FOR_MS = 5_000;
/** One that could not follow for what happened at home is asked again sooner. */
const DISTURBED_FOR_MS = 1_000;
/** While others still hear a home that is not heard here. */
const HEARD_AGAIN_MS = 100;
const DISMISS_POLL_MS = 1;
/** A follower that does not answer is lost; that its node is gone its link says sooner. */
const BATCH_TIMEOUT_MS = 10_000;
/** A replica that stops waits so long to hear that home stops too. */
const LINGER_MS = 1_000;
const LINGER_POLL_MS = 10;
/** Processes wait for another home this long. */
const NEXT_HOME_WITHIN_MS = 30_000;

type Followers = NonNullable<z.infer<(typeof ContainerMethods)['container.status']['result']>['followers']>;

export interface ReplicasHost extends GroupHost {
  /** Of this OS process. */
  readonly life: string;
  readonly ipc: IpcKernel;
  readonly programs: Programs;
  readonly moves: Switchover;
  readonly caching: FileCaching;
  readonly versions: Versions;
  readonly earlyWrites: EarlyWrites;
  /** All containers of the DRVM, this one too. */
  peers(): readonly ContainerPeer[];
  /** Of remote extents on a node. */
  heldBytes(index: number): number;
  incarnationOf(peer: number): string | null;
  /** Whether the process of a peer that does not respond still exists. */
  isAlive(peer: number): Promise<boolean>;
  seat(): PrimarySeat | null;
  openStorage(folder: string, portOf: (endpoint: Endpoint) => ServerPort, handover: StorageHandover): Storage;
  portOf(endpoint: Endpoint): ServerPort;
  /** This container is home, with what its follower had. */
  succeed(epoch: number, storage: Storage, tables: PrimaryTables): void;
  /** Of the image that the primary here has or is writing; null: there is none. */
  suspendedAtStop(): number | null;
  /** Whether the files in this folder belong to an image that has not been given up. */
  isSuspended(folder: string): boolean | undefined;
  /** The node answers no probes. */
  fellSilent(peer: number): void;
  /** No home has come: processes here end. */
  giveUp(): void;
}

/**
 * Keeps copies of home on other containers of the DRVM, and makes one of them home when it is lost.
 *
 *   guests ──▶ Recorder ──▶ PM, VFS, TTY          home
 *                 │ batches          ▲ answers, once all followers have what led to them
 *                 ▼                  │
 *              Follower ──▶ VFS, TTY │            followers: the same servers, asked the same
 *                 └── taken ─────────┘
 *
 *   Succession decides who is home and what may be answered; CharterGroup keeps the charter by consensus.
 */
export class Replicas {
  readonly recorder: Recorder;
  readonly batches: BatchChannel;
  /** Of the primary that is here, or that is followed here. */
  readonly calls = new CallLedger();
  readonly #host: ReplicasHost;
  readonly #self: CharterMember;
  #settings: Replication | null;
  #succession: Succession;
  #group: CharterGroup | null = null;
  #probes: Probes | null = null;
  #answers = new Answers();
  #rows = new PrimaryRows();
  #following: { readonly home: CharterMember; readonly seat: Follower; readonly lease: ReadLease } | null =
    null;
  /** When this follower took its latest batch. */
  #tookAt = Number.NEGATIVE_INFINITY;
  /** The latest of those that changed anything. */
  #changedBy = 0;
  /** Followers that may answer reads, by their lives, and until when. */
  readonly #leases = new Map<string, { readonly index: number; readonly until: number }>();
  /** Until then a follower takes itself for the only one. */
  #onlyUntil = Number.NEGATIVE_INFINITY;
  /** How many containers programs of the DRVM want to have its servers. */
  #instances = 1;
  readonly #sentPrograms = new Set<string>();
  readonly #refusedUntil = new Map<number, number>();
  /** For how many ticks each follower has owed an answer. */
  readonly #stalledTicks = new Map<number, number>();
  readonly #waiting: { batch: number; resolve: () => void }[] = [];
  #isHomeTouched = false;
  #isFlushDue = false;
  #immediate: NodeJS.Immediate | null = null;
  #isRecruiting = false;
  #isDismissing = false;
  #isClosed = false;
  #ticker: NodeJS.Timeout | null = null;
  #giveUp: NodeJS.Timeout | null = null;
  /** Why the latest attempt to have one more follower came to nothing. */
  #trouble = '';
  #copied: Followers['copied'] = null;
  /** To go with the next batch. */
  #stamp: Stamp | null = null;
  /** The latest batch that changed files, and the store's change count then. */
  #lastChange = { batch: 0, count: 0 };
  #isStopping = false;
  /** The home that has said that it stops. */
  #closingHome: CharterMember | null = null;

  constructor(host: ReplicasHost, settings: Replication | undefined) {
    this.#host = host;
    this.#settings = settings ?? null;
    this.#self = { index: host.index, life: host.life };
    this.#succession = new Succession(this.#self);
    this.recorder = new Recorder({
      ipc: host.ipc,
      calls: this.calls,
      answers: () => this.#answers,
      sent: () => this.#succession.sent,
      released: () => this.#succession.released,
      isRecalling: () => host.caching.isRecalling,
      answersEarly: (caller, fd, batch) => host.earlyWrites.admit(caller, fd, batch),
      flushSoon: () => this.#flushSoon(),
      homeTouched: () => {
        this.#isHomeTouched = true;
      },
    });
    this.batches = new BatchChannel({
      post: (peer, message, data) => void host.ipc.post(SYSTASK(host.index), SYSTASK(peer), message, data),
      take: (peer, number, bytes) => this.#take(peer, number, bytes),
      answered: (peer, number, isTaken) => this.#answered(peer, number, isTaken),
    });
    host.ipc.awaitsHome = this.isOn;
  }

  /** The DRVM is to survive the loss of its home. */
  get isOn(): boolean {
    return this.#settings !== null;
  }

  /** Of Raft. */
  get damagedFrames(): number {
    return this.#group?.damagedFrames ?? 0;
  }

  /** Containers that could become home at once; null: this one is not home, or there are to be none. */
  get followers(): Followers | null {
    if (this.#settings === null || this.#host.seat() === null) return null;
    return {
      wanted: this.#wanted,
      indexes: this.#succession.inStep.map(({ index }) => index),
      detail: this.#isRecruiting ? '' : this.#trouble,
      copied: this.#copied,
      quorum: {
        voters: this.#group?.voters ?? [],
        reachable: this.#host.nodes.responsive().map(({ index }) => index),
      },
    };
  }

  /** Followers that there should be. One that is retiring stays in sync beside its replacement. */
  get #wanted(): number {
    const retiring = this.#succession.followers.filter(({ index }) => this.#host.nodes.isRetiring(index));
    return Math.max(this.#settings?.replicas ?? 1, this.#instances) - 1 + retiring.length;
  }

  /** How many batches each of `followers` has still to take. */
  get lags(): number[] {
    return this.#succession.inStep.map((member) => this.#succession.lagOf(member));
  }

  /** Home and its followers are to be so many, from now on and while this container is home. @returns OK or why not */
  setInstances(count: number): number {
    if (this.#settings === null) return ENOSYS;
    if (count < this.#settings.replicas || count > this.#host.nodes.all().length) return EINVAL;
    this.#instances = count;
    return OK;
  }

  // ── beginning

  async open(): Promise<void> {
    if (this.#settings === null) return;
    this.#group = await CharterGroup.open(
      this.#host,
      this.#settings,
      this.#host.versions.reset !== undefined,
    );
    const { index, moves, peers, incarnationOf } = this.#host;
    this.#probes = new Probes({
      self: peers().find((peer) => peer.index === index)!,
      // Home watches all others, and they watch home.
      watched: () =>
        peers()
          .filter((peer) => peer.index !== index && incarnationOf(peer.index) !== null)
          .filter((peer) => [index, peer.index].includes(moves.place.index)),
      ping: (peer) => this.#call(peer, 'replica.ping', {}),
      // A failover ends the primary's processes. Dropping a slow replica loses nothing.
      isSlow: async (peer) => peer === moves.place.index && this.#host.isAlive(peer),
      fellSilent: (peer) => this.#fellSilent(peer),
    });
    this.#ticker = setInterval(() => this.#tick(), TICK_MS);
  }

  askGroup(command: CharterCommand): Promise<Charter | null> {
    return this.#group!.ask(command);
  }

  /** Of the live replica here. */
  get storage(): Storage | null {
    return this.#following?.seat.storage ?? null;
  }

  /** This container is home. */
  serve(): void {
    if (this.#succession.role !== 'home') this.#succession.serve(this.#host.moves.place.epoch, null);
  }

  /** Home goes to `to`, which has it all: the group must know before anybody acts on it. @throws DrvsError */
  async hand(to: number): Promise<void> {
    await this.#host.caching.recallAll();
    if (this.#settings === null) return;
    const life = this.#host.incarnationOf(to);
    if (life === null) throw new DrvsError('ContainerUnreachable', `container ${to} is not responding`);
    const charter = await this.#group!.ask({ kind: 'hand', home: this.#self, to: { index: to, life } });
    await this.#endLeases([]);
    if (charter !== null && charter.home.life !== life)
      throw new DrvsError('StateConflict', 'another container has become the primary in the meantime');
  }

  /** This container is home no more. */
  left(): void {
    this.#succession = new Succession(this.#self);
    this.recorder.isOn = false;
    this.#release(Number.POSITIVE_INFINITY);
  }

  /** The DRVM is suspended: this container does not take over when the primary stops. */
  stayReplica(): void {
    this.#isStopping = true;
  }

  /** This container stops. A replica stays in sync until home has stopped too, so that both have the same files. */
  async stopping(graceMs: number): Promise<void> {
    this.#isStopping = true;
    for (const { index } of this.#succession.followers)
      this.#call(index, 'replica.closing', {}).catch(() => undefined);
    const began = performance.now();
    for (let home = this.#following?.home; home !== undefined; home = this.#following?.home) {
      const patienceMs = LINGER_MS + (home === this.#closingHome ? graceMs : 0);
      if (this.#host.incarnationOf(home.index) !== home.life || performance.now() - began > patienceMs)
        return;
      await pause(LINGER_POLL_MS);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#ticker !== null) clearInterval(this.#ticker);
    if (this.#giveUp !== null) clearTimeout(this.#giveUp);
    this.unfollow();
    await this.#probes?.close();
    await this.#group?.close();
  }

  // ── home: batches

  /** What was done for a user is with all followers, and no client cache says otherwise: they may be told. */
  settled(): Promise<void> {
    const { caching } = this.#host;
    if (caching.isRecalling) return caching.coherent().then(() => this.settled());
    if (!this.recorder.isOn) return Promise.resolve();
    this.#isHomeTouched = true;
    this.#flushSoon();
    const batch = this.#succession.sent + 1;
    return new Promise((resolve) => this.#waiting.push({ batch, resolve }));
  }

  /** Resolves when all in-sync replicas have the stamp on disk. */
  async replicate(stamp: Stamp): Promise<boolean> {
    if (this.recorder.isOn) this.#stamp = stamp;
    await this.settled();
    return true;
  }

  /**
   * The replicas are now these. One that was dropped keeps its copy, which must not pass for current once a change that it
   * lacks is acknowledged.
   */
  async #fenceOthers(kept: readonly CharterMember[]): Promise<void> {
    const { versions, seat } = this.#host;
    const succession = this.#succession;
    const { batch, count } = this.#lastChange;
    versions.fenceNextChange();
    if (batch <= succession.released && count === seat()?.storage.files.changeCount) return;
    await versions.checkpoint(async (stamp) => {
      const next = succession.sent + 1;
      void this.replicate(stamp);
      while (kept.some((member) => succession.sent - succession.lagOf(member) < next)) {
        const isLost = kept.some((member) => !succession.followers.includes(member));
        if (isLost || this.#isClosed || succession !== this.#succession) return false;
        await pause(DISMISS_POLL_MS);
      }
      return true;
    });
  }

  /**
   * Servers have failed, and so may have those of the followers, which were asked the same: none follows any more. When this ends,
   * all that was answered has left. Those that begin anew get new followers.
   */
  async dismiss(): Promise<void> {
    this.#isDismissing = true;
    try {
      await this.#host.caching.recallAll();
      // Until the group has struck them off: without a majority, home may answer nothing.
      while (this.recorder.isOn && !this.#isClosed) {
        for (const follower of this.#succession.followers) this.#carryOut(this.#succession.lost(follower));
        await pause(DISMISS_POLL_MS);
      }
    } finally {
      this.#isDismissing = false;
    }
  }

  /** Client caches have been recalled: what waited for that goes on. */
  recalled(): void {
    this.#flushSoon();
    this.recorder.release(this.recorder.isOn ? this.#succession.released : Number.POSITIVE_INFINITY);
  }

  #flushSoon(): void {
    if (!this.recorder.isOn || this.#isDismissing) return;
    this.#isFlushDue = true;
    // After what has come in this turn of the event loop: it goes together.
    this.#immediate ??= setImmediate(() => {
      this.#immediate = null;
      // Followers answer reads: they must not show a change before caches have dropped what it replaces.
      if (this.#isFlushDue && !this.#host.caching.isRecalling) this.#flush();
    });
  }

  #flush(): void {
    this.#isFlushDue = false;
    const seat = this.#host.seat();
    if (!this.recorder.isOn || this.#isDismissing || seat === null) return;
    const entries = this.recorder.takeEntries();
    if (this.#isHomeTouched) {
      this.#isHomeTouched = false;
      const rows = this.#rows.follow(seat.primary, ({ programHash }) => this.#sendProgram(programHash));
      if (rows.length > 0) entries.push({ kind: 'home', rows });
    }
    if (this.#stamp !== null)
      entries.push({ ...this.#stamp, kind: 'stamp', suspendedAtStop: this.#host.suspendedAtStop() });
    this.#stamp = null;
    const body = encodeEntries(entries);
    const number = this.#succession.next();
    const count = seat.storage.files.changeCount;
    if (count !== this.#lastChange.count) this.#lastChange = { batch: number, count };
    for (const { index } of this.#succession.followers) this.batches.send(index, number, body);
  }

  #answered(peer: number, number: number, isTaken: boolean): void {
    const member = this.#succession.followers.find(({ index }) => index === peer);
    if (member === undefined) return;
    this.#stalledTicks.delete(peer);
    if (!isTaken && !this.#isDismissing) this.#refusedUntil.set(peer, performance.now() + REFUSED_FOR_MS);
    this.#carryOut(isTaken ? this.#succession.acked(member, number) : this.#succession.lost(member));
  }

  #strikeOffStalled(): void {
    for (const member of this.#succession.followers) {
      const { index } = member;
      const ticks = this.#succession.lagOf(member) === 0 ? 0 : (this.#stalledTicks.get(index) ?? 0) + 1;
      this.#stalledTicks.set(index, ticks);
      if (ticks * TICK_MS > BATCH_TIMEOUT_MS) this.#answered(index, this.#succession.sent, false);
    }
  }

  #release(upTo: number): void {
    this.recorder.release(upTo);
    this.#host.earlyWrites.release(upTo);
    const count = this.#waiting.findIndex(({ batch }) => batch > upTo);
    for (const { resolve } of this.#waiting.splice(0, count < 0 ? this.#waiting.length : count)) resolve();
  }

  /** A process that migrates later may need its program again. */
  #sendProgram(hash: string): void {
    if (this.#sentPrograms.has(hash)) return;
    this.#sentPrograms.add(hash);
    void this.#host.programs.instrumented(hash, null).then(
      (body) => {
        for (const { index } of this.#succession.followers)
          this.#call(index, 'replica.program', { hash }, body).catch(() => undefined);
      },
      () => undefined,
    );
  }

  // ── home: leases

  /** @returns what `Granted` says */
  async #grantLease(peer: number): Promise<unknown> {
    const find = () => {
      const member = this.#succession.followers.find(({ index }) => index === peer);
      const isInStep =
        member !== undefined && this.#succession.inStep.some(({ life }) => life === member.life);
      if (!isInStep || this.#host.moves.isFrozen || this.#isDismissing)
        throw new DrvsError('StateConflict', 'only the primary can serve this request now');
      return member;
    };
    find();
    await this.settled();
    const { life } = find();
    const until = performance.now() + LEASE_MS;
    const isOnly = this.#wanted === 1 && this.#succession.inStep.length === 1;
    this.#leases.set(life, { index: peer, until });
    if (isOnly) this.#onlyUntil = until;
    return { upTo: this.#succession.released, isOnly };
  }

  /** Followers that are not among `kept` answer no more reads when this ends: they have heard of it, or their leases are over. */
  async #endLeases(kept: readonly CharterMember[]): Promise<void> {
    const ended = [...this.#leases].filter(([life]) => !kept.some((member) => member.life === life));
    await Promise.all(
      ended.map(async ([life, { index, until }]) => {
        this.#leases.delete(life);
        const isOver = pause(Math.max(0, until - performance.now()));
        const isTold = this.#call(index, 'replica.dismissed', {}).catch(() => isOver);
        await Promise.race([isOver, isTold]);
      }),
    );
  }

  // ── home: followers

  #tick(): void {
    this.#group?.keepVoters();
    const seat = this.#host.seat();
    if (seat === null) return;
    void this.#group?.refreshVoters();
    this.#strikeOffStalled();
    // What programs write to terminals goes to followers now and then, not with each byte.
    if (seat.storage.tty.terminals.all().length > 0) {
      this.#isHomeTouched = true;
      this.#flushSoon();
    }
    const { followers } = this.#succession;
    const surplus = followers.length > this.#wanted ? followers.at(-1) : undefined;
    if (surplus === undefined) {
      void this.#recruit();
      return;
    }
    this.#carryOut(this.#succession.lost(surplus));
    void this.#call(surplus.index, 'replica.dismissed', {}).catch(() => undefined);
  }

  async #recruit(): Promise<void> {
    const { followers } = this.#succession;
    const now = performance.now();
    const isFull = followers.length >= this.#wanted || (followers.length > 0 && now < this.#onlyUntil);
    if (isFull || this.#isRecruiting || this.#isDismissing) return;
    // A copy ends with a barrier over all links: all system calls would wait for a node that is stalled.
    if (this.#host.nodes.up().some(({ index }) => this.isSilent(index))) return;
    const taken = new Set([this.#self, ...followers].map(({ index }) => index));
    const to = this.#host.nodes
      .responsive()
      .filter(({ index }) => !this.#host.nodes.isRetiring(index))
      .sort((a, b) => this.#host.heldBytes(a.index) - this.#host.heldBytes(b.index))
      .find(({ index }) => !taken.has(index) && (this.#refusedUntil.get(index) ?? 0) < now)?.index;
    if (to === undefined) return;
    this.#isRecruiting = true;
    try {
      const sentBytes = await this.#host.moves.copyTo(to, {
        isFrozen: () => this.#settleRows(),
        isThere: (batches) => this.#recruited(to, batches),
      });
      this.#trouble = '';
      const usedBytes = this.#host.seat()?.storage.vfs.usage().usedBytes ?? 0;
      this.#copied = { sentBytes, usedBytes };
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      this.#trouble = message;
      const pauseMs = code === 'StateConflict' ? DISTURBED_FOR_MS : REFUSED_FOR_MS;
      this.#refusedUntil.set(to, performance.now() + pauseMs);
    } finally {
      this.#isRecruiting = false;
    }
  }

  /** Those who follow already, and the one that gets it all now, know the same rows. @returns the number of the last batch. */
  #settleRows(): number {
    this.#isHomeTouched = true;
    if (this.recorder.isOn) this.#flush();
    else {
      const { primary, storage } = this.#host.seat()!;
      this.#rows.follow(primary);
      this.#stamp = null;
      this.#lastChange = { batch: 0, count: storage.files.changeCount };
    }
    return this.#succession.sent;
  }

  #recruited(to: number, batches: number): void {
    const life = this.#host.incarnationOf(to);
    if (life === null || this.#succession.sent !== batches)
      throw new DrvsError('StateConflict', "the replica's synchronization was interrupted");
    // It has only the programs that are running now.
    this.#sentPrograms.clear();
    this.#carryOut(this.#succession.recruited({ index: to, life }));
    // Its own slice may have another.
    const { vfs } = this.#host.seat()!.storage;
    vfs.setLimit(vfs.usage().limitBytes);
    // Its copy knows neither which devices are open at their hosts, nor the requests that are under way.
    vfs.reconnectDevices(vfs.deviceContacts());
  }

  // ── followers

  /** A copy of home is whole here; it is kept in step from now on. `epoch`: that under which it would be home. */
  follow(from: number, epoch: number, folder: string, state: PrimaryState, batches: number): void {
    this.unfollow();
    const life = this.#host.incarnationOf(from);
    if (life === null) throw new DrvsError('ContainerUnreachable', 'the primary is unreachable');
    const { vfs, ds, calls, ...tables } = state;
    this.calls.restore(calls ?? []);
    const seat = new Follower(
      folder,
      (portOf) => this.#host.openStorage(folder, portOf, { vfs, ds }),
      tables,
      this.calls,
    );
    this.#following = { home: { index: from, life }, seat, lease: new ReadLease() };
    this.#tookAt = performance.now();
    this.#changedBy = batches;
    this.#succession.follow(epoch - 1, batches);
  }

  /** Another copy comes, or there is another home. */
  unfollow(): void {
    this.#following?.seat.close();
    this.#following = null;
  }

  /**
   * Answers a call of a process here that changes nothing, in the place of home: whatever home has answered anybody is known here.
   * @returns what rides with the answer, which is in the process's message; null: home is to be asked
   */
  read({ endpoint, pid, message }: GuestProcess, server: Endpoint, data: Uint8Array): Uint8Array | null {
    const following = this.#following;
    if (following === null || !mayBeRead(server, message.type)) return null;
    const { home, lease, seat } = following;
    const now = performance.now();
    if (lease.isDue(now, this.#changedBy)) this.#renew(lease, home.index);
    if (!lease.holds(now, this.#changedBy)) return null;
    message.words[0] = endpoint;
    return seat.read(server, pid, message, data);
  }

  #renew(lease: ReadLease, home: number): void {
    void lease.renew(() => this.#call(home, 'replica.lease', {}, undefined, LEASE_MS));
  }

  /** Calls that were answered here. */
  get reads(): { readonly vfs: number; readonly pm: number } {
    return this.#following?.seat.reads ?? NO_READS;
  }

  #take(peer: number, number: number, body: Uint8Array): boolean | Promise<boolean> {
    const following = this.#following;
    if (following?.home.index !== peer || !this.#succession.takes(number)) return false;
    try {
      this.#tookAt = performance.now();
      const entries = decodeEntries(body);
      if (entries.length > 0) this.#changedBy = number;
      following.seat.take(entries);
    } catch (error) {
      console.error('the replica is out of sync with the primary and is being rebuilt:', error);
      this.unfollow();
      return false;
    }
    return following.seat.synced();
  }

  /** Home is not heard here. It is lost when nobody hears it. */
  async #homeLost(home: CharterMember): Promise<void> {
    while (!this.#isClosed && this.#following?.home === home) {
      const heard = await this.#askWitnesses(home);
      if (!heard.includes(true)) {
        if (this.#following?.home !== home || this.#isStopping) return;
        if (this.#host.isSuspended(this.#following.seat.folder)) this.#leaveToColdStart();
        else this.#carryOut(this.#succession.homeLost());
        return;
      }
      await pause(HEARD_AGAIN_MS);
    }
  }

  /**
   * Home has fallen silent here. If it has for all others too, their sessions with it end now and not at their timeouts. A
   * container that is itself cut off gets no such answers, and loses nothing by a short interruption.
   */
  async #homeSilent(home: CharterMember): Promise<void> {
    const isSilent = () => !this.#isClosed && this.#following?.home === home && this.isSilent(home.index);
    while (isSilent()) {
      const witnesses = this.#witnesses();
      const heard = await this.#askWitnesses(home);
      if (witnesses.length > 0 && heard.every((hears) => hears === false) && isSilent()) {
        for (const index of witnesses) this.#call(index, 'replica.unheard', home).catch(() => undefined);
        this.#endSession(home);
        return;
      }
      await pause(HEARD_AGAIN_MS);
    }
  }

  #witnesses(): number[] {
    const up = this.#host.nodes.responsive().map(({ index }) => index);
    return up.filter((index) => index !== this.#self.index);
  }

  /** @returns of each whether it hears home; null: it has not answered */
  #askWitnesses(home: CharterMember): Promise<unknown[]> {
    return Promise.all(
      this.#witnesses().map((index) => this.#call(index, 'replica.hears', home).catch(() => null)),
    );
  }

  #endSession({ index, life }: CharterMember): void {
    if (this.#host.incarnationOf(index) === life) this.#host.control(index)?.close('no node can reach it');
  }

  // ── all

  /** The node answers no probes. Its session, and so its processes, may still outlive that. */
  isSilent(peer: number): boolean {
    return this.#probes?.isSilent(peer) ?? false;
  }

  #fellSilent(peer: number): void {
    this.#strikeOff(peer);
    this.#host.fellSilent(peer);
    const home = this.#following?.home;
    if (home?.index === peer) void this.#homeSilent(home);
  }

  #strikeOff(peer: number): void {
    const follower = this.#succession.followers.find(({ index }) => index === peer);
    if (follower !== undefined) this.#carryOut(this.#succession.lost(follower));
  }

  peerLost(peer: number): void {
    this.#strikeOff(peer);
    const home = this.#following?.home;
    if (home?.index === peer) void this.#homeLost(home);
  }

  /** Home is lost. @returns whether another one is to be expected, so that processes wait for it. */
  awaitsPrimary(): boolean {
    if (this.#settings === null || this.#isClosed) return false;
    this.#giveUp ??= setTimeout(() => {
      this.#giveUp = null;
      this.#host.giveUp();
    }, NEXT_HOME_WITHIN_MS);
    return true;
  }

  /** There is a home. */
  hasPrimary(): void {
    if (this.#giveUp !== null) clearTimeout(this.#giveUp);
    this.#giveUp = null;
  }

  serveMethods(peer: number, rpc: RpcPeer): void {
    const handle = <M extends ReplicaMethod>(
      method: M,
      work: (params: z.output<(typeof ReplicaMethods)[M]>, body: Uint8Array) => unknown,
    ) =>
      rpc.handle(method, (params, { body }) =>
        work(ReplicaMethods[method].parse(params) as z.output<(typeof ReplicaMethods)[M]>, body),
      );
    handle('replica.frame', (_params, body) => {
      this.#group?.receive(body.slice());
      return {};
    });
    handle('replica.charter', ({ command }) => this.#group?.answer(command) ?? { leader: null });
    handle('replica.lease', () => this.#grantLease(peer));
    handle('replica.dismissed', () => {
      if (this.#following?.home.index === peer) this.unfollow();
      return {};
    });
    handle('replica.program', ({ hash }, body) =>
      this.#host.programs.keep(hash, body.slice()).then(() => ({})),
    );
    handle(
      'replica.hears',
      ({ index, life }) => this.#host.incarnationOf(index) === life && !this.isSilent(index),
    );
    handle('replica.unheard', (member) => {
      this.#endSession(member);
      return {};
    });
    handle('replica.voters', () => this.#group?.ownVoters ?? null);
    handle('replica.closing', () => {
      if (this.#following?.home.index === peer) this.#closingHome = this.#following.home;
      return {};
    });
    handle('replica.ping', () => ({}));
  }

  #carryOut(effects: readonly SuccessionEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'ask':
          this.#decide(this.#succession, effect.command).catch((error: unknown) => {
            // The others may have stopped first, and left no majority.
            if (!this.#isClosed) throw error;
          });
          break;
        case 'release':
          this.#release(effect.upTo);
          break;
        case 'become':
          this.#succeed(effect.epoch);
          break;
        case 'leave':
          this.#leave();
          break;
      }
    }
    const isOn = this.#succession.role === 'home' && this.#succession.hasFollowers;
    if (isOn === this.recorder.isOn) return;
    this.recorder.isOn = isOn;
    if (!isOn) this.#release(Number.POSITIVE_INFINITY);
  }

  async #decide(succession: Succession, command: CharterCommand): Promise<void> {
    if (command.kind === 'takeOver' && this.#following !== null) {
      // Should this container die once the group has agreed, it begins as home with what it has.
      const isDurable = this.#following.seat.flush();
      this.#host.moves.setPrepared(command.epoch + 1, this.#following.home.index);
      await isDurable;
    }
    const charter = await this.#group!.ask(command);
    if (command.kind === 'follow') await this.#endLeases(command.followers);
    if (command.kind === 'follow' && charter !== null && isSameMember(charter.home, this.#self))
      await this.#fenceOthers(command.followers);
    // The group has never heard of this replica.
    if (command.kind === 'takeOver' && charter === null) this.#leaveToColdStart();
    if (command.kind === 'takeOver') await pause(Math.max(0, this.#tookAt + LEASE_MS - performance.now()));
    if (succession === this.#succession) this.#carryOut(succession.answered(charter));
  }

  /** Instead of a failover. A cold start compares the copies, and waits for a primary that has an image. */
  #leaveToColdStart(): void {
    this.unfollow();
    this.#succession = new Succession(this.#self);
  }

  #succeed(epoch: number): void {
    const { seat } = this.#following!;
    this.#following = null;
    this.#answers = seat.answers;
    const { storage, tables } = seat.succeed((endpoint) => this.#host.portOf(endpoint));
    this.#rows = new PrimaryRows();
    this.#host.succeed(epoch, storage, tables);
  }

  #leave(): void {
    if (this.#host.seat() !== null)
      this.#host.restart('another container has become the primary of the DRVM: this one restarts');
    this.unfollow();
  }

  #call<M extends ReplicaMethod>(
    to: number,
    method: M,
    params: z.input<(typeof ReplicaMethods)[M]>,
    body?: Uint8Array,
    timeoutMs?: number,
  ): Promise<unknown> {
    return callReplica(this.#host.control(to), method, params, { body, timeoutMs });
  }
}

const NO_READS = { vfs: 0, pm: 0 };

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
