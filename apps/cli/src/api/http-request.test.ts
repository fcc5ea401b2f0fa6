import { expect, test } from '@jest/globals';
import { HttpPeer, json } from '../testing/http-peer.js';
import { HttpConnections } from './http-request.js';

const PROBE_MS = 300;

async function requestSlowly({ url }: HttpPeer) {
  const connections = new HttpConnections(undefined, PROBE_MS);
  try {
    const request = { method: 'GET', headers: {}, livenessUrl: new URL(`${url}/healthz`) };
    return (await connections.request(new URL(`${url}/slow`), request)).statusCode;
  } finally {
    connections.close();
  }
}

test('a slow response is awaited while the server responds to probes', async () => {
  const probed = Promise.withResolvers<void>();
  await using server = await HttpPeer.start(async ({ path }, response) => {
    if (path === '/slow') await probed.promise;
    else if (server.asked.length === 4) probed.resolve();
    json(response, {});
  });
  expect(await requestSlowly(server)).toBe(200);
  expect(server.asked.map(({ path }) => path)).toEqual(['/slow', '/healthz', '/healthz', '/healthz']);
});

test('a request fails if the server responds to no probe either', async () => {
  await using server = await HttpPeer.start(() => {});
  await expect(requestSlowly(server)).rejects.toMatchObject({ code: 'ETIMEDOUT' });
});
