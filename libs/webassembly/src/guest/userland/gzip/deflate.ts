// Compression to DEFLATE: matches by chains of hashes, then for each window of input a block with its own codes, or stored.
import { Input } from "dvos/input";
import {
  Checksum, CODE_BITS_MOST, distanceBase, distanceBits, DISTANCES, DYNAMIC, END_OF_BLOCK, FIRST_LENGTH, HEADER_ORDER, lengthBase,
  lengthBits, LITERALS, MATCH_LEAST, MATCH_MOST, STORED, WINDOW,
} from "./format";
import { BitWriter, Encoder } from "./huffman";

const HASH_BITS: i32 = 15;
const HEADER_CODE_BITS_MOST: i32 = 7;
/** A token is a byte, or a match: its length, with its distance above these bits. */
const DISTANCE_SHIFT: i32 = 9;
const VALUE_MASK: i32 = (1 << DISTANCE_SHIFT) - 1;

function lengthSymbol(length: i32): i32 {
  if (length == MATCH_MOST) return LITERALS - 1;
  const bits = max(0, 29 - clz(length - MATCH_LEAST));
  return FIRST_LENGTH + 4 * bits + ((length - MATCH_LEAST) >> bits);
}

function distanceSymbol(distance: i32): i32 {
  const bits = max(0, 30 - clz(distance - 1));
  return 2 * bits + ((distance - 1) >> bits);
}

export class Deflater {
  readonly checksum: Checksum = new Checksum();
  /** The former window, the present one, and a byte more for hashes, which load four. */
  private bytes: StaticArray<u8> = new StaticArray<u8>(2 * WINDOW + 1);
  /** By hash the latest place in `bytes`, and by place the one before it with the same hash; 0: none. */
  private latest: StaticArray<i32> = new StaticArray<i32>(1 << HASH_BITS);
  private earlier: StaticArray<i32> = new StaticArray<i32>(2 * WINDOW);
  private tokens: i32[] = [];

  /** `tries`: how many earlier places are compared for a match. */
  constructor(private writer: BitWriter, private tries: i32) {}

  run(input: Input): void {
    const present = changetype<usize>(this.bytes) + WINDOW;
    for (let size = WINDOW; size == WINDOW; this.slide()) {
      for (size = 0; size < WINDOW && input.fill(); ) {
        const count = min(input.size, WINDOW - size);
        memory.copy(present + size, input.pointer, count);
        input.take(count);
        size += count;
      }
      this.checksum.add(present, size);
      this.tokenize(WINDOW + size);
      this.writer.put(size < WINDOW ? 1 : 0, 1);
      if (!this.writeCoded(8 * size)) this.writeStored(present, size);
    }
    this.writer.align();
  }

  private tokenize(end: i32): void {
    const bytes = changetype<usize>(this.bytes);
    this.tokens.length = 0;
    for (let at = WINDOW, next = WINDOW; at < end; at++) {
      const hash = <i32>(((load<u32>(bytes + min(at, end - MATCH_LEAST)) << 8) * 0x9e3779b1) >> (32 - HASH_BITS));
      this.earlier[at] = this.latest[hash];
      this.latest[hash] = at;
      if (at < next) continue;
      const token = this.tokenAt(at, min(MATCH_MOST, end - at));
      this.tokens.push(token);
      next += token > VALUE_MASK ? token & VALUE_MASK : 1;
    }
  }

  /** The longest match of up to `most` bytes, or the byte. */
  private tokenAt(at: i32, most: i32): i32 {
    const here = changetype<usize>(this.bytes) + at;
    let token: i32 = load<u8>(here);
    let best = MATCH_LEAST - 1;
    for (let from = this.earlier[at], left = this.tries; from > at - WINDOW && left > 0 && best < most; from = this.earlier[from], left--) {
      const there = here - (at - from);
      let length = 0;
      while (length < most && load<u8>(there + length) == load<u8>(here + length)) length++;
      if (length <= best) continue;
      best = length;
      token = ((at - from) << DISTANCE_SHIFT) | length;
    }
    return token;
  }

  private slide(): void {
    const bytes = changetype<usize>(this.bytes);
    memory.copy(bytes, bytes + WINDOW, WINDOW);
    for (let i = 0; i < this.latest.length; i++) this.latest[i] = max(0, this.latest[i] - WINDOW);
    for (let i = 0; i < WINDOW; i++) this.earlier[i] = max(0, this.earlier[i + WINDOW] - WINDOW);
  }

  private writeStored(pointer: usize, size: i32): void {
    this.writer.put(STORED, 2);
    this.writer.align();
    this.writer.put(size | (~size << 16), 32);
    this.writer.output.bytes(pointer, size);
  }

  /** Writes nothing unless it takes less than `bitsMost`. @returns whether it has written */
  private writeCoded(bitsMost: i32): bool {
    const literals = new Encoder(LITERALS);
    const distances = new Encoder(DISTANCES);
    const header = new Encoder(HEADER_ORDER.length);
    const bits = this.countTokens(literals, distances) + literals.build(CODE_BITS_MOST) + distances.build(CODE_BITS_MOST);
    const lengths = literals.lengths.concat<StaticArray<i32>>(distances.lengths);
    for (let i = 0; i < lengths.length; i++) header.counts[lengths[i]]++;
    if (bits + header.build(HEADER_CODE_BITS_MOST) + 3 * HEADER_ORDER.length >= bitsMost) return false;
    const writer = this.writer;
    writer.put(DYNAMIC, 2);
    writer.put(LITERALS - FIRST_LENGTH, 5);
    writer.put(DISTANCES - 1, 5);
    writer.put(HEADER_ORDER.length - 4, 4);
    for (let i = 0; i < HEADER_ORDER.length; i++) writer.put(header.lengths[HEADER_ORDER[i]], 3);
    for (let i = 0; i < lengths.length; i++) header.write(writer, lengths[i]);
    for (let i = 0; i < this.tokens.length; i++) this.writeToken(this.tokens[i], literals, distances);
    literals.write(writer, END_OF_BLOCK);
    return true;
  }

  /** @returns the bits that matches take beside their symbols */
  private countTokens(literals: Encoder, distances: Encoder): i32 {
    let bits = 0;
    literals.counts[END_OF_BLOCK] = 1;
    for (let i = 0; i < this.tokens.length; i++) {
      const token = this.tokens[i];
      const symbol = token > VALUE_MASK ? lengthSymbol(token & VALUE_MASK) : token;
      literals.counts[symbol]++;
      if (token <= VALUE_MASK) continue;
      const far = distanceSymbol(token >> DISTANCE_SHIFT);
      distances.counts[far]++;
      bits += lengthBits(symbol) + distanceBits(far);
    }
    return bits;
  }

  private writeToken(token: i32, literals: Encoder, distances: Encoder): void {
    const writer = this.writer;
    const distance = token >> DISTANCE_SHIFT;
    const symbol = distance > 0 ? lengthSymbol(token & VALUE_MASK) : token;
    literals.write(writer, symbol);
    if (distance == 0) return;
    writer.put((token & VALUE_MASK) - lengthBase(symbol), lengthBits(symbol));
    const far = distanceSymbol(distance);
    distances.write(writer, far);
    writer.put(distance - distanceBase(far), distanceBits(far));
  }
}
