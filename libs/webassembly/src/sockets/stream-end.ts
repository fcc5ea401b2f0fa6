import {
  EACCES,
  EAGAIN,
  ECONNREFUSED,
  ECONNRESET,
  ENETUNREACH,
  ENOTCONN,
  EPIPE,
  ETIMEDOUT,
  MAX_RIDING_BYTES,
  OK,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import { PIPE_BUF_BYTES } from '../abi/file-limits.js';
import { ByteRing } from './byte-ring.js';
import { DEAF, FIN, HELLO, PRESSED, type Segment } from './segment.js';

/** What an end holds in each direction at first; it doubles while that is what holds the stream up. */
const FIRST_ROOM_BYTES = 8 * 1024;
export const MAX_ROOM_BYTES = 2 ** 21;
/** For all ends of a container together, beyond FIRST_ROOM_BYTES for each. */
export const SHARED_ROOM_BYTES = 32 * 2 ** 20;
/** An end grows by no more than this part of what is left: the first busy ones leave room for those that come later. */
const GROWTH_SHARE = 1 / 8;
/** The other end is not known: nobody has accepted yet. */
export const NOWHERE = -1;
/** Why a connection can be over. */
const FAILURES: ReadonlySet<number> = new Set([ECONNRESET, ECONNREFUSED, ENETUNREACH, ETIMEDOUT, EACCES]);

/** What ends may still hold beyond their first room. */
export interface SharedRoom {
  left: number;
}

const PackedEnd = z.object({
  connection: z.number(),
  side: z.int(),
  peer: z.int(),
  moves: z.int(),
  peerMoves: z.int(),
  isNonblocking: z.boolean(),
  isPipe: z.boolean().default(false),
  isEstablished: z.boolean(),
  isClosed: z.boolean(),
  failure: z.int(),
  acked: z.number(),
  written: z.number(),
  limit: z.number(),
  isFinished: z.boolean(),
  peerReads: z.boolean(),
  received: z.number(),
  isDeaf: z.boolean(),
  isPeerFinished: z.boolean(),
  outBytes: z.int(),
});

/**
 * One end of a TCP connection: what was written and is not acknowledged, and what has come and is not read. It is all there is of the
 * connection on this side, so that it can go to another container at any moment: there it greets the other end, which
 * goes on from the last byte that had come. No input and output of its own.
 */
export class StreamEnd {
  /** The container that has the other end. */
  peer = NOWHERE;
  /** Of this end; a greeting with a lower number is an old one. */
  moves = 0;
  isNonblocking = false;
  /** It stands for an end of a pipe. */
  isPipe = false;
  /** The other side has taken the connection, or will: what is written is for it. */
  isEstablished = false;
  /** No process has it any more: it only sees to it that the other end gets everything. */
  isClosed = false;
  /** Why it is over, or OK. */
  failure: number = OK;

  #peerMoves = -1;
  readonly #out = new ByteRing();
  #outRoom = FIRST_ROOM_BYTES;
  #acked = 0;
  #sent = 0;
  #written = 0;
  #limit = 0;
  #isFinished = false;
  #peerReads = true;

  readonly #in = new ByteRing();
  #inRoom = FIRST_ROOM_BYTES;
  #received = 0;
  #isDeaf = false;
  #isPeerFinished = false;
  #acknowledged = 0;
  #sentLimit = 0;
  #mustGreet = false;
  #mustReply = false;

  constructor(
    readonly connection: number,
    readonly side: number,
    private readonly shared: SharedRoom,
  ) {}

  /** It has just been made, for a pipe that holds these bytes. Side 0 reads, side 1 writes. */
  becomePipe(written: Uint8Array): void {
    this.isPipe = true;
    this.shutDown(this.side === 1, this.side === 0);
    if (written.length === 0 || !this.#peerReads) return;
    this.#out.push(written);
    this.#written += written.length;
  }

  // ── for who has it

  get readable(): number {
    return this.#in.length;
  }

  /** Nothing more will come than is there. */
  get isAtEnd(): boolean {
    return this.#isPeerFinished || this.#isDeaf || this.failure !== OK;
  }

  /** Bytes that a write finds room for; a write that fails at once counts as room. */
  get writable(): number {
    if (this.failure !== OK || !this.#peerReads || this.#isFinished) return 1;
    return this.isEstablished ? this.#roomToWrite() : 0;
  }

  get isHungUp(): boolean {
    return this.failure !== OK || !this.#peerReads;
  }

  /** @returns up to `most` bytes from `offset` on, or 0 at the end, EAGAIN, or why there will be none */
  peek(max: number, offset = 0): Uint8Array | number {
    if (offset < this.#in.length) return this.#in.piece(offset, max);
    // The reader of a pipe that has had everything need not care what became of the writer's node.
    if (this.failure !== OK && !(this.isPipe && this.#isPeerFinished)) return this.failure;
    return this.isAtEnd ? 0 : EAGAIN;
  }

  /** These bytes have been read. */
  consume(count: number): void {
    // The other side had to wait for this reader: the more room, the fewer waits.
    if (this.#received >= this.#sentLimit) this.#inRoom = this.#grown(this.#inRoom);
    this.#in.drop(count);
  }

  /** @returns how many bytes were taken, EAGAIN, EPIPE, or another status */
  write(bytes: Uint8Array): number {
    if (this.failure !== OK) return this.isPipe ? EPIPE : this.failure;
    if (!this.isEstablished) return EAGAIN;
    if (this.#isFinished || !this.#peerReads) return EPIPE;
    if (bytes.length === 0) return 0;
    if (this.#roomToWrite() < bytes.length) this.#outRoom = this.#grown(this.#outRoom);
    const room = this.#roomToWrite();
    if (room === 0) return EAGAIN;
    // A small write to a pipe is never cut, so that it is not mixed with another writer's.
    const count = Math.min(bytes.length, this.isPipe ? Math.max(room, PIPE_BUF_BYTES) : room);
    this.#out.push(count === bytes.length ? bytes : bytes.subarray(0, count));
    this.#written += count;
    return count;
  }

  /** @returns OK, or ENOTCONN when the connection is over */
  shutDown(reading: boolean, writing: boolean): number {
    if (this.failure !== OK) return ENOTCONN;
    if (reading && !this.#isDeaf) {
      this.#isDeaf = true;
      this.#in.drop(this.#in.length);
      this.#mustReply = true;
    }
    if (writing) this.#isFinished = true;
    return OK;
  }

  /** Nobody has it open any more. */
  close(): void {
    this.isClosed = true;
    this.shutDown(true, true);
  }

  fail(status: number): void {
    if (this.failure === OK) this.failure = status;
  }

  /** There is nothing left to be done for the other end. */
  get isOver(): boolean {
    if (!this.isClosed) return false;
    if (this.failure !== OK) return true;
    const hasSaidAll = !this.#mustReply && !this.#mustGreet;
    return hasSaidAll && (this.#acked > this.#written || (this.#isPeerFinished && !this.#peerReads));
  }

  /** Whether its invariants hold. Asked at each read and write: it allocates nothing. */
  get isSound(): boolean {
    const { peer, failure } = this;
    return (
      isCount(this.connection) &&
      isCount(this.side) &&
      isCount(this.moves) &&
      isCount(this.#acked) &&
      isCount(this.#written) &&
      isCount(this.#received) &&
      isFlag(this.isNonblocking) &&
      isFlag(this.isPipe) &&
      isFlag(this.isEstablished) &&
      isFlag(this.isClosed) &&
      Number.isInteger(this.shared?.left) &&
      Number.isInteger(peer) &&
      (peer !== NOWHERE || this.#limit === 0) &&
      (failure === OK || FAILURES.has(failure))
    );
  }

  #roomToWrite(): number {
    return Math.max(0, this.#outRoom - this.#out.length);
  }

  #grown(room: number): number {
    if (room >= MAX_ROOM_BYTES || room > this.shared.left * GROWTH_SHARE) return room;
    this.shared.left -= room;
    return room * 2;
  }

  /** Gives back what it has of the room of all. */
  release(): void {
    this.shared.left += this.#outRoom + this.#inRoom - 2 * FIRST_ROOM_BYTES;
    this.#outRoom = FIRST_ROOM_BYTES;
    this.#inRoom = FIRST_ROOM_BYTES;
  }

  // ── for the other end

  /** It has come here, or has just been made, and knows where the other end is. */
  greet(): void {
    this.#mustGreet = true;
  }

  /** Says in `segment` what is to be said next. @returns the bytes that go with it; null: there is nothing to say */
  next(segment: Segment): Uint8Array | null {
    if (this.peer === NOWHERE || this.failure !== OK) return null;
    const consumed = this.#received - this.#in.length;
    const limit = consumed + this.#inRoom;
    const isAckDue =
      limit - this.#sentLimit >= this.#inRoom / 4 || this.#received - this.#acknowledged >= this.#inRoom / 4;
    const ready = Math.min(this.#written, this.#limit) - this.#sent;
    const isEndDue = this.#isFinished && this.#sent + Math.max(0, ready) === this.#written;
    if (ready <= 0 && !isEndDue && !isAckDue && !this.#mustReply && !this.#mustGreet) return null;
    segment.connection = this.connection;
    segment.side = 1 - this.side;
    segment.offset = this.#sent;
    segment.received = this.#received;
    segment.limit = limit;
    segment.moves = this.moves;
    segment.status = OK;
    segment.flags = (this.#mustGreet ? HELLO : 0) | (this.#isDeaf ? DEAF : 0);
    let data: Uint8Array = NO_BYTES;
    if (ready > 0) {
      data = this.#out.piece(this.#sent - this.#acked, Math.min(ready, MAX_RIDING_BYTES));
      this.#sent += data.length;
      if (data.length === ready && this.#roomToWrite() === 0) segment.flags |= PRESSED;
    }
    if (this.#isFinished && this.#sent === this.#written) {
      segment.flags |= FIN;
      this.#sent++;
    }
    this.#acknowledged = this.#received;
    this.#sentLimit = limit;
    this.#mustGreet = false;
    this.#mustReply = false;
    return data;
  }

  /** The other end has said this. @returns whether somebody may have waited for it */
  take(segment: Segment, data: Uint8Array): boolean {
    const { flags, offset, received, limit } = segment;
    const { readable, isAtEnd } = this;
    const wasFull = this.writable === 0;
    if (flags & HELLO && segment.moves > this.#peerMoves) {
      this.#peerMoves = segment.moves;
      this.peer = segment.from;
      this.isEstablished = true;
      this.#sent = received;
      this.#mustReply = true;
    }
    if (received > this.#acked) {
      this.#out.drop(Math.min(received, this.#written) - Math.min(this.#acked, this.#written));
      this.#acked = received;
    }
    this.#sent = Math.max(this.#sent, this.#acked);
    this.#limit = Math.max(this.#limit, limit);
    if (flags & DEAF && this.#peerReads) {
      this.#peerReads = false;
      this.#out.drop(this.#out.length);
      this.#acked = this.#sent = Math.max(this.#written, this.#acked);
    }
    const known = this.#received - offset;
    // With a gap before it, it was on its way to where this end has been: it comes again.
    if (known >= 0 && known < data.length) {
      if (!this.#isDeaf) this.#in.push(known === 0 ? data : data.subarray(known));
      this.#received = offset + data.length;
    }
    // What was written before the sender learned that nobody reads has been discarded.
    if (this.#isDeaf) this.#received = Math.max(this.#received, offset + data.length);
    if (flags & FIN) {
      if (offset + data.length === this.#received && !this.#isPeerFinished) {
        this.#received++;
        this.#isPeerFinished = true;
      }
      this.#mustReply = true;
    }
    if (flags & PRESSED) this.#mustReply = true;
    return this.readable > readable || this.isAtEnd !== isAtEnd || (wasFull && this.writable > 0);
  }

  pack(): Buffer {
    const record: z.infer<typeof PackedEnd> = {
      connection: this.connection,
      side: this.side,
      peer: this.peer,
      moves: this.moves + 1,
      peerMoves: this.#peerMoves,
      isNonblocking: this.isNonblocking,
      isPipe: this.isPipe,
      isEstablished: this.isEstablished,
      isClosed: this.isClosed,
      failure: this.failure,
      acked: this.#acked,
      written: this.#written,
      limit: this.#limit,
      isFinished: this.#isFinished,
      peerReads: this.#peerReads,
      received: this.#received,
      isDeaf: this.#isDeaf,
      isPeerFinished: this.#isPeerFinished,
      outBytes: this.#out.length,
    };
    const text = Buffer.from(JSON.stringify(record));
    const head = Buffer.alloc(4);
    head.writeUInt32LE(text.length);
    return Buffer.concat([head, text, ...piecesOf(this.#out), ...piecesOf(this.#in)]);
  }

  /** @throws Error when this is no end */
  static unpack(bytes: Buffer, shared: SharedRoom): StreamEnd {
    const from = 4 + bytes.readUInt32LE(0);
    const record = PackedEnd.parse(JSON.parse(bytes.toString('utf8', 4, from)));
    const end = new StreamEnd(record.connection, record.side, shared);
    end.peer = record.peer;
    end.moves = record.moves;
    end.isNonblocking = record.isNonblocking;
    end.isPipe = record.isPipe;
    end.isEstablished = record.isEstablished;
    end.isClosed = record.isClosed;
    end.failure = record.failure;
    end.#peerMoves = record.peerMoves;
    end.#acked = end.#sent = record.acked;
    end.#written = record.written;
    end.#limit = record.limit;
    end.#isFinished = record.isFinished;
    end.#peerReads = record.peerReads;
    end.#received = record.received;
    end.#isDeaf = record.isDeaf;
    end.#isPeerFinished = record.isPeerFinished;
    end.#out.push(bytes.subarray(from, from + record.outBytes));
    end.#in.push(bytes.subarray(from + record.outBytes));
    // What it holds already may be more than what a new end may hold: the next reads make room.
    end.#mustGreet = true;
    return end;
  }
}

const isCount = (value: number): boolean => Number.isInteger(value) && value >= 0;
const isFlag = (value: boolean): boolean => typeof value === 'boolean';

function* piecesOf(ring: ByteRing): Generator<Uint8Array> {
  for (let at = 0; at < ring.length;) {
    const piece = ring.piece(at, ring.length);
    at += piece.length;
    yield piece;
  }
}

const NO_BYTES = new Uint8Array(0);
