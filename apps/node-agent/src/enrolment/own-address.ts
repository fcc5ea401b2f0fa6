import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { DrvsError, isLoopback } from '@drvs/contracts';

/** The address from which this machine reaches the API; where the API is on this machine, its first IPv4 address. */
export async function addressTowards(apiUrl: string): Promise<string> {
  const { address, family } = await lookup(new URL(apiUrl).hostname.replace(/^\[|\]$/g, ''), {
    order: 'ipv4first',
  });
  if (isLoopback(address)) {
    const own = Object.values(networkInterfaces()).flat();
    return own.find((each) => each?.family === 'IPv4' && !each.internal)?.address ?? '127.0.0.1';
  }
  // Connecting a UDP socket chooses a route and sends nothing.
  await using socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  socket.connect(1, address);
  await once(socket, 'connect');
  return socket.address().address;
}

/** @throws DrvsError InvalidInput unless containers can listen on the address, and peers be sent to it */
export async function requireOwnAddress(host: string): Promise<void> {
  const server = createServer().listen(0, host);
  const isOwn = await once(server, 'listening').then(
    () => host !== '0.0.0.0' && host !== '::',
    () => false,
  );
  server.close();
  if (isOwn) return;
  throw new DrvsError('InvalidInput', `${host} is not an address of this machine`, {
    field: 'DRVS_HOST',
    hint: 'Give the address at which other nodes reach it with --host.',
  });
}
