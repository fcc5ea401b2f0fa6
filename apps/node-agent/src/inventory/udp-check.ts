/** Tells whether UDP passes between nodes, which the private networks of DRVMs need. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6 } from 'node:net';
import { poll } from '@drvs/drvmm-core/async';

const ECHO_MS = 60_000;
const PING = { timeoutMs: 5_000, intervalMs: 250 };

interface Address {
  host: string;
  port: number;
}

/** A datagram that cannot be sent is one that gets no response. */
const socketFor = (host: string): Socket =>
  createSocket(isIPv6(host) ? 'udp6' : 'udp4')
    .on('error', () => {})
    .unref();

/** By port. Checks may overlap, and each has its own nonce. */
const echoes = new Map<number, { socket: Socket; nonces: Set<string>; bound: Promise<unknown> }>();

export async function echo({ host, port }: Address, nonce: string): Promise<void> {
  if (!echoes.has(port)) {
    const [socket, nonces] = [socketFor(host), new Set<string>()];
    socket.on('message', (message, from) => {
      if (from.port > 0 && nonces.has(String(message))) socket.send(message, from.port, from.address);
    });
    echoes.set(port, { socket, nonces, bound: once(socket.bind(port, host), 'listening') });
  }
  const { socket, nonces, bound } = echoes.get(port)!;
  nonces.add(nonce);
  setTimeout(() => {
    if (!nonces.delete(nonce) || nonces.size > 0) return;
    echoes.delete(port);
    socket.close();
  }, ECHO_MS).unref();
  await bound;
}

export async function ping({ host, port }: Address, nonce: string, patience = PING): Promise<boolean> {
  await using socket = socketFor(host);
  let isEchoed = false;
  socket.on('message', (message) => {
    isEchoed ||= String(message) === nonce;
  });
  await poll(() => {
    if (!isEchoed) socket.send(nonce, port, host);
    return isEchoed;
  }, patience);
  return isEchoed;
}
