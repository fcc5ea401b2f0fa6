/**
 * A task that resumes from a periodic checkpoint prints again what its lost run has printed since. Readers may have that text
 * already, so the log keeps it, and the repeat is left out for as long as it is the same. Each stream is compared on its own.
 * From the first difference on, the lost run's text is superseded: it is read as standard error, so that standard output is one run's.
 */
import type { OutputLog } from '../../processes/output-log.js';
import { endOf, type OutputPiece, type StreamName } from '../../processes/segments.js';
import type { OutputMark, OutputRange } from '../state/task-record.js';

/** The lost run's text is held in the primary's memory. */
const MAX_REPEATED_BYTES = 16 * 1_048_576;
export const STREAMS = ['stdout', 'stderr'] as const;

/** One stream's text from the lost run. */
class LostText {
  readonly #text: Buffer;
  #repeated = 0;

  constructor(private readonly pieces: readonly OutputPiece[]) {
    this.#text = Buffer.concat(pieces.map(({ bytes }) => bytes));
  }

  get isRepeated(): boolean {
    return this.#repeated === this.#text.length;
  }

  /** In the log, of the first byte that has not been repeated yet. */
  get offset(): number | undefined {
    let skipped = this.#repeated;
    for (const { offset, bytes } of this.pieces) {
      if (skipped < bytes.length) return offset + skipped;
      skipped -= bytes.length;
    }
    return undefined;
  }

  /** @returns how many of `bytes` are a repeat, from their start */
  compare(bytes: Uint8Array): number {
    const expected = this.#text.subarray(this.#repeated, this.#repeated + bytes.length);
    const differsAt = expected.findIndex((byte, at) => byte !== bytes[at]);
    const same = differsAt < 0 ? expected.length : differsAt;
    this.#repeated += same;
    return same;
  }

  /** Expects no further repeat. */
  abandon(): void {
    this.#repeated = this.#text.length;
  }

  get leftBytes(): number {
    return this.#text.length - this.#repeated;
  }
}

export class RepeatedOutput {
  private constructor(private readonly lost: Readonly<Record<StreamName, LostText>>) {}

  /** @returns nothing if the lost run's text is too long, or the log no longer has all of it */
  static async load(
    log: OutputLog,
    mark: OutputMark,
    superseded: readonly OutputRange[],
  ): Promise<RepeatedOutput | undefined> {
    const start = Math.min(mark.stdout, mark.stderr);
    if (log.end - start > MAX_REPEATED_BYTES) return undefined;
    const pieces: OutputPiece[] = [];
    for (let next = start; next < log.end; next = endOf(pieces.at(-1)!)) {
      const read = await log.read(next);
      if (read[0]?.offset !== next) return undefined;
      for (const piece of read) pieces.push(piece);
    }
    const textOf = (stream: StreamName): LostText => {
      const skipped: [number, number][] = [[0, mark[stream]], ...mark.notices];
      for (const range of superseded) if (range.stream === stream) skipped.push([range.start, range.end]);
      return new LostText(skipped.reduce(without, pieces).filter((piece) => piece.stream === stream));
    };
    return new RepeatedOutput({ stdout: textOf('stdout'), stderr: textOf('stderr') });
  }

  get isComplete(): boolean {
    return STREAMS.every((stream) => this.lost[stream].isRepeated);
  }

  /** For a checkpoint that is taken meanwhile. Undefined once the stream has nothing left to repeat. */
  offsetOf(stream: StreamName): number | undefined {
    return this.lost[stream].offset;
  }

  /** @returns what is new in `bytes`. If there is any, `abandon` the stream. */
  compare(stream: StreamName, bytes: Uint8Array): Uint8Array {
    return bytes.subarray(this.lost[stream].compare(bytes));
  }

  /** Ends the comparison of a stream. @returns the lost text that has not been repeated, if there is any */
  abandon(stream: StreamName): { start: number; bytes: number } | undefined {
    const { offset: start, leftBytes: bytes } = this.lost[stream];
    this.lost[stream].abandon();
    return start === undefined ? undefined : { start, bytes };
  }
}

export const SUPERSEDED_NOTICE =
  'the task repeats the work of a lost run, whose standard output for that work is now part of standard error in `drvs logs`';

export const differenceNotice = (stream: StreamName, bytes: number): string =>
  `the last ${bytes} bytes of ${stream} are from a lost run, and the resumed task has not printed the same again${stream === 'stdout' ? '; they are now part of standard error' : ''}`;

/** Turns superseded text into standard error. */
export const withSupersededAsErrors = (
  pieces: OutputPiece[],
  superseded: readonly OutputRange[],
): OutputPiece[] =>
  superseded.reduce((all, { stream, start, end }) => {
    const inside = without(without(all, [0, start]), [end, Number.POSITIVE_INFINITY]);
    const turned = inside.map((piece) =>
      piece.stream === stream ? { ...piece, stream: 'stderr' as const } : piece,
    );
    return [...without(all, [start, end]), ...turned].sort((a, b) => a.offset - b.offset);
  }, pieces);

/** Cuts a range of offsets out of the pieces. */
const without = (pieces: readonly OutputPiece[], [start, end]: [number, number]): OutputPiece[] =>
  pieces
    .flatMap(({ stream, offset, bytes }) => [
      { stream, offset, bytes: bytes.subarray(0, Math.max(0, start - offset)) },
      { stream, offset: Math.max(offset, end), bytes: bytes.subarray(Math.max(0, end - offset)) },
    ])
    .filter(({ bytes }) => bytes.length > 0);
