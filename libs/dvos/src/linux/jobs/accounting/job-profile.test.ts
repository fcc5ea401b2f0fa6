import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { recordUse, samplesOf } from './job-profile.js';
import { suggestRequest } from './suggest-request.js';

const RESERVED = { cpus: 4, memoryMiB: 1_000 };

test('a profile of any length stays small, covers the run, and keeps a peak of one second', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 10, max: 20_000 }), fc.nat(), (seconds, random) => {
      const run = {} as never;
      const peakAt = random % Math.floor(seconds * 0.8);
      for (let at = 0; at <= seconds; at++)
        recordUse(run, at * 1_000, { cpus: 1, memoryMiB: at === peakAt ? 900 : 100 }, RESERVED);
      const { samples, stepSeconds } = samplesOf(run, RESERVED);
      expect(samples.length).toBeLessThanOrEqual(120);
      expect(samples.length).toBe(Math.floor(seconds / stepSeconds));
      expect(new Set(samples.map(({ cpus }) => cpus))).toEqual(new Set([1]));
      expect(Math.max(...samples.map(({ memoryMiB }) => memoryMiB))).toBe(900);
    }),
    { seed: 59, numRuns: 40 },
  );
});

test('the time that no primary has recorded is a gap', () => {
  const before = {} as never;
  for (const at of [0, 2_000]) recordUse(before, at, RESERVED, RESERVED);
  const run = structuredClone(before);
  for (const at of [6_000, 8_000]) recordUse(run, at, RESERVED, RESERVED);
  expect(samplesOf(run, RESERVED).samples.map(({ cpus }) => cpus)).toEqual([4, null, null, 4]);
});

const done = { state: 'COMPLETED', elapsedSeconds: 600, peakCpus: 1.1, peakMemoryMiB: 100 } as const;

test.each([
  ['asked for too much', [done], {}, [1, 160, 900]],
  ['fits', [{ ...done, peakCpus: 3.9, peakMemoryMiB: 700, elapsedSeconds: 3_000 }], {}, [null, null, null]],
  ['is an array with one large element', [done, { ...done, peakMemoryMiB: 800 }], {}, [1, null, 900]],
  ['has ranks on two nodes', [done], { ranks: 4, parts: 2 }, [null, null, 900]],
  ['was too short to measure', [{ ...done, elapsedSeconds: 3 }], {}, [null, null, null]],
  ['failed early', [{ ...done, state: 'FAILED' }], {}, [null, null, null]],
  ['ran out of memory', [{ ...done, state: 'OUT_OF_MEMORY', hasMemoryKills: true }], {}, [null, 2_000, null]],
  ['ran out of time', [{ ...done, state: 'TIMEOUT' }], {}, [null, null, 7_200]],
  [
    'ran out of the longest time',
    [{ ...done, state: 'TIMEOUT' }],
    { limitSeconds: 9_000 },
    [null, null, null],
  ],
])('the suggestion for a job that %s', (_, runs, more, expected) => {
  const reserved = { ...RESERVED, ranks: 1, parts: 1, limitSeconds: 3_600, ...more };
  const allowed = { memoryMiB: (wanted) => wanted, limitSeconds: 9_000 };
  expect(Object.values(suggestRequest(runs as never, reserved, allowed))).toEqual(expected);
});
