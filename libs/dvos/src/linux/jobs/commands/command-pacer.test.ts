import { afterEach, expect, jest, test } from '@jest/globals';
import { CommandPacer } from './command-pacer.js';

afterEach(() => void jest.restoreAllMocks());

test('a person’s costly commands wait after a burst, and a colleague’s do not', async () => {
  let nowMs = Math.ceil(performance.now());
  jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const timer = jest.spyOn(globalThis, 'setTimeout');
  const pacer = new CommandPacer({ people: { areSeveral: true } } as never);
  const served = [];
  const run = (user, costMs) =>
    pacer.run(user, async () => {
      served.push(user);
      nowMs += costMs;
    });
  await Promise.all([...Array.from({ length: 8 }, () => run('ana', 100)), run('beto', 0)]);
  expect(served.indexOf('beto')).toBe(1);
  // The 200 ms beyond the burst take a second to earn, and 700 ms have passed.
  expect(timer).toHaveBeenCalledWith(expect.any(Function), 300);
});
