import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Duplex } from 'node:stream';
import { STREAM_ABANDONED_MS, StreamTarget } from '@drvs/contracts';
import type { ContainerParams, ContainerResult, Reply } from '../cluster/agents/agent-link.js';
import { DrvmLink } from './drvm-link.js';
import { type SessionMethod } from './protocol.js';

const BUFFER_BYTES = 512 * 1024;

/** A connection into a DRVM (contracts, task-streams.ts) as a Node.js stream. */
export class DrvmStream extends Duplex {
  /** Of the task that has accepted the connection. */
  pid: number | undefined;
  /** The task has closed the connection, and discards what is written. */
  isClosedByTask = false;
  /** Receives the reason when a write waits for a primary whose node is down. */
  onWait: ((text: string) => void) | undefined;
  readonly #stream = randomUUID();
  readonly #closed = new AbortController();
  readonly #abort = (): void => void this.destroy(this.link.signal.reason);
  /** While its reader is stalled, no other call shows the primary that it is still wanted. */
  readonly #keepAlive = setInterval(() => this.#touch(), STREAM_ABANDONED_MS / 3).unref();
  /** Its opening counts. */
  #calls = 1;
  #readOffset = 0;
  #writeOffset = 0;

  /** It connects in the background, as a socket does. */
  constructor(
    private readonly link: DrvmLink,
    private readonly target: StreamTarget,
  ) {
    super({ highWaterMark: BUFFER_BYTES });
    // It can fail before its user has it. The user still sees `errored`.
    this.on('error', () => {});
    link.signal.addEventListener('abort', this.#abort);
  }

  static async open(link: DrvmLink, target: StreamTarget): Promise<DrvmStream> {
    const opened = new DrvmStream(link, target);
    await once(opened, 'connect');
    return opened;
  }

  /** Counts an upload against the DRVM's disk limit. @throws DrvsError InsufficientResources */
  async reserve(reserveBytes: number): Promise<void> {
    await this.#call('stream.write', { stream: this.#stream, offset: 0, isEnd: false, reserveBytes });
  }

  override _construct(done: (error?: Error) => void): void {
    this.link.call('stream.open', { stream: this.#stream, target: this.target }).then(({ result }) => {
      this.pid = result.pid;
      this.#calls--;
      done();
      this.emit('connect');
    }, done);
  }

  override _read(): void {
    this.#call('stream.read', { stream: this.#stream, offset: this.#readOffset })
      .then(({ result: { isEnd }, body }) => {
        this.#readOffset += body.length;
        if (body.length > 0) this.push(Buffer.from(body.buffer, body.byteOffset, body.length));
        if (isEnd) this.push(null);
        else if (body.length === 0) this._read();
      })
      .catch((error: Error) => this.destroy(error));
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error) => void): void {
    const sending = this.#send(Buffer.concat(chunks.map(({ chunk }) => chunk)), false);
    (this.onWait ? this.link.explainWait(sending, this.onWait) : sending).then(() => done(), done);
  }

  override _final(done: (error?: Error) => void): void {
    this.#send(Buffer.alloc(0), true).then(() => done(), done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearInterval(this.#keepAlive);
    this.link.signal.removeEventListener('abort', this.#abort);
    this.#closed.abort();
    this.link.close(this.#stream);
    done(error);
  }

  async #send(bytes: Buffer, isEnd: boolean): Promise<void> {
    const start = this.#writeOffset;
    do {
      const offset = this.#writeOffset;
      const { result } = await this.#call(
        'stream.write',
        { stream: this.#stream, offset, isEnd },
        bytes.subarray(offset - start),
      );
      this.#writeOffset = result.nextOffset;
      this.isClosedByTask = result.isClosed === true;
    } while (this.#writeOffset < start + bytes.length);
  }

  #touch(): void {
    if (this.#calls > 0) return;
    this.#call('stream.write', { stream: this.#stream, offset: 0, isEnd: false }).catch((error: Error) =>
      this.destroy(error),
    );
  }

  #call<M extends SessionMethod>(
    method: M,
    params: ContainerParams<M>,
    body?: Uint8Array,
  ): Promise<Reply<ContainerResult<M>>> {
    this.#calls++;
    return this.link.call(method, params, { body, signal: this.#closed.signal }).finally(() => this.#calls--);
  }
}
