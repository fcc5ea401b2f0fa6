import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { DiskShares } from './disk-shares.js';

const CAPACITY = 1_000;

/** Each measurement lists the bytes of the owners 0, 1 and so on. */
function after(measurements: number[][], shares = new DiskShares()) {
  for (const used of measurements) shares.update(new Map(used.entries()), CAPACITY);
  return shares;
}
const roomsOf = (shares) => [0, 1, 2].map((owner) => shares.roomOf(owner));

test.each([
  ['one person may fill all but half of the reserve', [[0]], [900, 900, 900]],
  ['the next one may take half of the rest', [[0], [900]], [0, 50, 50]],
  ['what a person takes past their share costs the others nothing', [[0], [5_000]], [-4_100, 50, 50]],
  ['the one who grew is over, and not the largest', [[700], [700, 290]], [50, -90, 50]],
  ['a person who was large before the first measurement may go on', [[980]], [10, 10, 10]],
  ['a disk that was full before is put down to its largest owner', [[100, 950]], [50, -150, 50]],
  ['a deletion by the cause gives the room back', [[0], [5_000], [100]], [800, 800, 800]],
  ['so does one by somebody else', [[700], [700, 290], [0, 290]], [610, 610, 610]],
])('%s', (_, measurements, rooms) => {
  expect(roomsOf(after(measurements))).toEqual(rooms);
});

test('the next primary knows who has filled the disk, and what they have added since', () => {
  const { shares } = after([[700], [700, 290]]);
  expect(roomsOf(after([[700, 400]], new DiskShares(shares)))).toEqual([50, -200, 50]);
});

test('whatever one person writes and deletes, another keeps a quarter of the reserve', async () => {
  await fc.assert(
    fc.property(fc.nat(800), fc.array(fc.nat(10 * CAPACITY)), (own, sizes) => {
      const shares = after([[own], ...sizes.map((size) => [own, size])]);
      // Less one for rounding.
      expect(shares.roomOf(0)).toBeGreaterThanOrEqual(49);
    }),
  );
});

test('people who stay within their room never exceed the disk together', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(5), fc.nat(CAPACITY)), { size: 'large' }), (writes) => {
      const shares = after([[]]);
      for (const [owner, bytes] of writes)
        shares.add(owner, Math.max(0, Math.min(bytes, shares.roomOf(owner))));
      expect(shares.owners.reduce((sum, owner) => sum + shares.usedBy(owner), 0)).toBeLessThanOrEqual(
        CAPACITY,
      );
    }),
  );
});
