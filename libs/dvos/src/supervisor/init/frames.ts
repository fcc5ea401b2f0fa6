/**
 * The protocol between a task's init and its `InitSession`; libs/dvos/native/protocol.h is the other side.
 * A frame is a type (1 byte), the body's length (3), an argument (4) and the body. Numbers are big-endian.
 */

/** A task outlives an upgrade, so a new version must keep serving the earlier ones. */
export const PROTOCOL_VERSION = 1;

export const Frame = {
  // About one connection: not counted, and never sent again.
  hello: 1,
  welcome: 2,
  ack: 3,
  detach: 4,
  // About the task.
  start: 16,
  signal: 17,
  resize: 18,
  hangUp: 19,
  release: 20,
  status: 21,
  stopped: 22,
  exit: 23,
  executed: 24,
  // About the channel that the argument names.
  open: 32,
  opened: 33,
  data: 34,
  credit: 35,
  end: 36,
  close: 37,
} as const;

export const HEADER_BYTES = 8;
/** The largest body that an init sends, and the largest `data` frame that it gets. */
export const MAX_DATA_BYTES = 64 * 1024;

/** The init sent something that the protocol does not allow. */
export class ProtocolViolation extends Error {}

export function words(...values: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * values.length);
  for (const [index, value] of values.entries()) bytes.writeUInt32BE(value >>> 0, 4 * index);
  return bytes;
}

export function wordAt(body: Buffer, index: number): number {
  if (body.length < 4 * index + 4) throw new ProtocolViolation('a frame is too short');
  return body.readUInt32BE(4 * index);
}

/** A count of bytes in two words. */
export function offsetAt(body: Buffer, index: number): number {
  const offset = wordAt(body, index) * 2 ** 32 + wordAt(body, index + 1);
  if (offset > 2 ** 52) throw new ProtocolViolation('an offset is out of range');
  return offset;
}

export const encodeFrame = (type: number, argument: number, body: Uint8Array = Buffer.alloc(0)): Buffer =>
  Buffer.concat([words((type << 24) | body.length, argument), body]);

/** The length of the frame that `bytes` begins with, or of a header if it has less. */
function frameLength(bytes: Buffer): number {
  const length = bytes.length < HEADER_BYTES ? 0 : bytes.readUIntBE(1, 3);
  if (length > MAX_DATA_BYTES) throw new ProtocolViolation(`a frame has ${length} bytes`);
  return HEADER_BYTES + length;
}

type Parsed = [type: number, argument: number, body: Buffer];
const parse = (frame: Buffer): Parsed => [frame[0]!, frame.readUInt32BE(4), frame.subarray(HEADER_BYTES)];

/** Splits a byte stream into frames. A body is valid until the next one: a buffer for each would keep the collector busy. */
export class FrameReader {
  /** Begins with the frame that is incomplete. */
  #partial = Buffer.alloc(HEADER_BYTES);
  #heldBytes = 0;

  *read(chunk: Uint8Array): Generator<Parsed> {
    let rest = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    while (rest.length > 0) {
      const length = frameLength(this.#heldBytes > 0 ? this.#held : rest);
      if (this.#heldBytes === 0 && rest.length >= length) {
        yield parse(rest.subarray(0, length));
        rest = rest.subarray(length);
        continue;
      }
      if (this.#partial.length < length) this.#partial = Buffer.concat([this.#held], length);
      const copied = rest.copy(this.#partial, this.#heldBytes, 0, length - this.#heldBytes);
      this.#heldBytes += copied;
      rest = rest.subarray(copied);
      const held = this.#held;
      if (held.length < frameLength(held)) continue;
      this.#heldBytes = 0;
      yield parse(held);
    }
  }

  get #held(): Buffer {
    return this.#partial.subarray(0, this.#heldBytes);
  }
}
