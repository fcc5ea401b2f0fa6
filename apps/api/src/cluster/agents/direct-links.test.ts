import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { LINK_TLS } from '@drvs/contracts';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { DirectLinks } from './direct-links.js';

let links: DirectLinks;
const sockets = [];

async function dial({ port, identity, key }) {
  const socket = connect({
    ...LINK_TLS,
    host: '127.0.0.1',
    port,
    pskCallback: () => ({ identity, psk: Buffer.from(key, 'hex') }),
    checkServerIdentity: () => undefined,
  });
  sockets.push(socket);
  await once(socket, 'secureConnect');
  socket.on('error', () => {});
}

beforeEach(() => {
  links = new DirectLinks(
    () => ({ host: '127.0.0.1', port: 0 }),
    () => {},
  );
});

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  links.close();
});

test('a ticket opens one link, and its replay is refused', async () => {
  const tickets = [];
  const link = await links.connect('lab', (ticket) => {
    tickets.push(ticket);
    return dial(ticket);
  });
  expect(link.peer.isClosed).toBe(false);
  await expect(dial(tickets[0])).rejects.toThrow();
  expect(await links.connect('lab', dial)).toBe(link);
});

test('a wrong key opens none, and the data goes through the agent', async () => {
  expect(await links.connect('lab', (ticket) => dial({ ...ticket, key: '00'.repeat(32) }))).toBeUndefined();
});

test('nobody waits for a node that has failed to connect, and its link is used once it connects', async () => {
  expect(await links.connect('lab', () => Promise.reject(new Error('it does not respond')))).toBeUndefined();
  let ticket = null;
  const invite = (sent) => new Promise(() => (ticket = sent));
  while (ticket === null) {
    expect(await links.connect('lab', invite)).toBeUndefined();
    await sleep(50);
  }
  await dial(ticket);
  while ((await links.connect('lab', invite)) === undefined) await sleep(10);
});
