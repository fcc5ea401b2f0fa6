import { BLOCK_BYTES, memoryParts, PART_BYTES } from '../../wasm/kernel/machine-state.js';

const ZEROS = Buffer.alloc(PART_BYTES);
const BLOCKS_PER_PIECE = PART_BYTES / BLOCK_BYTES;
/** For an estimate of what has changed. */
const SAMPLED_BLOCKS = 256;

export interface ChangedPiece {
  readonly piece: number;
  readonly blocks: readonly number[];
}

/** A process's memory as of a checkpoint, in pieces of PART_BYTES. A piece that has always been zero takes no room. */
export class MemoryCopy {
  readonly #pieces = new Map<number, Buffer>();

  get bytes(): number {
    return this.#pieces.size * PART_BYTES;
  }

  /**
   * Becomes what `memory` is, which is zero beyond its end.
   * @param grow is called before a piece is added, and throws if there is no room for it
   */
  update(memory: Uint8Array, grow: (bytes: number) => void): ChangedPiece[] {
    const whole = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
    const changed: ChangedPiece[] = [];
    for (let at = 0; at < whole.length; at += PART_BYTES) {
      const piece = at / PART_BYTES;
      const length = Math.min(PART_BYTES, whole.length - at);
      let copy = this.#pieces.get(piece);
      if (whole.compare(copy ?? ZEROS, 0, length, at, at + length) === 0) continue;
      if (copy === undefined) grow(PART_BYTES);
      copy ??= this.#add(piece);
      const blocks: number[] = [];
      for (let from = 0; from < length; from += BLOCK_BYTES) {
        const to = from + BLOCK_BYTES;
        if (whole.compare(copy, from, to, at + from, at + to) === 0) continue;
        whole.copy(copy, from, at + from, at + to);
        blocks.push(from / BLOCK_BYTES);
      }
      changed.push({ piece, blocks });
    }
    return changed;
  }

  /** Bytes that `update` would find changed, by a sample of blocks. */
  estimateChanges(memory: Uint8Array): number {
    const whole = Buffer.from(memory.buffer, memory.byteOffset, memory.length);
    // Odd, so that it does not keep in sync with arrays whose rows are a power of two apart.
    const strideBytes = (Math.floor(whole.length / BLOCK_BYTES / SAMPLED_BLOCKS) | 1) * BLOCK_BYTES;
    let bytes = 0;
    for (let at = 0; at < whole.length; at += strideBytes) {
      const copy = this.#pieces.get(Math.floor(at / PART_BYTES)) ?? ZEROS;
      const from = at % PART_BYTES;
      if (whole.compare(copy, from, from + BLOCK_BYTES, at, at + BLOCK_BYTES) !== 0) bytes += strideBytes;
    }
    return Math.min(bytes, whole.length);
  }

  /** The changed blocks of a piece, one after the other. */
  read({ piece, blocks }: ChangedPiece): Uint8Array {
    const copy = this.#pieces.get(piece)!;
    if (blocks.length === BLOCKS_PER_PIECE) return copy;
    return Buffer.concat(
      blocks.map((block) => copy.subarray(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES)),
    );
  }

  /** The other side of `read`. */
  write({ piece, blocks }: ChangedPiece, bytes: Uint8Array): void {
    const copy = this.#pieces.get(piece) ?? this.#add(piece);
    for (const [place, block] of blocks.entries())
      copy.set(bytes.subarray(place * BLOCK_BYTES, (place + 1) * BLOCK_BYTES), block * BLOCK_BYTES);
  }

  /** As a migration would bring it. Each piece is given up once it has been read. */
  *drain(): Generator<Uint8Array> {
    for (const [piece, copy] of this.#pieces) {
      this.#pieces.delete(piece);
      yield* memoryParts(copy, undefined, piece * BLOCKS_PER_PIECE);
    }
  }

  #add(piece: number): Buffer {
    const copy = Buffer.alloc(PART_BYTES);
    this.#pieces.set(piece, copy);
    return copy;
  }
}
