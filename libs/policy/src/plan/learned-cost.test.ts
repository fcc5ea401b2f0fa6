import { NO_PRE_COPY } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { learnPauseCost } from './learned-cost.js';

const PRIOR = { pauseMsFixed: 300, pauseMsPerMiB: 12, preCopyFromMiB: NO_PRE_COPY };
const movesOf = (sizes) =>
  Array.from({ length: 100 }, (_, nth) => sizes[nth % sizes.length]).map((mib) => ({
    bytes: mib * 2 ** 20,
    pauseMs: 150 + 3 * mib,
  }));

test('a cluster without moves has the default cost', () => {
  expect(learnPauseCost(PRIOR, [])).toEqual(PRIOR);
});

test('both terms are learned, in spite of a move that stalled', () => {
  const cost = learnPauseCost(PRIOR, [...movesOf([2, 40, 900, 4000]), { bytes: 2 ** 25, pauseMs: 90_000 }]);
  expect(cost.pauseMsFixed / 150).toBeCloseTo(1, 1);
  expect(cost.pauseMsPerMiB).toBeCloseTo(3, 0);
});

test('tiny tasks say little about large ones', () => {
  expect(learnPauseCost(PRIOR, movesOf([0.5])).pauseMsPerMiB).toBeCloseTo(12, 0);
});
