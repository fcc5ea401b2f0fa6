import { connect } from 'node:tls';
import {
  DrvsError,
  LINK_PING,
  LINK_SILENCE_MS,
  LINK_TLS,
  type LinkTicket,
  type RpcContext,
  RpcPeer,
} from '@drvs/contracts';
import { SocketPipe } from '@drvs/drvmm-core/pipes';

const CONNECT_TIMEOUT_MS = 5_000;

/** A node's end of a direct link (contracts, direct-link.ts). @throws DrvsError NodeUnreachable */
export function openDirectLink<Method extends string>(
  apiHost: string,
  { port, identity, key }: LinkTicket,
  methods: readonly Method[],
  serve: (method: Method, params: unknown, context: RpcContext) => unknown,
): Promise<object> {
  const { promise, resolve, reject } = Promise.withResolvers<object>();
  const socket = connect({
    ...LINK_TLS,
    host: apiHost.replace(/^\[|\]$/g, ''),
    port,
    pskCallback: () => ({ identity, psk: Buffer.from(key, 'hex') }),
    checkServerIdentity: () => undefined,
  });
  socket.setNoDelay().setTimeout(CONNECT_TIMEOUT_MS, () => socket.destroy(new Error('it does not respond')));
  socket.on('error', ({ message }: Error) =>
    reject(new DrvsError('NodeUnreachable', `no direct link to port ${port} of ${apiHost}: ${message}`)),
  );
  socket.once('secureConnect', () => {
    // A server that shows a certificate has not proven the key.
    if (!socket.isSessionReused()) return void socket.destroy(new Error('it does not know the ticket'));
    socket.setTimeout(LINK_SILENCE_MS).unref();
    const peer = new RpcPeer(new SocketPipe(socket), 'the gateway').handle(LINK_PING, () => ({}));
    for (const method of methods) peer.handle(method, (params, context) => serve(method, params, context));
    resolve({});
  });
  return promise;
}
