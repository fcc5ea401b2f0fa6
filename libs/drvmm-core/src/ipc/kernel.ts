import { CallTimer } from './call-timer.js';
import { Copies, type CopyDone } from './copies.js';
import { chaseDeadlocks, isDeadlock } from './deadlock.js';
import { Delivery } from './delivery.js';
import { ANY, type Endpoint, HARDWARE, isEndpoint, isServerEndpoint, isSystemEndpoint } from './endpoint.js';
import {
  E2BIG,
  EBADCALL,
  EBADSRCDST,
  EDEADSRCDST,
  EINTR,
  ELOCKED,
  EMIGRATE,
  ENOTREADY,
  ETRAPDENIED,
  OK,
  SUSPENDED,
} from './errors.js';
import { FrameKind, makeFrame, makeMessageFrame, POST } from './frame.js';
import { Grants } from './grants.js';
import { CallKind, LocalProcess, NO_BYTES, Phase } from './local-process.js';
import { Losses } from './losses.js';
import { INTERRUPT_MESSAGE, MAX_RIDING_BYTES, Message, NOTIFY_MESSAGE } from './message.js';
import { Migration } from './migration.js';
import type { Owner } from './owner.js';
import type { IpcCounters, Parts } from './parts.js';
import { type IpcNetwork, Places, UNREACHABLE } from './places.js';
import { PrimaryChange } from './primary-change.js';
import { mayAddress, type Privileges } from './privileges.js';
import { ProcessTable } from './process-table.js';
import { awaitsReply, hasWaiting, NOTHING, Rendezvous, takesNow } from './rendezvous.js';

export interface IpcKernelOptions {
  /** This container's index. */
  readonly index: number;
  /** The container that has the servers and the authoritative directory. Default 0. */
  readonly home?: number;
  readonly network: IpcNetwork;
  /** Milliseconds that never go back, by which the latency of calls is measured. */
  readonly nowMs?: () => number;
}

/**
 * The IPC kernel of one container: MINIX rendezvous between the processes bound here and, by frames, those of all
 * other containers of the DRVM. Sans-I/O and synchronous: calls and `deliver` in, owners' callbacks and frames out.
 *
 *   sendrec ──local server──▶ its onMessage runs inside the call; the reply is there when sendrec returns
 *      │ else
 *      ├─ local process that receives ──▶ done at once
 *      ├─ local, not receiving ──▶ SUSPENDED in its queue
 *      └─ elsewhere ──▶ SUSPENDED, a Send frame; the end comes as Reply or Status
 *
 * The parts, each in its file: ProcessTable (who is here), Rendezvous (how they meet), Copies (grants), Places (where
 * the others are), Delivery (frames of other kernels), Losses (containers come and go), Migration, PrimaryChange.
 *
 * Invariants:
 * - A process has at most one call in progress, so a queue holds at most one entry per source.
 * - A call is named by (caller, sequence). Both move with the caller; a late end of an earlier call matches nothing.
 * - Every call in progress ends: by its partner, by the partner's death, by the loss of the partner's container.
 * - A message is in one place: with its sender until it is taken (it is sent again where the target moved), with
 *   the receiver then. Replies and notifications are not kept by the sender: a container that finds their target
 *   moved returns them whole.
 * - A frame of peer p speaks only for endpoints that live at p, or lived there until their last migration.
 *   A place that this container has not heard of is asked of the primary before the frame is believed.
 */
export class IpcKernel {
  readonly index: number;
  readonly counters: IpcCounters = { localMessages: 0, framesSent: 0, framesDropped: 0 };
  readonly #table = new ProcessTable();
  readonly grants = new Grants(this.#table);
  readonly primaryChange: PrimaryChange;
  readonly #parts: Parts;

  constructor(options: IpcKernelOptions) {
    this.index = options.index;
    const { index, counters } = this;
    const { home: primary = 0, nowMs = () => 0 } = options;
    const parts = { index, primary, awaitsPrimary: false, counters, table: this.#table } as {
      -readonly [part in keyof Parts]: Parts[part];
    };
    parts.callTimer = new CallTimer(nowMs);
    parts.places = new Places(parts, options.network);
    parts.rendezvous = new Rendezvous(parts);
    parts.copies = new Copies(parts);
    parts.delivery = new Delivery(parts);
    parts.losses = new Losses(parts);
    parts.migration = new Migration(parts);
    parts.primaryChange = new PrimaryChange(parts);
    this.primaryChange = parts.primaryChange;
    this.#parts = parts;
  }

  /**
   * Registers a process. On a container other than the primary, the primary must know its place (setLocation there) before the
   * process makes its first call: the primary rejects callers that it does not know.
   * @throws Error ESLOTUSED when the slot is bound.
   */
  bind(
    endpoint: Endpoint,
    kind: 'server' | 'process',
    owner: Owner,
    privileges: Privileges,
    epoch = 1,
  ): void {
    this.#table.enter(new LocalProcess(endpoint, kind === 'server', owner, privileges, epoch));
    this.#parts.places.directory.set(endpoint, this.index, epoch);
  }

  isBound(endpoint: Endpoint): boolean {
    return this.#table.find(endpoint) !== undefined;
  }

  /** Ends a process's part in IPC; partners that wait for it get EDEADSRCDST. */
  unbind(endpoint: Endpoint): void {
    const process = this.#table.find(endpoint);
    if (this.#table.arriving.has(endpoint)) this.#parts.migration.rollback(endpoint);
    if (process === undefined) return;
    this.#parts.rendezvous.abandonCall(process);
    this.#table.leave(process);
    if (this.#parts.places.directory.get(endpoint)?.index === this.index)
      this.#parts.places.directory.forget(endpoint);
    for (const held of process.held) this.#parts.migration.refuseHeld(held.peer, held.frame);
    for (const waiting of process.queue.values()) {
      if (!waiting.isPost)
        this.#parts.rendezvous.settle(endpoint, waiting.source, waiting.sequence, EDEADSRCDST);
    }
    for (const [caller, sequence] of process.owed)
      this.#parts.rendezvous.settle(endpoint, caller, sequence, EDEADSRCDST);
    for (const [watcher, sequence] of process.watchers)
      this.#parts.rendezvous.settle(endpoint, watcher, sequence, EDEADSRCDST);
    for (const copy of [...this.#parts.copies.inFlight.values()]) {
      if (copy.by === process || (copy.granter === endpoint && copy.sentTo === this.index)) {
        this.#parts.copies.end(copy, EDEADSRCDST);
      }
    }
  }

  #mayCall(caller: LocalProcess): number {
    if (caller.isFrozen) return EMIGRATE;
    return caller.phase === Phase.Idle ? OK : EBADCALL;
  }

  /**
   * Sends a request and waits for the reply. OK: the reply is in `message`, its inline payload in lastReplyData.
   * SUSPENDED: it comes by onComplete. To a local server: no copy, no allocation.
   */
  sendrec(from: Endpoint, to: Endpoint, message: Message, data: Uint8Array = NO_BYTES): number {
    const caller = this.#table.find(from);
    if (caller === undefined) return EBADSRCDST;
    let status = this.#mayCall(caller);
    if (status !== OK) return status;
    status = mayAddress(caller.privileges, from, to, message.words[1]!);
    if (status !== OK) return status;
    if (data.length > MAX_RIDING_BYTES) return E2BIG;
    const server = this.#table.find(to);
    caller.callTarget = to;
    caller.callKind = CallKind.Sendrec;
    caller.nextSequence();
    if (server === undefined || !takesNow(server, from))
      return this.#parts.rendezvous.suspendCall(caller, message, data);
    this.#serveWithin(caller, server, message, data);
    if (caller.isDead) return EDEADSRCDST;
    // (Read again: the handler has changed it.)
    if ((caller.phase as Phase) === Phase.Answered) {
      caller.phase = Phase.Idle;
      return caller.syncStatus;
    }
    if (server.isDead) {
      caller.phase = Phase.Idle;
      return EDEADSRCDST;
    }
    caller.phase = Phase.Outstanding;
    caller.needsRouting = false;
    caller.isVerifying = false;
    caller.sentTo = this.index;
    if (caller.trail.length !== 1 || caller.trail[0] !== this.index) caller.trail = [this.index];
    // It may be given back (putBack), and then has to be sent again from wherever the caller is by then.
    caller.callMessage.copyFrom(message);
    caller.callData = data.length > 0 ? new Uint8Array(data) : NO_BYTES;
    server.owed.set(from, caller.sequence);
    return SUSPENDED;
  }

  /** The body of a sendrec whose target takes it now: `message` goes in, and the reply comes out in it. */
  #serveWithin(caller: LocalProcess, server: LocalProcess, message: Message, data: Uint8Array): void {
    const from = caller.endpoint;
    this.counters.localMessages++;
    message.words[0] = from;
    caller.phase = Phase.Serving;
    caller.syncMessage = message;
    if (!server.isServer) {
      this.#parts.rendezvous.complete(server, OK, from, message, data);
      return;
    }
    server.isBusy = true;
    server.owner.onMessage!(server.endpoint, message, data);
    server.isBusy = false;
    // Whatever the server drains now may use its reply buffer again.
    if (hasWaiting(server)) {
      if (caller.lastData.length > 0) caller.lastData = new Uint8Array(caller.lastData);
      this.#parts.rendezvous.drain(server);
    }
  }

  /** The inline payload of the message or reply that the last call of `endpoint` gave; valid until its next call. */
  lastReplyData(endpoint: Endpoint): Uint8Array {
    return this.#table.find(endpoint)?.lastData ?? NO_BYTES;
  }

  /** Sends and waits until it is taken. To one who waits in a sendrec for `from`, it is the reply. */
  send(from: Endpoint, to: Endpoint, message: Message, data: Uint8Array = NO_BYTES): number {
    const caller = this.#table.find(from);
    if (caller === undefined) return EBADSRCDST;
    if (!caller.privileges.maySend) return ETRAPDENIED;
    if (this.#isAwaited(caller, to)) return this.reply(from, to, message, data);
    let status = this.#mayCall(caller);
    if (status !== OK) return status;
    status = mayAddress(caller.privileges, from, to, message.type);
    if (status !== OK) return status;
    if (data.length > MAX_RIDING_BYTES) return E2BIG;
    caller.callTarget = to;
    caller.callKind = CallKind.Send;
    caller.nextSequence();
    const target = this.#table.find(to);
    if (target !== undefined && takesNow(target, from)) {
      this.counters.localMessages++;
      this.#parts.rendezvous.hand(target, from, caller.sequence, false, message, data);
      return OK;
    }
    return this.#parts.rendezvous.suspendCall(caller, message, data);
  }

  /**
   * Sends to a task or server and waits for nothing (after MINIX senda): it is taken as soon as the server runs, in
   * order with whatever else `from` sends there. Nobody is notified when the server's container is lost, besides by
   * peerLost. EAGAIN: too many wait.
   */
  post(from: Endpoint, to: Endpoint, message: Message, data: Uint8Array = NO_BYTES): number {
    const caller = this.#table.find(from);
    if (caller === undefined) return EBADSRCDST;
    if (!caller.privileges.maySend) return ETRAPDENIED;
    const status = mayAddress(caller.privileges, from, to, message.type);
    if (status !== OK) return status;
    if (!isSystemEndpoint(to)) return EBADSRCDST;
    if (data.length > MAX_RIDING_BYTES) return E2BIG;
    const server = this.#table.find(to);
    if (server === undefined) {
      const frame = makeMessageFrame(FrameKind.Send, POST, from, to, 0, caller.epoch, message, data);
      return this.#parts.places.transmit(to, frame) === UNREACHABLE ? EDEADSRCDST : OK;
    }
    if (!server.isServer) return EBADSRCDST;
    this.counters.localMessages++;
    return this.#parts.rendezvous.takePost(server, from, message, data);
  }

  /** `by` waits in a sendrec for `process`. */
  #isAwaited(process: LocalProcess, by: Endpoint): boolean {
    const waiter = this.#table.find(by);
    const isServed =
      waiter !== undefined && waiter.phase === Phase.Serving && waiter.callTarget === process.endpoint;
    return isServed || process.owed.has(by);
  }

  /** Takes the next message or notification of `source` (or ANY). OK: it is in `message`, its data in lastReplyData. */
  receive(from: Endpoint, source: Endpoint, message: Message): number {
    const receiver = this.#table.find(from);
    if (receiver === undefined) return EBADSRCDST;
    if (!receiver.privileges.maySend) return ETRAPDENIED;
    if (receiver.isServer) return EBADCALL;
    const status = this.#mayCall(receiver);
    if (status !== OK) return status;
    if (source !== ANY && (!isEndpoint(source) || source === from)) return EBADSRCDST;
    if (this.#parts.rendezvous.takeWaiting(receiver, source, message)) return OK;
    if (source !== ANY && isDeadlock(this.#table, receiver, source)) return ELOCKED;
    this.#beginReceive(receiver, source);
    if (source === ANY) return SUSPENDED;
    const watched = this.#parts.rendezvous.watch(receiver);
    if (watched !== SUSPENDED) receiver.phase = Phase.Idle;
    return watched;
  }

  #beginReceive(caller: LocalProcess, source: Endpoint): void {
    caller.callKind = CallKind.Receive;
    caller.callTarget = source;
    caller.nextSequence();
    caller.trail = [this.index];
    caller.refutedIndex = -1;
    caller.isVerifying = false;
    caller.needsRouting = false;
    caller.sentTo = this.index;
    caller.phase = Phase.Receiving;
  }

  /** Detects cycles of senders across containers, and ends one call of each with ELOCKED. Call it every second or so. */
  chaseDeadlocks(): void {
    chaseDeadlocks(this.#parts);
  }

  /**
   * Sets a bit at `to` that it receives as a message of type NOTIFY_MESSAGE. Never waits; notifications of one
   * source that are not yet received are one. `from` may be HARDWARE.
   */
  notify(from: Endpoint, to: Endpoint): number {
    const source = this.#table.find(from);
    if (from !== HARDWARE) {
      if (source === undefined) return EBADSRCDST;
      if (!source.privileges.maySend) return ETRAPDENIED;
      const status = mayAddress(source.privileges, from, to, NOTIFY_MESSAGE);
      if (status !== OK) return status;
    }
    const target = this.#table.find(to);
    if (target !== undefined) {
      this.#parts.rendezvous.notifyLocal(target, from, this.index);
      return OK;
    }
    if (source === undefined) return EDEADSRCDST;
    const frame = makeFrame(FrameKind.Notify, 0, from, to, 0, source.epoch, 0, 0, 0);
    return this.#parts.places.transmit(to, frame) === UNREACHABLE ? EDEADSRCDST : OK;
  }

  /**
   * Replies to a sendrec; never waits. ENOTREADY: the caller does not wait for `from`. EDEADSRCDST: it is gone.
   * `message` may be the request itself, overwritten in place.
   */
  reply(from: Endpoint, to: Endpoint, message: Message, data: Uint8Array = NO_BYTES): number {
    const server = this.#table.find(from);
    if (server === undefined) return EBADSRCDST;
    if (data.length > MAX_RIDING_BYTES) return E2BIG;
    const caller = this.#table.find(to);
    if (caller !== undefined && caller.phase === Phase.Serving && caller.callTarget === from) {
      const into = caller.syncMessage;
      if (into !== message) into.copyFrom(message);
      into.words[0] = from;
      caller.lastData = data;
      caller.syncStatus = OK;
      caller.phase = Phase.Answered;
      return OK;
    }
    const sequence = server.owed.get(to);
    if (sequence === undefined) return this.#parts.places.isKnown(to) ? ENOTREADY : EDEADSRCDST;
    server.owed.delete(to);
    if (caller === undefined) {
      const frame = makeMessageFrame(FrameKind.Reply, 0, from, to, sequence, server.epoch, message, data);
      return this.#parts.places.transmit(to, frame) === UNREACHABLE ? EDEADSRCDST : OK;
    }
    if (!awaitsReply(caller, from, sequence)) return ENOTREADY;
    if (caller.isExtracted) {
      this.#parts.rendezvous.hold(
        caller,
        this.index,
        makeMessageFrame(FrameKind.Reply, 0, from, to, sequence, server.epoch, message, data),
      );
    } else {
      this.#parts.rendezvous.complete(caller, OK, from, message, data);
    }
    return OK;
  }

  /** Ends a call that returned SUSPENDED, for a signal (EINTR) or a timeout (ETIMEDOUT). */
  cancel(from: Endpoint, status: number = EINTR): number {
    const caller = this.#table.find(from);
    if (caller === undefined) return EBADSRCDST;
    if (caller.isExtracted) return EMIGRATE;
    if (caller.phase === Phase.Serving) {
      caller.syncStatus = status;
      caller.lastData = NO_BYTES;
      caller.phase = Phase.Answered;
      return OK;
    }
    if (caller.phase !== Phase.Outstanding && caller.phase !== Phase.Receiving) return ENOTREADY;
    this.#parts.rendezvous.abandonCall(caller);
    this.#parts.rendezvous.complete(caller, status, caller.callTarget, NOTHING, NO_BYTES);
    return OK;
  }

  /**
   * A signal has come for `from`. A receive that has nothing yet ends with EINTR. A server that is asked something decides
   * itself, and is notified (INTERRUPT_MESSAGE): what it has done already must not be lost. All else goes on to its end.
   */
  interrupt(from: Endpoint): void {
    const caller = this.#table.find(from);
    if (caller === undefined || caller.isExtracted) return;
    if (caller.phase === Phase.Receiving) this.cancel(from, EINTR);
    else if (caller.phase === Phase.Outstanding && isServerEndpoint(caller.callTarget)) {
      const message = new Message();
      message.type = INTERRUPT_MESSAGE;
      this.post(from, caller.callTarget, message);
    }
  }

  grantCountOf(owner: Endpoint): number {
    return this.#table.find(owner)?.grants.size ?? 0;
  }

  /** Fills `target` from the grant. OK: done. SUSPENDED: done(status) says when; `target` is the kernel's until then. */
  safecopyFrom(
    by: Endpoint,
    granter: Endpoint,
    grant: number,
    offset: number,
    target: Uint8Array,
    done: CopyDone,
  ): number {
    return this.#parts.copies.copy(by, granter, grant, offset, target, false, done);
  }

  /** Writes `source` into the grant. As safecopyFrom. */
  safecopyTo(
    by: Endpoint,
    granter: Endpoint,
    grant: number,
    offset: number,
    source: Uint8Array,
    done: CopyDone,
  ): number {
    return this.#parts.copies.copy(by, granter, grant, offset, source, true, done);
  }

  /**
   * Says where an endpoint lives. On the primary this is authoritative, set before the process is bound on its container (so
   * that its first call is accepted) and by the commit of a migration. Elsewhere a hint that saves a question.
   * @returns false when a place as new or newer is known; it stays.
   */
  setLocation(endpoint: Endpoint, index: number, epoch: number): boolean {
    return this.#parts.places.directory.set(endpoint, index, epoch);
  }

  /** (primary) The endpoint is dead, and location queries report that. */
  forgetLocation(endpoint: Endpoint): void {
    this.#parts.places.directory.forget(endpoint);
  }

  locate(endpoint: Endpoint): number | undefined {
    return this.#parts.places.locate(endpoint);
  }

  /** The epoch of the endpoint's place; undefined when it is not known here. */
  epochOf(endpoint: Endpoint): number | undefined {
    return this.#parts.places.directory.get(endpoint)?.epoch;
  }

  /**
   * Takes a frame that arrived from `peer`. Garbage and lies are dropped and counted, and never throw.
   * @returns whether the bytes of the frame may be used again; else they may still be read
   */
  deliver(peer: number, frame: Uint8Array): boolean {
    return this.#parts.delivery.deliver(peer, frame);
  }

  peerUp(peer: number): void {
    this.#parts.losses.peerUp(peer);
  }

  isUp(peer: number): boolean {
    return this.#parts.places.up.has(peer);
  }

  /** The session with a container is over: whoever waits for an endpoint there gets EDEADSRCDST. */
  peerLost(peer: number): void {
    this.#parts.losses.peerLost(peer);
  }

  /**
   * Stops all IPC of a process where it stands: its calls wait, senders queue, what ends is kept. DVK MIGR_START.
   * EBUSY: inside a call that runs now. EONCOPY: copies of it go on. EMIGRATE: frozen already. EAGAIN: later.
   */
  freeze(endpoint: Endpoint): number {
    return this.#parts.migration.freeze(endpoint);
  }

  /** Packs the IPC state of a frozen process. From then on, until rollback or commitAway, nothing of it changes. */
  extract(endpoint: Endpoint): Uint8Array {
    return this.#parts.migration.extract(endpoint);
  }

  /**
   * Installs an arriving process, frozen until activate.
   * @throws ProcessStateInvalid, or Error ESLOTUSED.
   */
  install(endpoint: Endpoint, owner: Owner, privileges: Privileges, state: Uint8Array): void {
    this.#parts.migration.install(endpoint, owner, privileges, state);
  }

  /** Sets an installed process going: it lives here now, under `epoch`. */
  activate(endpoint: Endpoint, epoch: number): void {
    this.#parts.migration.activate(endpoint, epoch);
  }

  /** Undoes freeze and extract at the source; at the target, discards what was installed. DVK ROLLBACK. */
  rollback(endpoint: Endpoint): void {
    this.#parts.migration.rollback(endpoint);
  }

  /** The process lives at `to` now, under `epoch`: gives up this copy and sends all who wait for it there. */
  commitAway(endpoint: Endpoint, to: number, epoch: number): void {
    this.#parts.migration.commitAway(endpoint, to, epoch);
  }

  /**
   * (the primary) The process goes on at `index`, from a backup. Unlike after a migration, nothing from its former place is believed
   * any more, and its call is taken out of the servers' queues. @returns whether a server has taken that call and still holds it
   */
  fence(endpoint: Endpoint, index: number, epoch: number): boolean {
    this.#parts.places.directory.forget(endpoint);
    this.setLocation(endpoint, index, epoch);
    return this.primaryChange.takeCall(endpoint);
  }

  /** The next call of a recovered process is the one after `sequence`. */
  resumeSequence(endpoint: Endpoint, sequence: number): void {
    const process = this.#table.find(endpoint);
    if (process !== undefined) process.sequence = sequence;
  }

  /** When the primary is lost another one will come: calls to servers wait for it, and do not end with the loss. */
  set awaitsPrimary(isSo: boolean) {
    this.#parts.awaitsPrimary = isSo;
  }

  /** Names, with its caller, the call that `server` has taken and not replied to; 0: there is none. */
  sequenceOf(server: Endpoint, caller: Endpoint): number {
    const waiting = this.#table.find(caller);
    if (waiting?.phase === Phase.Serving && waiting.callTarget === server) return waiting.sequence;
    return this.#table.find(server)?.owed.get(caller) ?? 0;
  }

  /**
   * A server leaves the request that it is being given untouched, and is given it again after resumePostponed; meanwhile it takes
   * others. When servers are paused it is put back. @returns false: it is no request, and cannot wait.
   */
  postpone(server: Endpoint, message: Message, data: Uint8Array): boolean {
    const sequence = this.sequenceOf(server, message.source);
    if (sequence !== 0) this.primaryChange.postpone(server, sequence, message, data);
    return sequence !== 0;
  }

  /** Messages passed here or sent away since the start, and the latency of late (CallTimer). */
  get usage(): { messages: number; latencyUs: number } {
    const { localMessages, framesSent } = this.counters;
    return { messages: localMessages + framesSent, latencyUs: Math.round(this.#parts.callTimer.latencyUs) };
  }

  /** Of a process bound here. `calls`: on whatever containers it has lived, modulo 2^31. */
  usageOf(endpoint: Endpoint): { calls: number; latencyUs: number } {
    const process = this.#table.find(endpoint);
    return { calls: process?.sequence ?? 0, latencyUs: Math.round(process?.latencyUs ?? 0) };
  }

  /** One row per process bound here. */
  list(): { endpoint: Endpoint; phase: string; partner: Endpoint; queued: number; isFrozen: boolean }[] {
    return [...this.#table.processes].map((p) => ({
      endpoint: p.endpoint,
      phase: Phase[p.phase].toLowerCase(),
      partner: p.callTarget,
      queued: p.queue.size,
      isFrozen: p.isFrozen,
    }));
  }
}
