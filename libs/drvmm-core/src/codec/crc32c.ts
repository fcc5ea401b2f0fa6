/**
 * CRC-32C (Castagnoli; RFC 3720 appendix B.4): finds every error of up to 5 bits in messages of our sizes and every
 * burst of up to 32 bits. Eight tables at a time ("slicing by 8", Kounavis and Berry 2005).
 */
const TABLES = makeTables();

/** Eight of 256 entries, one after another. */
function makeTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let n = 0; n < 256; n++) {
    let crc = n;
    for (let bit = 0; bit < 8; bit++) crc = (crc & 1) !== 0 ? (crc >>> 1) ^ 0x82f6_3b78 : crc >>> 1;
    tables[n] = crc;
  }
  for (let n = 256; n < tables.length; n++) {
    const before = tables[n - 256]!;
    tables[n] = tables[before & 255]! ^ (before >>> 8);
  }
  return tables;
}

/** The checksum of bytes[start, end); `seed`: that of what came before. No allocation. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  const tables = TABLES;
  let crc = ~seed;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      tables[0x700 | (crc & 255)]! ^
      tables[0x600 | ((crc >>> 8) & 255)]! ^
      tables[0x500 | ((crc >>> 16) & 255)]! ^
      tables[0x400 | (crc >>> 24)]! ^
      tables[0x300 | bytes[at + 4]!]! ^
      tables[0x200 | bytes[at + 5]!]! ^
      tables[0x100 | bytes[at + 6]!]! ^
      tables[bytes[at + 7]!]!;
  }
  for (; at < end; at++) crc = tables[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8);
  return ~crc >>> 0;
}
