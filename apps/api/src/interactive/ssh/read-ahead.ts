import { Deadline } from '@drvs/drvmm-core/async';
import { DrvmLink } from '../streams/drvm-link.js';

const PIECE_BYTES = 1_048_576;
/** What was read ahead may be served for this long. */
const FRESH_MS = 1_000;

interface Piece {
  offset: number;
  /** Fewer than PIECE_BYTES at the end of the file. */
  bytes: Promise<Uint8Array>;
  fresh: Deadline;
}

/** Clients read 32 KiB at a time, and a call into a DRVM is worth far more. One for all files of an SFTP session. */
export class ReadAhead {
  #path = '';
  #pieces: Piece[] = [];

  constructor(private readonly link: DrvmLink) {}

  clear(): void {
    this.#pieces = [];
  }

  /** A short result means the end of the file, as some clients assume. */
  async read(path: string, offset: number, length: number): Promise<Uint8Array> {
    const start = offset - (offset % PIECE_BYTES);
    const isKept = (piece: Piece): boolean =>
      [start, start + PIECE_BYTES].includes(piece.offset) && !piece.fresh.hasPassed;
    this.#pieces = path === this.#path ? this.#pieces.filter(isKept) : [];
    this.#path = path;
    const piece = await this.#piece(start);
    const bytes = piece.subarray(offset - start, offset - start + length);
    if (piece.length < PIECE_BYTES) return bytes;
    // The read that needs it reports its failure.
    this.#piece(start + PIECE_BYTES).catch(() => {});
    if (bytes.length === length) return bytes;
    return Buffer.concat([bytes, await this.read(path, start + PIECE_BYTES, length - bytes.length)]);
  }

  #piece(offset: number): Promise<Uint8Array> {
    const known = this.#pieces.find((piece) => piece.offset === offset);
    if (known) return known.bytes;
    const bytes = this.link
      .call('file.read', { path: this.#path, offset, length: PIECE_BYTES })
      .then(({ body }) => body);
    this.#pieces.push({ offset, bytes, fresh: new Deadline(FRESH_MS) });
    return bytes;
  }
}
