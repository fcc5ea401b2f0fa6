/** Node reads a record of TLS at a time. */
const MIN_BYTES = 16_384;
const SLAB_BYTES = 4 * MIN_BYTES;

/**
 * Where what a connection reads arrives: in the same bytes again and again, but for those that somebody keeps. Given to
 * Node, it spares a buffer for each piece, which V8 would have to find again (frame-buffers.ts).
 */
export class ReceiveBuffer {
  #room = Buffer.allocUnsafeSlow(SLAB_BYTES);

  /** What comes next goes into the front of it. */
  get room(): Buffer {
    return this.#room;
  }

  /** The first bytes of the buffer are still in use. */
  keep(bytes: number): void {
    const left = this.#room.length - bytes;
    this.#room = left < MIN_BYTES ? Buffer.allocUnsafeSlow(SLAB_BYTES) : this.#room.subarray(bytes);
  }
}
