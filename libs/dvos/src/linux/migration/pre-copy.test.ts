import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { isWorthRepeating } from './pre-copy.js';

const MIB = 1_048_576;

/** @param dirtyAfter what the task writes while a round of that size is sent */
function roundsOf(memoryMiB, dirtyAfter) {
  const sent = [memoryMiB * MIB];
  while (isWorthRepeating(sent, dirtyAfter(sent.at(-1)))) sent.push(dirtyAfter(sent.at(-1)));
  return sent.map((bytes) => bytes / MIB);
}

test.each([
  ['an idle task', () => 0, [4096]],
  [
    'a task that writes at a quarter of the speed of the copy',
    (bytes) => bytes / 4,
    [4096, 1024, 256, 64, 16],
  ],
  ['a task with 100 MiB that it keeps writing', () => 100 * MIB, [4096, 100]],
  ['a task that writes as fast as the copy', (bytes) => bytes, [4096]],
])('the rounds of %s', (_, dirtyAfter, rounds) => {
  expect(roundsOf(4096, dirtyAfter)).toEqual(rounds);
});

test('all rounds together send less than twice the memory', async () => {
  const writes = fc.func(fc.nat(8192 * MIB));
  await fc.assert(
    fc.property(fc.integer({ min: 64, max: 8192 }), writes, (memoryMiB, dirtyAfter) => {
      expect(roundsOf(memoryMiB, dirtyAfter).reduce((sum, each) => sum + each)).toBeLessThan(2 * memoryMiB);
    }),
  );
});
