import { createHash } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import {
  applyPart,
  BLOCK_BYTES,
  changedBlocks,
  changedParts,
  memoryParts,
  PART_BYTES,
  packPart,
  STRETCH_BYTES,
  unpackPart,
} from './machine-state.js';

describe('memory in parts', () => {
  test('a memory is what its parts make of an empty one', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 40 }),
        fc.array(fc.tuple(fc.nat(40 * 16 - 1), fc.nat(BLOCK_BYTES - 1), fc.integer({ min: 1, max: 255 })), {
          maxLength: 60,
        }),
        (pages, writes) => {
          const memory = new Uint8Array(pages * 65_536);
          for (const [block, at, value] of writes) {
            const address = block * BLOCK_BYTES + at;
            if (address < memory.length) memory[address] = value;
          }
          const copy = new Uint8Array(memory.length);
          for (const part of memoryParts(memory)) {
            expect(part.length).toBeLessThanOrEqual(PART_BYTES + BLOCK_BYTES + 8);
            applyPart(copy, part);
          }
          return Buffer.compare(memory, copy) === 0;
        },
      ),
      { numRuns: 60 },
    );
  });

  test('parts that are kept are copies, however many there are', () => {
    const memory = Uint8Array.from({ length: 3 * PART_BYTES }, (_, at) => 1 + (at >> 12));
    const kept = Array.from(memoryParts(memory), (part) => part.slice());
    Array.from(memoryParts(new Uint8Array(PART_BYTES).fill(255)));
    const copy = new Uint8Array(memory.length);
    for (const part of kept) applyPart(copy, part);
    expect(kept.length).toBeGreaterThan(1);
    expect(Buffer.compare(memory, copy)).toBe(0);
  });

  test('an empty memory has no parts', () => {
    expect([...memoryParts(new Uint8Array(65_536))]).toEqual([]);
  });

  test('blocks that changed are found wherever they are, and beyond the end of the copy those that are not zero', () => {
    const memory = new Uint8Array(3 * PART_BYTES).fill(7);
    const shadow = memory.slice(0, 2 * PART_BYTES);
    memory.fill(0, 2 * PART_BYTES);
    const changed = [0, 63, 64, 127, 130];
    for (const block of changed) memory[(block + 1) * BLOCK_BYTES - 1] = 1;
    expect([...changedBlocks(memory, shadow)]).toEqual(changed);
  });

  test('the parts that changed make the memory of its copy, and leave time for others after each stretch', () => {
    const memory = new Uint8Array(2 * STRETCH_BYTES + PART_BYTES).fill(7);
    const copy = new Uint8Array(memory.length);
    const shadow = memory.slice(0, STRETCH_BYTES + PART_BYTES);
    copy.set(shadow);
    for (const at of [0, STRETCH_BYTES - 1, STRETCH_BYTES, memory.length - 1]) memory[at] = 8;
    const parts = Array.from(changedParts(memory, shadow), (part) => part.slice());
    for (const part of parts) applyPart(copy, part);
    expect(Buffer.compare(memory, copy)).toBe(0);
    expect(parts.filter(({ length }) => length === 0).length).toBe(2);
  });

  test('a part comes back from its packed form; what is none, or says to be larger than any part, is refused', () => {
    const memory = new Uint8Array(PART_BYTES).fill(9);
    const [part] = Array.from(memoryParts(memory), (bytes) => bytes.slice());
    const packed = packPart(part!);
    expect(packed.length).toBeLessThan(part!.length / 10);
    expect(Buffer.compare(unpackPart(packed), part!)).toBe(0);
    expect(() => unpackPart(packed.subarray(0, 20))).toThrow(/cannot be unpacked/);
    expect(() => unpackPart(packPart(new Uint8Array(4 * PART_BYTES)))).toThrow(/cannot be unpacked/);
  });

  test.each([0, 1, 300, 200_000, PART_BYTES])(
    'a packed part of %i bytes is refused without its last byte',
    (size) => {
      const noise = createHash('shake128', { outputLength: size }).digest();
      for (const part of [noise, new Uint8Array(size)]) {
        const packed = packPart(part);
        expect(Buffer.compare(unpackPart(packed), part)).toBe(0);
        expect(() => unpackPart(packed.subarray(0, -1))).toThrow(/cannot be unpacked/);
      }
    },
  );

  test('what is not a part of the memory is refused', () => {
    const memory = new Uint8Array(65_536);
    memory[65_535] = 1;
    const [part] = Array.from(memoryParts(memory), (bytes) => bytes.slice());
    expect(() => applyPart(new Uint8Array(BLOCK_BYTES), part!)).toThrow(/beyond the memory/);
    expect(() => applyPart(memory, part!.subarray(0, 100))).toThrow(/beyond the memory/);
    expect(() => applyPart(memory, part!.subarray(0, 5))).toThrow(/truncated/);
  });
});
