import { DrvsError, type ExitStatus } from '@drvs/contracts';
import type { WebSocket } from 'ws';
import { type ApiClient, type ConsoleId, FOLLOW_RETRY_MS, isNodeAway, isPassing, sleep } from './client.js';

export interface ConsoleScreen {
  rows: number;
  columns: number;
  show(bytes: Buffer): void;
}

type ServerMessage =
  | { offset: number }
  | { ended: ExitStatus | null }
  | { problem: { code: string; detail: string; hint?: string } };

const RECONNECT_PAUSE_MS = 500;

/**
 * What one types and sees of a console, over breaks of the connection: after one it goes on at the byte that was shown
 * last. What is typed meanwhile is sent then.
 */
export class ConsoleLink {
  #socket: WebSocket | null = null;
  #offset: number | null;
  #typed: Buffer[] = [];

  constructor(
    private readonly api: ApiClient,
    private readonly id: ConsoleId,
    private readonly screen: ConsoleScreen,
    private readonly onBreak: (reason: string | null) => void,
    /** Of the first byte to show; null: the last screen. */
    offset: number | null,
  ) {
    this.#offset = offset;
  }

  type(bytes: Buffer): void {
    if (this.#socket === null) this.#typed.push(bytes);
    else this.#socket.send(bytes);
  }

  resized(): void {
    this.#socket?.send(JSON.stringify({ rows: this.screen.rows, columns: this.screen.columns }));
  }

  /** Until the console ends. @returns how; null when that is not known. */
  async follow(signal: AbortSignal): Promise<ExitStatus | null> {
    let heardAt = performance.now();
    for (;;) {
      try {
        const { ticket } = await this.api.post('/drvms/{drvm}/consoles/{console}/tickets', {
          ...this.id,
          signal,
        });
        const ended = await this.#attach(ticket, signal, () => {
          heardAt = performance.now();
        });
        if (ended !== undefined) return ended;
      } catch (error) {
        signal.throwIfAborted();
        const isAway = isPassing(error) || isNodeAway(error);
        if (!isAway || performance.now() - heardAt > FOLLOW_RETRY_MS) throw error;
        this.onBreak((error as Error).message);
      }
      await sleep(RECONNECT_PAUSE_MS, signal);
    }
  }

  /** One connection. @returns undefined when it broke. */
  async #attach(
    ticket: string,
    signal: AbortSignal,
    onHeard: () => void,
  ): Promise<ExitStatus | null | undefined> {
    const socket = await this.api.socket('/console', { ticket });
    const leave = () => socket.close();
    if (signal.aborted) leave();
    signal.addEventListener('abort', leave, { once: true });
    return new Promise<ExitStatus | null | undefined>((resolve, reject) => {
      socket.addEventListener('open', () => {
        const { rows, columns } = this.screen;
        socket.send(JSON.stringify({ offset: this.#offset, rows, columns }));
        this.#socket = socket;
        for (const bytes of this.#typed.splice(0)) socket.send(bytes);
        this.onBreak(null);
      });
      socket.addEventListener('message', ({ data }) => {
        onHeard();
        if (typeof data !== 'string') {
          const bytes = Buffer.from(data as ArrayBuffer);
          this.#offset = (this.#offset ?? 0) + bytes.length;
          this.screen.show(bytes);
          return;
        }
        const received = JSON.parse(data) as ServerMessage;
        if ('offset' in received) this.#offset = received.offset;
        else if ('ended' in received) resolve(received.ended);
        else {
          const { code, detail, hint } = received.problem;
          reject(new DrvsError(code as DrvsError['code'], detail, { hint }));
        }
      });
      socket.addEventListener('error', () => socket.close());
      socket.addEventListener('close', ({ reason }) => {
        this.#socket = null;
        this.onBreak(reason || 'the connection was lost');
        resolve(undefined);
      });
    }).finally(() => {
      signal.removeEventListener('abort', leave);
      this.#socket = null;
      signal.throwIfAborted();
    });
  }
}
