// (The global of this name is a getter.)
import { Buffer } from 'node:buffer';

/**
 * Bytes that are not what they should be: from a peer or a disk, never a fault of this program. Without a stack: what
 * a peer can make us do as often as it likes must be cheap.
 */
export class CodecGarbage extends Error {
  constructor(reason: string) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(`garbage: ${reason}`);
    Error.stackTraceLimit = stackTraceLimit;
    this.name = 'CodecGarbage';
  }
}

const FIRST_CAPACITY_BYTES = 128;
const TWO_32 = 4_294_967_296;
const NO_BYTES: Uint8Array = Buffer.alloc(0);
const SLAB_BYTES = 8_192;
/** Up to here a loop over ASCII is cheaper than a call into Node. */
const SHORT_TEXT_BYTES = 32;

/** Memory that writers fill one after another, as Node's pool of buffers is. */
class Slab {
  readonly bytes: Buffer;
  readonly memory: ArrayBuffer;
  readonly view: DataView;
  used = 0;

  constructor(minBytes: number) {
    this.bytes = Buffer.allocUnsafeSlow(Math.max(minBytes, SLAB_BYTES));
    this.memory = this.bytes.buffer as ArrayBuffer;
    this.view = new DataView(this.memory);
  }
}

/** Left by the writer that finished last. A slab has one writer at a time. */
let spareSlab: Slab | null = null;

/** Writes little-endian fields one after another into a buffer that grows. */
export class ByteWriter {
  #slab: Slab;
  #start = 0;
  #end = 0;

  /** `reserved`: bytes left free at the front, for what is only known at the end. */
  constructor(capacity = FIRST_CAPACITY_BYTES, reserved = 0) {
    if (spareSlab !== null && spareSlab.used + capacity + reserved <= SLAB_BYTES) {
      this.#slab = spareSlab;
      spareSlab = null;
    } else this.#slab = new Slab(capacity + reserved);
    this.#start = this.#slab.used;
    this.#end = this.#start + reserved;
  }

  get length(): number {
    return this.#end - this.#start;
  }

  u8(value: number): this {
    const at = this.#claim(1);
    this.#slab.view.setUint8(at, value);
    return this;
  }

  /** @throws RangeError */
  u16(value: number): this {
    const at = this.#claim(2);
    this.#slab.bytes.writeUInt16LE(value, at);
    return this;
  }

  u32(value: number): this {
    const at = this.#claim(4);
    this.#slab.view.setUint32(at, value, true);
    return this;
  }

  /** Integers up to 2^53 - 1, as 64 bits. */
  u64(value: number): this {
    const at = this.#claim(8);
    const { view } = this.#slab;
    view.setUint32(at, value, true);
    view.setUint32(at + 4, Math.floor(value / TWO_32), true);
    return this;
  }

  raw(bytes: Uint8Array): this {
    const at = this.#claim(bytes.length);
    if (bytes.length > 0) this.#slab.bytes.set(bytes, at);
    return this;
  }

  /** Length u32, then the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /** Length u16, then UTF-8. */
  text(text: string): this {
    const isPlain = isShortAscii(text);
    const length = isPlain ? text.length : Buffer.byteLength(text);
    const at = this.u16(length).#claim(length);
    const { bytes } = this.#slab;
    if (isPlain) for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
    else bytes.write(text, at);
    return this;
  }

  /** What was written; the writer is used up. */
  finish(): Buffer {
    const slab = this.#slab;
    if (slab.used === this.#start && slab.bytes.length === SLAB_BYTES) {
      // Aligned, and past the start even where nothing was written: a slab is handed on once.
      slab.used = (this.#end + 8) & ~7;
      spareSlab = slab;
    }
    return Buffer.from(slab.memory, this.#start, this.length);
  }

  /** @returns where the next `count` bytes go; the slab may be another one then */
  #claim(count: number): number {
    if (this.#end + count > this.#slab.bytes.length) this.#grow(count);
    const at = this.#end;
    this.#end = at + count;
    return at;
  }

  #grow(count: number): void {
    const { length } = this;
    const grown = new Slab(length + Math.max(count, length));
    this.#slab.bytes.copy(grown.bytes, 0, this.#start, this.#end);
    this.#slab = grown;
    this.#start = 0;
    this.#end = length;
  }
}

function isShortAscii(text: string): boolean {
  if (text.length > SHORT_TEXT_BYTES) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false;
  return true;
}

/** Short ASCII texts that were read lately, by a hash of their bytes: names come again and again, and are keys of maps. */
const recentTexts = new Array<string>(1_024).fill('');

function shortText(bytes: Buffer, at: number, length: number): string {
  let slot = 0;
  for (let i = 0; i < length; i++) slot = (slot * 31 + bytes[at + i]!) & (recentTexts.length - 1);
  const recent = recentTexts[slot]!;
  let isSame = recent.length === length;
  for (let i = 0; isSame && i < length; i++) isSame = recent.charCodeAt(i) === bytes[at + i];
  if (isSame) return recent;
  const text = bytes.toString('utf8', at, at + length);
  if (isShortAscii(text)) recentTexts[slot] = text;
  return text;
}

/** Reads what ByteWriter wrote. Every read is checked against the end: @throws CodecGarbage */
export class ByteReader {
  readonly #buffer: Buffer;
  #at = 0;

  constructor(bytes: Uint8Array, at = 0) {
    this.#buffer = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#at = at;
  }

  get left(): number {
    return this.#buffer.length - this.#at;
  }

  u8(): number {
    return this.#buffer[this.#take(1)]!;
  }

  u16(): number {
    return this.#buffer.readUInt16LE(this.#take(2));
  }

  u32(): number {
    return this.#wordAt(this.#take(4));
  }

  u64(): number {
    const at = this.#take(8);
    const high = this.#wordAt(at + 4);
    if (high >= 0x20_0000) throw new CodecGarbage('an integer beyond 2^53');
    // (Small ones stay small integers to V8, which a product does not.)
    return high === 0 ? this.#wordAt(at) : high * TWO_32 + this.#wordAt(at);
  }

  boolean(): boolean {
    const value = this.u8();
    if (value > 1) throw new CodecGarbage(`${value} for a truth value`);
    return value === 1;
  }

  /** A view, not a copy. */
  raw(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#buffer.subarray(at, at + length);
  }

  bytes(maxLength: number): Uint8Array {
    const length = this.u32();
    if (length > maxLength) throw new CodecGarbage(`${length} bytes where ${maxLength} are the limit`);
    return length === 0 ? NO_BYTES : this.raw(length);
  }

  /** As bytes, but a copy, for what outlives the frame. */
  ownBytes(maxLength: number): Uint8Array {
    const view = this.bytes(maxLength);
    return view.length === 0 ? view : new Uint8Array(view);
  }

  text(maxBytes: number): string {
    const length = this.u16();
    if (length > maxBytes)
      throw new CodecGarbage(`a text of ${length} bytes where ${maxBytes} are the limit`);
    const at = this.#take(length);
    if (length <= SHORT_TEXT_BYTES) return shortText(this.#buffer, at, length);
    return this.#buffer.toString('utf8', at, at + length);
  }

  /** A count of items of which each takes itemBytesMin at least, so that a forged one cannot make us allocate. */
  count(maxCount: number, minItemBytes = 1): number {
    const count = this.u32();
    if (count > maxCount || count * minItemBytes > this.left) throw new CodecGarbage(`a count of ${count}`);
    return count;
  }

  end(): void {
    if (this.left > 0) throw new CodecGarbage(`${this.left} bytes too many`);
  }

  #wordAt(at: number): number {
    const buffer = this.#buffer;
    return (buffer[at]! | (buffer[at + 1]! << 8) | (buffer[at + 2]! << 16) | (buffer[at + 3]! << 24)) >>> 0;
  }

  #take(count: number): number {
    const at = this.#at;
    if (at + count > this.#buffer.length) throw new CodecGarbage('cut short');
    this.#at = at + count;
    return at;
  }
}
