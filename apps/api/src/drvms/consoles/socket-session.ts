import type { DrvsError } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import { toDrvsError, toProblem } from '../../platform/http/problem.filter.js';

const POLICY_VIOLATION = 1008;
const INTERNAL_ERROR = 1011;

/** A user's WebSocket into a DRVM: its pings, its control messages and its end. */
export class SocketSession {
  /** Aborted when the session ends. */
  readonly stop = new AbortController();

  constructor(
    protected readonly socket: WebSocket,
    pingEveryMs: number,
    maxMissedPings: number,
  ) {
    let missedPings = 0;
    const ping = setInterval(() => {
      if (++missedPings > maxMissedPings) socket.terminate();
      else socket.ping();
    }, pingEveryMs);
    socket.on('pong', () => {
      missedPings = 0;
    });
    socket.on('error', () => socket.terminate());
    socket.on('close', () => {
      clearInterval(ping);
      this.stop.abort();
    });
  }

  /** Says why, and closes. */
  end(error: DrvsError, code = INTERNAL_ERROR): void {
    if (this.stop.signal.aborted) return;
    // At once: a client that ignores the close frame could otherwise go on typing.
    this.stop.abort();
    this.sendControl({ problem: toProblem(error) });
    this.socket.close(code, error.code);
  }

  protected sendControl(message: object): void {
    this.socket.send(JSON.stringify(message));
  }

  /** An error that `receive` throws ends the session. */
  protected onMessage(receive: (data: Buffer, isBinary: boolean) => void): void {
    this.socket.on('message', (data: Buffer, isBinary: boolean) => {
      try {
        if (!this.stop.signal.aborted) receive(data, isBinary);
      } catch (error) {
        this.end(toDrvsError(error), POLICY_VIOLATION);
      }
    });
  }
}
