import { EventEmitter } from 'node:events';
import { expect, test } from '@jest/globals';
import { RelayedConnections } from './relayed-connections.js';

const { signal } = new AbortController();

function connected(shortMs, target) {
  const [connections, socket] = [new RelayedConnections(shortMs), new EventEmitter()];
  connections.add(socket, target);
  return { connections, close: () => socket.emit('close') };
}

test.each([true, false])('a move waits for a short connection (published: %s)', async (isPublic) => {
  const { connections, close } = connected(600_000, { port: 80, isPublic });
  let isClosed = false;
  setTimeout(() => (isClosed = close()), 50);
  expect(connections.obstacle).toBeUndefined();
  await connections.awaitShort(signal);
  expect(isClosed).toBe(true);
});

test('a forwarded connection that outlasts the wait is an obstacle until it closes', async () => {
  const { connections, close } = connected(30, { port: 22 });
  await connections.awaitShort(signal);
  expect(String(connections.obstacle)).toContain('its port 22');
  close();
  expect(connections.obstacle).toBeUndefined();
});

test('a client of a published port cannot prevent a move', async () => {
  const { connections } = connected(30, { port: 80, isPublic: true });
  await connections.awaitShort(signal);
  expect(connections.obstacle).toBeUndefined();
});
