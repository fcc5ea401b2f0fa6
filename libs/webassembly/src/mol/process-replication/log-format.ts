/**
 * The inputs of a replicated process, in the order in which it had them. Little-endian:
 *
 *     NUMBER  u8 kind | f64 value                                               a clock, `memory.grow`
 *     BYTES   u8 kind | i32 result | u32 length | bytes                         randomness, the node's name
 *     REPLY   u8 kind | i32 outcome | u32 length | u32 sequence | message | data
 */
import { MESSAGE_BYTES } from '@drvs/drvmm-core';

const NUMBER = 1;
const BYTES = 2;
const REPLY = 3;
const NUMBER_BYTES = 9;
const HEAD_BYTES = 9;
const FIRST_CAPACITY = 2048;

export interface LoggedReply {
  readonly outcome: number;
  readonly sequence: number;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
}

export class LogWriter {
  #buffer = Buffer.alloc(0);
  length = 0;

  number(value: number): void {
    const at = this.#extend(NUMBER, NUMBER_BYTES);
    this.#buffer.writeDoubleLE(value, at + 1);
  }

  bytes(result: number, bytes: Uint8Array): void {
    const at = this.#head(BYTES, result, bytes.length);
    this.#buffer.set(bytes, at);
  }

  reply({ outcome, sequence, message, data }: LoggedReply): void {
    const at = this.#head(REPLY, outcome, 4 + MESSAGE_BYTES + data.length);
    this.#buffer.writeUInt32LE(sequence, at);
    this.#buffer.set(message, at + 4);
    this.#buffer.set(data, at + 4 + MESSAGE_BYTES);
  }

  /** A copy of what `take` would give. */
  peek(): Uint8Array {
    return new Uint8Array(this.#buffer.subarray(0, this.length));
  }

  /** All entries since the last time. */
  take(): Uint8Array {
    const entries = this.#buffer.subarray(0, this.length);
    this.#buffer = Buffer.alloc(0);
    this.length = 0;
    return entries;
  }

  /** @returns where the body goes */
  #head(kind: number, result: number, length: number): number {
    const at = this.#extend(kind, HEAD_BYTES + length);
    this.#buffer.writeInt32LE(result, at + 1);
    this.#buffer.writeUInt32LE(length, at + 5);
    return at + HEAD_BYTES;
  }

  #extend(kind: number, bytes: number): number {
    const at = this.length;
    this.length += bytes;
    if (this.length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(FIRST_CAPACITY, 2 * at, this.length));
      this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    this.#buffer[at] = kind;
    return at;
  }
}

/** Each method gives null when the next entry is of another kind, or damaged. */
export class LogReader {
  readonly #log: Buffer;
  #at = 0;

  constructor(chunks: readonly Uint8Array[]) {
    this.#log = Buffer.concat(chunks);
  }

  get isAtEnd(): boolean {
    return this.#at === this.#log.length;
  }

  number(): number | null {
    if (!this.#has(NUMBER, NUMBER_BYTES)) return null;
    this.#at += NUMBER_BYTES;
    return this.#log.readDoubleLE(this.#at - 8);
  }

  bytes(): { result: number; bytes: Buffer } | null {
    return this.#body(BYTES);
  }

  reply(): LoggedReply | null {
    const entry = this.#body(REPLY);
    if (entry === null || entry.bytes.length < 4 + MESSAGE_BYTES) return null;
    const { result: outcome, bytes } = entry;
    return {
      outcome,
      sequence: bytes.readUInt32LE(0),
      message: bytes.subarray(4, 4 + MESSAGE_BYTES),
      data: new Uint8Array(bytes.subarray(4 + MESSAGE_BYTES)),
    };
  }

  #body(kind: number): { result: number; bytes: Buffer } | null {
    if (!this.#has(kind, HEAD_BYTES)) return null;
    const at = this.#at;
    const length = HEAD_BYTES + this.#log.readUInt32LE(at + 5);
    if (!this.#has(kind, length)) return null;
    this.#at += length;
    return { result: this.#log.readInt32LE(at + 1), bytes: this.#log.subarray(at + HEAD_BYTES, this.#at) };
  }

  #has(kind: number, bytes: number): boolean {
    return this.#log[this.#at] === kind && this.#at + bytes <= this.#log.length;
  }
}
