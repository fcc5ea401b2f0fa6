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

export const encodeFrame = (type: number, argument: number, body: Uint8Array = Buffer.alloc(0)): Buffer =>
  Buffer.concat([words((type << 24) | body.length, argument), body]);

/** Splits a byte stream into frames. It holds at most one incomplete frame. */
export class FrameReader {
  #parts: Buffer[] = [];
  #heldBytes = 0;
  #neededBytes = HEADER_BYTES;

  *read(chunk: Uint8Array): Generator<[type: number, argument: number, body: Buffer]> {
    // A copy, because the caller may reuse its buffer and bodies are passed on.
    this.#parts.push(Buffer.from(chunk));
    this.#heldBytes += chunk.length;
    if (this.#heldBytes < this.#neededBytes) return;
    let rest = this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts);
    for (;;) {
      const length = rest.length < HEADER_BYTES ? 0 : rest.readUIntBE(1, 3);
      if (length > MAX_DATA_BYTES) throw new ProtocolViolation(`a frame has ${length} bytes`);
      this.#neededBytes = HEADER_BYTES + length;
      if (rest.length < this.#neededBytes) break;
      yield [rest[0]!, rest.readUInt32BE(4), rest.subarray(HEADER_BYTES, this.#neededBytes)];
      rest = rest.subarray(this.#neededBytes);
    }
    this.#parts = rest.length > 0 ? [rest] : [];
    this.#heldBytes = rest.length;
  }
}
