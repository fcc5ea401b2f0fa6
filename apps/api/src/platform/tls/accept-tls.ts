import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { BlockList, isIPv6, type Socket } from 'node:net';
import type { Server as TlsServer } from 'node:tls';
import { DrvsError, isLoopback } from '@drvs/contracts';
import { toProblem } from '../http/problem.filter.js';
import { defaultRouters } from './default-routers.js';

/** The first byte of a ClientHello (RFC 8446, section 5.1); no HTTP method begins with it. */
const HANDSHAKE_RECORD = 0x16;
/** From connecting until the handshake is done. */
const GREETING_MS = 30_000;

type Ends = Pick<Socket, 'remoteAddress' | 'localAddress'>;

/**
 * Serves HTTPS on the API's port. Plain HTTP goes on working there from this machine, so the portal's server, health checks
 * and local agents need no certificate, and from the networks in `plainFrom`. Anyone else is sent to HTTPS.
 * @returns a function that ends the connections which are still in their handshake
 */
export function acceptTls(server: Server, tls: TlsServer, plainFrom: readonly string[]): () => void {
  const mayBePlain = plainPolicy(plainFrom);
  const refuser = createServer(sendToHttps);
  const listeners = server.listeners('connection');
  /** Connections that the HTTP server does not know yet, and so would not end when it closes. */
  const greeting = new Map<string, Socket>();
  const serve = (socket: Socket): void => {
    greeting.delete(keyOf(socket));
    for (const listener of listeners) listener.call(server, socket);
  };
  tls.on('secureConnection', serve).on('tlsClientError', (_error, socket) => socket.destroy());
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    const key = keyOf(socket);
    const isGreeting = (): boolean => greeting.get(key) === socket;
    const timer = setTimeout(() => isGreeting() && socket.destroy(), GREETING_MS).unref();
    greeting.set(key, socket);
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      clearTimeout(timer);
      if (isGreeting()) greeting.delete(key);
    });
    socket.once('readable', () => {
      const first: Buffer | null = socket.read();
      if (first === null) return void socket.destroy();
      socket.unshift(first);
      const isTls = first[0] === HANDSHAKE_RECORD;
      // As in an HTTPS server: a client that gives up during the handshake is closed at once.
      if (isTls) socket.allowHalfOpen = false;
      if (isTls) tls.emit('connection', socket);
      else if (mayBePlain(socket)) serve(socket);
      else refuser.emit('connection', socket);
    });
  });
  return () => {
    for (const socket of greeting.values()) socket.destroy();
  };
}

/** The same for a connection and for the TLS socket on top of it. */
const keyOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;

/**
 * @param networks in CIDR notation
 * @param routers count only if they are listed by themselves. Clients from anywhere can have a router's address, as all those
 * of rootless Docker do.
 */
export function plainPolicy(
  networks: readonly string[],
  routers = defaultRouters(),
): (ends: Ends) => boolean {
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  const allowed = new BlockList();
  for (const network of networks) {
    const [address = '', prefix] = network.split('/');
    allowed.addSubnet(address, Number(prefix), familyOf(address));
  }
  const relays = new BlockList();
  for (const router of routers) if (!networks.includes(`${router}/32`)) relays.addAddress(router);
  const isListed = (address: string): boolean =>
    allowed.check(address, familyOf(address)) && !relays.check(address, familyOf(address));
  return ({ remoteAddress: remote, localAddress }) =>
    remote !== undefined && (isLoopback(remote) || remote === localAddress || isListed(remote));
}

/** Browsers are redirected. A program would follow in silence and go on sending its token unencrypted, so it gets an error. */
export function sendToHttps({ method, headers, url }: IncomingMessage, response: ServerResponse): void {
  const location = URL.parse(`https://${headers.host}${url}`)?.href;
  response.setHeader('connection', 'close');
  if (method === 'GET' && headers.accept?.includes('text/html') && location !== undefined) {
    response.writeHead(307, { location }).end();
    return;
  }
  const error = new DrvsError('InvalidInput', 'this API serves other machines only over HTTPS', {
    hint: 'Change the URL to https://, or list the network in DRVS_PLAIN_HTTP_FROM of the API.',
  });
  response.writeHead(error.status, { 'content-type': 'application/problem+json' });
  response.end(JSON.stringify(toProblem(error)));
}
