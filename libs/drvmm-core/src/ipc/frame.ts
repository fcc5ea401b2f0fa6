import { Buffer } from 'node:buffer';
import { takeFrameBuffer } from './frame-buffers.js';
import { MESSAGE_BYTES, type Message } from './message.js';

/**
 * What kernels say to each other, as bytes, little-endian:
 *
 *   0 kind u8 | 1 flags u8 | 2 zero u16 | 4 source i32 | 8 target i32 | 12 sequence u32 | 16 epoch u32
 *   20 a i32 | 24 b u32 | 28 c u32 | [64 message] | [data to the end]
 *
 * `epoch` is that of the source's place, as its kernel knows it. What a, b and c mean is said at each kind.
 * Version and integrity are the transport's business.
 */
export const HEADER_BYTES = 32;
export const MESSAGE_END = HEADER_BYTES + MESSAGE_BYTES;
const MESSAGE_WORDS = MESSAGE_BYTES / 4;

export enum FrameKind {
  /** A message; with EXPECTS_REPLY a request, with POST one that nobody waits for. */
  Send = 1,
  /** The reply to a request; ends the caller's sendrec `sequence`. */
  Reply = 2,
  Notify = 3,
  /** The call `sequence` of target ended with status a, or (EMIGRATE, ENOTBIND) must be sent again to c-1, epoch b. */
  Status = 4,
  /** The call `sequence` of source no longer waits. */
  Cancel = 5,
  /** Does the call `sequence` of source wait at target? With FINAL, the reply "no" ends it. */
  Probe = 6,
  /** a = 1: yes. */
  Probed = 7,
  /** The request `sequence` of target moved along with source to container c-1, epoch b. */
  Moved = 8,
  /** source receives from target alone: say so (Status) if that one dies or moves. */
  Watch = 9,
  /** sequence = copy, a = grant, b = offset, c = length. */
  CopyFrom = 10,
  /** As CopyFrom, with the bytes. */
  CopyTo = 11,
  /** a = status, b = offset, c-1 and epoch = where to try again; the bytes for CopyFrom. */
  CopyReply = 12,
  /** To the primary: where is target? */
  Locate = 13,
  /** From the primary: target is at c-1 (c = 0: nowhere), epoch b. */
  Location = 14,
  /** A Reply or Notify (a) that found its target gone; it is at c-1, epoch b (c = 0: unknown here). */
  Returned = 15,
  /** a = number: reply when all that came before this has been taken. */
  Barrier = 16,
  BarrierReply = 17,
  /** A probe for deadlock follows the call `sequence` of source. It began at endpoint a, in its call b, c hops ago. */
  Chase = 20,
}

export const EXPECTS_REPLY = 1;
export const POST = 2;
export const FINAL = 1;

/** Bytes of the largest legal frame: a copied chunk, or a message with the largest inline payload. */
export const MAX_IPC_FRAME_BYTES = MESSAGE_END + 65_536;

/** Left free in the buffer before a large frame, so that the transport puts its own header there and copies nothing. */
export const FRAME_ROOM_BYTES = 16;
const LARGE_BYTES = 16_384;

function allocateFrame(bytes: number): Buffer {
  if (bytes < LARGE_BYTES) return Buffer.allocUnsafe(bytes);
  const isLargest = bytes === MAX_IPC_FRAME_BYTES;
  const buffer = isLargest ? takeFrameBuffer() : Buffer.allocUnsafeSlow(FRAME_ROOM_BYTES + bytes);
  return buffer.subarray(FRAME_ROOM_BYTES);
}

/**
 * The inline payload of the frame's message. No allocation when it is nothing. (Never a Buffer, whose slice would be no copy:
 * the bytes of the frame are used again.)
 */
export const inlinePayloadOf = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array =>
  length === MESSAGE_END ? NO_BYTES : new Uint8Array(buffer, byteOffset + MESSAGE_END, length - MESSAGE_END);

const NO_BYTES = new Uint8Array(0);

/** Writes a header into a new frame of HEADER_BYTES + `extra`. One allocation. */
export function makeFrame(
  kind: FrameKind,
  flags: number,
  source: number,
  target: number,
  sequence: number,
  epoch: number,
  a: number,
  b: number,
  c: number,
  extra = 0,
): Uint8Array {
  const frame = allocateFrame(HEADER_BYTES + extra);
  frame[0] = kind;
  frame[1] = flags;
  frame[2] = 0;
  frame[3] = 0;
  writeWord(frame, 4, source);
  writeWord(frame, 8, target);
  writeWord(frame, 12, sequence);
  writeWord(frame, 16, epoch);
  writeWord(frame, 20, a);
  writeWord(frame, 24, b);
  writeWord(frame, 28, c);
  return frame;
}

/** A frame that carries a message and its inline payload; source is set by the kernel here. */
export function makeMessageFrame(
  kind: FrameKind,
  flags: number,
  source: number,
  target: number,
  sequence: number,
  epoch: number,
  message: Message,
  data: Uint8Array,
): Uint8Array {
  const frame = makeFrame(
    kind,
    flags,
    source,
    target,
    sequence,
    epoch,
    0,
    0,
    data.length,
    MESSAGE_BYTES + data.length,
  );
  const at = frame.byteOffset + HEADER_BYTES;
  if ((at & 3) === 0) {
    const from = message.words;
    const into = written.of(frame.buffer);
    const first = at >> 2;
    for (let i = 1; i < MESSAGE_WORDS; i++) into[first + i] = from[i]!;
  } else frame.set(message.bytes, HEADER_BYTES);
  writeWord(frame, HEADER_BYTES, source);
  if (data.length > 0) frame.set(data, MESSAGE_END);
  return frame;
}

export function readMessage(frame: Uint8Array, into: Message): void {
  const at = frame.byteOffset + HEADER_BYTES;
  if ((at & 3) === 0) {
    const from = read.of(frame.buffer);
    const { words } = into;
    const first = at >> 2;
    for (let i = 0; i < MESSAGE_WORDS; i++) words[i] = from[first + i]!;
  } else into.bytes.set(frame.subarray(HEADER_BYTES, MESSAGE_END));
}

/**
 * A buffer as words, a quarter of the steps of one as bytes. Frames come by the dozen in the same one, so that one view is made
 * for all of them; those that were read and those that are written by turns lie in two.
 */
class BufferWords {
  #buffer: ArrayBufferLike = new ArrayBuffer(0);
  #words: Int32Array = new Int32Array(0);

  of(buffer: ArrayBufferLike): Int32Array {
    if (buffer !== this.#buffer) {
      this.#buffer = buffer;
      this.#words = new Int32Array(buffer, 0, buffer.byteLength >> 2);
    }
    return this.#words;
  }
}

const read = new BufferWords();
const written = new BufferWords();

export function writeWord(frame: Uint8Array, at: number, value: number): void {
  frame[at] = value;
  frame[at + 1] = value >>> 8;
  frame[at + 2] = value >>> 16;
  frame[at + 3] = value >>> 24;
}

export function readInt(frame: Uint8Array, at: number): number {
  return frame[at]! | (frame[at + 1]! << 8) | (frame[at + 2]! << 16) | (frame[at + 3]! << 24);
}

export const readUnsigned = (frame: Uint8Array, at: number): number => readInt(frame, at) >>> 0;

export const kindOf = (frame: Uint8Array): FrameKind => frame[0]!;
export const sourceOf = (frame: Uint8Array): number => readInt(frame, 4);
export const targetOf = (frame: Uint8Array): number => readInt(frame, 8);
export const sequenceOf = (frame: Uint8Array): number => readUnsigned(frame, 12);
export const epochOf = (frame: Uint8Array): number => readUnsigned(frame, 16);
