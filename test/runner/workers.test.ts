import { setImmediate } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { batchesOf } from './batches.mjs';
import { runOnWorkers } from './workers.mjs';

test.each([
  [1, [9, 8, 7, 3, 2, 1]],
  [3, [9, 8, 1, 7, 3, 2]],
])('%i workers run each batch once, and never more at a time', async (workers, order) => {
  const started = [];
  let [running, most] = [0, 0];
  await runOnWorkers([9, 8, 7, 3, 2, 1], workers, async (batch) => {
    started.push(batch);
    most = Math.max(most, ++running);
    await setImmediate();
    running--;
  });
  expect({ started, most }).toEqual({ started: order, most: workers });
});

test('long files get a process each, and short ones share one, up to a number', () => {
  const batches = batchesOf([500, 60, 50, 40, ...Array(25).fill(1)], (seconds) => seconds);
  expect(batches).toEqual([[500], [60], [50, 40], Array(20).fill(1), Array(5).fill(1)]);
});
