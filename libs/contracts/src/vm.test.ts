import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { layOutGuests, lenderChargeMiB, vmRoomMiB } from './vm.js';

test('guests and their remote memory fit their slices, with the copies of a share apart', async () => {
  const sizes = fc.array(fc.integer({ min: 1_024, max: 2_000_000 }), { minLength: 3, maxLength: 20 });
  const specs = fc.record({ guests: fc.constantFrom(1, 1, 2, 6), memoryReplicas: fc.constantFrom(1, 2) });
  const property = fc.property(sizes, specs, (slices, spec) => {
    const free = slices.map(vmRoomMiB);
    const guests = layOutGuests(
      free.map((freeMiB, index) => ({ index, freeMiB, cpuMilli: 1_000 })),
      spec,
    );
    expect(guests).toHaveLength(spec.guests);
    for (const { index, chargedMiB } of guests) free[index] -= chargedMiB;
    for (const { sizeMiB, indexes } of guests.flatMap(({ shares }) => shares)) {
      expect(new Set(indexes).size).toBe(spec.memoryReplicas);
      for (const index of indexes) free[index] -= lenderChargeMiB(sizeMiB);
    }
    expect(Math.min(...free)).toBeGreaterThanOrEqual(0);
  });
  await fc.assert(property, { seed: 34 });
});
