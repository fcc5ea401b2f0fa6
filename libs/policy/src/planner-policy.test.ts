import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { plannerPolicy } from './planner-policy.js';

describe('thresholds that are not set', () => {
  it.each([
    [{}, [0.7, 0.8, 0.9]],
    [{ hotUtilisation: 0.95 }, [0.7, 0.8, 0.95]],
    [{ hotUtilisation: 0.75 }, [0.55, 0.65, 0.75]],
    [{ targetUtilisation: 0.5 }, [0.4, 0.5, 0.9]],
    [{ targetUtilisation: 0.1 }, [0.05, 0.1, 0.9]],
    [{ coldUtilisation: 0.6, hotUtilisation: 0.64 }, [0.6, 0.62, 0.64]],
  ])('stay below those that are: %j', (changes, expected) => {
    const { coldUtilisation, targetUtilisation, hotUtilisation } = plannerPolicy(changes);
    expect([coldUtilisation, targetUtilisation, hotUtilisation]).toEqual(expected);
  });

  it('never contradict values that were valid with the defaults of 0.1.0', async () => {
    const share = fc.integer({ min: 0, max: 10_000 }).map((part) => part / 10_000);
    const stored = fc.record(
      { coldUtilisation: share, targetUtilisation: share, hotUtilisation: share },
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.property(stored, (values) => {
        const { coldUtilisation = 0.45, targetUtilisation = 0.63, hotUtilisation = 0.81 } = values;
        fc.pre(coldUtilisation < targetUtilisation && targetUtilisation < hotUtilisation);
        expect(plannerPolicy(values)).toMatchObject({ ...values });
      }),
      { seed: 1, numRuns: 1000 },
    );
  });
});
