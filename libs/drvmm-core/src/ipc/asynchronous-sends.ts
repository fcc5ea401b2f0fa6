import { ASYNCM, type Endpoint, isServerEndpoint } from './endpoint.js';
import { E2BIG, EDEADSRCDST, EDOM, EINVAL, EMIGRATE, ENOTBIND, OK } from './errors.js';
import { FIRST_ASYNCHRONOUS, FrameKind, makeFrame, makeMessageFrame } from './frame.js';
import { LOCATING, type LocalProcess, NO_BYTES } from './local-process.js';
import { MAX_RIDING_BYTES, type Message } from './message.js';
import type { Parts } from './parts.js';
import { UNREACHABLE } from './places.js';
import { mayAddress } from './privileges.js';
import { isSendOf, takesNow } from './rendezvous.js';

/** Flags of an entry, with MINIX's values. An entry without flags is empty. */
export const AMF_EMPTY = 0;
/** There is a message to send. */
export const AMF_VALID = 1;
/** (the kernel) It is over; `result` says how. */
export const AMF_DONE = 2;
/** Notify the sender (as ASYNCM) when it is over. */
export const AMF_NOTIFY = 4;
/** Not the reply to a sendrec, also where the destination waits for one. */
export const AMF_NOREPLY = 8;
/** Notify the sender when it failed. */
export const AMF_NOTIFY_ERR = 16;
const KNOWN_FLAGS = AMF_VALID | AMF_DONE | AMF_NOTIFY | AMF_NOREPLY | AMF_NOTIFY_ERR;

/** An entry of a table of senda (MINIX asynmsg_t). The kernel writes `flags` and `result`, and keeps no copy of the rest. */
export interface AsynchronousMessage {
  flags: number;
  destination: Endpoint;
  result: number;
  readonly message: Message;
  readonly data?: Uint8Array;
}

/** Entries of one table. */
export const MAX_ASYNCHRONOUS = 4_096;

/** Replies to a destination that waits in a sendrec for the sender; undefined: it does not. */
type Reply = (from: Endpoint, entry: AsynchronousMessage) => number | undefined;

interface Sending {
  readonly sender: LocalProcess;
  readonly entry: AsynchronousMessage;
  sequence: number;
  sentTo: number;
}

/**
 * Tables of messages that tasks and servers send without waiting (MINIX senda). Of the entries for one destination one is
 * in progress at a time, so they arrive in order, and a slow receiver keeps one message of each sender, as with senders that
 * wait. Each try has a sequence of its own: what a former place says of a former try means nothing.
 */
export class AsynchronousSends {
  readonly #parts: Parts;
  readonly #tables = new Map<LocalProcess, readonly AsynchronousMessage[]>();
  readonly #inFlight = new Map<number, Sending>();
  /** Who is to hear that something is over, once this call has done its work. */
  readonly #notices = new Set<LocalProcess>();
  readonly #reply: Reply;
  #tries = 0;

  constructor(parts: Parts, reply: Reply) {
    this.#parts = parts;
    this.#reply = reply;
  }

  /** The table of `sender` from now on. What is in progress of the former one, and not in this one, is taken back. */
  senda(sender: LocalProcess, table: readonly AsynchronousMessage[]): number {
    if (table.length > MAX_ASYNCHRONOUS) return EDOM;
    for (const { flags } of table) {
      if (flags !== AMF_EMPTY && ((flags & ~KNOWN_FLAGS) !== 0 || (flags & AMF_VALID) === 0)) return EINVAL;
    }
    const entries = new Set(table);
    for (const sending of [...this.#inFlight.values()]) {
      if (sending.sender === sender && !entries.has(sending.entry)) this.#takeBack(sending);
    }
    if (table.length === 0) this.#tables.delete(sender);
    else this.#tables.set(sender, table);
    this.#advance(sender);
    return OK;
  }

  /** The sender is dead, or leaves with all servers: nothing of it is delivered any more. */
  forget(sender: LocalProcess): void {
    if (this.#tables.delete(sender)) this.withdraw(sender);
  }

  /** Takes all of it back that nobody has taken. `resume` sends it again. */
  withdraw(sender: LocalProcess): void {
    for (const sending of [...this.#inFlight.values()])
      if (sending.sender === sender) this.#takeBack(sending);
  }

  resume(sender: LocalProcess): void {
    this.#advance(sender);
  }

  /** Begins the first open entry of each destination that has none in progress. */
  #advance(sender: LocalProcess): void {
    const busy = new Set<Endpoint>();
    const begun = new Set<AsynchronousMessage>();
    for (const { sender: one, entry } of this.#inFlight.values()) {
      if (one !== sender) continue;
      busy.add(entry.destination);
      begun.add(entry);
    }
    for (const entry of this.#tables.get(sender) ?? []) {
      if (!isOpen(entry) || begun.has(entry) || busy.has(entry.destination)) continue;
      this.#begin(sender, entry);
      if (isOpen(entry)) busy.add(entry.destination);
    }
    this.#notify();
  }

  #begin(sender: LocalProcess, entry: AsynchronousMessage): void {
    const { destination, message, data = NO_BYTES } = entry;
    const status = mayAddress(sender.privileges, sender.endpoint, destination, message.type);
    const sending: Sending = { sender, entry, sequence: 0, sentTo: LOCATING };
    if (status !== OK || data.length > MAX_RIDING_BYTES) {
      this.#end(sending, status === OK ? E2BIG : status);
      return;
    }
    const replied = (entry.flags & AMF_NOREPLY) === 0 ? this.#reply(sender.endpoint, entry) : undefined;
    if (replied === undefined) this.#send(sending);
    else this.#end(sending, replied);
  }

  #send(sending: Sending, refutedIndex = -1, refutedEpoch = 0): void {
    const { sender, entry } = sending;
    const { table, rendezvous, places, index } = this.#parts;
    const { destination, message, data = NO_BYTES } = entry;
    this.#tries = (this.#tries + 1) % FIRST_ASYNCHRONOUS;
    const sequence = FIRST_ASYNCHRONOUS + this.#tries;
    sending.sequence = sequence;
    this.#inFlight.set(sequence, sending);
    const target = table.find(destination);
    if (target === undefined) {
      const { endpoint, epoch } = sender;
      const frame = makeMessageFrame(
        FrameKind.Send,
        0,
        endpoint,
        destination,
        sequence,
        epoch,
        message,
        data,
      );
      const place = places.transmit(destination, frame, refutedIndex, refutedEpoch);
      if (place === UNREACHABLE) this.#end(sending, EDEADSRCDST);
      else sending.sentTo = place;
      return;
    }
    sending.sentTo = index;
    if (takesNow(target, sender.endpoint)) {
      this.#parts.counters.localMessages++;
      this.#end(sending, OK);
      rendezvous.hand(target, sender.endpoint, sequence, false, message, data);
    } else {
      rendezvous.keepAsynchronous(target, sender.endpoint, sequence, message, data);
    }
  }

  #end(sending: Sending, status: number): void {
    const { sender, entry } = sending;
    this.#inFlight.delete(sending.sequence);
    entry.result = status;
    entry.flags |= AMF_DONE;
    const wanted = status === OK ? AMF_NOTIFY : AMF_NOTIFY | AMF_NOTIFY_ERR;
    if ((entry.flags & wanted) !== 0) this.#notices.add(sender);
  }

  #notify(): void {
    for (const sender of this.#notices) {
      this.#notices.delete(sender);
      if (!sender.isDead) this.#parts.rendezvous.notifyLocal(sender, ASYNCM, this.#parts.index);
    }
  }

  #takeBack({ sender, entry, sequence, sentTo }: Sending): void {
    this.#inFlight.delete(sequence);
    const { table, places, index } = this.#parts;
    const { destination } = entry;
    const target = table.find(destination);
    if (target !== undefined) {
      target.asynchronous.delete(sender.endpoint);
    } else if (sentTo === index) {
      const arriving = table.arriving.get(destination);
      if (arriving !== undefined)
        arriving.held = arriving.held.filter((h) => !isSendOf(h.frame, sender.endpoint, sequence));
    } else if (sentTo !== LOCATING && places.up.has(sentTo)) {
      const { endpoint, epoch } = sender;
      places.emit(sentTo, makeFrame(FrameKind.Cancel, 0, endpoint, destination, sequence, epoch, 0, 0, 0));
    }
  }

  /** What the container `peer` says of the try `sequence`. */
  settled(
    target: number,
    source: number,
    sequence: number,
    status: number,
    hintIndex: number,
    hintEpoch: number,
    peer: number,
  ): void {
    const sending = this.#inFlight.get(sequence);
    const isOf = sending?.sender.endpoint === source && sending.entry.destination === target;
    if (sending === undefined || !isOf || sending.sentTo !== peer) {
      this.#parts.counters.framesDropped++;
      return;
    }
    if (status !== EMIGRATE && status !== ENOTBIND) {
      this.#end(sending, status > 0 ? EDEADSRCDST : status);
    } else {
      this.#inFlight.delete(sequence);
      const refuted = this.#parts.places.refute(target, hintIndex, hintEpoch, peer);
      if (refuted === null) this.#end(sending, EDEADSRCDST);
      else this.#send(sending, refuted.index, refuted.epoch);
    }
    this.#advance(sending.sender);
  }

  /** The primary has said where the destination is. */
  located(sequence: number, isReachable: boolean): void {
    const sending = this.#inFlight.get(sequence);
    if (sending === undefined) return;
    this.#inFlight.delete(sequence);
    if (isReachable) this.#send(sending);
    else this.#end(sending, EDEADSRCDST);
    this.#advance(sending.sender);
  }

  /** Nobody can say whether the lost container had taken them: they are not sent a second time. */
  peerLost(peer: number): void {
    this.#endAll(peer, (sending) => this.#end(sending, EDEADSRCDST));
  }

  /** The servers have left `former`, which had taken none of these. */
  sendAgain(former: number): void {
    this.#endAll(former, (sending) => {
      if (!isServerEndpoint(sending.entry.destination)) return;
      this.#inFlight.delete(sending.sequence);
      this.#send(sending);
    });
  }

  #endAll(place: number, end: (sending: Sending) => void): void {
    const senders = new Set<LocalProcess>();
    for (const sending of [...this.#inFlight.values()]) {
      if (sending.sentTo !== place) continue;
      end(sending);
      senders.add(sending.sender);
    }
    for (const sender of senders) this.#advance(sender);
  }
}

const isOpen = ({ flags }: AsynchronousMessage): boolean => (flags & (AMF_VALID | AMF_DONE)) === AMF_VALID;
