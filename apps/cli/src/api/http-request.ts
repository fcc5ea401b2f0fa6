/** One HTTP request by Node's own client: it is there already, a library for it takes longer to load than most commands run. */
import {
  Agent,
  type ClientRequest,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Trust } from '@drvs/client/node';
import type { WebSocket } from 'ws';

const CONNECT_TIMEOUT_MS = 5_000;
/**
 * How long nothing may come or go until the response begins; after that it may be silent as long as it likes. The API waits up to
 * ten minutes for a program to load or a guest to boot, and its own error should arrive first.
 */
const MAX_SILENCE_MS = 660_000;
/** While a response is awaited, the server's liveness is probed this often, and has this long to respond. */
const PROBE_MS = 30_000;

export interface HttpRequest {
  method: string;
  headers: Record<string, string>;
  body?: string | Buffer | Readable;
  signal?: AbortSignal;
  silenceMs?: number;
  /** Tells a slow request from a server that hangs. */
  livenessUrl?: URL;
}

/** The connections to one address, kept open between requests. */
export class HttpConnections {
  #agent: Agent | null = null;

  /** @param trust in place of the system's authorities */
  constructor(
    private readonly trust?: Trust,
    private readonly probeMs = PROBE_MS,
  ) {}

  async #agentFor(url: URL): Promise<Agent> {
    if (url.protocol !== 'https:') this.#agent ??= new Agent({ keepAlive: true });
    if (this.#agent !== null) return this.#agent;
    const [https, { trustingAgent }] = await Promise.all([import('node:https'), import('@drvs/client/node')]);
    this.#agent ??= this.trust ? trustingAgent(this.trust) : new https.Agent({ keepAlive: true });
    return this.#agent;
  }

  /** Its events begin after the caller has it. */
  async socket(url: URL, headers: Record<string, string>): Promise<WebSocket> {
    const [{ WebSocket }, agent] = await Promise.all([import('ws'), this.#agentFor(url)]);
    const socket = new WebSocket(url, { headers, agent, perMessageDeflate: false });
    socket.binaryType = 'arraybuffer';
    // `close` follows every error.
    return socket.on('error', () => undefined);
  }

  /** The response, its body unread. @throws the system's error when nothing responds, ETIMEDOUT when it takes too long */
  async request(
    url: URL,
    { method, headers, body, signal, silenceMs, livenessUrl }: HttpRequest,
  ): Promise<IncomingMessage> {
    const isSecure = url.protocol === 'https:';
    const send = isSecure ? (await import('node:https')).request : httpRequest;
    const options: RequestOptions = { method, headers, signal, agent: await this.#agentFor(url) };
    return new Promise((resolve, reject) => {
      const request = send(url, options);
      const giveUp = (what: string): void => {
        request.destroy(Object.assign(new Error(what), { code: 'ETIMEDOUT' }));
      };
      request.on('socket', (socket) => {
        if (!socket.connecting) return;
        const timer = setTimeout(() => giveUp('connection timed out'), CONNECT_TIMEOUT_MS);
        socket.once('connect', () => clearTimeout(timer)).once('close', () => clearTimeout(timer));
      });
      request.setTimeout(silenceMs ?? MAX_SILENCE_MS, () => giveUp('response timed out'));
      if (livenessUrl) this.#probeUntilResponse(request, livenessUrl);
      request.on('response', (response) => {
        request.setTimeout(0);
        resolve(response);
      });
      request.on('error', reject);
      if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) request.end(body);
      else pipeline(body, request).catch(reject);
    });
  }

  /** Fails the request with the error of a probe. An upload that advances needs none. */
  #probeUntilResponse(request: ClientRequest, url: URL): void {
    let sentBytes: number | undefined;
    let isWaiting = true;
    const timer = setInterval(() => {
      const before = sentBytes;
      sentBytes = request.socket?.bytesWritten;
      if (before !== undefined && before !== sentBytes) return;
      this.request(url, { method: 'GET', headers: {}, silenceMs: this.probeMs }).then(
        (response) => response.resume(),
        (error: Error) => isWaiting && request.destroy(error),
      );
    }, this.probeMs);
    const stop = (): void => {
      isWaiting = false;
      clearInterval(timer);
    };
    request.once('response', stop).once('close', stop);
  }

  /** Ends them, also those in use. */
  close(): void {
    this.#agent?.destroy();
  }
}
