import { crc32 } from 'node:zlib';
import { crc32c } from '@drvs/drvmm-core';
import { pagesOf } from './overlays.js';
import { PAGE_BYTES } from './page-cache.js';

const MAGIC = Buffer.from('DRVSSUM1');
const HEADER_BYTES = 16;
const SUM_BYTES = 4;
const ZEROS = new Uint8Array(PAGE_BYTES);
const SUM_OF_ZEROS = crc32(ZEROS);

/** The CRC-32 of a page's first `length` bytes, filled up with zeros. */
export function checksumOf(page: Uint8Array, length = PAGE_BYTES): number {
  return length === PAGE_BYTES ? crc32(page) : crc32(ZEROS.subarray(length), crc32(page.subarray(0, length)));
}

/**
 * The checksums of one data file, by page. Encoded:
 *
 *   "DRVSSUM1", f64 bytes covered, u32 CRC-32 of each page (the last one filled up with zeros), u32 CRC-32C of all that
 */
export class PageChecksums {
  /** Sparse: a page without an entry is a hole, unless it is in the gap. */
  readonly #pages: number[] = [];
  /** Bytes that were found on disk without checksums. A page in which the gap begins has a sum of what precedes it. */
  #gapFrom = 0;
  #gapTo: number;

  /** @param size the length that the file should have */
  constructor(public size: number) {
    this.#gapTo = size;
  }

  /** @returns null when the bytes are torn or damaged */
  static decode(bytes: Buffer, sizeOnDisk: number): PageChecksums | null {
    const end = bytes.length - SUM_BYTES;
    if (end < HEADER_BYTES || !bytes.subarray(0, 8).equals(MAGIC)) return null;
    const covered = bytes.readDoubleLE(8);
    if (end !== HEADER_BYTES + pagesOf(covered) * SUM_BYTES) return null;
    if (bytes.readUInt32LE(end) !== crc32c(bytes, 0, end)) return null;
    const sums = new PageChecksums(Math.max(covered, sizeOnDisk));
    for (let at = HEADER_BYTES; at < end; at += SUM_BYTES) sums.#pages.push(bytes.readUInt32LE(at));
    sums.#gapFrom = covered;
    return sums;
  }

  /** Of the first `covered` bytes. */
  encode(): Buffer {
    const count = pagesOf(this.covered);
    const end = HEADER_BYTES + count * SUM_BYTES;
    const bytes = Buffer.alloc(end + SUM_BYTES);
    MAGIC.copy(bytes);
    bytes.writeDoubleLE(this.covered, 8);
    for (let i = 0; i < count; i++)
      bytes.writeUInt32LE(this.#pages[i] ?? SUM_OF_ZEROS, HEADER_BYTES + i * SUM_BYTES);
    bytes.writeUInt32LE(crc32c(bytes, 0, end), end);
    return bytes;
  }

  /** Bytes from the beginning that all have checksums. */
  get covered(): number {
    return this.#gapFrom < this.#gapTo ? this.#gapFrom : this.size;
  }

  /** The checksum of a page and how many of its bytes it covers; null: it has none. */
  expected(index: number): { sum: number; length: number } | null {
    const start = index * PAGE_BYTES;
    const sum = this.#pages[index];
    const { covered, size } = this;
    if (start >= size || (sum === undefined && start >= covered && start < this.#gapTo)) return null;
    return {
      sum: sum ?? SUM_OF_ZEROS,
      length: Math.min(PAGE_BYTES, (start < covered ? covered : size) - start),
    };
  }

  matches(index: number, page: Uint8Array): boolean {
    const expected = this.expected(index);
    return expected === null || expected.sum === checksumOf(page, expected.length);
  }

  /** The file has this page; `size` must include it already. */
  set(index: number, page: Uint8Array): void {
    this.#pages[index] = checksumOf(page, Math.min(PAGE_BYTES, this.size - index * PAGE_BYTES));
    if (this.#gapFrom >= this.#gapTo || Math.floor(this.#gapFrom / PAGE_BYTES) !== index) return;
    let next = index + 1;
    while (this.#pages[next] !== undefined) next++;
    this.#gapFrom = next * PAGE_BYTES;
  }

  /** A page that is cut in two keeps its former checksum until it is `set`. */
  cut(size: number): void {
    this.size = size;
    this.#gapTo = Math.min(this.#gapTo, size);
    this.#pages.length = Math.min(this.#pages.length, pagesOf(size));
  }
}
