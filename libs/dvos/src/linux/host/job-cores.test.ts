import { expect, test } from '@jest/globals';
import { chooseCores } from './job-cores.js';

const numaNodeOf = (cpu) => Math.floor(cpu / 4);

test.each([
  [2, [0, 1, 2, 3, 6, 7], [6, 7]],
  [3, [0, 1, 4, 5, 6], [4, 5, 6]],
  [5, [0, 1, 4, 5, 6, 7], [4, 5, 6, 7, 0]],
  [3, [0, 4], null],
])('%i cores out of %j are %j', (count, free, chosen) => {
  expect(chooseCores(count, free, numaNodeOf)).toEqual(chosen);
});
