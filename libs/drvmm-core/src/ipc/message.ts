import { endianness } from 'node:os';
import type { Endpoint } from './endpoint.js';

/** Every message has this size; what is larger goes as an inline payload or is copied through a grant. */
export const MESSAGE_BYTES = 64;
/** The largest inline payload of one message. */
export const MAX_RIDING_BYTES = 65_536;
/** The type of a notification (MINIX NOTIFY_MESSAGE). */
export const NOTIFY_MESSAGE = 0x1000;
/** The type of what a kernel posts to a server in the name of a process that waits for it, and for which a signal has come. */
export const INTERRUPT_MESSAGE = 0x1001;

if (endianness() !== 'LE') throw new Error('DRVS messages are little-endian, and so must the machine be');

/**
 * 64 bytes seen as 16 words or 8 doubles.
 *
 * words[0] = source, set by the kernel, never believed from the sender; words[1] = type: the call's number, or the
 * status in a reply; words[2..15] = doubles[1..7] are the payload.
 */
export class Message {
  // Declared, not defined: a field that begins as undefined is checked for its type at each use.
  declare readonly words: Int32Array;
  declare readonly doubles: Float64Array;
  declare readonly bytes: Uint8Array;

  constructor(buffer: ArrayBuffer = new ArrayBuffer(MESSAGE_BYTES), byteOffset = 0) {
    this.words = new Int32Array(buffer, byteOffset, 16);
    this.doubles = new Float64Array(buffer, byteOffset, 8);
    this.bytes = new Uint8Array(buffer, byteOffset, MESSAGE_BYTES);
  }

  get source(): Endpoint {
    return this.words[0] as Endpoint;
  }

  get type(): number {
    return this.words[1]!;
  }

  set type(value: number) {
    this.words[1] = value;
  }

  copyFrom(other: Message): void {
    // One after another: a loop takes twice as long, and so does TypedArray.set. (Doubles could canonicalize NaN payloads.)
    const from = other.words;
    const to = this.words;
    to[0] = from[0]!;
    to[1] = from[1]!;
    to[2] = from[2]!;
    to[3] = from[3]!;
    to[4] = from[4]!;
    to[5] = from[5]!;
    to[6] = from[6]!;
    to[7] = from[7]!;
    to[8] = from[8]!;
    to[9] = from[9]!;
    to[10] = from[10]!;
    to[11] = from[11]!;
    to[12] = from[12]!;
    to[13] = from[13]!;
    to[14] = from[14]!;
    to[15] = from[15]!;
  }

  clear(): void {
    // (So few take TypedArray.fill six times as long, and a loop twice.)
    const { doubles } = this;
    doubles[0] = 0;
    doubles[1] = 0;
    doubles[2] = 0;
    doubles[3] = 0;
    doubles[4] = 0;
    doubles[5] = 0;
    doubles[6] = 0;
    doubles[7] = 0;
  }
}
