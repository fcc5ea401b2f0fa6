import { expect, test } from '@jest/globals';
import { isIdle } from './idle.js';

test.each([
  [50, [50, 2, 2], false],
  [16_000, [1_000, 5, 5, 5], false],
  [64_000, [1_000], false],
  [50, [30, 5, 5], true],
  [8_000, [100, 100], true],
])('slices of %i mCPU that use %j are idle: %s', (cpuMilli, used, expected) => {
  expect(isIdle(used.map((usedCpuMilli) => ({ cpuMilli, usedCpuMilli })))).toBe(expected);
});
