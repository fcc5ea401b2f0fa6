import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { Admission } from './admission.mjs';

test('files start in order: up to the limit, when one ends, and beyond it only while processors are idle', async () => {
  let sample: (isIdle: boolean) => void;
  const admission = new Admission(2, () => new Promise((resolve) => (sample = resolve)));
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
  expect(await after(() => admission.leave('b'))).toBe('abcd');
  expect(await after(() => admission.leave('c'))).toBe('abcde');
});
