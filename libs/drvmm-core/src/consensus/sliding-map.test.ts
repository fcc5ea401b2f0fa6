import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { SlidingMap } from './sliding-map.js';

describe('a map of numbers that only grow', () => {
  it('holds what a Map holds, in ascending order, however long something stays', async () => {
    const step = fc.oneof(
      {
        weight: 6,
        arbitrary: fc.record({ set: fc.oneof(fc.constant(1), fc.integer({ min: 1, max: 600 })) }),
      },
      { weight: 5, arbitrary: fc.record({ delete: fc.nat(400) }) },
      { weight: 1, arbitrary: fc.record({ clear: fc.constant(true) }) },
    );
    await fc.assert(
      fc.property(fc.nat(2 ** 50), fc.array(step, { maxLength: 1_000, size: 'max' }), (begin, steps) => {
        const map = new SlidingMap<string>();
        const model = new Map<number, string>();
        let last = begin;
        for (const one of steps) {
          if ('set' in one) {
            last += one.set;
            map.set(last, `v${last}`);
            model.set(last, `v${last}`);
          } else if ('delete' in one) {
            map.delete(last - one.delete);
            model.delete(last - one.delete);
          } else {
            map.clear();
            model.clear();
            last = begin;
          }
          const seen = [map.size, map.get(last), map.get(last - 300)];
          if (seen.some((value, at) => value !== [model.size, model.get(last), model.get(last - 300)][at]))
            throw new Error(`${seen} after ${last}`);
        }
        expect([...map.keys()]).toEqual([...model.keys()]);
        expect([...map.values()]).toEqual([...model.values()]);
      }),
      { numRuns: 100 },
    );
  });

  it('refuses a number that comes late', () => {
    const map = new SlidingMap<string>();
    map.set(7, 'seven');
    expect(() => map.set(7, 'again')).toThrow('key 7 comes after 7');
  });
});
