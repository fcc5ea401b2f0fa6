/**
 * Delivers frames exactly once and in order over a series of connections. Each side counts the frames that it has received,
 * and keeps those that it has sent until they are acknowledged. A connection starts with both counts (`hello`, `welcome`).
 * The counts belong to an epoch; an init that is welcomed into another epoch starts again from zero.
 */
import { randomInt } from 'node:crypto';
import { z } from 'zod';
import {
  encodeFrame,
  Frame,
  FrameReader,
  offsetAt,
  PROTOCOL_VERSION,
  ProtocolViolation,
  wordAt,
  words,
} from './frames.js';

/** Flow control keeps a working init far below this. */
const MAX_UNACKNOWLEDGED_BYTES = 16 * 1024 * 1024;
const MAX_UNACKNOWLEDGED_FRAMES = 100_000;

export const LinkState = z.object({
  epoch: z.int(),
  received: z.int(),
  acknowledged: z.int(),
  /** Base64. */
  unacknowledged: z.array(z.string()),
});
type LinkState = z.infer<typeof LinkState>;

interface Connection {
  readonly send: (bytes: Uint8Array) => void;
  readonly reader: FrameReader;
  isWelcomed: boolean;
}

export class Link {
  readonly #epoch: number;
  /** Both counts wrap at 2^32. */
  #received: number;
  #acknowledged: number;
  readonly #unacknowledged: Buffer[];
  #unacknowledgedBytes: number;
  #connection: Connection | null = null;
  /** Frames that the init must keep for now, oldest first, each with the count of those before it. */
  readonly #held: { mark: number; count: number }[] = [];
  /** The count that the init was last sent. */
  #reported = 0;
  /** Called before the first frame of an init that enters this epoch. Those of 0.2.0 give no offset. */
  onNewInit: (outputOffset: number | undefined) => void = () => {};

  constructor(
    private readonly deliver: (type: number, argument: number, body: Buffer) => void,
    state?: LinkState,
  ) {
    this.#epoch = state?.epoch ?? randomInt(1, 2 ** 32);
    this.#received = state?.received ?? 0;
    this.#acknowledged = state?.acknowledged ?? 0;
    this.#unacknowledged = state?.unacknowledged.map((frame) => Buffer.from(frame, 'base64')) ?? [];
    this.#unacknowledgedBytes = byteCount(this.#unacknowledged);
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** The frame that is being delivered, and all later ones, are not acknowledged before `release(mark)`. */
  hold(mark: number): void {
    this.#held.push({ mark, count: (this.#received - 1) >>> 0 });
  }

  /** Also releases the lower marks. */
  release(mark: number): void {
    this.#held.splice(0, this.#held.findLastIndex((frame) => frame.mark <= mark) + 1);
    this.#report();
  }

  save(): LinkState {
    return {
      epoch: this.#epoch,
      received: this.#received,
      acknowledged: this.#acknowledged,
      unacknowledged: this.#unacknowledged.map((frame) => frame.toString('base64')),
    };
  }

  connect(send: Connection['send']): void {
    this.#connection = { send, reader: new FrameReader(), isWelcomed: false };
  }

  disconnect(): void {
    this.#connection = null;
  }

  requestDetach(): void {
    this.#connection?.send(encodeFrame(Frame.detach, 0));
  }

  send(type: number, argument: number, body?: Uint8Array): void {
    const frame = encodeFrame(type, argument, body);
    this.#unacknowledged.push(frame);
    this.#unacknowledgedBytes += frame.length;
    if (this.#connection?.isWelcomed) this.#connection.send(frame);
  }

  /** @throws ProtocolViolation */
  receive(bytes: Uint8Array): void {
    const connection = this.#connection;
    if (connection === null) return;
    for (const [type, argument, body] of connection.reader.read(bytes)) {
      if (!connection.isWelcomed) this.#welcome(connection, type, argument, body);
      else if (type === Frame.ack) this.#acknowledge(argument);
      else {
        this.#received = (this.#received + 1) >>> 0;
        this.deliver(type, argument, body);
      }
      if (this.#connection !== connection) return;
    }
    if (
      this.#unacknowledgedBytes > MAX_UNACKNOWLEDGED_BYTES ||
      this.#unacknowledged.length > MAX_UNACKNOWLEDGED_FRAMES
    ) {
      throw new ProtocolViolation('it does not acknowledge frames');
    }
    this.#report();
  }

  #report(): void {
    const count = this.#held[0]?.count ?? this.#received;
    if (count === this.#reported || !this.#connection?.isWelcomed) return;
    this.#reported = count;
    this.#connection.send(encodeFrame(Frame.ack, count));
  }

  #welcome(connection: Connection, type: number, version: number, body: Buffer): void {
    if (type !== Frame.hello) throw new ProtocolViolation('the first frame is not a hello');
    if (version !== PROTOCOL_VERSION) throw new ProtocolViolation(`its version ${version} is unknown`);
    if (wordAt(body, 0) === this.#epoch) this.#acknowledge(wordAt(body, 1));
    else if (this.#received !== 0 || this.#acknowledged !== 0) {
      throw new ProtocolViolation('it belongs to another session');
    } else this.onNewInit(body.length < 16 ? undefined : offsetAt(body, 2));
    // A welcome acknowledges all that has arrived.
    this.#held.length = 0;
    this.#reported = this.#received;
    connection.isWelcomed = true;
    const welcome = encodeFrame(Frame.welcome, this.#epoch, words(this.#received));
    connection.send(Buffer.concat([welcome, ...this.#unacknowledged]));
  }

  #acknowledge(count: number): void {
    const frames = (count - this.#acknowledged) >>> 0;
    if (frames > this.#unacknowledged.length)
      throw new ProtocolViolation('an acknowledgment is out of range');
    this.#unacknowledgedBytes -= byteCount(this.#unacknowledged.splice(0, frames));
    this.#acknowledged = count;
  }
}

const byteCount = (frames: Buffer[]): number => frames.reduce((sum, frame) => sum + frame.length, 0);
