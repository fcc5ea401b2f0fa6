import { expect, test } from '@jest/globals';
import { LimitWarnings } from './limit-warnings.js';

test('names each process once a minute for each limit', () => {
  const told: string[] = [];
  let now = 0;
  const limitWarnings = new LimitWarnings(
    (_pid, text) => told.push(text),
    () => now,
  );
  for (; now < 59_000; now += 1_000) limitWarnings.about(7, 'leak', `has ${now} files open`);
  limitWarnings.about(7, 'leak', 'asks for memory');
  limitWarnings.about(8, 'other', 'has 3 files open');
  expect(told).toEqual([
    'process 7 (leak) has 0 files open',
    'process 7 (leak) asks for memory',
    'process 8 (other) has 3 files open',
  ]);
  now = 61_000;
  limitWarnings.about(7, 'leak', 'has 5 files open');
  expect(told.length).toBe(4);
});
