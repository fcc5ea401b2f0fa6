import { afterEach, expect, jest, test } from '@jest/globals';
import { CommandPacer } from './command-pacer.js';

afterEach(() => void jest.restoreAllMocks());

test('a person’s costly commands wait after a burst, and a colleague’s do not', async () => {
  let nowMs = 0;
  jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const timers = [];
  jest.spyOn(globalThis, 'setTimeout').mockImplementation((wake, delayMs) => timers.push({ wake, delayMs }));
  const pacer = new CommandPacer({ people: { areSeveral: true } } as never);
  let served = 0;
  const costly = async () => {
    served++;
    nowMs += 100;
  };
  const commands = Array.from({ length: 8 }, () => pacer.run('ana', costly));
  await commands[6];
  for (let count = 0; count < 5; count++) await pacer.run('beto', async () => {});
  expect(served).toBe(7);
  expect(timers).toMatchObject([{ delayMs: 300 }]);
  timers[0].wake();
  await commands[7];
  expect(served).toBe(8);
});
