import { MAX_FRAME_BYTES } from '@drvs/contracts';
import { Lane } from './lane.js';
import {
  LEFT_DRVM,
  LINK_HEADER_BYTES,
  LinkGarbage,
  LinkKind,
  LinkParser,
  SLICE_BYTES,
  SLICE_FIRST,
  SLICE_LAST,
  writeLinkHeader,
} from './link-frame.js';

/** Unacknowledged bytes of lane ipc from which sendIpc returns false, and until which it does. */
const IPC_HIGH_WATER_BYTES = 8 * 1024 * 1024;
const IPC_LOW_WATER_BYTES = 2 * 1024 * 1024;
/** Beyond this the peer is as good as gone: the session is given up rather than memory filled. */
const IPC_LIMIT_BYTES = 128 * 1024 * 1024;
/** Bytes of the control lane that wait to be sliced; a few process images. */
const CONTROL_LIMIT_BYTES = 1024 * 1024 * 1024;
/** A buffer that was given back is kept for the next frame up to this size: a part of a process image, and some more. */
const SPARE_ROOM_BYTES = 1024 * 1024;
/** Slices on their way at a time: enough to fill the link, little enough to be let pass by lane ipc. */
const CONTROL_WINDOW_BYTES = 2 * 1024 * 1024;
/** Frames of one turn from which on those of the next ones that have come already leave with them. */
const LOAD_FRAMES = 8;
/** Frames of a tick are written in pieces of about this size. */
const WRITE_BYTES = 256 * 1024;
/** The connection to a peer that is alive but silent is replaced after this many times `lostAfterMs`. */
const SLOW_REDIAL_FACTOR = 4;

/**
 * Versions of what containers say to each other, so that two releases of one DRVM can live together while it is upgraded:
 * the greater of a release is spoken where both know it.
 */
export const LINK_VERSIONS: readonly [min: number, max: number] = [3, 3];

/** What the session asks of its shell. None of it may call the session back at once, besides sendIpc and sendControl. */
export interface LinkPort {
  /** Writes to the present connection. False: it is full; call session.writable() when it has room. */
  write(bytes: Buffer): boolean;
  /** Ends the present connection; then call session.disconnected(). */
  disconnect(reason: string): void;
  /** What came over the present connection is none of ours: it is about to be ended. */
  garbage(): void;
  /** Something waits to be written: call session.flush() at the end of this turn. */
  wantsFlush(): void;
  /** Bytes of frames that may be written now, infinite without a limit. 0: none; the port calls session.flush() later. */
  room(): number;
  /** `version`: of the protocol, the greatest that both speak. */
  up(incarnation: string, version: number): void;
  /** The peer has a new certificate, and wants a new connection: one that proves it. */
  renew(): void;
  /** `hasLeft`: one of the two was taken out of the DRVM. */
  lost(reason: string, hasLeft: boolean): void;
  /** @returns whether the bytes may be used again */
  ipc(frame: Uint8Array): boolean;
  control(frame: Uint8Array): void;
  drained(): void;
}

export interface LinkSessionOptions {
  readonly index: number;
  readonly peerIndex: number;
  readonly incarnation: string;
  readonly lostAfterMs: number;
  /** The limit instead, while the shell keeps calling `seenAlive`. Default `lostAfterMs`. */
  readonly slowLostAfterMs?: number;
  /** Versions of the protocol that this side understands. Default LINK_VERSIONS. */
  readonly speaks?: readonly [min: number, max: number];
  /** Random, never given twice. */
  newSessionId(): string;
  readonly port: LinkPort;
}

interface Hello {
  index: number;
  incarnation: string;
  session: string;
  /** The other's session that the speaker remembers. */
  yours: string | null;
  /** Last sequences received of the lanes, in that session. */
  received: [ipc: number, control: number];
  /** Versions of the protocol; not said by the first. */
  speaks?: [min: number, max: number];
}

/** What is still to be cut of a frame of the control lane, or of its second half. */
interface Piece {
  bytes: Uint8Array;
  at: number;
  /** Bytes of the frame that begins with it; -1: it is the second half of one. */
  readonly total: number;
  readonly isLast: boolean;
}

enum Connection {
  None,
  /** Hello sent. */
  Greeting,
  /** Hello received and taken, Welcome sent. */
  Adopted,
  Open,
}

/**
 * One session with one peer container, over any number of connections one after another. Sans-I/O: events and time
 * in, effects through LinkPort.
 *
 *   connected ─▶ Hello ⇄ Hello ─▶ Welcome ⇄ Welcome ─▶ frames
 *
 * Both remember (own session, peer's session). If the Hellos agree on both, the session goes on: each writes again
 * what the other has not received. If not (another incarnation, or one side gave the other up), both restart at
 * sequence 1, and a side that was up says lost first.
 *
 * Invariants: between up and lost, every frame sent is delivered once and in order by lane, or the peer says lost;
 * at most IPC_LIMIT_BYTES + CONTROL_LIMIT_BYTES are kept; frames of lane ipc pass those of lane control.
 */
export class LinkSession {
  readonly #options: LinkSessionOptions;
  readonly #port: LinkPort;
  readonly #parser: LinkParser;
  readonly #speaks: readonly [min: number, max: number];
  #connection = Connection.None;
  #session: string;
  #peer: { session: string; incarnation: string } | null = null;
  #isUp = false;
  #ipc = new Lane(LinkKind.Ipc);
  #control = new Lane(LinkKind.Control);
  #version = 1;
  #isCongested = false;
  /** The connection takes no more bulk for now. */
  #isFull = false;
  #toSlice: Piece[] = [];
  #toSliceBytes = 0;
  #assembly: Buffer | null = null;
  #spareRoom: Buffer | null = null;
  /** Made for one frame alone. Small frames lie in Node's pool, among the buffers of the whole process. */
  readonly #ownRooms = new WeakSet<ArrayBufferLike>();
  #assembled = 0;
  #lastHeardMs = 0;
  #seenAliveMs = Number.NEGATIVE_INFINITY;
  #connectedMs = 0;
  #lastWrittenMs = 0;
  #nowMs = 0;
  #mustPong = false;

  constructor(options: LinkSessionOptions) {
    this.#options = options;
    this.#port = options.port;
    this.#session = options.newSessionId();
    this.#speaks = options.speaks ?? LINK_VERSIONS;
    this.#parser = new LinkParser((kind, flags, sequence, ack, body) =>
      this.#take(kind, flags, sequence, ack, body),
    );
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** So many frames wait that more are to be expected at once: gathering them costs nobody time. */
  get isUnderLoad(): boolean {
    return this.#ipc.unwritten >= LOAD_FRAMES;
  }

  get isConnected(): boolean {
    return this.#connection !== Connection.None;
  }

  /** The peer has missed its pings: the shell should find out whether its process still exists. */
  get isOverdue(): boolean {
    return this.#isUp && this.#nowMs - this.#lastHeardMs > this.#options.lostAfterMs / 4;
  }

  /** The peer would be lost by now, had its process not been seen alive. */
  get isStalled(): boolean {
    return this.#isUp && this.#nowMs - this.#lastHeardMs > this.#options.lostAfterMs;
  }

  /** A connection whose other end has proved to be the peer. An earlier one must be gone. */
  connected(nowMs: number): void {
    if (this.#connection !== Connection.None) throw new Error('the session has a connection already');
    this.#nowMs = nowMs;
    this.#parser.reset();
    this.#isFull = false;
    this.#mustPong = false;
    this.#connectedMs = nowMs;
    this.#connection = Connection.Greeting;
    const hello: Hello = {
      index: this.#options.index,
      incarnation: this.#options.incarnation,
      session: this.#session,
      yours: this.#peer?.session ?? null,
      received: [this.#ipc.received, this.#control.received],
      speaks: [...this.#speaks],
    };
    this.#writeAlone(LinkKind.Hello, Buffer.from(JSON.stringify(hello)));
  }

  /** The peer's process exists and is reachable, although it may say nothing. */
  seenAlive(nowMs: number): void {
    this.#seenAliveMs = nowMs;
  }

  disconnected(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#connection = Connection.None;
    this.#parser.reset();
  }

  /** @returns whether the bytes of the piece may be used again */
  receive(chunk: Buffer, nowMs: number): boolean {
    if (this.#connection === Connection.None) return true;
    this.#nowMs = nowMs;
    this.#lastHeardMs = nowMs;
    let isSpent = false;
    try {
      isSpent = this.#parser.push(chunk);
    } catch (error) {
      if (!(error instanceof LinkGarbage)) throw error;
      this.#port.garbage();
      this.#port.disconnect(error.message);
      return isSpent;
    }
    if (this.#ipc.mustReport || this.#control.mustReport || this.#mustPong) this.#port.wantsFlush();
    return isSpent;
  }

  /**
   * Time passes; call it several times within lostAfterMs. `stalledMs`: for so long nobody could have listened
   * (this process was stopped or busy), which is not held against the peer.
   */
  tick(nowMs: number, stalledMs = 0): void {
    this.#nowMs = nowMs;
    this.#lastHeardMs += stalledMs;
    this.#connectedMs += stalledMs;
    this.#seenAliveMs = Math.min(nowMs, this.#seenAliveMs + stalledMs);
    const { lostAfterMs, slowLostAfterMs = lostAfterMs } = this.#options;
    const unseenMs = nowMs - this.#seenAliveMs;
    const silentMs = nowMs - this.#lastHeardMs;
    if (this.#isUp && silentMs > (unseenMs > lostAfterMs ? lostAfterMs : slowLostAfterMs)) {
      this.lose(`not heard of for ${Math.round(silentMs)} ms`);
      return;
    }
    if (this.#connection === Connection.None) return;
    const deafMs = nowMs - Math.max(this.#lastHeardMs, this.#connectedMs);
    // A slow peer keeps its connection for longer: a new handshake would cost it CPU that it does not have.
    if (deafMs > (unseenMs > lostAfterMs / 2 ? lostAfterMs / 2 : lostAfterMs * SLOW_REDIAL_FACTOR)) {
      // A dead connection says nothing; a new one may get through.
      this.#port.disconnect(`silent for ${Math.round(deafMs)} ms`);
      return;
    }
    if (this.#connection !== Connection.Open) return;
    if (this.#ipc.unreportedFrames > 0 || this.#control.unreportedFrames > 0) this.#writeAck();
    else if (nowMs - this.#lastWrittenMs >= lostAfterMs / 8) this.#writeAlone(LinkKind.Ping, EMPTY);
  }

  /** The connection has room again. */
  writable(): void {
    this.#isFull = false;
    if (this.#connection === Connection.Open) this.flush();
  }

  /** False: taken, but the peer is behind (or not up: dropped). */
  sendIpc(frame: Uint8Array): boolean {
    if (!this.#isUp) return false;
    const lane = this.#ipc;
    lane.push(frame, 0);
    if (lane.bytes > IPC_LIMIT_BYTES) {
      this.lose(`${lane.bytes} bytes were not acknowledged`);
      return false;
    }
    if (this.#connection === Connection.Open) this.#port.wantsFlush();
    if (lane.bytes > IPC_HIGH_WATER_BYTES) this.#isCongested = true;
    return !this.#isCongested;
  }

  /** Takes a frame. `lent`: the rest of it, whose bytes are the caller's again when this returns. */
  sendControl(frame: Uint8Array, lent: Uint8Array = EMPTY): void {
    if (!this.#isUp) return;
    const length = frame.length + lent.length;
    this.#toSlice.push({ bytes: frame, at: 0, total: length, isLast: lent.length === 0 });
    this.#toSliceBytes += length;
    if (length > MAX_FRAME_BYTES || this.#toSliceBytes > CONTROL_LIMIT_BYTES) {
      this.lose(`${this.#toSliceBytes} bytes wait in the control lane`);
      return;
    }
    if (lent.length > 0) this.#takeLent(lent);
    if (this.#connection === Connection.Open) this.#port.wantsFlush();
  }

  /** The lane copies what the window has room for; only the rest, if any, is copied to wait. */
  #takeLent(lent: Uint8Array): void {
    const piece: Piece = { bytes: lent, at: 0, total: -1, isLast: true };
    this.#toSlice.push(piece);
    this.#slice();
    // Not `slice`: that of a Buffer does not copy.
    piece.bytes = new Uint8Array(lent.subarray(piece.at));
    piece.at = 0;
  }

  /**
   * Writes what waits as far as the port has room: lane ipc first, then the control lane as far as the connection and the
   * window have room too. What keeps the link alive waits for none of them.
   */
  flush(): void {
    if (this.#connection !== Connection.Open) return;
    this.#writeFrames();
    if (this.#ipc.mustReport || this.#control.mustReport) this.#writeAck();
    if (this.#mustPong) {
      this.#mustPong = false;
      this.#writeAlone(LinkKind.Pong, EMPTY);
    }
  }

  #writeFrames(): void {
    while (this.#ipc.hasUnwritten) {
      const room = this.#port.room();
      if (room === 0) return;
      this.#write(this.#ipc.next(Math.min(WRITE_BYTES, room)));
    }
    while (!this.#isFull && this.#slice()) {
      const room = this.#port.room();
      if (room === 0) return;
      this.#write(this.#control.next(Math.min(WRITE_BYTES, room)));
    }
  }

  /** Cuts the next slices off what waits; true when there is something to write. */
  #slice(): boolean {
    const lane = this.#control;
    while (lane.bytes < CONTROL_WINDOW_BYTES && this.#toSlice.length > 0) {
      const next = this.#toSlice[0]!;
      const { bytes, at, isLast } = next;
      const end = Math.min(at + SLICE_BYTES, bytes.length);
      const total = at === 0 ? next.total : -1;
      const flags = (total >= 0 ? SLICE_FIRST : 0) | (isLast && end === bytes.length ? SLICE_LAST : 0);
      lane.push(bytes.subarray(at, end), flags, total);
      this.#toSliceBytes -= end - at;
      next.at = end;
      if (end === bytes.length) this.#toSlice.shift();
    }
    return lane.hasUnwritten;
  }

  #writeAck(): void {
    const body = Buffer.allocUnsafe(8);
    body.writeUInt32LE(this.#ipc.received, 0);
    body.writeUInt32LE(this.#control.received, 4);
    this.#ipc.reported();
    this.#control.reported();
    this.#writeAlone(LinkKind.Ack, body);
  }

  #writeAlone(kind: LinkKind, body: Buffer): void {
    const bytes = Buffer.allocUnsafe(LINK_HEADER_BYTES + body.length);
    writeLinkHeader(bytes, 0, kind, 0, body.length, 0, 0);
    bytes.set(body, LINK_HEADER_BYTES);
    this.#write(bytes);
  }

  #write(bytes: Buffer): void {
    this.#lastWrittenMs = this.#nowMs;
    if (!this.#port.write(bytes)) this.#isFull = true;
  }

  #take(kind: LinkKind, flags: number, sequence: number, ack: number, body: Uint8Array): boolean {
    if (kind === LinkKind.Ipc && this.#connection === Connection.Open) {
      this.#acknowledge(this.#ipc, ack);
      return !this.#ipc.accept(sequence, body.length) || this.#port.ipc(body);
    }
    this.#takeOther(kind, flags, sequence, ack, body);
    return true;
  }

  #takeOther(kind: LinkKind, flags: number, sequence: number, ack: number, body: Uint8Array): void {
    if (kind === LinkKind.Hello) {
      this.#takeHello(body);
      return;
    }
    if (kind === LinkKind.Goodbye) {
      const reason = Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString('utf8');
      this.lose(`it said goodbye: ${reason}`, reason === LEFT_DRVM);
      return;
    }
    // A session that ended while this very chunk was taken apart.
    if (this.#connection === Connection.None) return;
    if (kind === LinkKind.Welcome) {
      this.#takeWelcome();
      return;
    }
    if (this.#connection !== Connection.Open) throw new LinkGarbage(`${LinkKind[kind]} before the greeting`);
    switch (kind) {
      case LinkKind.Control:
        this.#acknowledge(this.#control, ack);
        if (this.#control.accept(sequence, body.length)) this.#assemble(flags, body);
        return;
      case LinkKind.Ack: {
        if (body.length !== 8) throw new LinkGarbage(`acknowledgement of ${body.length} bytes`);
        const view = new DataView(body.buffer, body.byteOffset, 8);
        this.#acknowledge(this.#ipc, view.getUint32(0, true));
        this.#acknowledge(this.#control, view.getUint32(4, true));
        return;
      }
      case LinkKind.Ping:
        this.#mustPong = true;
        return;
      case LinkKind.Renew:
        this.#port.renew();
        return;
      default:
        return;
    }
  }

  #acknowledge(lane: Lane, sequence: number): void {
    lane.acknowledge(sequence);
    if (lane === this.#control) {
      if (this.#toSlice.length > 0) this.#port.wantsFlush();
    } else if (this.#isCongested && lane.bytes <= IPC_LOW_WATER_BYTES) {
      this.#isCongested = false;
      this.#port.drained();
    }
  }

  #assemble(flags: number, body: Uint8Array): void {
    let part = body;
    if ((flags & SLICE_FIRST) !== 0) {
      if (body.length < 4) throw new LinkGarbage('first slice without a length');
      const length = new DataView(body.buffer, body.byteOffset, 4).getUint32(0, true);
      if (length > MAX_FRAME_BYTES) throw new LinkGarbage(`control frame of ${length} bytes`);
      this.#assembly = this.#roomFor(length);
      this.#assembled = 0;
      part = body.subarray(4);
    }
    const assembly = this.#assembly;
    if (assembly === null || this.#assembled + part.length > assembly.length) {
      throw new LinkGarbage('slices that make no frame');
    }
    assembly.set(part, this.#assembled);
    this.#assembled += part.length;
    if ((flags & SLICE_LAST) === 0) return;
    if (this.#assembled !== assembly.length) throw new LinkGarbage('control frame cut short');
    this.#assembly = null;
    this.#port.control(assembly);
  }

  #roomFor(length: number): Buffer {
    const room = this.#spareRoom;
    // (A small frame would keep it from the next large one.)
    if (room !== null && length <= room.length && length >= room.length / 2) {
      this.#spareRoom = null;
      return room.subarray(0, length);
    }
    if (length < SLICE_BYTES) return Buffer.allocUnsafe(length);
    const made = Buffer.allocUnsafeSlow(length);
    this.#ownRooms.add(made.buffer);
    return made;
  }

  /** A frame of the control lane has been handled: the next one of its size may be put together in the same place. */
  giveBack({ buffer }: Uint8Array): void {
    const { byteLength } = buffer;
    if (!this.#ownRooms.has(buffer) || byteLength > SPARE_ROOM_BYTES) return;
    if (byteLength >= (this.#spareRoom?.length ?? 0)) this.#spareRoom = Buffer.from(buffer as ArrayBuffer);
  }

  #takeHello(body: Uint8Array): void {
    if (this.#connection !== Connection.Greeting) throw new LinkGarbage('a second greeting');
    const hello = parseHello(body);
    if (hello.index !== this.#options.peerIndex) {
      throw new LinkGarbage(`container ${hello.index} speaks where ${this.#options.peerIndex} should`);
    }
    const [min, max] = hello.speaks ?? [1, 1];
    const version = Math.min(max, this.#speaks[1]);
    if (version < Math.max(min, this.#speaks[0])) {
      const reason = `it speaks versions ${min} to ${max} of the protocol, the other ${this.#speaks.join(' to ')}`;
      this.#writeAlone(LinkKind.Goodbye, Buffer.from(reason));
      throw new LinkGarbage(reason);
    }
    const resumes =
      version === this.#version && hello.yours === this.#session && hello.session === this.#peer?.session;
    if (resumes) {
      this.#ipc.resume(hello.received[0]);
      this.#control.resume(hello.received[1]);
    } else {
      const reason =
        this.#peer !== null && this.#peer.incarnation !== hello.incarnation
          ? 'it was started anew'
          : 'it had given up the session';
      this.#end(reason);
      this.#peer = { session: hello.session, incarnation: hello.incarnation };
      this.#version = version;
    }
    this.#connection = Connection.Adopted;
    this.#writeAlone(LinkKind.Welcome, EMPTY);
  }

  #takeWelcome(): void {
    if (this.#connection !== Connection.Adopted) throw new LinkGarbage('welcome before the greeting');
    this.#connection = Connection.Open;
    if (!this.#isUp) {
      this.#isUp = true;
      this.#port.up(this.#peer!.incarnation, this.#version);
    }
    this.#port.wantsFlush();
  }

  /** Gives the session up; the next connection begins a new one. */
  lose(reason: string, hasLeft = false): void {
    this.#session = this.#options.newSessionId();
    const isConnected = this.#connection !== Connection.None;
    this.#connection = Connection.None;
    this.#end(reason, hasLeft);
    if (isConnected) this.#port.disconnect(reason);
  }

  /** Asks the peer to dial again. False: it cannot be asked now. */
  askRenewal(): boolean {
    if (this.#connection !== Connection.Open) return false;
    this.#writeAlone(LinkKind.Renew, EMPTY);
    return true;
  }

  /** As lose, and notifies the peer. */
  goodbye(reason: string): void {
    if (this.#connection === Connection.Open) {
      this.flush();
      this.#writeAlone(LinkKind.Goodbye, Buffer.from(reason).subarray(0, 1_024));
    }
    this.lose(reason, reason === LEFT_DRVM);
  }

  #end(reason: string, hasLeft = false): void {
    const wasUp = this.#isUp;
    this.#isUp = false;
    this.#peer = null;
    this.#ipc = new Lane(LinkKind.Ipc);
    this.#control = new Lane(LinkKind.Control);
    this.#toSlice = [];
    this.#toSliceBytes = 0;
    this.#assembly = null;
    this.#isCongested = false;
    if (wasUp) this.#port.lost(reason, hasLeft);
  }
}

const EMPTY = Buffer.alloc(0);

function parseHello(body: Uint8Array): Hello {
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString('utf8'));
  } catch {
    throw new LinkGarbage('a greeting that is not JSON');
  }
  const hello = parsed as Partial<Hello> | null;
  const isSequence = (value: unknown): value is number =>
    typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 0xffff_ffff;
  const isRange = (value: unknown): boolean =>
    value === undefined || (Array.isArray(value) && value.length === 2 && value.every(isSequence));
  if (
    typeof hello !== 'object' ||
    hello === null ||
    typeof hello.index !== 'number' ||
    typeof hello.incarnation !== 'string' ||
    typeof hello.session !== 'string' ||
    !(hello.yours === null || typeof hello.yours === 'string') ||
    !Array.isArray(hello.received) ||
    hello.received.length !== 2 ||
    !hello.received.every(isSequence) ||
    !isRange(hello.speaks)
  ) {
    throw new LinkGarbage('a greeting that is not one');
  }
  return hello as Hello;
}
