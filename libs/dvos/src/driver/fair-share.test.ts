import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { fitsShare, surplusOf, withReserve } from './fair-share.js';

const sum = (entries) => entries.reduce((total, { amount }) => total + amount, 0);
const entriesOf = (people) =>
  fc.array(fc.record({ uid: fc.nat(people - 1), amount: fc.integer({ min: 1, max: 10 }) }), {
    maxLength: 200,
    size: 'max',
  });

test('the first person gets the whole limit, and the next ones share the reserve', () => {
  const held = [];
  const takeAll = (uid) => {
    const before = held.length;
    while (fitsShare(withReserve(64), held, { uid })) held.push({ uid });
    return held.length - before;
  };
  expect([1, 2, 1, 3, 4].map(takeAll)).toEqual([64, 13, 0, 3, 0]);
});

test('a store stays within its capacity, drops each person’s oldest, and spares whoever holds little', async () => {
  await fc.assert(
    fc.property(entriesOf(3), entriesOf(1), (earlier, flood) => {
      const modest = { uid: 9, amount: 10 };
      const all = [modest, ...earlier, ...flood];
      const dropped = surplusOf(100, all, (entry) => entry);
      const kept = all.filter((entry) => !dropped.includes(entry));
      expect(sum(kept)).toBeLessThanOrEqual(100);
      expect(sum(kept)).toBeGreaterThanOrEqual(Math.min(sum(all), 91));
      for (const entry of [modest, ...all.slice(-5)]) expect(kept).toContain(entry);
      for (const entry of dropped)
        expect(
          kept.filter((each) => each.uid === entry.uid && all.indexOf(each) < all.indexOf(entry)),
        ).toEqual([]);
    }),
  );
});
