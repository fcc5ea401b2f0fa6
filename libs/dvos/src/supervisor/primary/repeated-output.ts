/**
 * A task that resumes from a periodic checkpoint prints again what its lost run has printed since. Readers may have that text
 * already, so the log keeps it, and the repeat is left out for as long as it is the same. Each stream is compared on its own.
 */
import type { OutputLog } from '../../processes/output-log.js';
import { endOf, type OutputPiece, type StreamName } from '../../processes/segments.js';
import type { OutputMark } from '../state/task-record.js';

/** The lost run's text is held in the primary's memory. */
const MAX_REPEATED_BYTES = 16 * 1_048_576;
const STREAMS = ['stdout', 'stderr'] as const;
const NEWLINE = 0x0a;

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

  /** @returns the part of `bytes` that is not a repeat. After a difference, that begins with the line that differs. */
  compare(bytes: Uint8Array): { fresh: Uint8Array; replacedBytes: number } {
    const start = this.#repeated;
    const expected = this.#text.subarray(start, start + bytes.length);
    const differsAt = expected.findIndex((byte, at) => byte !== bytes[at]);
    this.#repeated += differsAt < 0 ? expected.length : differsAt;
    if (differsAt < 0) return { fresh: bytes.subarray(expected.length), replacedBytes: 0 };
    const same = this.#text.subarray(0, this.#repeated);
    const lineStart = same.lastIndexOf(NEWLINE) + 1;
    this.#repeated = this.#text.length;
    return {
      fresh: Buffer.concat([same.subarray(lineStart), bytes.subarray(differsAt)]),
      replacedBytes: this.#text.length - lineStart,
    };
  }

  get leftBytes(): number {
    return this.#text.length - this.#repeated;
  }
}

export class RepeatedOutput {
  private constructor(private readonly lost: Readonly<Record<StreamName, LostText>>) {}

  /** @returns nothing if the lost run's text is too long, or the log no longer has all of it */
  static async load(log: OutputLog, mark: OutputMark): Promise<RepeatedOutput | undefined> {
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

  /** @returns what is new in `bytes`, and a notice to precede that if they differ from the lost run's */
  compare(stream: StreamName, bytes: Uint8Array): { fresh: Uint8Array; notice?: string } {
    const { fresh, replacedBytes } = this.lost[stream].compare(bytes);
    return replacedBytes > 0 ? { fresh, notice: replacedNotice(stream, replacedBytes) } : { fresh };
  }

  /** For a task that has ended without printing all of the lost run's text again. */
  finalNotices(): string[] {
    return STREAMS.filter((stream) => !this.lost[stream].isRepeated).map((stream) =>
      replacedNotice(stream, this.lost[stream].leftBytes),
    );
  }
}

export const UNCOMPARED_NOTICE =
  'the task has resumed from a checkpoint, and the output that follows may repeat what its lost run printed';

const replacedNotice = (stream: StreamName, bytes: number): string =>
  `the last ${bytes} bytes of ${stream} are from a lost run; the task has resumed from a checkpoint, and has not printed the same again`;

/** Cuts a range of offsets out of the pieces. */
const without = (pieces: readonly OutputPiece[], [start, end]: [number, number]): OutputPiece[] =>
  pieces
    .flatMap(({ stream, offset, bytes }) => [
      { stream, offset, bytes: bytes.subarray(0, Math.max(0, start - offset)) },
      { stream, offset: Math.max(offset, end), bytes: bytes.subarray(Math.max(0, end - offset)) },
    ])
    .filter(({ bytes }) => bytes.length > 0);
