import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { unlessHung } from './pool-command.js';

test('work that never ends is reported as a pool that hangs', async () => {
  await expect(unlessHung('/pool', new Promise(() => {}), 10)).rejects.toThrow('/pool is not responding');
});

test('a process that was itself stopped past the limit gets the result that waits for it', async () => {
  const result = unlessHung('/pool', sleep(1_550, 'done'), 1_500);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_600);
  expect(await result).toBe('done');
});
