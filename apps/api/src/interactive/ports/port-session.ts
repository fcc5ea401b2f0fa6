import { DrvsError, PORT_FORWARD_WINDOW_BYTES, PortForwardMessage } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import { toDrvsError, toProblem } from '../../platform/http/problem.filter.js';
import { parseJson } from '../../platform/http/valid-input.js';
import { connectToTask, type PortTarget, type TaskConnection } from './task-connection.js';

/** Also keeps proxies from closing an idle connection. A slow client's pong waits behind a full window. */
const PING_EVERY_MS = 30_000;
const MAX_MISSED_PINGS = 4;
const POLICY_VIOLATION = 1008;
const INTERNAL_ERROR = 1011;

/** One WebSocket that carries one TCP connection. */
export class PortSession {
  readonly #stop = new AbortController();

  /** Set once the task has accepted. */
  #connection: TaskConnection | null = null;
  #missedPings = 0;
  /** From the client, for the next write. */
  readonly #queued: Buffer[] = [];
  #isInputEnded = false;
  #isWriting = false;
  #unacknowledgedIn = 0;
  #unacknowledgedOut = 0;
  #wakeSender = (): void => {};

  constructor(
    private readonly socket: WebSocket,

    target: Promise<PortTarget | null>,
  ) {
    const ping = setInterval(() => {
      if (++this.#missedPings > MAX_MISSED_PINGS) socket.terminate();
      else socket.ping();
    }, PING_EVERY_MS);
    socket.on('pong', () => {
      this.#missedPings = 0;
    });
    socket.on('message', (data: Buffer, isBinary: boolean) => {
      try {
        if (!this.#stop.signal.aborted) this.#receive(data, isBinary);
      } catch (error) {
        this.end(toDrvsError(error), POLICY_VIOLATION);
      }
    });
    socket.on('error', () => socket.terminate());
    socket.on('close', () => {
      clearInterval(ping);
      this.#stop.abort();
    });
    this.#stop.signal.addEventListener('abort', () => this.#wakeSender());
    this.#run(target).catch((error: unknown) => this.end(toDrvsError(error)));
  }

  end(error: DrvsError, code = INTERNAL_ERROR): void {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    this.#sendControl({ problem: toProblem(error) });
    this.socket.close(code, error.code);
  }

  #sendControl(message: object): void {
    this.socket.send(JSON.stringify(message));
  }

  async #run(admitted: Promise<PortTarget | null>): Promise<void> {
    const target = await admitted;
    if (target !== null) {
      const connection = await connectToTask(target, this.#stop.signal);
      await connection.run({
        onConnected: (pid) => {
          this.#connection = connection;
          this.#sendControl({ connected: { pid } });
        },
        onData: (bytes) => this.#pass(bytes),
        onEnd: () => this.#sendControl({ end: true }),
      });
    }
    this.#stop.abort();
    this.socket.close(1000);
  }

  async #pass(bytes: Uint8Array): Promise<void> {
    for (let rest = bytes; rest.length > 0 && !this.#stop.signal.aborted; ) {
      const part = rest.subarray(0, PORT_FORWARD_WINDOW_BYTES - this.#unacknowledgedOut);
      rest = rest.subarray(part.length);
      this.#unacknowledgedOut += part.length;
      // Waits for the socket too: a client could acknowledge without reading.
      await new Promise<void>((resolve) => {
        this.#wakeSender = () => {
          if (part.length === 0 || this.#stop.signal.aborted) resolve();
        };
        if (part.length > 0) this.socket.send(part, { binary: true }, () => resolve());
      });
    }
  }

  #receive(data: Buffer, isBinary: boolean): void {
    const message = isBinary ? null : PortForwardMessage.parse(parseJson(data.toString('utf8'), 'message'));
    if (message !== null && 'ack' in message) {
      this.#unacknowledgedOut = Math.max(0, this.#unacknowledgedOut - message.ack);
      this.#wakeSender();
      return;
    }
    if (isBinary) this.#unacknowledgedIn += data.length;
    if (
      this.#connection === null ||
      this.#isInputEnded ||
      this.#unacknowledgedIn > PORT_FORWARD_WINDOW_BYTES
    ) {
      throw new DrvsError('InvalidInput', 'data came before `connected`, after `end`, or beyond the window');
    }
    if (!isBinary) this.#isInputEnded = true;
    else if (data.length > 0) this.#queued.push(data);
    if (!this.#isWriting)
      this.#writeAll(this.#connection).catch((error: unknown) => this.end(toDrvsError(error)));
  }

  /** One call at a time keeps the order. What arrives meanwhile goes into the next. */
  async #writeAll(connection: TaskConnection): Promise<void> {
    this.#isWriting = true;
    while (this.#queued.length > 0 || this.#isInputEnded) {
      const body = Buffer.concat(this.#queued.splice(0));
      const isEnd = this.#isInputEnded;
      await connection.write(body, isEnd);
      if (isEnd || this.#stop.signal.aborted) return;
      this.#unacknowledgedIn -= body.length;
      this.#sendControl({ ack: body.length });
    }
    this.#isWriting = false;
  }
}
