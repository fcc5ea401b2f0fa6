import { DrvsError, PORT_FORWARD_WINDOW_BYTES, PortForwardMessage } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import { SocketSession } from '../../drvms/consoles/socket-session.js';
import { toDrvsError } from '../../platform/http/problem.filter.js';
import { parseJson } from '../../platform/http/valid-input.js';
import { connectToTask, type PortTarget, type TaskConnection } from './task-connection.js';

/** Also keeps proxies from closing an idle connection. A slow client's pong waits behind a full window. */
const PING_EVERY_MS = 30_000;
const MAX_MISSED_PINGS = 4;

/** One WebSocket that carries one TCP connection. */
export class PortSession extends SocketSession {
  /** Set once the task has accepted. */
  #connection: TaskConnection | null = null;
  /** From the client, for the next write. */
  readonly #queued: Buffer[] = [];
  #isInputEnded = false;
  #isWriting = false;
  #unacknowledgedIn = 0;
  #unacknowledgedOut = 0;
  #wakeSender = (): void => {};

  constructor(socket: WebSocket, target: Promise<PortTarget | null>) {
    super(socket, PING_EVERY_MS, MAX_MISSED_PINGS);
    this.onMessage((data, isBinary) => this.#receive(data, isBinary));
    this.stop.signal.addEventListener('abort', () => this.#wakeSender());
    this.#run(target).catch((error: unknown) => this.end(toDrvsError(error)));
  }

  async #run(admitted: Promise<PortTarget | null>): Promise<void> {
    const target = await admitted;
    if (target !== null) {
      const connection = await connectToTask(target, this.stop.signal);
      await connection.run({
        onConnected: (pid) => {
          this.#connection = connection;
          this.sendControl({ connected: { pid } });
        },
        onData: (bytes) => this.#pass(bytes),
        onEnd: () => this.sendControl({ end: true }),
      });
    }
    this.stop.abort();
    this.socket.close(1000);
  }

  async #pass(bytes: Uint8Array): Promise<void> {
    for (let rest = bytes; rest.length > 0 && !this.stop.signal.aborted;) {
      const part = rest.subarray(0, PORT_FORWARD_WINDOW_BYTES - this.#unacknowledgedOut);
      rest = rest.subarray(part.length);
      this.#unacknowledgedOut += part.length;
      // Waits for the socket too: a client could acknowledge without reading.
      await new Promise<void>((resolve) => {
        this.#wakeSender = () => {
          if (part.length === 0 || this.stop.signal.aborted) resolve();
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
      if (isEnd || this.stop.signal.aborted) return;
      this.#unacknowledgedIn -= body.length;
      this.sendControl({ ack: body.length });
    }
    this.#isWriting = false;
  }
}
