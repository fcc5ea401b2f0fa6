import { ECONNRESET, type Endpoint, MAX_RIDING_BYTES, Message, OK } from '@drvs/drvmm-core';
import {
  CONNECTION,
  INET_ADOPT,
  INET_FETCH,
  INET_GONE,
  INET_SEGMENT,
  INET_WAKE,
  INET_WATCH,
  keyOf,
  PLACE,
  SIDE,
} from '../abi/inet-protocol.js';
import { HELLO, newSegment, putSegment, RESET, readSegment, type Segment } from './segment.js';
import { NOWHERE, SHARED_ROOM_BYTES, type SharedRoom, StreamEnd } from './stream-end.js';

/** An end that has come for a process stays until the process has had it, but no longer than this. */
const PROMISED_MS = 50;

/** Limits on ends that are greeted before the primary has announced them, and on the segments of each. */
const MAX_EARLY_ENDS = 1_024;
const MAX_EARLY_SEGMENTS = 8;

/** Identifies an end, as the holder of a descriptor knows it. */
export interface EndName {
  readonly connection: number;
  readonly side: number;
  /** Where it was when that was said. */
  readonly place: number;
}

export interface StreamsHost {
  /** This container's index. */
  readonly index: number;
  /** To the streams of another container, in order; lost with the link. */
  post(place: number, message: Message, data?: Uint8Array): void;
  isUp(place: number): boolean;
  /** There is no link yet, or it has more than enough to do: `reached` and `drained` say when that is over. */
  isBehind(place: number): boolean;
  arrived(end: StreamEnd): void;
  /** Wakes a process that waits for an end. */
  wake(endpoint: Endpoint): void;
  /** Does it at the end of this turn of the event loop, or after `ms`. */
  soon(work: () => void, ms?: number): void;
}

/** Does work with the streams from outside of INET's messages: what it throws is INET's failure, not the container's. */
export type Guard = (work: () => void) => void;

/** An owner of an end that is not a process; notified of every change. */
export interface EndUser {
  changed(end: StreamEnd): void;
}

/** Where an end went from here, and its other end: which must be notified if it is lost on the way. */
interface Departure {
  to: number;
  peer: number;
}

/**
 * The ends of TCP connections that are in this container.
 *
 *     a process here ── read, write ──▶ end ◀── segments ──▶ the other end, in its container
 *
 * An end is always where it is used: a process that has come from elsewhere, or was given a descriptor there, fetches it. What still comes
 * to the former place is sent on. No input and output of its own.
 */
export class Streams {
  readonly #host: StreamsHost;
  readonly #ends = new Map<number, StreamEnd>();
  readonly #departed = new Map<number, Departure>();
  /** Who waits for a change of an end, or for the end itself. */
  readonly #waiting = new Map<number, Set<Endpoint>>();
  /** Containers that have processes which wait for a change of an end that is here. */
  readonly #watched = new Map<number, Set<number>>();
  /** Asked for, and not here yet. */
  readonly #fetched = new Set<number>();
  /** It came for a process that has not used it yet, so it stays; then it goes to the container that asks for it. */
  readonly #promised = new Map<number, number>();
  readonly #arriving = new Map<number, Buffer[]>();
  /** For ends that the primary has not announced yet: the accepting side may be faster. */
  readonly #early = new Map<number, Segment[]>();
  readonly #users = new Map<number, EndUser>();
  readonly #unsaid = new Set<StreamEnd>();
  readonly #room: SharedRoom = { left: SHARED_ROOM_BYTES };
  readonly #segment: Segment = newSegment();
  readonly #message = new Message();
  /** Segments between two ends that are both here. */
  readonly #inward: { segment: Segment; data: Uint8Array }[] = [];
  #isDelivering = false;

  constructor(host: StreamsHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#ends.size;
  }

  all(): Iterable<StreamEnd> {
    return this.#ends.values();
  }

  /** Makes an end. @param peer where the other one is, or NOWHERE */
  open(
    connection: number,
    side: number,
    peer: number,
    isNonblocking = false,
    isEstablished = true,
  ): StreamEnd | undefined {
    const key = keyOf(connection, side);
    const known = this.#ends.get(key);
    // Repeated by a new primary.
    if (known !== undefined || this.#departed.has(key)) return known;
    const end = new StreamEnd(connection, side, this.#room);
    end.isNonblocking = isNonblocking;
    end.isEstablished = isEstablished;
    this.#ends.set(key, end);
    if (peer !== NOWHERE) {
      end.peer = peer;
      end.greet();
      this.say(end);
    }
    this.#changed(key, end);
    const early = this.#early.get(key) ?? [];
    this.#early.delete(key);
    for (const segment of early) this.#take(segment, NO_BYTES);
    return end;
  }

  /** No process has it open any more. */
  close(connection: number, side: number): void {
    const key = keyOf(connection, side);
    const end = this.#ends.get(key);
    if (end === undefined) {
      this.#departed.delete(key);
      return;
    }
    // It may be gone before the supervisor's next check, and leave the other end waiting for ever.
    if (!end.isSound) throw new Error(`the end of connection ${connection} is damaged`);
    end.close();
    this.say(end);
  }

  /** The connection is over, and the other end is notified. */
  reset(end: StreamEnd, status: number): void {
    if (end.failure !== OK) return;
    if (end.peer !== NOWHERE) this.#sendReset(end.connection, end.side, end.peer, status);
    end.fail(status);
    this.#settled(end);
  }

  /** Nobody will be at the other end. */
  refuse(connection: number, side: number, status: number): void {
    const key = keyOf(connection, side);
    const end = this.#ends.get(key);
    const departure = this.#departed.get(key);
    if (end !== undefined) this.reset(end, status);
    else if (departure !== undefined) this.#sendReset(connection, 1 - side, departure.to, status);
  }

  /** undefined: it is on another node, or closed. */
  find({ connection, side }: EndName): StreamEnd | undefined {
    return this.#ends.get(keyOf(connection, side));
  }

  /** The end, if it is here; else it is fetched, and `caller` woken when it has come, or cannot be had. */
  use({ connection, side, place }: EndName, caller: Endpoint): StreamEnd | null {
    const key = keyOf(connection, side);
    const end = this.#ends.get(key);
    if (end !== undefined) return end;
    this.#wait(key, caller);
    if (this.#fetched.has(key)) return null;
    const at = this.#departed.get(key)?.to ?? place;
    if (at === this.#host.index || !this.#host.isUp(at)) return null;
    this.#fetched.add(key);
    this.#name(INET_FETCH, connection, side, this.#host.index);
    this.#host.post(at, this.#message);
    return null;
  }

  /** `caller` is woken when something changes at the end. */
  await(end: StreamEnd, caller: Endpoint): void {
    this.#wait(keyOf(end.connection, end.side), caller);
    this.#used(end);
  }

  /** What was done with the end is to have its effect: room was made, something was written, or it was shut down. */
  say(end: StreamEnd): void {
    if (end.peer === this.#host.index) this.#transmit(end);
    else if (!this.#unsaid.has(end)) {
      if (this.#unsaid.size === 0) this.#host.soon(() => this.#transmitAll());
      this.#unsaid.add(end);
    }
    this.#used(end);
  }

  hasUser({ connection, side }: StreamEnd): boolean {
    return this.#users.has(keyOf(connection, side));
  }

  /** From now on the end is this one's, not a process's. */
  setUser(end: StreamEnd, user: EndUser): void {
    this.#users.set(keyOf(end.connection, end.side), user);
  }

  #wait(key: number, caller: Endpoint): void {
    this.#waiting.getOrInsert(key, new Set()).add(caller);
  }

  /** The process that it came for has had it. */
  #used(end: StreamEnd): void {
    if (this.#promised.size === 0) return;
    const key = keyOf(end.connection, end.side);
    const to = this.#promised.get(key);
    if (to === undefined) return;
    this.#promised.delete(key);
    if (to !== NOWHERE) this.#host.soon(() => this.give(end, to));
  }

  #transmitAll(): void {
    const ends = [...this.#unsaid];
    this.#unsaid.clear();
    for (const end of ends) this.#transmit(end);
  }

  #transmit(end: StreamEnd): void {
    if (this.#ends.get(keyOf(end.connection, end.side)) !== end) return;
    const { index } = this.#host;
    while (end.peer === index || !this.#host.isBehind(end.peer)) {
      const segment = end.peer === index ? newSegment() : this.#segment;
      const { peer } = end;
      const data = end.next(segment);
      if (data === null) break;
      segment.from = index;
      if (peer === index) this.#inward.push({ segment, data });
      else this.#sendSegment(peer, segment, data);
    }
    this.#deliver();
    this.#settled(end);
  }

  #deliver(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    for (let next = this.#inward.shift(); next !== undefined; next = this.#inward.shift())
      this.#take(next.segment, next.data);
    this.#isDelivering = false;
  }

  #sendSegment(to: number, segment: Segment, data: Uint8Array): void {
    this.#message.type = INET_SEGMENT;
    putSegment(this.#message, segment);
    this.#host.post(to, this.#message, data);
  }

  #sendReset(connection: number, side: number, to: number, status: number): void {
    const segment = newSegment();
    Object.assign(segment, { connection, side: 1 - side, flags: RESET, from: this.#host.index, status });
    if (to === this.#host.index) {
      this.#inward.push({ segment, data: NO_BYTES });
      this.#deliver();
    } else this.#sendSegment(to, segment, NO_BYTES);
  }

  #take(segment: Segment, data: Uint8Array): void {
    const key = keyOf(segment.connection, segment.side);
    const end = this.#ends.get(key);
    if (end === undefined) {
      const departure = this.#departed.get(key);
      if (departure !== undefined) this.#sendSegment(departure.to, segment, data);
      else this.#keepEarly(key, segment);
      return;
    }
    if (segment.flags & RESET) end.fail(segment.status);
    else if (end.take(segment, data)) this.#changed(key, end);
    if (end.peer === this.#host.index) this.#transmit(end);
    else this.say(end);
  }

  /**
   * Who has just accepted greets an end that is new, too, and has room for no bytes until that replies. Anything else is for one that is
   * over: the other end knows, or is about to learn, that nobody reads.
   */
  #keepEarly(key: number, segment: Segment): void {
    const early = this.#early.get(key);
    if (early !== undefined) {
      if (early.length < MAX_EARLY_SEGMENTS) early.push({ ...segment });
    } else if (segment.flags & HELLO && segment.moves === 0 && this.#early.size < MAX_EARLY_ENDS)
      this.#early.set(key, [{ ...segment }]);
  }

  #changed(key: number, end: StreamEnd): void {
    this.#users.get(key)?.changed(end);
    this.#wake(key);
    const places = this.#watched.get(key);
    if (places === undefined) return;
    this.#watched.delete(key);
    this.#name(INET_WAKE, end.connection, end.side, this.#host.index);
    for (const place of places) this.#host.post(place, this.#message);
  }

  #wake(key: number): void {
    const callers = this.#waiting.get(key);
    if (callers === undefined) return;
    this.#waiting.delete(key);
    for (const caller of callers) this.#host.wake(caller);
  }

  /** Forgets the end when nothing is left to be done for it. */
  #settled(end: StreamEnd): void {
    const key = keyOf(end.connection, end.side);
    if (end.failure !== OK) this.#changed(key, end);
    if (!end.isOver || this.#ends.get(key) !== end) return;
    end.release();
    this.#ends.delete(key);
    this.#forgetKey(key);
  }

  #forgetKey(key: number): void {
    this.#watched.delete(key);
    this.#promised.delete(key);
    this.#users.delete(key);
  }

  #name(type: number, connection: number, side: number, place: number): void {
    const message = this.#message;
    message.clear();
    message.type = type;
    message.doubles[CONNECTION] = connection;
    message.words[SIDE] = side;
    message.words[PLACE] = place;
  }

  /** From the streams of another container. */
  receive(message: Message, data: Uint8Array): void {
    if (message.type === INET_SEGMENT) {
      readSegment(message, this.#segment);
      this.#take(this.#segment, data);
      return;
    }
    const connection = message.doubles[CONNECTION]!;
    const side = message.words[SIDE]!;
    const place = message.words[PLACE]!;
    const key = keyOf(connection, side);
    if (message.type === INET_FETCH) this.#fetch(connection, side, place);
    else if (message.type === INET_ADOPT) this.#adopt(key, data, place === 1);
    else if (message.type === INET_WATCH) this.#watch(key, place);
    else {
      if (message.type === INET_GONE) this.#fetched.delete(key);
      this.#wake(key);
    }
  }

  #fetch(connection: number, side: number, to: number): void {
    const key = keyOf(connection, side);
    const end = this.#ends.get(key);
    const departure = this.#departed.get(key);
    if (end !== undefined) {
      if (!this.#promised.has(key)) this.give(end, to);
      else {
        this.#promised.set(key, to);
        this.#host.soon(() => this.#used(end), PROMISED_MS);
      }
    } else if (departure !== undefined && departure.to !== to) {
      this.#name(INET_FETCH, connection, side, to);
      this.#host.post(departure.to, this.#message);
    } else if (departure === undefined) {
      this.#name(INET_GONE, connection, side, to);
      this.#host.post(to, this.#message);
    }
  }

  give(end: StreamEnd, to: number): void {
    const { connection, side, peer } = end;
    const key = keyOf(connection, side);
    const cannotGo = to === this.#host.index || !this.#host.isUp(to) || this.#users.has(key);
    if (cannotGo || this.#ends.get(key) !== end) return;
    const bytes = end.pack();
    for (let at = 0; at < bytes.length; at += MAX_RIDING_BYTES) {
      const last = at + MAX_RIDING_BYTES >= bytes.length;
      this.#name(INET_ADOPT, connection, side, last ? 1 : 0);
      this.#host.post(to, this.#message, bytes.subarray(at, at + MAX_RIDING_BYTES));
    }
    end.release();
    this.#ends.delete(key);
    this.#departed.set(key, { to, peer });
    // Who waits here still does, for a word from there.
    const watching = this.#watched.get(key) ?? new Set<number>();
    this.#forgetKey(key);
    if (this.#waiting.has(key)) watching.add(this.#host.index);
    for (const place of watching) {
      if (place === to) continue;
      this.#name(INET_WATCH, connection, side, place);
      this.#host.post(to, this.#message);
    }
  }

  #watch(key: number, place: number): void {
    const end = this.#ends.get(key);
    if (end === undefined) return;
    this.#watched.getOrInsert(key, new Set()).add(place);
  }

  #adopt(key: number, piece: Uint8Array, isLast: boolean): void {
    const pieces = this.#arriving.getOrInsert(key, []);
    pieces.push(Buffer.from(piece));
    if (!isLast) return;
    this.#arriving.delete(key);
    const end = StreamEnd.unpack(Buffer.concat(pieces), this.#room);
    this.#ends.set(key, end);
    this.#departed.delete(key);
    this.#fetched.delete(key);
    if (this.#waiting.has(key)) this.#promised.set(key, NOWHERE);
    this.#host.arrived(end);
    // (Not `say`: nobody has used it yet.)
    this.#transmit(end);
    this.#wake(key);
  }

  /**
   * An end comes out of an image.
   * @param peer where the other end is now; null: that is over, or has yet to be accepted
   */
  restore(packed: Buffer, peer: number | null, isReset: boolean): void {
    const end = StreamEnd.unpack(packed, this.#room);
    if (end.peer !== NOWHERE) end.peer = peer ?? this.#host.index;
    if (isReset) end.fail(ECONNRESET);
    this.#ends.set(keyOf(end.connection, end.side), end);
    this.#transmit(end);
  }

  /** All ends of processes go there: this container stops. */
  leave(to: number): void {
    for (const end of [...this.#ends.values()]) this.give(end, to);
  }

  /** The link takes more again. */
  drained(place: number): void {
    for (const end of [...this.#ends.values()]) if (end.peer === place) this.#transmit(end);
  }

  /** There is a link now. */
  reached(place: number): void {
    this.drained(place);
    // Ends that may be there can be asked for.
    for (const key of [...this.#waiting.keys()]) if (!this.#ends.has(key)) this.#wake(key);
  }

  lost(place: number): void {
    for (const end of [...this.#ends.values()]) {
      if (end.peer !== place) continue;
      end.fail(ECONNRESET);
      this.#settled(end);
    }
    for (const [key, { to, peer }] of [...this.#departed]) {
      if (to !== place) continue;
      this.#departed.delete(key);
      if (peer !== place && peer !== NOWHERE) this.#sendReset(Math.floor(key / 2), key % 2, peer, ECONNRESET);
    }
    for (const places of this.#watched.values()) places.delete(place);
    // Who has asked there for an end asks anew.
    for (const key of [...this.#fetched]) {
      this.#fetched.delete(key);
      this.#wake(key);
    }
  }

  /** The container has lost its ends, but is there: those that it has made since must learn that theirs here are given up, too. */
  restarted(place: number): void {
    for (const end of [...this.#ends.values()]) if (end.peer === place) this.reset(end, ECONNRESET);
    this.lost(place);
  }

  /** All processes of the DRVM have ended, and their connections with them. */
  clear(): void {
    for (const [key, end] of [...this.#ends]) {
      end.fail(ECONNRESET);
      end.close();
      this.#changed(key, end);
      end.release();
    }
    this.#ends.clear();
    this.#departed.clear();
    this.#fetched.clear();
    this.#arriving.clear();
    this.#early.clear();
    this.#promised.clear();
    this.#users.clear();
    this.#watched.clear();
  }
}

const NO_BYTES = new Uint8Array(0);
