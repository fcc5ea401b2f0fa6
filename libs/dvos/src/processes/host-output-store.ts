/**
 * The output of all processes on the node's own disk, in the data folder's `tty/`, in checksummed records (segments.ts). Its
 * calls are synchronous, as a guest's write is served within its system call. Each process has a "line" of two segments, and
 * more while an attached client has not acknowledged them. A sparse index finds records, so memory does not grow with them.
 */
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import {
  decodeRecords,
  encodeRecord,
  HEADER_BYTES,
  type OutputPiece,
  piecesFrom,
  type StreamName,
  segmentName,
  segmentsAmong,
} from './segments.js';

/** Two of them are the 8 MiB that a process's output may occupy. */
export const SEGMENT_BYTES = 4 * 1024 * 1024;
/** Gathered before it is written: readers see it at once, and only a killed container loses it. */
const FLUSH_MS = 20;
const MAX_PENDING_BYTES = 64 * 1024;
const INDEX_EVERY_BYTES = 64 * 1024;
/** Of all processes together; the logs of those that ended first go first. */
const MAX_TOTAL_BYTES = 128 * 1024 * 1024;
/** Lines kept: each costs a file. */
const MAX_LINES = 2048;
/** Segment files kept open. */
const MAX_OPEN_FILES = 64;

interface Segment {
  path: string;
  /** Offset of its first byte of output. */
  start: number;
  /** Offset after its last. */
  end: number;
  /** Bytes of the file. */
  length: number;
  fd: number;
  /** Where records begin: offset of output and place in the file, one for every INDEX_EVERY_BYTES of it. */
  index: { offset: number; at: number }[];
}

class Line {
  segments: Segment[] = [];
  isFinished = false;
  retainedFrom: number | null = null;
  pendingStream: StreamName = 'stdout';
  /** Grown to MAX_PENDING_BYTES only by those who write. */
  pending = Buffer.alloc(0);
  pendingBytes = 0;

  constructor(readonly number: number) {}

  get mayDropOldest(): boolean {
    return (
      this.segments.length > 1 && this.segments[0]!.end <= (this.retainedFrom ?? Number.POSITIVE_INFINITY)
    );
  }

  get length(): number {
    return this.segments.reduce((sum, { length }) => sum + length, 0);
  }
}

interface HostOutputStoreOptions {
  /** The container's data folder. */
  dataFolder: string;
  /** Called when output cannot be stored, and when it can again (null). */
  onTrouble?: (problem: string | null) => void;
  /** Lines of which output is kept. */
  maxLines?: number;
}

export class HostOutputStore {
  readonly #folder: string;
  readonly #maxLines: number;
  /** In the order of their making. */
  readonly #lines = new Map<number, Line>();
  readonly #unwritten = new Set<Line>();
  /** Segments with an open file, least recently used first. */
  readonly #open = new Set<Segment>();
  readonly #onTrouble: (problem: string | null) => void;
  #isFailing = false;
  #totalBytes = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(options: HostOutputStoreOptions) {
    const { dataFolder, onTrouble, maxLines = MAX_LINES } = options;
    this.#maxLines = maxLines;
    this.#folder = join(dataFolder, 'tty');
    this.#onTrouble = onTrouble ?? (() => {});
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    this.#load();
  }

  lines(): number[] {
    return [...this.#lines.keys()];
  }

  /** Starts a line's log from empty. */
  create(number: number): void {
    this.remove(number);
    const line = new Line(number);
    this.#lines.set(number, line);
    line.segments.push(this.#segment(number, 0));
    try {
      // Its file is there from the beginning, so that the line is known after a crash too.
      this.#descriptor(line.segments[0]!);
    } catch (error) {
      this.#reportFailure(`creating ${line.segments[0]!.path}`, error);
    }
    this.#makeRoom();
  }

  /** Copies the bytes. */
  append(number: number, stream: StreamName, bytes: Uint8Array): void {
    const line = this.#lines.get(number);
    if (!line) return;
    for (let done = 0; done < bytes.length;) {
      if (line.pendingBytes > 0 && line.pendingStream !== stream) {
        this.#flushLine(line);
        // What the host refused must not become part of the other stream.
        if (line.pendingBytes > 0) this.#lose(line, line.pendingBytes);
      }
      const count = Math.min(bytes.length - done, MAX_PENDING_BYTES - line.pendingBytes);
      const needed = line.pendingBytes + count;
      if (needed > line.pending.length) {
        const grown = Buffer.alloc(Math.min(MAX_PENDING_BYTES, Math.max(4096, needed * 2)));
        line.pending.copy(grown, 0, 0, line.pendingBytes);
        line.pending = grown;
      }
      line.pending.set(bytes.subarray(done, done + count), line.pendingBytes);
      line.pendingBytes += count;
      line.pendingStream = stream;
      done += count;
      if (line.pendingBytes >= MAX_PENDING_BYTES) this.#flushLine(line);
    }
    if (line.pendingBytes === 0) return;
    this.#unwritten.add(line);
    this.#timer ??= setTimeout(() => {
      this.#timer = null;
      this.flush();
    }, FLUSH_MS).unref();
  }

  /** From `offset` on, or from the first byte kept when that is later. */
  read(number: number, offset: number, maxBytes: number): OutputPiece[] {
    const line = this.#lines.get(number);
    if (!line) return [];
    const pieces: OutputPiece[] = [];
    let left = maxBytes;
    for (const segment of line.segments) {
      if (left <= 0 || segment.end <= offset) continue;
      for (const piece of this.#readSegment(segment, Math.max(offset, segment.start), left)) {
        pieces.push(piece);
        left -= piece.bytes.length;
      }
    }
    const bytes = line.pending.subarray(0, line.pendingBytes);
    const pending = { stream: line.pendingStream, offset: line.segments.at(-1)?.end ?? 0, bytes };
    const [rest] = piecesFrom([pending], Math.max(offset, pending.offset), left);
    if (rest) pieces.push({ ...rest, bytes: new Uint8Array(rest.bytes) });
    return pieces;
  }

  /** The offsets of the first byte kept and after the last; null when there is no such log. */
  extent(number: number): { start: number; end: number } | null {
    const line = this.#lines.get(number);
    if (!line) return null;
    return {
      start: line.segments[0]?.start ?? 0,
      end: (line.segments.at(-1)?.end ?? 0) + line.pendingBytes,
    };
  }

  /** Output from `offset` on is not dropped to make room; null lifts that. */
  retain(number: number, offset: number | null): void {
    const line = this.#lines.get(number);
    if (line) line.retainedFrom = offset;
  }

  /** Nothing more will come, so its files are closed. */
  finish(number: number): void {
    const line = this.#lines.get(number);
    if (!line) return;
    this.#flushLine(line);
    line.isFinished = true;
    line.pending = Buffer.alloc(0);
    for (const segment of line.segments) this.#shut(segment);
    this.#makeRoom();
  }

  /** More will come of a line that was found at the start: its process has a new primary. */
  reopen(number: number): void {
    const line = this.#lines.get(number);
    if (line) line.isFinished = false;
  }

  remove(number: number): void {
    const line = this.#lines.get(number);
    if (!line) return;
    for (const segment of line.segments) this.#removeSegment(segment);
    this.#unwritten.delete(line);
    this.#lines.delete(number);
  }

  flush(): void {
    for (const line of this.#unwritten) this.#flushLine(line);
  }

  close(): void {
    this.flush();
    this.abandon();
  }

  /** Lets go of the files; what was not written is lost. */
  abandon(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
    // A late call must not find a descriptor that the host has given to another file since.
    for (const segment of this.#open) this.#shut(segment);
  }

  #reportFailure(what: string, error: unknown): void {
    this.#isFailing = true;
    this.#onTrouble(`${what}: ${(error as Error).message}`);
  }

  /** One record; what the host does not take stays gathered, and is dropped from the front only when that is full. */
  #flushLine(line: Line): void {
    const count = line.pendingBytes;
    if (count === 0) return;
    const record = encodeRecord('checksummed', line.pendingStream, [line.pending.subarray(0, count)]);
    let segment = line.segments.at(-1);
    try {
      if (!segment || segment.length + record.length > SEGMENT_BYTES) {
        const start = segment?.end ?? 0;
        segment = this.#segment(line.number, start);
        line.segments.push(segment);
        while (line.segments.length > 2 && line.mayDropOldest) this.#removeSegment(line.segments.shift()!);
      }
      const fd = this.#descriptor(segment);
      for (let done = 0; done < record.length;) {
        done += writeSync(fd, record, done, record.length - done, segment.length + done);
      }
    } catch (error) {
      this.#reportFailure(`writing ${segment?.path ?? this.#folder}`, error);
      if (count < MAX_PENDING_BYTES) this.#unwritten.add(line);
      else this.#lose(line, count);
      return;
    }
    if (this.#isFailing) {
      this.#isFailing = false;
      this.#onTrouble(null);
    }
    this.#countRecord(segment, count);
    line.pendingBytes = 0;
    this.#unwritten.delete(line);
    if (this.#totalBytes > MAX_TOTAL_BYTES) this.#makeRoom();
  }

  /**
   * The host takes nothing: memory stays bounded, so these bytes are lost, and counted as such, since the log continues
   * in a new segment after them.
   */
  #lose(line: Line, count: number): void {
    const end = (line.segments.at(-1)?.end ?? 0) + count;
    for (const segment of line.segments) this.#removeSegment(segment);
    line.segments = [];
    line.pendingBytes = 0;
    this.#unwritten.delete(line);
    line.segments.push(this.#segment(line.number, end));
  }

  #segment(line: number, start: number): Segment {
    const path = join(this.#folder, segmentName(line, start));
    return { path, start, end: start, length: 0, fd: -1, index: [] };
  }

  #descriptor(segment: Segment): number {
    if (segment.fd < 0) {
      if (this.#open.size >= MAX_OPEN_FILES) this.#shut(this.#open.values().next().value!);
      segment.fd = openSync(segment.path, segment.length === 0 ? 'w+' : 'r+', 0o600);
    }
    this.#open.delete(segment);
    this.#open.add(segment);
    return segment.fd;
  }

  #shut(segment: Segment): void {
    if (segment.fd >= 0) closeSync(segment.fd);
    segment.fd = -1;
    this.#open.delete(segment);
  }

  #removeSegment(segment: Segment): void {
    this.#shut(segment);
    this.#totalBytes -= segment.length;
    rmSync(segment.path, { force: true });
  }

  /** Drops the logs of the processes that ended, oldest first, until the rest is within the bounds. */
  #makeRoom(): void {
    for (const line of this.#lines.values()) {
      if (this.#totalBytes <= MAX_TOTAL_BYTES && this.#lines.size <= this.#maxLines) return;
      if (line.isFinished && line.retainedFrom === null) this.remove(line.number);
    }
    // Only running processes are left: the longest log loses its older half.
    while (this.#totalBytes > MAX_TOTAL_BYTES) {
      const candidates = [...this.#lines.values()].filter((line) => line.mayDropOldest);
      if (candidates.length === 0) return;
      const longest = candidates.reduce((a, b) => (a.length >= b.length ? a : b));
      this.#removeSegment(longest.segments.shift()!);
    }
  }

  /** One read, of the records between two entries of the index. */
  #readSegment(segment: Segment, offset: number, maxBytes: number): OutputPiece[] {
    const { index, path } = segment;
    const first = index.findLast((entry) => entry.offset <= offset) ?? { offset: segment.start, at: 0 };
    const until = index.find((entry) => entry.offset >= offset + maxBytes)?.at ?? segment.length;
    const records = Buffer.allocUnsafe(until - first.at);
    for (let done = 0; done < records.length;) {
      const count = readSync(
        this.#descriptor(segment),
        records,
        done,
        records.length - done,
        first.at + done,
      );
      if (count === 0)
        throw new Error(`${path} ends at byte ${first.at + done}, before a record that it had`);
      done += count;
    }
    return piecesFrom(decodeRecords('checksummed', records, first.offset, false), offset, maxBytes);
  }

  /** What earlier containers left; nothing is dropped before it is known which lines are still in use. */
  #load(): void {
    for (const [number, starts] of segmentsAmong(readdirSync(this.#folder))) {
      const line = new Line(number);
      line.isFinished = true;
      line.segments = starts.map((start) => this.#segment(number, start));
      for (const segment of line.segments) this.#scan(segment);
      this.#lines.set(number, line);
    }
  }

  /** Builds a segment's index, and cuts off a record that a crash has torn. */
  #scan(segment: Segment): void {
    const file = readFileSync(segment.path);
    for (const { bytes } of decodeRecords('checksummed', file, segment.start))
      this.#countRecord(segment, bytes.length);
    if (segment.length < file.length) truncateSync(segment.path, segment.length);
  }

  /** The segment has one more record, with `count` bytes of output. */
  #countRecord(segment: Segment, count: number): void {
    const { index, length, end } = segment;
    if (index.length === 0 || length - index.at(-1)!.at >= INDEX_EVERY_BYTES)
      index.push({ offset: end, at: length });
    segment.length += HEADER_BYTES.checksummed + count;
    segment.end += count;
    this.#totalBytes += HEADER_BYTES.checksummed + count;
  }
}
