import { expect, test } from '@jest/globals';
import { OpenRequests } from './open-requests.js';

test('a person with too many open requests is refused until they end, and a colleague is served', async () => {
  const requests = new OpenRequests();
  const { promise, reject } = Promise.withResolvers();
  const waiting = Array.from({ length: 2_560 }, () => requests.run('ana', () => promise));
  const ask = (person) => requests.run(person, async () => 'served');
  await expect(ask('ana')).rejects.toThrow("your share of the DRVM's open requests is used up");
  expect(await ask('beto')).toBe('served');
  reject(new Error('cancelled'));
  await Promise.allSettled(waiting);
  expect(await ask('ana')).toBe('served');
});
