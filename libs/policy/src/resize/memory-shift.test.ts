import { describe, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { planMemoryReturn, planMemoryShift } from './memory-shift.js';

const slices = (...used: (number | null)[]) =>
  used.map((each, index) => ({ nodeId: `n${index}`, guaranteed: 1024, used: each }));

describe('shifting memory between slices', () => {
  test('gives a quarter more than is needed, from those who can spare the most', () => {
    expect([...planMemoryShift(slices(1000, 128, 640), 'n0', 1200, 4096)!]).toEqual([
      ['n1', -369],
      ['n2', -107],
      ['n0', 476],
    ]);
  });

  test('gives what the node has free, if that meets the need', () => {
    expect(planMemoryShift(slices(1000, 128), 'n0', 1200, 176)?.get('n0')).toBe(176);
    expect(planMemoryShift(slices(1000, 128), 'n0', 1200, 175)).toBeNull();
  });

  test('leaves a slice a quarter of the average, and takes nothing from one whose use is unknown', () => {
    expect(planMemoryShift(slices(1000, 128, null), 'n0', 1792, 4096)?.get('n1')).toBe(-768);
    expect(planMemoryShift(slices(1000, 128, null), 'n0', 1793, 4096)).toBeNull();
  });

  test('returns it only when it is no longer used, and the other node still has it', () => {
    const plan = (used: number | null, free: number) =>
      planMemoryReturn([
        { nodeId: 'n0', guaranteed: 800, original: 512, used, free: 0 },
        { nodeId: 'n1', guaranteed: 224, original: 512, used: 160, free },
      ]);
    expect([...plan(200, 288)!]).toEqual([
      ['n0', -288],
      ['n1', 288],
    ]);
    expect([plan(500, 288), plan(null, 288), plan(200, 287)]).toEqual([null, null, null]);
  });

  test('keeps the sum, meets the need, and leaves every slice what it uses', async () => {
    const amount = fc.integer({ min: 192, max: 8192 });
    const slice = fc.record({ guaranteed: amount, used: fc.integer({ min: 0, max: 4096 }) });
    await fc.assert(
      fc.property(fc.array(slice, { minLength: 1, maxLength: 8 }), amount, amount, (sizes, needed, free) => {
        const all = sizes.map((each, index) => ({ ...each, nodeId: `n${index}` }));
        const changes = planMemoryShift(all, 'n0', needed, free);
        if (changes === null) return;
        expect([...changes.values()].reduce((sum, change) => sum + change, 0)).toBe(0);
        expect(changes.get('n0') ?? 0).toBeLessThanOrEqual(free);
        for (const { nodeId, guaranteed, used } of all) {
          const after = guaranteed + (changes.get(nodeId) ?? 0);
          const min = nodeId === 'n0' ? needed : Math.min(guaranteed, Math.max(192, used));
          expect(after).toBeGreaterThanOrEqual(min);
        }
      }),
      { seed: 22 },
    );
  });
});
