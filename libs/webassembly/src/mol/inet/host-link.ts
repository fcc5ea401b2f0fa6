import type { Socket } from 'node:net';
import { EAGAIN, ECONNRESET, type GateUser, MAX_RIDING_BYTES, type SendGate } from '@drvs/drvmm-core';
import type { StreamEnd } from '../../sockets/stream-end.js';
import type { EndUser, Guard, Streams } from '../../sockets/streams.js';

/**
 * One end of a connection of the DRVM, and the host outside that is behind it: what comes from one goes to the other, as fast as that takes it
 * and the container's limit allows.
 */
export class HostLink implements EndUser, GateUser {
  readonly #socket: Socket;
  readonly #end: StreamEnd;
  readonly #streams: Streams;
  readonly #gate: SendGate<GateUser>;
  /** What came and the end has no room for yet. */
  #left: Buffer | null = null;
  #hasEnded = false;
  /** The end has been informed. */
  #isFinished = false;
  #isFull = false;
  #isFlushing = false;
  #isOver = false;

  constructor(
    socket: Socket,
    end: StreamEnd,
    streams: Streams,
    gate: SendGate<GateUser>,
    countReceived: (bytes: number) => void,
    private readonly guard: Guard,
  ) {
    this.#socket = socket;
    this.#end = end;
    this.#streams = streams;
    this.#gate = gate;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 60_000);
    streams.setUser(end, this);
    const takeIn = () => this.#takeIn();
    socket.on('data', (chunk: Buffer) => {
      countReceived(chunk.length);
      this.#left = chunk;
      guard(takeIn);
    });
    socket.on('end', () => {
      this.#hasEnded = true;
      guard(takeIn);
    });
    socket.on('drain', () => {
      this.#isFull = false;
      this.flush();
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      gate.leave(this);
      guard(() => this.#closed());
    });
    this.changed();
  }

  /** Something has changed at the end. */
  changed(): void {
    this.#takeIn();
    this.flush();
  }

  #takeIn(): void {
    if (this.#isOver || this.#isFinished) return;
    if (this.#left !== null) {
      const count = this.#end.write(this.#left);
      if (count < 0 && count !== EAGAIN) {
        // Nobody reads what it sends.
        this.#socket.destroy();
        return;
      }
      const taken = Math.max(0, count);
      this.#left = taken === this.#left.length ? null : this.#left.subarray(taken);
      if (taken > 0) this.#streams.say(this.#end);
    }
    if (this.#left !== null) this.#socket.pause();
    else if (this.#hasEnded) {
      this.#isFinished = true;
      this.#end.shutDown(false, true);
      this.#streams.say(this.#end);
    } else this.#socket.resume();
  }

  /** Sends what there is, as far as it may. */
  flush(): void {
    this.guard(() => this.#flush());
  }

  #flush(): void {
    if (this.#isFlushing || this.#isOver) return;
    this.#isFlushing = true;
    while (!this.#isFull) {
      const first = this.#end.peek(MAX_RIDING_BYTES);
      if (typeof first === 'number') {
        if (first === 0) this.#socket.end();
        else if (first !== EAGAIN) this.#socket.resetAndDestroy();
        break;
      }
      const room = this.#gate.room(this);
      if (room === 0) break;
      const piece = Buffer.from(first.subarray(0, room));
      this.#end.consume(piece.length);
      this.#gate.sent(piece.length);
      this.#isFull = !this.#socket.write(piece);
      this.#streams.say(this.#end);
    }
    this.#isFlushing = false;
  }

  #closed(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // In the middle of things, or after both sides had finished.
    if (!this.#hasEnded || this.#left !== null) this.#streams.reset(this.#end, ECONNRESET);
    this.#end.close();
    this.#streams.say(this.#end);
  }
}
