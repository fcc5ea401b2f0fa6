import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import { acceptTls } from '../../platform/tls/accept-tls.js';
import { Listener } from '../listener.js';
import type { GatewaySettings } from '../protocol.js';
import type { ApplicationProxy } from './application-proxy.js';

/** Longer than a reverse proxy keeps an idle connection. */
const KEEP_ALIVE_MS = 72_000;

/** The ports on which a gateway process serves applications. */
export class WebServer {
  readonly #tls = createTlsServer({ ALPNProtocols: ['http/1.1'] });
  readonly #listeners = new Map<number, Listener>();
  /** The networks that may use plain HTTP, as `#current` was created for. */
  #plainFrom: string | undefined;
  #current: ReturnType<typeof createServer> | undefined;

  constructor(
    private readonly proxy: ApplicationProxy,
    private readonly isHealthy: () => boolean,
  ) {}

  async apply({ host, webPorts, tls }: GatewaySettings): Promise<void> {
    if (tls) this.#tls.setSecureContext({ cert: tls.cert, key: tls.key });
    if (!this.#current || this.#plainFrom !== tls?.plainFrom.join())
      this.#current = this.#createServer(tls?.plainFrom);
    this.#plainFrom = tls?.plainFrom.join();
    for (const [port, listener] of this.#listeners)
      if (!webPorts.includes(port)) await listener.listen(host, undefined);
    for (const port of webPorts) {
      const listener = this.#listeners.getOrInsertComputed(
        port,
        () => new Listener({ allowHalfOpen: true }, (socket) => this.#current!.emit('connection', socket)),
      );
      await listener.listen(host, port);
    }
  }

  close(): void {
    for (const listener of this.#listeners.values()) listener.close();
  }

  #createServer(plainFrom: readonly string[] | undefined): ReturnType<typeof createServer> {
    const server = createServer({ requestTimeout: 0, keepAliveTimeout: KEEP_ALIVE_MS });
    server.on('request', (request: IncomingMessage, response: ServerResponse) => {
      if (this.proxy.take(request, response)) return;
      response.writeHead(request.url !== '/readyz' ? 404 : this.isHealthy() ? 200 : 503).end();
    });
    server.on(
      'upgrade',
      (request, socket: Duplex, head) => this.proxy.take(request, socket, head) || socket.destroy(),
    );
    // It is never told to listen, and only then would it time out clients that send no headers.
    server.emit('listening');
    this.#tls.removeAllListeners('secureConnection');
    if (plainFrom) acceptTls(server, this.#tls, plainFrom);
    return server;
  }
}
