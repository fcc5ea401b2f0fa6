import { Duplex } from 'node:stream';
import { Frame, MAX_DATA_BYTES, ProtocolViolation, words } from './frames.js';

/** Bytes in flight in each direction of a channel. */
const WINDOW_BYTES = 128 * 1024;

/** A connection inside a task, carried over its link with its own flow control. Each direction ends separately. */
export class Channel extends Duplex {
  #sendCredit = WINDOW_BYTES;
  /** Bytes that the init may still send. */
  #granted = 0;
  #isReadEnded = false;
  #pending: { bytes: Buffer; done: () => void } | null = null;

  constructor(private readonly send: (type: number, body?: Uint8Array) => void) {
    super();
  }

  /** @throws ProtocolViolation */
  receiveData(bytes: Buffer): void {
    this.#granted -= bytes.length;
    if (this.#granted < 0 || this.#isReadEnded) throw new ProtocolViolation('data exceeds its credit');
    if (this.push(Buffer.from(bytes))) this._read();
  }

  receiveEnd(): void {
    this.#isReadEnded = true;
    this.push(null);
  }

  receiveCredit(bytes: number): void {
    this.#sendCredit = Math.min(WINDOW_BYTES, this.#sendCredit + bytes);
    this.#flush();
  }

  /** The other end is gone. What it sent before a regular end can still be read. */
  receiveClose(error: Error): void {
    if (!this.#isReadEnded || this.readableEnded) this.destroy(this.#isReadEnded ? undefined : error);
    else this.once('end', () => this.destroy());
  }

  override _read(): void {
    if (this.#granted > WINDOW_BYTES / 2) return;
    const bytes = WINDOW_BYTES - this.#granted;
    this.#granted = WINDOW_BYTES;
    this.send(Frame.credit, words(bytes));
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    this.#pending = { bytes, done };
    this.#flush();
  }

  override _final(done: () => void): void {
    this.send(Frame.end);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.send(Frame.close);
    done(error);
  }

  #flush(): void {
    const pending = this.#pending;
    if (pending === null) return;
    while (pending.bytes.length > 0) {
      if (this.#sendCredit === 0) return;
      const part = pending.bytes.subarray(0, Math.min(this.#sendCredit, MAX_DATA_BYTES));
      pending.bytes = pending.bytes.subarray(part.length);
      this.#sendCredit -= part.length;
      this.send(Frame.data, part);
    }
    this.#pending = null;
    pending.done();
  }
}
