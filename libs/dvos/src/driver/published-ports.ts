import { BlockList, createServer, isIPv6, type Server, type Socket } from 'node:net';
import { type Localizable, msg, type NetworkGrants } from '@drvs/contracts';

/** A port that another process has is asked for again so often. */
const LISTEN_AGAIN_MS = 5_000;

/** Listens on the node's ports that lead to a DRVM. */
export class PublishedPorts {
  /** By the port of the node. */
  readonly #published = new Map<number, Published>();

  /** By the port of the node, for those that only some clients may use. */
  readonly #sources = new Map<number, BlockList>();

  /** @param take gets each connection, paused, with the DRVM's port */
  constructor(
    private readonly host: string,
    private readonly take: (socket: Socket, to: number) => void,
  ) {}

  #admits(port: number, { remoteAddress = '' }: Socket): boolean {
    return this.#sources.get(port)?.check(remoteAddress, isIPv6(remoteAddress) ? 'ipv6' : 'ipv4') ?? true;
  }

  /** Ports that could not be had. */
  get troubles(): Localizable[] {
    return [...this.#published.values()].flatMap(({ problem }) => (problem === null ? [] : [problem]));
  }

  /** Open connections stay. */
  set({ publish = [], restricted = [] }: Partial<NetworkGrants> = {}): void {
    this.#sources.clear();
    for (const { port, from } of restricted) this.#sources.set(port, listOf(from));
    const wanted = new Map([...publish, ...restricted].map(({ port, to }) => [port, to]));
    for (const [port, published] of this.#published) {
      if (wanted.get(port) === published.to) continue;
      published.close();
      this.#published.delete(port);
    }
    for (const [port, to] of wanted) {
      if (this.#published.has(port)) continue;
      this.#published.set(
        port,
        new Published(this.host, port, to, (socket) =>
          this.#admits(port, socket) ? this.take(socket, to) : socket.resetAndDestroy(),
        ),
      );
    }
  }
}

function listOf(ranges: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [address = '', prefix] of ranges.map((range) => range.split('/')))
    list.addSubnet(address, Number(prefix));
  return list;
}

/** A port of the node that leads to one of the DRVM. */
class Published {
  problem: Localizable | null = null;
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
      const why = error.code === 'EADDRINUSE' ? msg`another process is using it` : error.message;
      this.problem = msg`port ${port} cannot be published on ${host}: ${why}`;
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
