/**
 * One task's output on the pool, in segment files named `<pid>.<offset of the first byte>`. A segment is a series of records:
 * u8 stream, u32 length, bytes. The oldest segments are dropped, and a reader sees that as a gap in the offsets.
 */
import { appendFile, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { OutputPiece, StreamName } from '../../storage/tty/output-store.js';
import { logFailure } from '../waiting.js';
import { ifMissing, type StateFolder } from './state-folder.js';

/** A segment is read whole. */
const SEGMENT_BYTES = 1_048_576;
const MAX_LOG_BYTES = 8 * SEGMENT_BYTES;
/** Output is gathered for this long, or up to MAX_PENDING_BYTES. Readers see it at once. */
const FLUSH_AFTER_MS = 50;
const MAX_PENDING_BYTES = 256 * 1024;
const HEADER_BYTES = 5;
const MARKS: Readonly<Record<StreamName, number>> = { stdout: 0xa1, stderr: 0xa2 };

const folderOf = (state: StateFolder): string => join(state.path, 'output');
const endOf = ({ offset, bytes }: OutputPiece): number => offset + bytes.length;

/** @returns by pid, the offsets at which its segments start */
export async function listSegments(state: StateFolder): Promise<Map<number, number[]>> {
  const names = await state.guard(async () => {
    await mkdir(folderOf(state), { recursive: true });
    return readdir(folderOf(state));
  });
  const segments = new Map<number, number[]>();
  for (const name of names.filter((each) => /^\d+\.\d+$/.test(each))) {
    const [pid, start] = name.split('.').map(Number) as [number, number];
    segments.set(
      pid,
      [...(segments.get(pid) ?? []), start].sort((a, b) => a - b),
    );
  }
  return segments;
}

export class OutputLog {
  /** Called when pending output has left memory. */
  onFlushed: () => void = () => {};
  /** Written by the task and not yet to the pool. */
  #pending: OutputPiece[] = [];
  /** What the pool refused and the attached client still needs. */
  #unsaved: OutputPiece[] = [];
  /** Of the last segment's file. Infinite when the next write must start a new one. */
  #fileBytes = Number.POSITIVE_INFINITY;
  #retainFrom = Number.POSITIVE_INFINITY;
  #writing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly state: StateFolder,
    private readonly pid: number,
    /** The offsets of its segments, ascending. */
    readonly starts: number[] = [],
    /** The offset after the last byte. */
    public end = 0,
  ) {}

  /** After a crash, the end is known only from the last segment. */
  async findEnd(): Promise<void> {
    const start = this.starts.at(-1);
    if (start === undefined) return;
    const last = (await this.#readSegment(start)).at(-1);
    // An empty segment's name is not used again.
    this.end = Math.max(start + 1, last ? endOf(last) : 0);
  }

  get keptBytes(): number {
    return this.end - (this.starts[0] ?? this.end);
  }

  /** The task should pause until `onFlushed`. */
  get isBehind(): boolean {
    return this.end - (this.#pending[0]?.offset ?? this.end) >= MAX_PENDING_BYTES;
  }

  /** Output from `offset` on is not dropped: an attached client has yet to acknowledge it. */
  retain(offset: number): void {
    this.#retainFrom = offset;
    if (this.#unsaved.length > 0) this.#unsaved = this.#unsaved.filter((piece) => endOf(piece) > offset);
  }

  append(stream: StreamName, bytes: Uint8Array): void {
    this.#pending.push({ stream, offset: this.end, bytes: new Uint8Array(bytes) });
    this.end += bytes.length;
    if (this.isBehind) this.#startWriting();
    else this.#timer ??= setTimeout(() => this.#startWriting(), FLUSH_AFTER_MS);
  }

  /** The next output from `offset` on, or the first that is kept after it. Empty if there is none. */
  async read(offset: number): Promise<OutputPiece[]> {
    const inMemory = [...this.#unsaved, ...this.#pending];
    const from = (pieces: OutputPiece[]) => contiguousFrom(pieces, offset);
    const remembered = from(inMemory);
    const limit = remembered[0]?.offset ?? Number.POSITIVE_INFINITY;
    if (limit === offset) return remembered;
    const first = this.starts.findLastIndex((start) => start <= offset);
    for (const start of this.starts.slice(Math.max(0, first)).filter((each) => each < limit)) {
      const stored = from(await this.#readSegment(start));
      if (stored.length > 0) return stored;
    }
    return remembered;
  }

  /** Resolves when nothing is pending. Output that the pool refuses is lost. */
  async flush(): Promise<void> {
    while (this.#pending.length > 0 || this.#writing) {
      this.#startWriting();
      await this.#writing;
    }
  }

  /** Drops all output; `end` stays. */
  async clear(): Promise<void> {
    if (this.#pending.length > 0 || this.#writing) await this.flush();
    this.#unsaved = [];
    for (const start of this.starts.splice(0)) await this.#removeSegment(start);
  }

  #startWriting(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#writing || this.#pending.length === 0) return;
    this.#writing = this.#write().then(() => {
      this.#writing = null;
      if (this.isBehind) this.#startWriting();
      else if (this.#pending.length > 0)
        this.#timer ??= setTimeout(() => this.#startWriting(), FLUSH_AFTER_MS);
      this.onFlushed();
    });
  }

  async #write(): Promise<void> {
    const pieces = [...this.#pending];
    const records = encodeRecords(pieces);
    if (this.#fileBytes >= SEGMENT_BYTES) {
      this.starts.push(pieces[0]!.offset);
      this.#fileBytes = 0;
    }
    const path = this.#pathOf(this.starts.at(-1)!);
    try {
      await this.state.guard(() => appendFile(path, records, { mode: 0o600 }));
      this.#fileBytes += records.length;
    } catch (error) {
      if (this.#fileBytes > 0 || pieces[0]!.offset === 0)
        logFailure(`storing the output of task ${this.pid}`)(error);
      if (this.#fileBytes === 0) this.starts.pop();
      this.#fileBytes = Number.POSITIVE_INFINITY;
      this.#unsaved = this.#unsaved.concat(pieces);
    }
    this.#pending = this.#pending.slice(pieces.length);
    this.retain(this.#retainFrom);
    while (this.keptBytes > MAX_LOG_BYTES && this.starts.length > 1 && this.starts[1]! <= this.#retainFrom)
      await this.#removeSegment(this.starts.shift()!);
  }

  #pathOf(start: number): string {
    return join(folderOf(this.state), `${this.pid}.${start}`);
  }

  async #readSegment(start: number): Promise<OutputPiece[]> {
    const file = await this.state.guard(() =>
      readFile(this.#pathOf(start)).catch(ifMissing(Buffer.alloc(0))),
    );
    return decodeRecords(file, start);
  }

  #removeSegment(start: number): Promise<void> {
    return this.state
      .guard(() => rm(this.#pathOf(start), { force: true }))
      .catch(logFailure(`removing old output of task ${this.pid}`));
  }
}

/** The pieces from `offset` on, up to the first gap. */
function contiguousFrom(pieces: readonly OutputPiece[], offset: number): OutputPiece[] {
  const later = pieces.filter((piece) => endOf(piece) > offset);
  const gap = later.findIndex((piece, at) => at > 0 && piece.offset !== endOf(later[at - 1]!));
  return (gap < 0 ? later : later.slice(0, gap)).map((piece) =>
    piece.offset >= offset ? piece : { ...piece, offset, bytes: piece.bytes.subarray(offset - piece.offset) },
  );
}

/** Consecutive pieces of one stream share a record. */
function encodeRecords(pieces: readonly OutputPiece[]): Buffer {
  const parts: Uint8Array[] = [];
  let header = Buffer.alloc(HEADER_BYTES);
  for (const { stream, bytes } of pieces) {
    if (header[0] !== MARKS[stream]) {
      header = Buffer.from([MARKS[stream], 0, 0, 0, 0]);
      parts.push(header);
    }
    header.writeUInt32BE(header.readUInt32BE(1) + bytes.length, 1);
    parts.push(bytes);
  }
  return Buffer.concat(parts);
}

/** Stops at a record that is damaged or cut short. */
function decodeRecords(file: Buffer, start: number): OutputPiece[] {
  const pieces: OutputPiece[] = [];
  for (let at = 0, offset = start; at + HEADER_BYTES <= file.length; ) {
    const stream = (['stdout', 'stderr'] as const).find((name) => MARKS[name] === file[at]);
    const next = at + HEADER_BYTES + file.readUInt32BE(at + 1);
    if (stream === undefined || next > file.length) break;
    pieces.push({ stream, offset, bytes: file.subarray(at + HEADER_BYTES, next) });
    offset += next - at - HEADER_BYTES;
    at = next;
  }
  return pieces;
}
