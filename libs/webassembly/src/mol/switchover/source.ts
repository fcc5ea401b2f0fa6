import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type HomeMoveResult, msg } from '@drvs/contracts';
import type { PrimaryRecord } from '../../storage/durability/primary-record.js';
import { FolderCopy } from '../../storage/transfer/folder-copy.js';
import type { PrimarySeat } from '../primary/seat.js';
import { type Freeze, POLL_MS, RETRY_MS } from './freeze.js';
import type { SwitchoverHost } from './host.js';
import { callSwitchover } from './methods.js';
import { Sender } from './sender.js';

/** Pre-copy ends after so many rounds, or after one that was this small. */
const MAX_ROUNDS = 6;
const SMALL_ROUND_BYTES = 1024 * 1024;
const SYNC_TIMEOUT_MS = 60_000;
/** The target replays the files' journal in this time, and no system call is served. */
const INSTALL_TIMEOUT_MS = 20_000;
const MAX_RESULTS = 100;

/** The exclusive right to freeze the primary: no switchover, copy or restart of the servers happens meanwhile. */
export interface FreezeLock {
  /** Why the frozen state is outdated; null if it is current. */
  readonly disturbed: string | null;
  freeze(signal: AbortSignal): Promise<void>;
  release(): void;
  /** The servers stay paused for good; requests that waited continue. */
  end(): void;
}

interface Departure {
  readonly to: number;
  /** Null: the primary stays, and `to` gets a copy. */
  readonly requestKey: string | null;
  readonly done: Promise<unknown>;
  disturbed: string | null;
}

/** The primary's side. It runs one of these at a time: a switchover, a copy for a replica, a suspension, a restart of the servers. */
export class SwitchoverSource {
  #departure: Departure | null = null;
  #isRestarting = false;
  /** By request key. */
  readonly #results = new Map<string, HomeMoveResult>();

  constructor(
    private readonly host: SwitchoverHost,
    private readonly record: PrimaryRecord,
    private readonly freeze: Freeze,
    private readonly owner: { announce(): void; reconcileLater(): void },
  ) {}

  isGoingTo(index: number): boolean {
    return this.#departure?.to === index;
  }

  /** Whether this container is giving up the primary's role, and not only a copy. */
  get isLeaving(): boolean {
    return (this.#departure?.requestKey ?? null) !== null;
  }

  /** State that was already packed has changed. */
  disturb(reason: string): void {
    if (this.#departure !== null) this.#departure.disturbed ??= reason;
  }

  /** @throws DrvsError when the primary stays where it is */
  async move(to: number, requestKey: string): Promise<HomeMoveResult> {
    // A copy for a replica, or a restart of the servers, ends first.
    while (this.#departure === null ? this.#isRestarting : this.#departure.requestKey === null)
      await (this.#departure?.done ?? sleep(RETRY_MS)).catch(() => undefined);
    const known = this.#results.get(requestKey);
    if (known !== undefined) return known;
    const { index, epoch } = this.record.place;
    if (to === index)
      return { home: index, homeEpoch: epoch, bytes: 0, files: 0, pauseMs: 0, totalMs: 0, rounds: 0 };
    const current = this.#departure;
    if (current !== null) {
      if (current.requestKey === requestKey) return current.done as Promise<HomeMoveResult>;
      throw new DrvsError(
        'OperationUnderWay',
        msg`the primary of the DRVM is already moving to ${this.host.nodes.nameOf(current.to)}`,
        { hint: 'Wait for that move to finish.' },
      );
    }
    if (!this.host.nodes.has(to))
      throw new DrvsError('InvalidInput', msg`the DRVM has no node with index ${to}`, { field: 'to' });
    const { promise, resolve, reject } = Promise.withResolvers<HomeMoveResult>();
    this.#departure = { to, requestKey, done: promise, disturbed: null };
    this.#depart(this.#departure, requestKey).then(resolve, reject);
    try {
      return await promise;
    } finally {
      this.#departure = null;
    }
  }

  keepResult(requestKey: string, result: HomeMoveResult): void {
    this.#results.set(requestKey, result);
    if (this.#results.size > MAX_RESULTS) this.#results.delete(this.#results.keys().next().value!);
  }

  async #depart(departure: Departure, requestKey: string): Promise<HomeMoveResult> {
    const { host, record } = this;
    const { to } = departure;
    const began = performance.now();
    const seat = host.seat();
    const rpc = host.control(to);
    if (seat === null || rpc === undefined) {
      throw new DrvsError('ContainerUnreachable', msg`${host.nodes.nameOf(to)} is not responding`, {
        hint: 'The primary stays where it is. Check `drvs node list`.',
      });
    }
    const epoch = record.place.epoch + 1;
    const sender = new Sender(rpc);
    let copied = { files: 0, rounds: 0, frozenAt: 0 };
    try {
      copied = await this.#copy(departure, seat, sender, epoch);
      if (departure.disturbed !== null) throw new DrvsError('StateConflict', departure.disturbed);
      await host.handOver(to);
      record.learn({ index: to, epoch });
      host.onStep('decided');
    } catch (error) {
      this.#abort(seat, sender);
      throw staying(error, host.nodes.nameOf(host.index));
    }
    // From here on the target is the primary, whatever happens to either.
    const now = performance.now();
    const { files, rounds, frozenAt } = copied;
    const params = { move: sender.move, requestKey, bytes: sender.bytes, files, rounds };
    const activated = sender.activate({ ...params, frozenMs: now - frozenAt, sinceMs: now - began });
    activated.catch(() => undefined);
    host.leave(record.place);
    this.freeze.openGate();
    host.thawed();
    host.onStep('left');
    const result = await activated;
    this.keepResult(requestKey, result);
    this.owner.announce();
    record.dropFormer();
    return result;
  }

  /**
   * Gives container `to` a copy of the primary's state, with a short freeze at the end. `onFrozen` returns the last batch
   * that the copy includes; `onInstalled` runs before the thaw. @returns the bytes sent @throws DrvsError
   */
  async copyTo(to: number, onFrozen: () => number, onInstalled: (batches: number) => void): Promise<number> {
    const { host } = this;
    const seat = host.seat();
    const rpc = host.control(to);
    if (this.#departure !== null || this.#isRestarting || seat === null || rpc === undefined)
      throw new DrvsError(
        'StateConflict',
        msg`${host.nodes.nameOf(to)} cannot receive a copy of the primary now`,
      );
    const { departure, unlock } = this.#lock(to);
    const sender = new Sender(rpc);
    try {
      const { batches } = await this.#copy(departure, seat, sender, this.record.place.epoch + 1, onFrozen);
      if (departure.disturbed !== null) throw new DrvsError('StateConflict', departure.disturbed);
      if (this.#isRestarting) throw new DrvsError('StateConflict', 'its servers were restarted');
      onInstalled(batches!);
      seat.storage.noteChanges(null);
      this.freeze.thaw();
      return sender.bytes;
    } catch (error) {
      this.#abort(seat, sender);
      throw error;
    } finally {
      unlock();
    }
  }

  /** Waits for whatever holds the lock now. @throws DrvsError when the primary has moved */
  async reserve(signal: AbortSignal): Promise<FreezeLock> {
    while (this.#departure !== null || this.#isRestarting) {
      signal.throwIfAborted();
      await sleep(POLL_MS);
    }
    const seat = this.host.seat();
    if (seat === null) throw new DrvsError('StateConflict', 'its primary has moved', { hint: 'Try again.' });
    const { departure, unlock } = this.#lock(this.host.index);
    return {
      get disturbed() {
        return departure.disturbed;
      },
      freeze: (until) => this.freeze.begin(seat, departure, until),
      release: () => {
        this.freeze.thaw();
        unlock();
      },
      end: () => this.freeze.openGate(),
    };
  }

  /** Replaces the servers, as if the primary had moved here; `reopen` creates the new ones. See `Freeze.force`. */
  async restartServers(handBack: () => void, reopen: (isQuiet: boolean) => void): Promise<void> {
    this.disturb('its servers were restarted');
    this.#isRestarting = true;
    while (this.#departure !== null) await this.#departure.done.catch(() => undefined);
    this.#isRestarting = this.host.seat() !== null;
    if (!this.#isRestarting) return;
    try {
      reopen(await this.freeze.force(handBack));
      this.owner.reconcileLater();
    } finally {
      this.#isRestarting = false;
      this.freeze.thaw();
    }
  }

  #lock(to: number): { departure: Departure; unlock(): void } {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#departure = { to, requestKey: null, done: promise, disturbed: null };
    const unlock = () => {
      this.#departure = null;
      resolve();
    };
    return { departure: this.#departure, unlock };
  }

  /** Afterwards the target has everything, and this container is still frozen. */
  async #copy(
    departure: Departure,
    seat: PrimarySeat,
    sender: Sender,
    epoch: number,
    onFrozen?: () => number,
  ) {
    const { host } = this;
    const { to } = departure;
    const { rpc, move } = sender;
    const linked = host.nodes
      .up()
      .map(({ index }) => index)
      .filter((index) => index !== to && index !== host.index);
    const usedBytes = await host.makeRoom(to);
    const { hasFiles } = await callSwitchover(rpc, 'home.receive', { move, epoch, usedBytes, linked });
    await host.scrub();
    const copy = new FolderCopy(this.record.primaryFolder, sender, seat.storage.files.checksums, hasFiles);
    host.onStep('received');
    seat.storage.noteChanges(copy);
    let rounds = 0;
    for (let sent = Number.POSITIVE_INFINITY; rounds < MAX_ROUNDS && sent > SMALL_ROUND_BYTES; rounds++) {
      seat.storage.flush();
      await this.#sendPrograms(seat, sender);
      sent = await copy.round();
      await sender.settled();
      await callSwitchover(rpc, 'home.sync', { move }, { timeoutMs: SYNC_TIMEOUT_MS });
    }
    host.onStep('copied');
    await this.freeze.begin(seat, departure);
    this.freeze.isPacking = true;
    const frozenAt = performance.now();
    host.onStep('frozen');
    const batches = onFrozen?.();
    seat.storage.flush();
    await this.#sendPrograms(seat, sender);
    await copy.round();
    await sender.settled();
    const body = Buffer.from(JSON.stringify(seat.primary.pack()));
    sender.bytes += body.length;
    await callSwitchover(rpc, 'home.install', { move, batches }, { body, timeoutMs: INSTALL_TIMEOUT_MS });
    host.onStep('installed');
    return { files: copy.files, rounds: rounds + 1, frozenAt, batches };
  }

  #abort(seat: PrimarySeat, { rpc, move }: Sender): void {
    seat.storage.noteChanges(null);
    this.freeze.thaw();
    callSwitchover(rpc, 'home.callOff', { move }).catch(() => undefined);
  }

  /** A process that migrates later may need its program again. */
  async #sendPrograms(seat: PrimarySeat, sender: Sender): Promise<void> {
    for (const { programHash: hash } of [...seat.primary.table.alive()]) {
      if (sender.programs.has(hash)) continue;
      const body = await this.host.programs.instrumented(hash, null).catch(() => null);
      if (body !== null) await sender.program(hash, body);
    }
  }
}

function staying(error: unknown, name: string): DrvsError {
  const {
    code,
    details,
    texts: { message, hint },
  } = DrvsError.from(error);
  return new DrvsError(code, msg`the primary stays on ${name}: ${message}`, { hint, details, cause: error });
}
