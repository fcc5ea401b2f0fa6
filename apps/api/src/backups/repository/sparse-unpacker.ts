/** Turns the stored form of sparse files (`sparseSize` of ArchiveEntry) into pieces at their offsets in the file. */
import type { ArchiveBatch, ArchiveEntry } from '@drvs/contracts';
import { isLastPiece, type Piece, piecesOfBatch } from './tar.js';

const BLOCK_BYTES = 512;
const NO_BYTES = new Uint8Array(0);
const ZEROS = Buffer.alloc(256 * 1_024);

export class SparseUnpacker {
  #file: UnpackedFile | undefined;

  /** @param takesHoles the pieces may leave gaps. Otherwise the holes are filled with zeros. */
  constructor(private readonly takesHoles: boolean) {}

  *unpack(batch: ArchiveBatch): Generator<Piece> {
    for (const piece of piecesOfBatch(batch)) {
      const { sparseSize, ...entry } = piece.entry;
      if (sparseSize === undefined) {
        yield piece;
        continue;
      }
      if (piece.offset === 0) this.#file = new UnpackedFile({ ...entry, size: sparseSize }, this.takesHoles);
      yield* this.#file!.take(piece);
    }
  }
}

class UnpackedFile {
  /** Of the map: the number of ranges, and then the offset and the length of each. */
  readonly #numbers: number[] = [];
  #line = '';
  /** With its padding. Undefined until the whole map is read. */
  #mapBytes: number | undefined;
  #range = 0;
  #takenOfRange = 0;
  /** The end of the last piece. */
  #end: number | undefined;

  constructor(
    private readonly entry: ArchiveEntry,
    private readonly takesHoles: boolean,
  ) {}

  *take(piece: Piece): Generator<Piece> {
    for (let rest = this.#afterMap(piece); rest.length > 0;) {
      const [offset, length] = this.#numbers.slice(1 + 2 * this.#range, 3 + 2 * this.#range);
      if (offset === undefined || length === undefined) throw this.#malformed();
      const bytes = rest.subarray(0, length - this.#takenOfRange);
      if (bytes.length > 0) yield* this.#put(offset + this.#takenOfRange, bytes);
      rest = rest.subarray(bytes.length);
      this.#takenOfRange += bytes.length;
      if (this.#takenOfRange === length) [this.#range, this.#takenOfRange] = [this.#range + 1, 0];
    }
    if (isLastPiece(piece) && this.#end !== this.entry.size) yield* this.#put(this.entry.size, NO_BYTES);
  }

  /** Reads the piece's part of the map. @returns its data */
  #afterMap({ offset, bytes }: Piece): Uint8Array {
    for (let at = 0; this.#mapBytes === undefined && at < bytes.length; at++) {
      const character = String.fromCharCode(bytes[at]!);
      if (character !== '\n') {
        this.#line += character;
        continue;
      }
      if (!/^\d{1,16}$/.test(this.#line)) throw this.#malformed();
      this.#numbers.push(Number(this.#line));
      this.#line = '';
      if (this.#numbers.length === 1 + 2 * this.#numbers[0]!)
        this.#mapBytes = Math.ceil((offset + at + 1) / BLOCK_BYTES) * BLOCK_BYTES;
    }
    return this.#mapBytes === undefined ? NO_BYTES : bytes.subarray(Math.max(0, this.#mapBytes - offset));
  }

  /** A file begins with a piece at offset 0, and ends with the one that reaches its size. */
  *#put(offset: number, bytes: Uint8Array): Generator<Piece> {
    const { entry } = this;
    if (offset < (this.#end ?? 0) || offset + bytes.length > entry.size) throw this.#malformed();
    if (!this.takesHoles) {
      for (let at = this.#end ?? 0; at < offset; at += ZEROS.length)
        yield { entry, offset: at, bytes: ZEROS.subarray(0, offset - at) };
    } else if (this.#end === undefined && offset > 0) yield { entry, offset: 0, bytes: NO_BYTES };
    if (bytes.length > 0 || this.takesHoles) yield { entry, offset, bytes };
    this.#end = offset + bytes.length;
  }

  #malformed(): Error {
    return new Error(`the map of the sparse file /${this.entry.path} is malformed`);
  }
}
