import { expect, test } from '@jest/globals';
import { freePort } from '../../../../test/support/ports.js';
import { echo, ping } from './udp-check.js';

const BRIEFLY = { timeoutMs: 200, intervalMs: 50 };

test('a node echoes the nonces of all current checks, and nothing else', async () => {
  const address = { host: '127.0.0.1', port: await freePort() };
  expect(await ping(address, 'first', BRIEFLY)).toBe(false);
  await Promise.all([echo(address, 'first'), echo(address, 'second')]);
  expect([await ping(address, 'first'), await ping(address, 'second')]).toEqual([true, true]);
  expect(await ping(address, 'other', BRIEFLY)).toBe(false);
});
