import { MAX_FRAME_BYTES } from '@drvs/contracts';
import { MAX_RIDING_BYTES, Message, SYSTASK } from '@drvs/drvmm-core';

/** (NUMBER), [OFFSET], [TOTAL] bytes of the batch, data: a piece of it. */
const PIECE = 0x640;
/** (NUMBER): the follower has taken that batch; or it follows no more. */
const TAKEN = 0x641;
const REFUSED = 0x642;
const NUMBER = 1;
const OFFSET = 4;
const TOTAL = 5;

/** What system tasks post to each other for replication. */
export const BATCH_MESSAGES: readonly number[] = [PIECE, TAKEN, REFUSED];

export interface BatchChannelHost {
  /** To the system task of another container, in order; both arguments are copied. */
  post(peer: number, message: Message, data?: Uint8Array): void;
  /** A batch has come whole; its bytes are valid during the call. @returns whether it was taken */
  take(peer: number, number: number, bytes: Uint8Array): boolean | Promise<boolean>;
  acknowledged(peer: number, number: number, isTaken: boolean): void;
}

/**
 * Batches from the primary to its followers, and their acknowledgements. Every system call waits for these, so they are IPC messages: they pass
 * bulk transfers on the link, and need no JSON, promise or timer.
 */
export class BatchChannel {
  readonly #host: BatchChannelHost;
  readonly #message = new Message();
  /** Batches of several pieces that are not whole yet, by their senders. */
  readonly #partial = new Map<number, Uint8Array>();

  constructor(host: BatchChannelHost) {
    this.#host = host;
  }

  send(peer: number, number: number, bytes: Uint8Array): void {
    for (let at = 0; at === 0 || at < bytes.length; at += MAX_RIDING_BYTES) {
      this.#message.words[OFFSET] = at;
      this.#message.words[TOTAL] = bytes.length;
      this.#post(peer, PIECE, number, bytes.subarray(at, at + MAX_RIDING_BYTES));
    }
  }

  /** What the system task of this container has been sent. @returns whether it was about batches */
  receive({ type, source, words, doubles }: Message, data: Uint8Array): boolean {
    const peer = SYSTASK(0) - source;
    if (peer < 0 || type < PIECE || type > REFUSED) return false;
    const number = doubles[NUMBER]!;
    if (type === PIECE) this.#assemble(peer, number, words[OFFSET]!, words[TOTAL]!, data);
    else this.#host.acknowledged(peer, number, type === TAKEN);
    return true;
  }

  #assemble(peer: number, number: number, offset: number, total: number, piece: Uint8Array): void {
    let whole: Uint8Array | undefined = piece;
    if (piece.length < total) {
      if (offset === 0 && total <= MAX_FRAME_BYTES) this.#partial.set(peer, new Uint8Array(total));
      whole = this.#partial.get(peer);
      if (whole?.length !== total || offset < 0 || offset + piece.length > total) {
        this.#post(peer, REFUSED, number);
        return;
      }
      whole.set(piece, offset);
      if (offset + piece.length < total) return;
      this.#partial.delete(peer);
    }
    const taken = this.#host.take(peer, number, whole);
    if (typeof taken === 'boolean') this.#post(peer, taken ? TAKEN : REFUSED, number);
    else void taken.then((isTaken) => this.#post(peer, isTaken ? TAKEN : REFUSED, number));
  }

  #post(peer: number, type: number, number: number, data?: Uint8Array): void {
    this.#message.type = type;
    this.#message.doubles[NUMBER] = number;
    this.#host.post(peer, this.#message, data);
  }
}
