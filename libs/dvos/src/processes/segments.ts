/**
 * How a process's output is stored: in segment files named `<pid>.<offset of the first byte>`, each a series of records. The
 * oldest segments are dropped, and a reader sees that as a gap in the offsets. A record has one of two formats:
 *
 *     checksummed   u8 0xA1 stdout | 0xA2 stderr, u32le length, u32le CRC-32C of length and bytes, bytes
 *     plain         u8 0xA1 stdout | 0xA2 stderr, u32be length, bytes
 */
import { crc32c } from '@drvs/drvmm-core';

export type StreamName = 'stdout' | 'stderr';

/** A run of bytes of one stream. */
export interface OutputPiece {
  stream: StreamName;
  /** Of its first byte, counted over both streams of the process. */
  offset: number;
  bytes: Uint8Array;
}

export type RecordFormat = 'checksummed' | 'plain';
export const HEADER_BYTES: Readonly<Record<RecordFormat, number>> = { checksummed: 9, plain: 5 };
const STDOUT = 0xa1;
const STDERR = 0xa2;

export const endOf = ({ offset, bytes }: OutputPiece): number => offset + bytes.length;
export const segmentName = (pid: number, start: number): string => `${pid}.${start}`;

/** @returns by pid, the offsets at which its segments start; both ascending */
export function segmentsAmong(names: readonly string[]): Map<number, number[]> {
  const found = names
    .filter((name) => /^\d+\.\d+$/.test(name))
    .map((name) => name.split('.').map(Number) as [number, number])
    .sort((a, b) => a[0] - b[0] || a[1] - b[1]);
  const segments = new Map<number, number[]>();
  for (const [pid, start] of found) {
    if (!segments.has(pid)) segments.set(pid, []);
    segments.get(pid)!.push(start);
  }
  return segments;
}

const checksumOf = (record: Buffer): number =>
  crc32c(record, HEADER_BYTES.checksummed, record.length, crc32c(record, 1, 5));

/** One allocation and one copy. */
export function encodeRecord(format: RecordFormat, stream: StreamName, parts: readonly Uint8Array[]): Buffer {
  const record = Buffer.concat([Buffer.allocUnsafe(HEADER_BYTES[format]), ...parts]);
  const length = record.length - HEADER_BYTES[format];
  record[0] = stream === 'stdout' ? STDOUT : STDERR;
  if (format === 'plain') record.writeUInt32BE(length, 1);
  else {
    record.writeUInt32LE(length, 1);
    record.writeUInt32LE(checksumOf(record), 5);
  }
  return record;
}

/** Stops at a record that is damaged or cut short. The pieces are views of `file`. */
export function decodeRecords(
  format: RecordFormat,
  file: Buffer,
  start: number,
  verifies = format === 'checksummed',
): OutputPiece[] {
  const pieces: OutputPiece[] = [];
  const headerBytes = HEADER_BYTES[format];
  for (let at = 0, offset = start; at + headerBytes <= file.length;) {
    const length = format === 'plain' ? file.readUInt32BE(at + 1) : file.readUInt32LE(at + 1);
    const next = at + headerBytes + length;
    if ((file[at] !== STDOUT && file[at] !== STDERR) || next > file.length) break;
    if (verifies && checksumOf(file.subarray(at, next)) !== file.readUInt32LE(at + 5)) break;
    const stream = file[at] === STDOUT ? 'stdout' : 'stderr';
    pieces.push({ stream, offset, bytes: file.subarray(at + headerBytes, next) });
    offset += length;
    at = next;
  }
  return pieces;
}

/** What the pieces hold from `offset` on, up to the first gap and to `maxBytes`. */
export function piecesFrom(
  pieces: readonly OutputPiece[],
  offset: number,
  maxBytes = Number.POSITIVE_INFINITY,
): OutputPiece[] {
  const run: OutputPiece[] = [];
  let [next, left] = [offset, maxBytes];
  for (const piece of pieces) {
    if (endOf(piece) <= next) continue;
    if (left <= 0 || (run.length > 0 && piece.offset > next)) break;
    const skip = Math.max(0, next - piece.offset);
    const bytes = piece.bytes.subarray(skip, skip + left);
    run.push({ stream: piece.stream, offset: piece.offset + skip, bytes });
    next = endOf(piece);
    left -= bytes.length;
  }
  return run;
}
