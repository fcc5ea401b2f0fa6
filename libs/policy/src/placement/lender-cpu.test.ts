import { expect, test } from '@jest/globals';
import { giveCpuToGuest } from './lender-cpu.js';

test.each([
  ['a tenth of the whole', 1_000, 64_000, 1, [300, 2_400, 300]],
  ['one CPU at most', 16_000, 64_000, 1, [1_000, 46_000, 1_000]],
  ['all of a small share', 200, 64_000, 1, [200, 200, 200]],
  ["what the guest's node has no room for", 1_000, 2_000, 1, [300, 2_000, 700]],
  ['whole steps', 1_000, 64_000, 500, [500, 2_000, 500]],
])('lenders keep %s', (_, cpuMilli, maxMilli, stepMilli, expected) => {
  const amounts = [512, 513, 512].map((memoryMiB) => ({ cpuMilli, memoryMiB }));
  giveCpuToGuest(amounts, () => maxMilli, stepMilli);
  expect(amounts.map((each) => each.cpuMilli)).toEqual(expected);
});
