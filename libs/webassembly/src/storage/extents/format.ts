/**
 * A copy of a remote extent, as a file in `extents/` of a container's data folder:
 *
 *   name      lineage-key-tag, in hexadecimal. No name is used twice, and a file never changes.
 *   content   for each part: its bytes, then the CRC-32 of the key, the part's number and those bytes (u32, little endian)
 */
import { crc32 } from 'node:zlib';

export interface Geometry {
  /** A file is placed in pieces of this size. A multiple of `partBytes` and of the store's pages. */
  readonly extentBytes: number;
  /** The unit that is fetched and verified. */
  readonly partBytes: number;
}

/** Part of the stored format. Only the simulator uses another. */
export const GEOMETRY: Geometry = { extentBytes: 4 * 1_048_576, partBytes: 512 * 1024 };
const SUM_BYTES = 4;

export interface ExtentCopy {
  /** The index of the container that has it. */
  readonly node: number;
  /** Of the storage version under which it was made. */
  readonly lineage: number;
  readonly tag: number;
}

/** Immutable data on other slices. Snapshots share it with their files. */
export interface RemoteExtent {
  readonly key: number;
  readonly length: number;
  copies: readonly ExtentCopy[];
}

export const NAME_PATTERN = /^[0-9a-f]{1,13}-[0-9a-f]{1,13}-[0-9a-f]{1,8}$/;

export const nameOf = (key: number, { lineage, tag }: ExtentCopy): string =>
  [lineage, key, tag].map((number) => number.toString(16)).join('-');

export function parseName(name: string): { lineage: number; key: number; tag: number } {
  const [lineage, key, tag] = name.split('-').map((digits) => Number.parseInt(digits, 16));
  return { lineage: lineage!, key: key!, tag: tag! };
}

function sumOf(key: number, part: number, bytes: Uint8Array): number {
  return crc32(bytes, crc32(`${key}:${part}`));
}

export const storedLength = ({ partBytes }: Geometry, length: number): number =>
  length + Math.ceil(length / partBytes) * SUM_BYTES;

/** Where a part is in the file, with its checksum. */
export function rangeOf({ partBytes }: Geometry, length: number, part: number): [at: number, count: number] {
  return [part * (partBytes + SUM_BYTES), Math.min(partBytes, length - part * partBytes) + SUM_BYTES];
}

/** @param room has space for any extent. @param read fills its target from this offset of the extent. @returns null when it has failed */
export function encodeExtent(
  geometry: Geometry,
  key: number,
  length: number,
  room: Buffer,
  read: (offset: number, target: Uint8Array) => boolean,
): Buffer | null {
  const stored = room.subarray(0, storedLength(geometry, length));
  for (let part = 0; part * geometry.partBytes < length; part++) {
    const [at, count] = rangeOf(geometry, length, part);
    const bytes = stored.subarray(at, at + count - SUM_BYTES);
    if (!read(part * geometry.partBytes, bytes)) return null;
    stored.writeUInt32LE(sumOf(key, part, bytes), at + bytes.length);
  }
  return stored;
}

/** @returns the part's data; null when it is damaged */
export function decodePart(key: number, part: number, stored: Uint8Array): Uint8Array | null {
  if (stored.length <= SUM_BYTES) return null;
  const bytes = stored.subarray(0, -SUM_BYTES);
  const sum = new DataView(stored.buffer, stored.byteOffset).getUint32(bytes.length, true);
  return sum === sumOf(key, part, bytes) ? bytes : null;
}

export function isIntact(geometry: Geometry, key: number, length: number, stored: Uint8Array): boolean {
  if (stored.length !== storedLength(geometry, length)) return false;
  for (let part = 0; part * geometry.partBytes < length; part++) {
    const [at, count] = rangeOf(geometry, length, part);
    if (decodePart(key, part, stored.subarray(at, at + count)) === null) return false;
  }
  return true;
}
