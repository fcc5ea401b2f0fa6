import { socketUrl } from '@/graphql/addresses';

const RETRY_MS = 1_000;
const MAX_RETRY_MS = 10_000;
/** The server's word that the session of its user has ended. */
const SESSION_ENDED = 4401;

export interface ConsoleEnd {
  exitCode: number;
  signal: string | null;
}
export type ConsoleState =
  | { kind: 'connecting' }
  | { kind: 'live' }
  | { kind: 'lost' }
  | { kind: 'ended'; how: ConsoleEnd | null }
  | { kind: 'failed'; why: string };

export interface ConsoleScreen {
  size(): { rows: number; columns: number };
  show(bytes: Uint8Array): void;
  onState(state: ConsoleState): void;
  /** For one connection. @throws Error when the console is no more. */
  ticket(): Promise<string | null>;
}

/**
 * One console as the page sees it. After a lost connection it goes on at the byte that was shown last; what is typed
 * meanwhile is sent then.
 */
export class ConsoleSocket {
  #socket: WebSocket | null = null;
  #offset: number | null = null;
  #typed: Uint8Array<ArrayBuffer>[] = [];
  #failures = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isOver = false;

  constructor(private readonly screen: ConsoleScreen) {
    void this.#connect();
  }

  type(text: string): void {
    const bytes = new TextEncoder().encode(text);
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(bytes);
    else if (!this.#isOver) this.#typed.push(bytes);
  }

  resized(): void {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(this.screen.size()));
  }

  /** The console itself goes on. */
  leave(): void {
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.#socket?.close();
  }

  async #connect(): Promise<void> {
    let ticket: string | null;
    try {
      ticket = await this.screen.ticket();
    } catch (error) {
      this.#end({ kind: 'failed', why: (error as Error).message });
      return;
    }
    if (this.#isOver) return;
    if (ticket === null) {
      this.#retry();
      return;
    }
    const socket = new WebSocket(socketUrl(`/api/v1/console?ticket=${ticket}`));
    socket.binaryType = 'arraybuffer';
    this.#socket = socket;
    socket.onopen = () => {
      this.#failures = 0;
      socket.send(JSON.stringify({ offset: this.#offset, ...this.screen.size() }));
      for (const bytes of this.#typed.splice(0)) socket.send(bytes);
      this.screen.onState({ kind: 'live' });
    };
    socket.onmessage = ({ data }) => this.#hear(data);
    socket.onclose = ({ code }) => {
      if (this.#isOver) return;
      if (code === SESSION_ENDED) location.reload();
      this.#retry();
    };
  }

  #hear(data: ArrayBuffer | string): void {
    if (typeof data !== 'string') {
      this.#offset = (this.#offset ?? 0) + data.byteLength;
      this.screen.show(new Uint8Array(data));
      return;
    }
    const message = JSON.parse(data) as { offset?: number; ended?: ConsoleEnd | null };
    if (message.offset !== undefined) this.#offset = message.offset;
    if (message.ended !== undefined) this.#end({ kind: 'ended', how: message.ended });
  }

  #end(state: ConsoleState): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.screen.onState(state);
  }

  #retry(): void {
    this.screen.onState({ kind: 'lost' });
    this.#timer = setTimeout(
      () => void this.#connect(),
      Math.min(MAX_RETRY_MS, RETRY_MS * 2 ** this.#failures++),
    );
  }
}
