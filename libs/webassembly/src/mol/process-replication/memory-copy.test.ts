import { expect, test } from '@jest/globals';
import { MemoryCopy } from './memory-copy.js';

const MIB = 1_048_576;

test('a sample of blocks estimates how much of a memory has changed', () => {
  const memory = new Uint8Array(64 * MIB);
  const copy = new MemoryCopy();
  expect(copy.estimateChanges(memory)).toBe(0);
  memory.fill(1, 8 * MIB, 24 * MIB);
  expect(copy.estimateChanges(memory) / MIB).toBeCloseTo(16, 0);
  copy.update(memory, () => {});
  expect(copy.estimateChanges(memory)).toBe(0);
  // One block in each row of 256 KiB.
  for (let at = 0; at < memory.length; at += MIB / 4) memory[at] = 2;
  expect(copy.estimateChanges(memory) / MIB).toBeCloseTo(1, 0);
});
