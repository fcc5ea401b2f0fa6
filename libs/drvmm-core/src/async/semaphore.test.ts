import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { Semaphore } from './semaphore.js';

const never = new AbortController().signal;

test('limits concurrency and keeps the order of the calls, also after failures', async () => {
  const semaphore = new Semaphore(2);
  const order: number[] = [];
  let inside = 0;
  let peak = 0;
  const starts = Array.from({ length: 7 }, (_, turn) =>
    semaphore.run(async () => {
      order.push(turn);
      peak = Math.max(peak, ++inside);
      await sleep(5);
      inside--;
      if (turn % 2 === 0) throw new Error(`start ${turn} failed`);
    }, never),
  );
  const results = await Promise.allSettled(starts);
  expect(results.filter(({ status }) => status === 'rejected')).toHaveLength(4);
  expect(peak).toBe(2);
  expect(order).toEqual([0, 1, 2, 3, 4, 5, 6]);
});

test('a waiter that aborts takes no permit', async () => {
  const semaphore = new Semaphore(1);
  const abort = new AbortController();
  const first = semaphore.run(() => sleep(20), never);
  const given = semaphore.run(async () => 'ran', abort.signal).catch(() => 'gave up');
  const last = semaphore.run(async () => 'ran', never);
  abort.abort();
  expect(await given).toBe('gave up');
  await first;
  expect(await last).toBe('ran');
});
