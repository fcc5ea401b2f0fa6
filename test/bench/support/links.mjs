// Connections under mutual TLS 1.3: our transport, and bare sockets for its peers.
import { once } from 'node:events';
import { connect, createServer } from 'node:tls';
import { containerName } from '@drvs/contracts';
import { createTransport } from '@drvs/drvmm-core';

const DRVM = 'bench';
const HOST = '127.0.0.1';

/** @returns {key, certificate, authority}, all PEM */
export const identityOf = async (authority, index) => ({
  ...(await authority.issue(containerName(DRVM, index))),
  authority: authority.certificate,
});

/** @param ports of all containers, by index */
export async function startTransport({ index, identity, ports, options }, events) {
  const listen = { host: HOST, port: ports[index] };
  const transport = createTransport({
    drvmId: DRVM,
    index,
    incarnation: `${process.pid}`,
    listen,
    ...identity,
    ...options,
  });
  transport.events = { ...transport.events, ...events };
  await transport.start();
  transport.setPeers(
    ports.map((port, at) => ({ index: at, nodeId: `n${at}`, nodeName: `node${at}`, host: HOST, port })),
  );
  return transport;
}

const tlsOf = ({ key, certificate, authority }) => ({
  key,
  cert: certificate,
  ca: authority,
  minVersion: 'TLSv1.3',
});

/** Listens on a port, or on the Unix socket `path`. @returns the address for connectBare */
export async function listenBare(identity, serve, path) {
  const server = createServer({ ...tlsOf(identity), requestCert: true, noDelay: true }, serve);
  await once(server.listen(path ? { path } : { host: HOST, port: 0 }), 'listening');
  return path ? { path } : { host: HOST, port: server.address().port };
}

export async function connectBare(identity, address) {
  const socket = connect({ ...address, ...tlsOf(identity), checkServerIdentity: () => undefined });
  await once(socket, 'secureConnect');
  return socket.setNoDelay(true);
}
