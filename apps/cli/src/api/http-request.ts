/** One HTTP request by Node's own client: it is there already, a library for it takes longer to load than most commands run. */
import { Agent, type IncomingMessage, type RequestOptions } from 'node:http';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

const CONNECT_TIMEOUT_MS = 5_000;
/** How long nothing may come or go until the answer begins; after that it may be silent as long as it likes. */
const SILENCE_MAX_MS = 60_000;

export interface HttpRequest {
  method: string;
  headers: Record<string, string>;
  body?: string | Buffer | Readable;
  signal?: AbortSignal;
  silenceMs?: number;
}

/** The connections to one address, kept open between requests. */
export class HttpConnections {
  #agent: Agent | null = null;

  /** The answer, its body unread. @throws the system's error when nobody answers, ETIMEDOUT when it takes too long */
  async request(
    url: URL,
    { method, headers, body, signal, silenceMs }: HttpRequest,
  ): Promise<IncomingMessage> {
    const isSecure = url.protocol === 'https:';
    const http = isSecure ? await import('node:https') : await import('node:http');
    this.#agent ??= new http.Agent({ keepAlive: true });
    const options: RequestOptions = { method, headers, signal, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const request = http.request(url, options);
      const giveUp = (what: string): void => {
        request.destroy(Object.assign(new Error(what), { code: 'ETIMEDOUT' }));
      };
      request.on('socket', (socket) => {
        if (!socket.connecting) return;
        const timer = setTimeout(() => giveUp('connection timed out'), CONNECT_TIMEOUT_MS);
        socket.once('connect', () => clearTimeout(timer)).once('close', () => clearTimeout(timer));
      });
      request.setTimeout(silenceMs ?? SILENCE_MAX_MS, () => giveUp('response timed out'));
      request.on('response', (response) => {
        request.setTimeout(0);
        resolve(response);
      });
      request.on('error', reject);
      if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) request.end(body);
      else pipeline(body, request).catch(reject);
    });
  }

  /** Ends them, also those in use. */
  close(): void {
    this.#agent?.destroy();
  }
}
