import { createServer, type Server, type Socket } from 'node:net';
import type { NetworkGrants } from '@drvs/contracts';

/** A port that another process has is asked for again so often. */
const LISTEN_AGAIN_MS = 5_000;

/** Listens on the node's ports that lead to a DRVM. */
export class PublishedPorts {
  /** By the port of the node. */
  readonly #published = new Map<number, Published>();

  /** @param take gets each connection, paused, with the DRVM's port */
  constructor(
    private readonly host: string,
    private readonly take: (socket: Socket, to: number) => void,
  ) {}

  /** Ports that could not be had. */
  get troubles(): string[] {
    return [...this.#published.values()].flatMap(({ problem }) => (problem === null ? [] : [problem]));
  }

  set(publish: NetworkGrants['publish']): void {
    const wanted = new Map(publish.map(({ port, to }) => [port, to]));
    for (const [port, published] of this.#published) {
      if (wanted.get(port) === published.to) continue;
      published.close();
      this.#published.delete(port);
    }
    for (const [port, to] of wanted) {
      if (this.#published.has(port)) continue;
      this.#published.set(port, new Published(this.host, port, to, (socket) => this.take(socket, to)));
    }
  }
}

/** A port of the node that leads to one of the DRVM. */
class Published {
  problem: string | null = null;
  readonly #server: Server;
  #timer: NodeJS.Timeout | null = null;

  constructor(
    host: string,
    port: number,
    readonly to: number,
    take: (socket: Socket) => void,
  ) {
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, take);
    const listen = () => void this.#server.listen({ host, port, exclusive: true });
    this.#server.on('listening', () => {
      this.problem = null;
    });
    this.#server.on('error', (error: NodeJS.ErrnoException) => {
      const why = error.code === 'EADDRINUSE' ? 'another process is using it' : error.message;
      this.problem = `port ${port} cannot be published on ${host}: ${why}`;
      if (!this.#server.listening) this.#timer = setTimeout(listen, LISTEN_AGAIN_MS).unref();
    });
    listen();
  }

  close(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#server.removeAllListeners('error').on('error', () => {});
    this.#server.close();
  }
}
