import { randomUUID } from 'node:crypto';
import { DrvsError, type HomeMoveResult, type HomePlace, nodeDiskFull, type RpcPeer } from '@drvs/contracts';
import type { IpcKernel } from '@drvs/drvmm-core';
import type { PrimaryRecord } from '../../storage/durability/primary-record.js';
import type { Storage } from '../../storage/storage.js';
import { ArrivingFolder } from '../../storage/transfer/arrival.js';
import { type CopyTarget, FolderCopy } from '../../storage/transfer/folder-copy.js';
import { hostFiles } from '../../storage/vfs/host-files.js';
import { HOST_MARGIN_BYTES } from '../../storage/vfs/host-store.js';
import type { Programs } from '../../wasm/programs.js';
import type { Nodes } from '../nodes/nodes.js';
import type { Primary } from '../primary/primary.js';
import { type PrimaryState, parseState } from '../primary/primary-state.js';
import type { ProcessJournal } from '../processes/process-journal.js';
import type { Pm } from '../servers/pm/pm.js';
import {
  callSwitchover,
  type SwitchoverMethod,
  SwitchoverMethods,
  type SwitchoverParams,
} from './methods.js';

/** Rounds of copying while everything runs. */
const ROUNDS_MOST = 6;
/** What is left is copied at a standstill when a round has sent no more than this. */
const SMALL_ROUND_BYTES = 1024 * 1024;
/** Parts under way at most. */
const PARTS_UNDER_WAY = 24;
/** All that are under way, over a link that is held to 1 Mbit/s. That the other node is gone its link says sooner. */
const PART_TIMEOUT_MS = 100_000;
const SYNC_TIMEOUT_MS = 60_000;
/** The next home loads the files' journal in it; so long at most no system call is answered. */
const INSTALL_TIMEOUT_MS = 20_000;
const ACTIVATE_TIMEOUT_MS = 5_000;
const ACTIVATE_TRIES = 5;
/** What users have asked for must be over before the freeze; waited for this long, so many times. */
const QUIET_WITHIN_MS = 1_000;
/** Servers that begin anew have this long for answers that they owe. */
const ANSWERED_WITHIN_MS = 100;
const QUIET_TRIES = 30;
const QUIET_PAUSE_MS = 200;
const BARRIER_WITHIN_MS = 3_000;
const POLL_MS = 2;
/** After a move, processes whose end nobody told are looked for: first so long after it, again so much later. */
const RECONCILE_AFTER_MS = 3_000;
/** Answers kept by their request keys. */
const RESULTS_MOST = 100;

/** What makes a container home. */
export interface PrimarySeat {
  readonly primary: Primary;
  readonly pm: Pm;
  readonly storage: Storage;
  readonly journal: ProcessJournal;
}

/** At the present home: received … decided, left; at the next one: prepared, became. */
export type SwitchoverStep =
  | 'received'
  | 'copied'
  | 'frozen'
  | 'installed'
  | 'decided'
  | 'left'
  | 'prepared'
  | 'became';

export interface SwitchoverHost {
  readonly index: number;
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly programs: Programs;
  control(peer: number): RpcPeer | undefined;
  /** Of the session with the peer now; null: there is none. */
  incarnationOf(peer: number): string | null;
  /** What files may occupy, were this container home. */
  diskBytes(): number;
  /** Moves data off the primary until the rest fits on `to`, if it can. @returns what the rest needs of that slice's disk */
  makeRoom(to: number): Promise<number>;
  seat(): PrimarySeat | null;
  /** Opens a home from what is in the folder and from the state, its servers bound. */
  open(folder: string, former: PrimaryState): PrimarySeat;
  /** This container is home from now on; `incarnations` are those of the sessions when the state was packed. */
  take(seat: PrimarySeat, incarnations: ReadonlyMap<number, string | null>): void;
  /** It is home no longer: `place` says who is. */
  leave(place: HomePlace): void;
  /** Another home than before is known now. */
  primaryChanged(place: HomePlace): void;
  /** The same container is home in a new life. */
  primaryRestarted(): void;
  /** The containers agree that home goes to `to`. @throws DrvsError when they do not. */
  hand(to: number): Promise<void>;
  /** A copy of home is whole in the folder, and is to be kept in step from the batch after `batches` on. */
  follow(from: number, epoch: number, folder: string, state: PrimaryState, batches: number): void;
  /** The copy that is here is needed no more. */
  unfollow(): void;
  /** Verifies the files, and repairs what other copies still have. */
  scrub(): Promise<void>;
  /** The freeze is over, whichever way it went. */
  thawed(): void;
  /** Told of each step as it has been taken, before the next one. */
  onStep(step: SwitchoverStep): void;
  /** This process must end and start anew. */
  restart(reason: string): void;
}

/** The sole right to freeze the primary: no switchover, copy or restart of the servers happens meanwhile. */
export interface Standstill {
  /** Why the frozen state is no longer all there is; null: it is. */
  readonly disturbed: string | null;
  /** Requests and system calls wait, and every reply has arrived. @throws DrvsError when it does not come to that */
  freeze(signal: AbortSignal): Promise<void>;
  /** Everything continues. */
  release(): void;
  /** The servers stay paused for good; requests that waited go on. */
  end(): void;
}

interface Arrival {
  readonly move: string;
  readonly epoch: number;
  readonly from: number;
  readonly folder: ArrivingFolder;
  installed: {
    seat: PrimarySeat;
    state: PrimaryState;
    incarnations: ReadonlyMap<number, string | null>;
  } | null;
  /** The session with the former home has ended since: whether it decided is not known here. */
  isUncertain: boolean;
}

interface Departure {
  readonly to: number;
  /** Null: home stays, and `to` gets a copy. */
  readonly requestKey: string | null;
  readonly done: Promise<unknown>;
  /** Why what was packed is no longer all; null: it is. */
  disturbed: string | null;
}

/**
 * Moves the home of a DRVM, and knows where it is.
 *
 *   step          who is home when a container dies then (it starts again with its files)
 *   receive       the present one; the next one's folder is swept
 *   rounds        the same
 *   freeze        the same
 *   install       the same: the next one keeps its folder until it hears what was decided
 *   COMMIT        the next one: the present one has written so in its record, durably, in one step
 *   activate      the next one, by its own record
 *
 * Between install and activate the next home does not know whether it is. It asks nobody and does nothing: it is told by
 * `activate`, or when the two meet again, by `home.known`: an epoch as high as its own means yes, and a lower one, from
 * the former home in a later session, means that this never decided, and never will.
 */
export class Switchover {
  #gate: { readonly opened: Promise<void>; open(): void } | null = null;
  #departure: Departure | null = null;
  #arrival: Arrival | null = null;
  #undecided: { readonly epoch: number; readonly from: number } | null;
  readonly #results = new Map<string, HomeMoveResult>();
  #lastResult: HomeMoveResult | null = null;
  #reconciling: NodeJS.Timeout | null = null;
  #isClosed = false;
  /** The servers are restarting. A copy of their state would not match their successors. */
  #isRenewing = false;
  /** The last round of a copy is under way. */
  isPacking = false;

  constructor(
    private readonly host: SwitchoverHost,
    private readonly record: PrimaryRecord,
  ) {
    this.#undecided = record.sweep();
  }

  get place(): HomePlace {
    return this.record.place;
  }

  /** Calls about the whole DRVM wait for this before they begin. */
  async passGate(): Promise<void> {
    while (this.#gate !== null) await this.#gate.opened;
  }

  get isFrozen(): boolean {
    return this.#gate !== null;
  }

  get isReceiving(): boolean {
    return this.#arrival !== null;
  }

  get #known(): SwitchoverParams<'home.known'> {
    return { ...this.place, isServing: this.host.seat() !== null };
  }

  /** Why the container is not as it should be, if it is not. */
  get trouble(): string | null {
    if (this.#undecided === null && this.#arrival?.isUncertain !== true) return null;
    return 'it is waiting for the former primary to confirm the switchover';
  }

  /** What is here under this epoch counts, should the others agree: a container that begins anew asks them. */
  setPrepared(epoch: number, from: number): void {
    this.record.setPrepared(epoch, from);
  }

  /** This container may have become home in its former life. */
  get isUndecided(): boolean {
    return this.#undecided !== null;
  }

  /** Whether home is moving to this container, so that it must stay. */
  isGoingTo(index: number): boolean {
    return this.#departure?.to === index;
  }

  /** Whether this container is giving up the primary's role, and not only a copy. */
  get isLeaving(): boolean {
    return (this.#departure?.requestKey ?? null) !== null;
  }

  close(): void {
    this.#isClosed = true;
    this.disturb('the container was stopped');
    if (this.#reconciling !== null) clearTimeout(this.#reconciling);
  }

  // ── who is home

  /** Answers a peer, and exchanges with it who is home. */
  serve(peer: number, rpc: RpcPeer): void {
    const handle = <M extends SwitchoverMethod>(
      method: M,
      work: (params: SwitchoverParams<M>, body: Uint8Array) => unknown,
    ) =>
      rpc.handle(method, (params, { body }) =>
        work(SwitchoverMethods[method].params.parse(params) as SwitchoverParams<M>, body),
      );
    handle('home.known', (place) => {
      this.#heard(peer, place);
      return this.#known;
    });
    handle('home.receive', (params) => this.#receive(peer, params));
    handle('home.offer', async ({ move, path, size, offset }, body) => ({
      missing: await this.#arriving(peer, move).folder.offer(path, size, offset, body),
    }));
    handle('home.part', ({ move, path, offset }, body) => {
      this.#arriving(peer, move).folder.part(path, offset, body);
      return {};
    });
    handle('home.cut', ({ move, path, size }) => {
      this.#arriving(peer, move).folder.cut(path, size);
      return {};
    });
    handle('home.removed', ({ move, path }) => {
      this.#arriving(peer, move).folder.removed(path);
      return {};
    });
    handle('home.program', ({ move, hash }, body) => {
      this.#arriving(peer, move);
      return this.host.programs.keep(hash, body.slice()).then(() => ({}));
    });
    handle('home.sync', ({ move }) =>
      this.#arriving(peer, move)
        .folder.sync()
        .then(() => ({})),
    );
    handle('home.install', ({ move, batches }, body) =>
      this.#install(this.#arriving(peer, move), body, batches ?? null),
    );
    handle('home.activate', (params) => this.#activated(peer, params));
    handle('home.callOff', ({ move }) => {
      const arrival = this.#arrival;
      if (arrival?.move !== move || arrival.from !== peer) return {};
      this.#callOff(arrival);
      this.record.dropFormer();
      return {};
    });
    this.#tell(peer, rpc);
  }

  #tell(peer: number, rpc: RpcPeer): void {
    callSwitchover(rpc, 'home.known', this.#known).then(
      (place) => this.#heard(peer, place),
      // The session is over: the next one begins with it again.
      () => undefined,
    );
  }

  #tellAll(): void {
    for (const { index } of this.host.nodes.all()) {
      const rpc = index === this.host.index ? undefined : this.host.control(index);
      if (rpc !== undefined) this.#tell(index, rpc);
    }
  }

  #heard(peer: number, { isServing, ...place }: SwitchoverParams<'home.known'>): void {
    this.#decide(peer, place);
    this.learn(place);
    // Said by home itself: it has taken over, and what it took over is not needed here any more.
    if (
      isServing &&
      place.index === peer &&
      place.epoch === this.place.epoch &&
      place.index !== this.host.index
    )
      this.record.dropFormer();
  }

  /** What it says about a home that is whole here and undecided. */
  #decide(peer: number, place: HomePlace): void {
    const arrival = this.#arrival;
    if (arrival !== null) {
      const isMine = place.index === this.host.index && place.epoch === arrival.epoch;
      if (isMine && arrival.installed !== null) this.#become(arrival);
      else if (place.epoch >= arrival.epoch) this.#callOff(arrival);
      else if (arrival.isUncertain && peer === arrival.from) this.#callOff(arrival);
    }
    const undecided = this.#undecided;
    if (undecided === null) return;
    const isMine = place.index === this.host.index && place.epoch === undecided.epoch;
    if (isMine || (place.epoch < undecided.epoch && peer !== undecided.from)) return;
    this.#undecided = null;
    this.record.drop(undecided.epoch);
  }

  /** Of a spec, or of a peer. */
  learn(place: HomePlace): void {
    const { host, record } = this;
    const former = this.place.index;
    if (!record.learn(place)) return;
    if (place.index === former) {
      if (place.index !== host.index) host.primaryRestarted();
      return;
    }
    host.unfollow();
    // A copy that was kept for this epoch is not the home that has it.
    if (place.index !== host.index) record.drop(place.epoch);
    // With replicas, the cold start that follows decides whether this container's copy is current.
    if (place.index === host.index && record.keepsFormer && this.#arrival === null) return;
    if (host.seat() !== null || place.index === host.index) {
      host.restart(`the DRVM’s primary is now ${host.nodes.nameOf(place.index)}: this container restarts`);
      return;
    }
    host.ipc.setHome(place.index);
    host.primaryChanged(place);
  }

  peerLost(peer: number): void {
    if (this.isFrozen) this.disturb(`${this.host.nodes.nameOf(peer)} was lost in the meantime`);
    const arrival = this.#arrival;
    if (arrival === null || arrival.from !== peer) return;
    if (arrival.installed === null) this.#callOff(arrival);
    else arrival.isUncertain = true;
  }

  /** Something has changed that was packed already. */
  disturb(reason: string): void {
    if (this.#departure !== null) this.#departure.disturbed ??= reason;
  }

  // ── leaving

  /** @throws DrvsError when home stays where it is, with the reason. */
  async move(to: number, requestKey: string): Promise<HomeMoveResult> {
    // A copy for a replica, or a restart of the servers, ends first.
    while (this.#departure === null ? this.#isRenewing : this.#departure.requestKey === null)
      await (this.#departure?.done ?? pause(QUIET_PAUSE_MS)).catch(() => undefined);
    const known = this.#results.get(requestKey);
    if (known !== undefined) return known;
    const { index, epoch } = this.place;
    if (to === index) {
      return { home: index, homeEpoch: epoch, bytes: 0, files: 0, pauseMs: 0, totalMs: 0, rounds: 0 };
    }
    const underWay = this.#departure;
    if (underWay !== null) {
      if (underWay.requestKey === requestKey) return underWay.done as Promise<HomeMoveResult>;
      throw new DrvsError(
        'OperationUnderWay',
        `the primary of the DRVM is already moving to ${this.host.nodes.nameOf(underWay.to)}`,
        { hint: 'Wait for that move to finish.' },
      );
    }
    if (!this.host.nodes.has(to)) {
      throw new DrvsError('InvalidInput', `the DRVM has no node with index ${to}`, { field: 'to' });
    }
    const { promise, resolve, reject } = Promise.withResolvers<HomeMoveResult>();
    const departure: Departure = { to, requestKey, done: promise, disturbed: null };
    this.#departure = departure;
    promise.catch(() => undefined);
    this.#depart(departure).then(resolve, reject);
    try {
      return await promise;
    } finally {
      this.#departure = null;
    }
  }

  async #depart(departure: Departure): Promise<HomeMoveResult> {
    const { host, record } = this;
    const { to, requestKey } = departure;
    const began = performance.now();
    const seat = host.seat();
    const rpc = host.control(to);
    if (seat === null || rpc === undefined) {
      throw new DrvsError('ContainerUnreachable', `${host.nodes.nameOf(to)} is not responding`, {
        hint: 'The primary stays where it is. Check `drvs node list`.',
      });
    }
    const epoch = this.place.epoch + 1;
    const sending = new Sending(rpc, randomUUID());
    const { move } = sending;
    let brought = { files: 0, rounds: 0, frozenAt: 0 };
    try {
      brought = await this.#bring(departure, seat, sending, epoch, null);
      if (departure.disturbed !== null) throw new DrvsError('StateConflict', departure.disturbed);
      await host.hand(to);
      record.learn({ index: to, epoch });
      host.onStep('decided');
    } catch (error) {
      this.#stay(seat, sending);
      throw staying(error, host.nodes.nameOf(host.index));
    }
    // From here on the other one is home, whatever happens to either.
    const now = performance.now();
    const { files, rounds, frozenAt } = brought;
    const params = { move, requestKey: requestKey!, bytes: sending.bytes, files, rounds };
    const activation = { ...params, frozenMs: now - frozenAt, sinceMs: now - began };
    const activated = this.#sendActivate(rpc, activation);
    activated.catch(() => undefined);
    host.leave(this.place);
    this.#openGate();
    host.thawed();
    host.onStep('left');
    const result = await activated;
    this.#keep(requestKey!, result);
    this.#tellAll();
    record.dropFormer();
    return result;
  }

  /**
   * Gives container `to` a copy of all that home has, while programs run, with a short pause at the end: `isFrozen`, then the
   * last of it, then `isThere`, then everything goes on. `isFrozen` says which batch was the last before the copy.
   * @returns bytes that had to be sent. @throws DrvsError when it has not got it.
   */
  async copyTo(
    to: number,
    { isFrozen, isThere }: { isFrozen(): number; isThere(batches: number): void },
  ): Promise<number> {
    const seat = this.host.seat();
    const rpc = this.host.control(to);
    if (this.#departure !== null || this.#isRenewing || seat === null || rpc === undefined) {
      throw new DrvsError(
        'StateConflict',
        `${this.host.nodes.nameOf(to)} cannot receive a copy of the primary now`,
      );
    }
    const { promise, resolve } = Promise.withResolvers<void>();
    const departure: Departure = { to, requestKey: null, done: promise, disturbed: null };
    this.#departure = departure;
    const sending = new Sending(rpc, randomUUID());
    let batches = 0;
    try {
      await this.#bring(departure, seat, sending, this.place.epoch + 1, () => {
        batches = isFrozen();
        return batches;
      });
      if (departure.disturbed !== null) throw new DrvsError('StateConflict', departure.disturbed);
      if (this.#isRenewing) throw new DrvsError('StateConflict', 'its servers were restarted');
      isThere(batches);
      seat.storage.noteChanges(null);
      this.#thaw();
      return sending.bytes;
    } catch (error) {
      this.#stay(seat, sending);
      throw error;
    } finally {
      this.#departure = null;
      resolve();
    }
  }

  /** Waits for a switchover, a copy or a restart of the servers that is under way. @throws DrvsError when the primary has left */
  async reserve(signal: AbortSignal): Promise<Standstill> {
    while (this.#departure !== null || this.#isRenewing) {
      signal.throwIfAborted();
      await pause(POLL_MS);
    }
    const seat = this.host.seat();
    if (seat === null) throw new DrvsError('StateConflict', 'its primary has moved', { hint: 'Try again.' });
    const { promise, resolve } = Promise.withResolvers<void>();
    const departure: Departure = { to: this.host.index, requestKey: null, done: promise, disturbed: null };
    this.#departure = departure;
    return {
      get disturbed() {
        return departure.disturbed;
      },
      freeze: (until) => this.#freeze(seat, departure, until),
      release: () => {
        this.#thaw();
        this.#departure = null;
        resolve();
      },
      end: () => this.#openGate(),
    };
  }

  /** Copies what home has, at last at a standstill: it is whole at the other one then, and everything here still waits. */
  async #bring(
    departure: Departure,
    seat: PrimarySeat,
    sending: Sending,
    epoch: number,
    isFrozen: (() => number) | null,
  ): Promise<{ files: number; rounds: number; frozenAt: number }> {
    const { host, record } = this;
    const { to } = departure;
    const { rpc, move } = sending;
    let rounds = 0;
    const linked = host.nodes
      .up()
      .map(({ index }) => index)
      .filter((index) => index !== to && index !== host.index);
    const usedBytes = await host.makeRoom(to);
    const { hasFiles } = await callSwitchover(rpc, 'home.receive', { move, epoch, usedBytes, linked });
    await host.scrub();
    const copy = new FolderCopy(record.primaryFolder, sending, seat.storage.files.seals, hasFiles);
    host.onStep('received');
    seat.storage.noteChanges(copy);
    for (let sent = Number.POSITIVE_INFINITY; rounds < ROUNDS_MOST && sent > SMALL_ROUND_BYTES; rounds++) {
      seat.storage.flush();
      await this.#sendPrograms(seat, sending);
      sent = await copy.round();
      await sending.settled();
      await callSwitchover(rpc, 'home.sync', { move }, { timeoutMs: SYNC_TIMEOUT_MS });
    }
    host.onStep('copied');
    await this.#freeze(seat, departure);
    this.isPacking = true;
    const frozenAt = performance.now();
    host.onStep('frozen');
    const batches = isFrozen?.();
    seat.storage.flush();
    await this.#sendPrograms(seat, sending);
    await copy.round();
    await sending.settled();
    const body = Buffer.from(JSON.stringify(seat.primary.pack()));
    sending.bytes += body.length;
    await callSwitchover(rpc, 'home.install', { move, batches }, { body, timeoutMs: INSTALL_TIMEOUT_MS });
    host.onStep('installed');
    return { files: copy.files, rounds: rounds + 1, frozenAt };
  }

  /** It came to nothing: everything goes on here. */
  #stay(seat: PrimarySeat, sending: Sending): void {
    seat.storage.noteChanges(null);
    this.#thaw();
    callSwitchover(sending.rpc, 'home.callOff', { move: sending.move }).catch(() => undefined);
  }

  /** A lost answer is asked for again; a lost session is made up for by `home.known` at the next. */
  async #sendActivate(rpc: RpcPeer, params: SwitchoverParams<'home.activate'>): Promise<HomeMoveResult> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await callSwitchover(rpc, 'home.activate', params, { timeoutMs: ACTIVATE_TIMEOUT_MS });
      } catch (error) {
        if (DrvsError.from(error).code === 'Timeout' && attempt < ACTIVATE_TRIES) continue;
        throw new DrvsError(
          'ContainerUnreachable',
          `the primary has moved, but its new container is not responding: ${DrvsError.from(error).message}`,
          { hint: 'It takes over as soon as it is back. Retry with the same key.', cause: error },
        );
      }
    }
  }

  /** Programs of processes that live: a process that migrates later may need its program again. */
  async #sendPrograms(seat: PrimarySeat, sending: Sending): Promise<void> {
    for (const { programHash: hash } of [...seat.primary.table.alive()]) {
      if (sending.programs.has(hash)) continue;
      const body = await this.host.programs.instrumented(hash, null).catch(() => null);
      if (body !== null) await sending.program(hash, body);
    }
  }

  /**
   * Nothing that users have asked for is under way, guests' calls wait, and every answer given has arrived.
   * @throws DrvsError when it does not come to that; then everything goes on.
   */
  async #freeze(seat: PrimarySeat, departure: Departure, signal?: AbortSignal): Promise<void> {
    const { ipc } = this.host;
    for (let attempt = 1; attempt <= QUIET_TRIES && !this.#isClosed; attempt++) {
      signal?.throwIfAborted();
      this.#closeGate();
      departure.disturbed = null;
      if (await within(QUIET_WITHIN_MS, () => seat.primary.isQuiet)) {
        ipc.pauseServers();
        seat.storage.vfs.putBackWaiting();
        seat.storage.ds.putBackWaiting();
        seat.pm.putBackWaiting();
        const isAnswered = await within(BARRIER_WITHIN_MS, () => ipc.owedByServers() === 0);
        // Twice: an answer whose receiver had moved away comes back here and is sent on between the two.
        if (isAnswered && seat.primary.isQuiet && (await this.#barrier()) && (await this.#barrier())) {
          if (departure.disturbed === null) return;
        }
      }
      this.#thaw();
      await pause(QUIET_PAUSE_MS);
    }
    throw new DrvsError(
      'OperationUnderWay',
      departure.disturbed ?? "the DRVM's requests in progress did not finish in time",
      { hint: 'Wait until process starts and migrations have finished, then try again.' },
    );
  }

  /**
   * The servers of this home begin anew, as if it had moved here: `handBack` has them give back those who wait for something, and
   * `reopen` makes the next ones, while nothing that users have asked for is under way; unless that does not end, which `isQuiet` tells.
   */
  async renew(handBack: () => void, reopen: (isQuiet: boolean) => void): Promise<void> {
    this.disturb('its servers were restarted');
    this.#isRenewing = true;
    while (this.#departure !== null) await this.#departure.done.catch(() => undefined);
    const { ipc, seat } = this.host;
    this.#isRenewing = seat() !== null;
    if (!this.#isRenewing) return;
    this.#closeGate();
    try {
      ipc.pauseServers();
      const isQuiet = await within(QUIET_WITHIN_MS, () => seat()!.primary.isQuiet);
      handBack();
      // What they are about to answer (that a file is durable) they may; one that hangs does not.
      await within(ANSWERED_WITHIN_MS, () => ipc.owedByServers() === 0);
      reopen(isQuiet);
      this.#reconcileLater();
    } finally {
      this.#isRenewing = false;
      this.#thaw();
    }
  }

  async #barrier(): Promise<boolean> {
    let isReached = false;
    this.host.ipc.barrier(() => {
      isReached = true;
    });
    return within(BARRIER_WITHIN_MS, () => isReached);
  }

  #thaw(): void {
    if (this.#gate === null) return;
    this.host.ipc.resumeServers();
    this.#openGate();
    this.host.thawed();
  }

  #closeGate(): void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#gate = { opened: promise, open: resolve };
  }

  #openGate(): void {
    this.isPacking = false;
    const gate = this.#gate;
    this.#gate = null;
    gate?.open();
  }

  // ── arriving

  #receive(peer: number, params: SwitchoverParams<'home.receive'>): object {
    const { host } = this;
    const { move, epoch, usedBytes, linked } = params;
    if (peer !== this.place.index || epoch <= this.place.epoch || host.seat() !== null) {
      throw new DrvsError(
        'StateConflict',
        `this container does not know container ${peer} as the DRVM’s primary`,
      );
    }
    if (usedBytes > host.diskBytes()) {
      throw new DrvsError(
        'InsufficientResources',
        `the files of the DRVM take ${usedBytes} bytes; the disk of its slice on ${host.nodes.nameOf(host.index)} has ${host.diskBytes()}`,
        {
          hint: 'Give that slice more disk, or remove files.',
          details: { class: 'diskGiB', used: usedBytes, limit: host.diskBytes() },
        },
      );
    }
    if (hostFiles.free(this.record.folderOf(0)) < HOST_MARGIN_BYTES) throw nodeDiskFull();
    const apart = linked.filter((index) => host.control(index) === undefined);
    if (apart.length > 0) {
      throw new DrvsError(
        'ContainerUnreachable',
        `${host.nodes.nameOf(host.index)} has no link to ${apart.map((index) => host.nodes.nameOf(index)).join(', ')}`,
        { hint: 'The primary must reach all nodes of the DRVM.' },
      );
    }
    if (this.#arrival !== null) this.#callOff(this.#arrival);
    host.unfollow();
    if (this.#undecided !== null) this.record.drop(this.#undecided.epoch);
    this.#undecided = null;
    const folder = new ArrivingFolder(this.record.begin(epoch), this.record.former);
    this.#arrival = { move, epoch, from: peer, folder, installed: null, isUncertain: false };
    return { hasFiles: folder.hasFormer };
  }

  #arriving(peer: number, move: string): Arrival {
    const arrival = this.#arrival;
    if (arrival !== null && arrival.from === peer && arrival.move === move && arrival.installed === null)
      return arrival;
    throw new DrvsError('StateConflict', 'no switchover with this number is in progress here');
  }

  async #install(arrival: Arrival, body: Uint8Array, batches: number | null): Promise<object> {
    const { host } = this;
    const state = parseState(body);
    await arrival.folder.sync();
    if (this.#arrival !== arrival) throw new DrvsError('Cancelled', 'the move was cancelled');
    arrival.folder.close();
    if (batches !== null) {
      this.#arrival = null;
      host.follow(arrival.from, arrival.epoch, arrival.folder.path, state, batches);
      this.record.completed(arrival.epoch);
      return {};
    }
    const incarnations = new Map(host.nodes.all().map(({ index }) => [index, host.incarnationOf(index)]));
    const seat = host.open(arrival.folder.path, state);
    host.ipc.pauseServers();
    arrival.installed = { seat, state, incarnations };
    this.record.completed(arrival.epoch);
    this.record.setPrepared(arrival.epoch, arrival.from);
    host.onStep('prepared');
    return {};
  }

  #activated(peer: number, params: SwitchoverParams<'home.activate'>): HomeMoveResult {
    const began = performance.now();
    const { move, requestKey, bytes, files, rounds, frozenMs, sinceMs } = params;
    const arrival = this.#arrival;
    if (arrival !== null && arrival.move === move && arrival.from === peer && arrival.installed !== null) {
      this.#become(arrival);
      const spentMs = performance.now() - began;
      this.#lastResult = {
        home: this.place.index,
        homeEpoch: this.place.epoch,
        bytes,
        files,
        rounds,
        pauseMs: frozenMs + spentMs,
        totalMs: sinceMs + spentMs,
      };
    }
    const known = this.#lastResult;
    if (known === null || known.homeEpoch !== this.place.epoch || this.host.seat() === null) {
      throw new DrvsError('StateConflict', 'no primary state has been installed here');
    }
    this.#keep(requestKey, known);
    return known;
  }

  #become(arrival: Arrival): void {
    const { seat, state, incarnations } = arrival.installed!;
    this.#arrival = null;
    this.succeed(arrival.epoch, seat, state.places, incarnations);
  }

  /** This container is home from now on: its servers are bound, and wait. */
  succeed(
    epoch: number,
    seat: PrimarySeat,
    places: PrimaryState['places'],
    incarnations: ReadonlyMap<number, string | null>,
  ): void {
    const { host, record } = this;
    this.#undecided = null;
    record.learn({ index: host.index, epoch });
    host.onStep('became');
    host.ipc.becomeHome(places);
    host.take(seat, incarnations);
    host.ipc.resumeServers();
    this.#tellAll();
    this.#reconcileLater();
  }

  #callOff(arrival: Arrival): void {
    this.#arrival = null;
    arrival.folder.close();
    if (arrival.installed !== null) {
      this.host.ipc.dropServers();
      abandonSeat(arrival.installed.seat);
    }
    this.record.drop(arrival.epoch);
  }

  // ── after it

  /**
   * A container that was out of the former home's reach for a while has ended its processes and tells nobody. Whoever
   * is missing twice has ended. And a home that was lost may have started some that nobody knows of.
   */
  #reconcileLater(): void {
    this.#reconciling = setTimeout(() => void this.#reconcile(), RECONCILE_AFTER_MS);
    this.#reconciling.unref();
  }

  async #reconcile(): Promise<void> {
    for (const { index } of this.host.nodes.up()) {
      const seat = this.host.seat();
      if (seat === null || this.#isClosed) return;
      try {
        const missing = new Set(await seat.primary.reconciler.missingOn(index));
        const strangers = new Set(await seat.primary.reconciler.strangersOn(index));
        if (missing.size + strangers.size === 0) continue;
        await pause(RECONCILE_AFTER_MS);
        for (const entry of await seat.primary.reconciler.missingOn(index))
          if (missing.has(entry)) seat.primary.reconciler.endMissing(entry);
        for (const endpoint of await seat.primary.reconciler.strangersOn(index))
          if (strangers.has(endpoint)) await seat.primary.reconciler.endStranger(index, endpoint);
      } catch {
        // Lost meanwhile: its processes are ended for that.
      }
    }
  }

  #keep(requestKey: string, result: HomeMoveResult): void {
    this.#results.set(requestKey, result);
    for (const oldest of this.#results.keys()) {
      if (this.#results.size <= RESULTS_MOST) break;
      this.#results.delete(oldest);
    }
  }
}

/** Lets go of files that do not count here: another container's are the DRVM's. */
export function abandonSeat({ storage, journal }: PrimarySeat): void {
  storage.abandon();
  journal.close();
}

function staying(error: unknown, name: string): DrvsError {
  const { code, message, hint, details } = DrvsError.from(error);
  return new DrvsError(code, `the primary stays on ${name}: ${message}`, { hint, details, cause: error });
}

/** The calls that carry a home to its next container; they keep their order. */
class Sending implements CopyTarget {
  bytes = 0;
  readonly programs = new Set<string>();
  #underWay: Promise<unknown>[] = [];

  constructor(
    readonly rpc: RpcPeer,
    readonly move: string,
  ) {}

  async offer(path: string, size: number, offset: number, digests: Uint8Array): Promise<readonly number[]> {
    const { rpc, move } = this;
    const params = { move, path, size, offset };
    const options = { body: digests, timeoutMs: PART_TIMEOUT_MS };
    return (await callSwitchover(rpc, 'home.offer', params, options)).missing;
  }

  part(path: string, offset: number, bytes: Uint8Array): Promise<void> {
    this.bytes += bytes.length;
    return this.#call('home.part', { move: this.move, path, offset }, bytes);
  }

  cut(path: string, size: number): Promise<void> {
    return this.#call('home.cut', { move: this.move, path, size });
  }

  removed(path: string): Promise<void> {
    return this.#call('home.removed', { move: this.move, path });
  }

  program(hash: string, body: Uint8Array): Promise<void> {
    this.programs.add(hash);
    this.bytes += body.length;
    return this.#call('home.program', { move: this.move, hash }, body);
  }

  /** All has been taken. @throws DrvsError when something was not. */
  async settled(): Promise<void> {
    await Promise.all(this.#underWay);
    this.#underWay = [];
  }

  async #call<M extends SwitchoverMethod>(
    method: M,
    params: SwitchoverParams<M>,
    body?: Uint8Array,
  ): Promise<void> {
    const call = callSwitchover(this.rpc, method, params, { body, timeoutMs: PART_TIMEOUT_MS });
    // Awaited in turn; one that fails before its turn must not count as a failure that nobody looks at.
    call.catch(() => undefined);
    this.#underWay.push(call);
    if (this.#underWay.length > PARTS_UNDER_WAY) await this.#underWay.shift();
  }
}

async function within(ms: number, isSo: () => boolean): Promise<boolean> {
  const until = performance.now() + ms;
  while (!isSo()) {
    if (performance.now() > until) return false;
    await pause(POLL_MS);
  }
  return true;
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
