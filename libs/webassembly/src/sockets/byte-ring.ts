import { copyTarget } from '../abi/copy-target.js';

const FIRST_BYTES = 512;

/**
 * Bytes in order: appended at the end, read anywhere, removed at the front. Its memory is made with the first byte, grows by doubling
 * as it is used, and is given back when it is empty and large.
 */
export class ByteRing {
  #bytes: Uint8Array = NOTHING;
  #start = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(bytes: Uint8Array): void {
    if (this.#length + bytes.length > this.#bytes.length) this.#grow(this.#length + bytes.length);
    const size = this.#bytes.length;
    const end = (this.#start + this.#length) & (size - 1);
    const first = Math.min(bytes.length, size - end);
    this.#bytes.set(first === bytes.length ? bytes : bytes.subarray(0, first), end);
    if (first < bytes.length) this.#bytes.set(bytes.subarray(first), 0);
    this.#length += bytes.length;
  }

  /** A view of at most `most` bytes from `offset` on, which may be fewer than there are: they lie in two pieces. */
  piece(offset: number, max: number): Uint8Array {
    const size = this.#bytes.length;
    const at = (this.#start + offset) & (size - 1);
    return this.#bytes.subarray(at, at + Math.min(max, this.#length - offset, size - at));
  }

  drop(count: number): void {
    this.#length -= count;
    if (this.#length > 0) this.#start = (this.#start + count) & (this.#bytes.length - 1);
    else {
      this.#start = 0;
      if (this.#bytes.length > KEPT_EMPTY_BYTES) this.#bytes = NOTHING;
    }
  }

  #grow(needed: number): void {
    let size = Math.max(FIRST_BYTES, this.#bytes.length);
    while (size < needed) size *= 2;
    const bytes = copyTarget(size);
    const first = this.piece(0, this.#length);
    bytes.set(first);
    if (first.length < this.#length) bytes.set(this.piece(first.length, this.#length), first.length);
    this.#bytes = bytes;
    this.#start = 0;
  }
}

const NOTHING = new Uint8Array(0);
const KEPT_EMPTY_BYTES = 2 ** 21;
