// Decompression of DEFLATE, in the memory of one window.
import { Input } from "dvos/input";
import { Output } from "dvos/output";
import {
  Checksum, CODE_BITS_MOST, distanceBase, distanceBits, DISTANCES, DYNAMIC, END_OF_BLOCK, FEW_ZEROS, FIRST_LENGTH, FIXED, HEADER_ORDER,
  lengthBase, lengthBits, LITERALS, REPEAT, STORED, WINDOW,
} from "./format";

/** Lowest bit first. Behind the end there are zeros, and `isCutShort`. */
export class BitReader {
  isCutShort: bool = false;
  private pending: u64 = 0;
  private count: i32 = 0;

  constructor(private input: Input) {}

  /** Up to 32 bits. */
  take(bits: i32): i32 {
    for (; this.count < bits; this.count += 8) {
      const byte = this.input.byte();
      if (byte < 0) this.isCutShort = true;
      else this.pending |= <u64>byte << this.count;
    }
    const value = <i32>(this.pending & ((<u64>1 << bits) - 1));
    this.pending >>= bits;
    this.count -= bits;
    return value;
  }

  align(): void {
    this.take(this.count);
  }
}

/** A canonical Huffman code: codes of one length are consecutive, in the order of their symbols. */
class Decoder {
  private byLength: i32[][] = [];

  constructor(lengths: Uint8Array) {
    for (let bits = 0; bits <= CODE_BITS_MOST; bits++) this.byLength.push([]);
    for (let symbol = 0; symbol < lengths.length; symbol++) this.byLength[lengths[symbol]].push(symbol);
  }

  /** @returns the symbol, or -1 */
  next(reader: BitReader): i32 {
    for (let bits = 1, rank = 0; bits <= CODE_BITS_MOST; bits++) {
      const symbols = this.byLength[bits];
      rank = (rank << 1) | reader.take(1);
      if (rank < symbols.length) return reader.isCutShort ? -1 : symbols[rank];
      rank -= symbols.length;
    }
    return -1;
  }
}

export class Inflater {
  readonly checksum: Checksum = new Checksum();
  private window: StaticArray<u8> = new StaticArray<u8>(WINDOW);
  private at: i32 = 0;
  private isWindowFull: bool = false;

  /** Without an output it only checks. */
  constructor(private reader: BitReader, private output: Output | null) {}

  /** @returns whether the stream is well formed */
  run(): bool {
    const reader = this.reader;
    let isSound = true;
    for (let isLast = false; isSound && !isLast; ) {
      isLast = reader.take(1) == 1;
      const kind = reader.take(2);
      isSound = kind == STORED ? this.stored() : kind == FIXED ? this.fixed() : kind == DYNAMIC && this.dynamic();
    }
    this.flush();
    reader.align();
    return isSound;
  }

  private stored(): bool {
    const reader = this.reader;
    reader.align();
    const length = reader.take(16);
    if ((length ^ reader.take(16)) != 0xffff) return false;
    for (let i = 0; i < length; i++) {
      const byte = reader.take(8);
      if (reader.isCutShort) return false;
      this.put(byte);
    }
    return true;
  }

  private fixed(): bool {
    const literals = new Uint8Array(LITERALS + 2).fill(8).fill(9, 144, 256).fill(7, 256, 280);
    return this.symbols(new Decoder(literals), new Decoder(new Uint8Array(DISTANCES).fill(5)));
  }

  private dynamic(): bool {
    const reader = this.reader;
    const literals = FIRST_LENGTH + reader.take(5);
    const lengths = new Uint8Array(literals + 1 + reader.take(5));
    const ofHeader = new Uint8Array(HEADER_ORDER.length);
    for (let i = 0, told = 4 + reader.take(4); i < told; i++) ofHeader[HEADER_ORDER[i]] = reader.take(3);
    const header = new Decoder(ofHeader);
    for (let at = 0; at < lengths.length; ) {
      const symbol = header.next(reader);
      const run = symbol < REPEAT ? 1 : symbol == REPEAT ? 3 + reader.take(2) : symbol == FEW_ZEROS ? 3 + reader.take(3) : 11 + reader.take(7);
      if (symbol < 0 || (symbol == REPEAT && at == 0) || at + run > lengths.length) return false;
      if (symbol <= REPEAT) lengths.fill(symbol == REPEAT ? <i32>lengths[at - 1] : symbol, at, at + run);
      at += run;
    }
    return this.symbols(new Decoder(lengths.subarray(0, literals)), new Decoder(lengths.subarray(literals)));
  }

  private symbols(literals: Decoder, distances: Decoder): bool {
    const reader = this.reader;
    for (let symbol = literals.next(reader); symbol != END_OF_BLOCK; symbol = literals.next(reader)) {
      if (symbol < 0 || symbol >= LITERALS) return false;
      if (symbol < END_OF_BLOCK) {
        this.put(symbol);
        continue;
      }
      const length = lengthBase(symbol) + reader.take(lengthBits(symbol));
      const far = distances.next(reader);
      if (far < 0 || far >= DISTANCES) return false;
      const distance = distanceBase(far) + reader.take(distanceBits(far));
      if (distance > this.at && !this.isWindowFull) return false;
      for (let i = 0; i < length; i++) this.put(this.window[(this.at - distance) & (WINDOW - 1)]);
    }
    return true;
  }

  private put(byte: i32): void {
    this.window[this.at++] = <u8>byte;
    if (this.at < WINDOW) return;
    this.isWindowFull = true;
    this.flush();
  }

  private flush(): void {
    const output = this.output;
    this.checksum.add(changetype<usize>(this.window), this.at);
    if (output !== null) output.bytes(changetype<usize>(this.window), this.at);
    this.at = 0;
  }
}
