// What compression and decompression share: the alphabets of DEFLATE (RFC 1951) and the checksum of gzip (RFC 1952).

/** How far back a match may lie. */
export const WINDOW: i32 = 32768;
export const MATCH_LEAST: i32 = 3;
export const MATCH_MOST: i32 = 258;
export const CODE_BITS_MOST: i32 = 15;

/** Kinds of block. */
export const STORED: i32 = 0;
export const FIXED: i32 = 1;
export const DYNAMIC: i32 = 2;

/** One alphabet has the bytes, the end of a block and the lengths of matches; another their distances. */
export const END_OF_BLOCK: i32 = 256;
export const FIRST_LENGTH: i32 = 257;
export const LITERALS: i32 = 286;
export const DISTANCES: i32 = 30;

/** A third spells the lengths of the codes of those two: 0 to 15, these runs, and 18 for many zeros. Its own lengths are told in this order. */
export const REPEAT: i32 = 16;
export const FEW_ZEROS: i32 = 17;
export const HEADER_ORDER: StaticArray<u8> = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];

/** A symbol stands for a base, to which so many more bits are added. */
export function lengthBits(symbol: i32): i32 {
  return symbol == LITERALS - 1 ? 0 : max(0, ((symbol - FIRST_LENGTH) >> 2) - 1);
}

export function lengthBase(symbol: i32): i32 {
  if (symbol == LITERALS - 1) return MATCH_MOST;
  const index = symbol - FIRST_LENGTH;
  return MATCH_LEAST + (index < 4 ? index : (4 + (index & 3)) << lengthBits(symbol));
}

export function distanceBits(symbol: i32): i32 {
  return max(0, (symbol >> 1) - 1);
}

export function distanceBase(symbol: i32): i32 {
  return 1 + (symbol < 2 ? symbol : (2 + (symbol & 1)) << distanceBits(symbol));
}

/** CRC-32 and size, modulo 2^32, of what is not compressed. */
export class Checksum {
  crc: u32 = 0;
  size: u32 = 0;
  private table: StaticArray<u32> = new StaticArray<u32>(256);

  constructor() {
    for (let byte = 0; byte < 256; byte++) {
      let rest: u32 = byte;
      for (let bit = 0; bit < 8; bit++) rest = rest & 1 ? (rest >> 1) ^ 0xedb88320 : rest >> 1;
      this.table[byte] = rest;
    }
  }

  add(pointer: usize, length: i32): void {
    const table = changetype<usize>(this.table);
    let rest = ~this.crc;
    for (let i = 0; i < length; i++) rest = load<u32>(table + (((rest ^ load<u8>(pointer + i)) & 0xff) << 2)) ^ (rest >> 8);
    this.crc = ~rest;
    this.size += length;
  }
}
