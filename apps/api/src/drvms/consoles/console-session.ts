import { ConsoleFirst, ConsoleSize, DrvsError } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import { parseJson } from '../../platform/http/valid-input.js';
import type { DrvmRow } from '../model/drvm-view.js';
import type { PrimaryService } from '../processes/primary.service.js';
import { SocketSession } from './socket-session.js';

/** What is typed and not taken yet; the WebSocket is not read while there is more. */
const MAX_TYPED_BYTES = 256 * 1024;
/** A program that does not read is offered the rest again so much later. */
const RETRY_MS = 50;
const PING_EVERY_MS = 15_000;
const MAX_MISSED_PINGS = 1;

const ChunkHeader = (params: unknown): number => (params as { offset: number }).offset;

/** One WebSocket on one console. */
export class ConsoleSession extends SocketSession {
  #isAttached = false;
  #typed: Buffer[] = [];
  #typedBytes = 0;
  #isTyping = false;
  /** Of the byte that the client expects next. */
  #offset = -1;

  constructor(
    socket: WebSocket,
    private readonly primary: PrimaryService,
    private readonly drvm: DrvmRow,
    private readonly console: number,
  ) {
    super(socket, PING_EVERY_MS, MAX_MISSED_PINGS);
    this.onMessage((data, isBinary) => (isBinary ? this.#type(data) : this.#control(data.toString('utf8'))));
  }

  #control(text: string): void {
    const message = parseJson(text, 'message');
    if (this.#isAttached) {
      const params = { console: this.console, ...ConsoleSize.parse(message) };
      this.primary
        .call(this.drvm, 'console.resize', params)
        .catch((error) => this.end(DrvsError.from(error)));
      return;
    }
    this.#isAttached = true;
    this.#show(ConsoleFirst.parse(message)).catch((error) => this.end(DrvsError.from(error)));
  }

  /** What the console shows, at the pace at which the client takes it. */
  async #show(first: ConsoleFirst): Promise<void> {
    const { result } = await this.primary.call(
      this.drvm,
      'console.attach',
      { console: this.console, ...first },
      {
        signal: this.stop.signal,
        timeoutMs: Number.POSITIVE_INFINITY,
        onChunk: (params, bytes) => this.#send(ChunkHeader(params), bytes),
      },
    );
    this.sendControl({ ended: result.exit });
    this.socket.close(1000);
  }

  async #send(offset: number, bytes: Uint8Array): Promise<void> {
    if (offset !== this.#offset) this.sendControl({ offset });
    this.#offset = offset + bytes.length;
    if (bytes.length === 0) return;
    await new Promise<void>((resolve) => this.socket.send(bytes, { binary: true }, () => resolve()));
  }

  #type(bytes: Buffer): void {
    this.#typed.push(bytes);
    this.#typedBytes += bytes.length;
    if (this.#typedBytes > MAX_TYPED_BYTES) this.socket.pause();
    if (this.#isTyping) return;
    this.#isTyping = true;
    this.#typeAll().catch((error) => this.end(DrvsError.from(error)));
  }

  /** One call at a time: keys keep their order. */
  async #typeAll(): Promise<void> {
    while (this.#typed.length > 0 && !this.stop.signal.aborted) {
      const body = Buffer.concat(this.#typed);
      this.#typed = [];
      const { result } = await this.primary.call(
        this.drvm,
        'console.input',
        { console: this.console },
        { body },
      );
      this.#typedBytes -= result.taken;
      if (this.#typedBytes <= MAX_TYPED_BYTES) this.socket.resume();
      if (result.taken === body.length) continue;
      this.#typed.unshift(body.subarray(result.taken));
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    this.#isTyping = false;
  }
}
