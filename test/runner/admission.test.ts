import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { Admission } from './admission.mjs';
import { batchesOf } from './batches.mjs';

test('files start in order: up to the limit, when one ends, and beyond it only while processors are idle', async () => {
  let sample: (isIdle: boolean) => void;
  const admission = new Admission(2, 3, () => new Promise((resolve) => (sample = resolve)));
  let started = '';
  for (const file of 'abcde') admission.enter(file).then(() => (started += file));
  const after = async (step: () => void) => {
    step();
    await nextTurn();
    return started;
  };
  expect(await after(() => {})).toBe('ab');
  expect(await after(() => sample(false))).toBe('ab');
  expect(await after(() => admission.leave('a'))).toBe('abc');
  expect(await after(() => sample(true))).toBe('abcd');
  expect(await after(() => sample(true))).toBe('abcd');
  expect(await after(() => admission.leave('b'))).toBe('abcd');
  expect(await after(() => admission.leave('c'))).toBe('abcde');
});

test('long files get a process each, and short ones share one, up to a number', () => {
  const batches = batchesOf([500, 60, 50, 40, ...Array(25).fill(1)], (seconds) => seconds);
  expect(batches).toEqual([[500], [60], [50, 40], Array(20).fill(1), Array(5).fill(1)]);
});
