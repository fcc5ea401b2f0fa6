import { expect, test } from '@jest/globals';
import { isIdle, QuietWatch } from './idle.js';

test.each([
  [50, [50, 2, 2], false],
  [16_000, [1_000, 5, 5, 5], false],
  [64_000, [1_000], false],
  [50, [30, 5, 5], true],
  [8_000, [100, 100], true],
])('slices of %i mCPU that use %j are idle: %s', (cpuMilli, used, expected) => {
  expect(isIdle(used.map((usedCpuMilli) => ({ cpuMilli, usedCpuMilli })))).toBe(expected);
});

test('the polls of a forgotten notebook are quiet, and a computation is not', () => {
  const watch = new QuietWatch();
  const samples = [55, 150, 55, 150, 150, 55, 450];
  expect(samples.map((usedCpuMilli) => watch.isQuiet('a', [{ cpuMilli: 500, usedCpuMilli }]))).toEqual([
    true,
    true,
    true,
    true,
    false,
    true,
    false,
  ]);
});
