/**
 * The network of one installation: a namespace with only a loopback device, on which the agent serves an HTTP proxy.
 * The proxy connects from the node, and only to the installation's sources.
 */
import { once } from 'node:events';
import {
  type ClientRequest,
  createServer,
  type IncomingMessage,
  request,
  type ServerResponse,
} from 'node:http';
import { request as requestWithTls } from 'node:https';
import { type AddressInfo, connect, type Server } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import { type Child, startChild } from '../images/child.js';
import { program } from '../programs.js';

/** Runs in the namespace, hands its listening socket to the agent, and holds the namespace while the agent lives. */
const HOLDER = `const server = require('net').createServer().listen(0, '127.0.0.1', () => process.send('', server, () => server.close()));
process.on('disconnect', () => process.exit());`;
const MAX_CONNECTIONS = 256;
const MAX_REFUSED_HOSTS = 10;

export class BuildNetwork implements Disposable {
  /** The first hosts that the installation tried and was not allowed to reach. */
  readonly refused = new Set<string>();
  readonly #sources: Set<string>;
  readonly #tunnels = new Set<Duplex>();
  readonly #proxy = createServer((incoming, response) => this.#forward(incoming, response));
  #isDiscovering = false;

  private constructor(
    private readonly holder: Child,
    sources: readonly string[],
    private readonly env: NodeJS.ProcessEnv,
  ) {
    this.#sources = new Set(sources);
    this.#proxy.maxConnections = MAX_CONNECTIONS;
    this.#proxy.on('connect', (incoming, client, head) => this.#tunnel(incoming, client, head));
  }

  /**
   * @param sources each a HOST, for its standard ports, or a HOST:PORT
   * @param env has the node's own proxy, if any
   */
  static async open(sources: readonly string[], env: NodeJS.ProcessEnv): Promise<BuildNetwork> {
    const script = '"$1" link set lo up && exec "$2" -e "$3"';
    const args = ['--net', 'sh', '-c', script, 'sh', await program('ip'), process.execPath, HOLDER];
    const holder = startChild('unshare', args, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
    const [, listener] = (await Promise.race([once(holder.process, 'message'), holder.done]))!;
    const network = new BuildNetwork(holder, sources, env);
    await once(network.#proxy.listen(listener as Server), 'listening');
    return network;
  }

  get namespace(): string {
    return `/proc/${this.holder.process.pid}/ns/net`;
  }

  get variables(): NodeJS.ProcessEnv {
    const proxy = `http://127.0.0.1:${(this.#proxy.address() as AddressInfo).port}`;
    return { http_proxy: proxy, https_proxy: proxy, PIP_PROXY: proxy };
  }

  /** Runs an installer that executes no package. The hosts to which the node's configuration leads it become sources. */
  async discoverSources<T>(work: () => Promise<T>): Promise<T> {
    this.#isDiscovering = true;
    try {
      return await work();
    } finally {
      this.#isDiscovering = false;
    }
  }

  [Symbol.dispose](): void {
    this.#proxy.close().closeAllConnections();
    for (const tunnel of this.#tunnels) tunnel.destroy();
    this.holder.process.kill('SIGKILL');
  }

  #allows({ host }: URL): boolean {
    if (this.#isDiscovering) this.#sources.add(host);
    if (this.#sources.has(host)) return true;
    if (this.refused.size < MAX_REFUSED_HOSTS) this.refused.add(host);
    return false;
  }

  #forward(incoming: IncomingMessage, response: ServerResponse): void {
    const target = URL.parse(incoming.url!);
    if (target?.protocol !== 'http:' || !this.#allows(target)) return void response.writeHead(403).end();
    const options = { method: incoming.method, headers: { ...incoming.headers, host: target.host } };
    const upstream = upstreamOf(target, this.env);
    const outgoing = upstream ? askProxy(upstream, target.href, options) : request(target, options);
    outgoing.on('response', (reply) => {
      pipeline(reply, response.writeHead(reply.statusCode!, reply.headers), () => undefined);
    });
    outgoing.on('error', () => response.destroy());
    response.on('close', () => response.writableFinished || outgoing.destroy());
    incoming.pipe(outgoing);
  }

  #tunnel({ url }: IncomingMessage, client: Duplex, head: Buffer): void {
    this.#tunnels.add(client);
    client.on('error', () => undefined).on('close', () => this.#tunnels.delete(client));
    const target = URL.parse(`https://${url}`);
    if (target === null || !this.#allows(target)) return void client.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    openTunnel(target, upstreamOf(target, this.env)).then(
      (server) => {
        client.write('HTTP/1.1 200 OK\r\n\r\n');
        server.write(head);
        pipeline(client, server, client, () => server.destroy());
      },
      () => client.end('HTTP/1.1 502 Bad Gateway\r\n\r\n'),
    );
  }
}

async function openTunnel(target: URL, upstream: URL | null): Promise<Duplex> {
  const port = Number(target.port || 443);
  if (upstream === null) {
    const socket = connect(port, target.hostname.replace(/^\[|\]$/g, ''));
    await once(socket, 'connect');
    return socket;
  }
  const path = `${target.hostname}:${port}`;
  const asked = askProxy(upstream, path, { method: 'CONNECT', headers: { host: path } }).end();
  const [reply, socket] = (await once(asked, 'connect')) as [IncomingMessage, Duplex];
  if (reply.statusCode === 200) return socket;
  socket.destroy();
  throw new Error(`the proxy responded with ${reply.statusCode}`);
}

/** The node's proxy for that URL, by the usual variables. */
function upstreamOf({ protocol, hostname, host }: URL, env: NodeJS.ProcessEnv): URL | null {
  const variable = (name: string): string => env[name] ?? env[name.toUpperCase()] ?? '';
  const proxy = variable(`${protocol.slice(0, -1)}_proxy`);
  const isDirect = variable('no_proxy')
    .split(/[\s,]+/)
    .some((name) => ['*', host].includes(name) || `.${hostname}`.endsWith(name.replace(/^\.?/, '.')));
  return proxy === '' || isDirect ? null : new URL(proxy.includes('://') ? proxy : `http://${proxy}`);
}

function askProxy(
  proxy: URL,
  path: string,
  options: Pick<IncomingMessage, 'method' | 'headers'>,
): ClientRequest {
  const credentials = btoa(decodeURIComponent(`${proxy.username}:${proxy.password}`));
  const headers = {
    ...options.headers,
    ...(proxy.username && { 'proxy-authorization': `Basic ${credentials}` }),
  };
  return (proxy.protocol === 'https:' ? requestWithTls : request)(proxy.origin, {
    ...options,
    path,
    headers,
  });
}
