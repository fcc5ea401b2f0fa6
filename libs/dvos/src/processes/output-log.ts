/** One process's output on the pool, in plain records (segments.ts). No call blocks the event loop. */
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type WithBody, withBody } from '@drvs/contracts';
import { logFailure } from '../driver/log-failure.js';
import {
  decodeRecords,
  encodeRecord,
  endOf,
  type OutputPiece,
  piecesFrom,
  type StreamName,
  segmentName,
  segmentsAmong,
} from './segments.js';
import { appendToFile, removeFile, replaceFile } from './state-files.js';
import { ifMissing, type StateFolder } from './state-folder.js';

/** A segment is read whole. */
const SEGMENT_BYTES = 1_048_576;
/** Of a log that is not kept whole. */
const MAX_LOG_BYTES = 8 * SEGMENT_BYTES;
/** Output is gathered for this long, or up to MAX_PENDING_BYTES. Readers see it at once. */
const FLUSH_AFTER_MS = 50;
const MAX_PENDING_BYTES = 256 * 1024;
/** After the pool has refused a write to a log that is kept whole. */
const RETRY_MS = 1_000;

const folderOf = (state: StateFolder): string => join(state.path, 'output');

/** @returns by pid, the offsets at which its segments start */
export async function listSegments(state: StateFolder): Promise<Map<number, number[]>> {
  const names = await state.guard(async () => {
    await mkdir(folderOf(state), { recursive: true });
    return readdir(folderOf(state));
  });
  return segmentsAmong(names);
}

/** Reads without a primary, and changes nothing. @param path of the state folder */
export async function storedLog(path: string, pid: number): Promise<OutputLog> {
  const state: StateFolder = { path, guard: (work) => work() };
  const names = await readdir(folderOf(state));
  return new OutputLog(
    state,
    pid,
    segmentsAmong(names.filter((name) => name.startsWith(`${pid}.`))).get(pid),
  );
}

/** Durably, as standard output. */
export function storeSegment(
  state: StateFolder,
  pid: number,
  offset: number,
  bytes: Uint8Array,
): Promise<void> {
  const path = join(folderOf(state), segmentName(pid, offset));
  return state.guard(() => replaceFile(state, path, encodeRecord('plain', 'stdout', [bytes])));
}

export class OutputLog {
  /** Nothing is dropped, and what the pool refuses stays pending until it is stored. */
  isWhole = false;
  /** Called when pending output has left memory. */
  onFlushed: () => void = () => {};
  /** Written by the process and not yet to the pool. */
  #pending: OutputPiece[] = [];
  /** What the pool refused and the attached client still needs. */
  #unsaved: OutputPiece[] = [];
  /** Of the last segment's file. Infinite when the next write must start a new one. */
  #fileBytes = Number.POSITIVE_INFINITY;
  #retainFrom = Number.POSITIVE_INFINITY;
  #writing: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #isAwaitingRetry = false;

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
    this.end = last ? endOf(last) : start;
    // The next segment gets its name.
    if (!last) await this.#removeSegment(this.starts.pop()!);
  }

  /** What is before it has been written to the pool, or refused by it. */
  get storedEnd(): number {
    return this.#pending[0]?.offset ?? this.end;
  }

  get keptBytes(): number {
    return this.end - (this.starts[0] ?? this.storedEnd);
  }

  /** The process should pause until `onFlushed`. */
  get isBehind(): boolean {
    return this.end - this.storedEnd >= MAX_PENDING_BYTES;
  }

  /** Output from `offset` on is not dropped: an attached client has yet to acknowledge it. */
  retain(offset: number): void {
    this.#retainFrom = offset;
    if (this.#unsaved.length > 0) this.#unsaved = this.#unsaved.filter((piece) => endOf(piece) > offset);
  }

  append(stream: StreamName, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#pending.push({ stream, offset: this.end, bytes: new Uint8Array(bytes) });
    this.end += bytes.length;
    if (this.isBehind && !this.#isAwaitingRetry) this.storeNow();
    else this.#timer ??= setTimeout(() => this.storeNow(), FLUSH_AFTER_MS);
  }

  /** The next output from `offset` on, or the first that is kept after it. Empty if there is none. */
  async read(offset: number): Promise<OutputPiece[]> {
    const inMemory = [...this.#unsaved, ...this.#pending];
    const from = (pieces: OutputPiece[]) => piecesFrom(pieces, offset);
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

  /** `read` as the reply to `process.readOutput`, with both streams in one. */
  async readPiece(offset: number): Promise<WithBody<{ offset: number }>> {
    const pieces = await this.read(offset);
    return withBody({ offset: pieces[0]?.offset ?? offset }, Buffer.concat(pieces.map(({ bytes }) => bytes)));
  }

  /** Resolves when nothing before `end` is pending, or the pool has refused it. */
  async flush(end = Number.POSITIVE_INFINITY): Promise<void> {
    while (this.storedEnd < end && (this.#pending.length > 0 || this.#writing)) {
      this.storeNow();
      await this.#writing;
      if (this.#isAwaitingRetry) return;
    }
  }

  /** Drops the output so far; `end` stays. */
  async clear(): Promise<void> {
    this.#pending = [];
    this.#unsaved = [];
    this.#fileBytes = Number.POSITIVE_INFINITY;
    this.onFlushed();
    for (const start of this.starts.splice(0)) await this.#removeSegment(start);
  }

  /** For the end of a primary's term, after which no write would succeed. */
  stopRetrying(): void {
    this.isWhole = false;
  }

  storeNow(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#writing || this.#pending.length === 0) return;
    this.#writing = this.#write().then(() => {
      this.#writing = null;
      if (this.#isAwaitingRetry) clearTimeout(this.#timer);
      if (this.#isAwaitingRetry) this.#timer = setTimeout(() => this.storeNow(), RETRY_MS).unref();
      else if (this.isBehind) this.storeNow();
      else if (this.#pending.length > 0) this.#timer ??= setTimeout(() => this.storeNow(), FLUSH_AFTER_MS);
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
    const write = this.#fileBytes === 0 ? replaceFile : appendToFile;
    const isRetry = this.#isAwaitingRetry;
    this.#isAwaitingRetry = false;
    try {
      await this.state.guard(() => write(this.state, path, records, { syncs: false }));
      this.#fileBytes += records.length;
    } catch (error) {
      if (!isRetry && (this.#fileBytes > 0 || pieces[0]!.offset === 0))
        logFailure(`storing the output of process ${this.pid}`)(error);
      if (this.#fileBytes === 0) this.starts.pop();
      this.#fileBytes = Number.POSITIVE_INFINITY;
      this.#isAwaitingRetry = this.isWhole;
      if (this.isWhole) return;
      this.#unsaved = this.#unsaved.concat(pieces);
    }
    this.#pending = this.#pending.filter(({ offset }) => offset > pieces.at(-1)!.offset);
    this.retain(this.#retainFrom);
    if (this.isWhole) return;
    while (this.keptBytes > MAX_LOG_BYTES && this.starts.length > 1 && this.starts[1]! <= this.#retainFrom)
      await this.#removeSegment(this.starts.shift()!);
  }

  #pathOf(start: number): string {
    return join(folderOf(this.state), segmentName(this.pid, start));
  }

  async #readSegment(start: number): Promise<OutputPiece[]> {
    const file = await this.state.guard(() =>
      readFile(this.#pathOf(start)).catch(ifMissing(Buffer.alloc(0))),
    );
    // An earlier primary may have appended a record after its successor began the next segment.
    const next = this.starts.find((each) => each > start) ?? Number.POSITIVE_INFINITY;
    return decodeRecords('plain', file, start).filter(({ offset }) => offset < next);
  }

  #removeSegment(start: number): Promise<void> {
    return this.state
      .guard(() => removeFile(this.state, this.#pathOf(start)))
      .catch(logFailure(`removing old output of process ${this.pid}`));
  }
}

/** Consecutive pieces of one stream share a record. */
function encodeRecords(pieces: readonly OutputPiece[]): Buffer {
  const runs: { stream: StreamName; parts: Uint8Array[] }[] = [];
  for (const { stream, bytes } of pieces) {
    if (runs.at(-1)?.stream !== stream) runs.push({ stream, parts: [] });
    runs.at(-1)!.parts.push(bytes);
  }
  return Buffer.concat(runs.map(({ stream, parts }) => encodeRecord('plain', stream, parts)));
}
