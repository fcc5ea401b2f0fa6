import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { addSums, apportion, NOTHING } from './apportion.js';

const hours = fc.integer({ min: 0, max: 1e6 }).map((value) => value / 100);
const figures = fc.record({
  coreHours: hours,
  usedCoreHours: hours,
  memoryGiBHours: hours,
  usedMemoryGiBHours: hours,
});

test('the parts of a DRVM add up to its total, and none is negative or grows', async () => {
  await fc.assert(
    fc.property(figures, fc.array(figures, { maxLength: 5 }), (whole, parts) => {
      const rows = apportion({ ...NOTHING, ...whole, diskGiBHours: 7 } as never, parts as never);
      const sums = { ...NOTHING };
      for (const row of rows) addSums(sums, row);
      expect(sums.diskGiBHours).toBe(7);
      for (const name of Object.keys(whole)) {
        expect(sums[name]).toBeCloseTo(whole[name], 6);
        expect(rows.filter((row, at) => row[name] < 0 || row[name] > (parts[at] ?? whole)[name])).toEqual([]);
      }
    }),
    { seed: 59 },
  );
});
