import type { PauseCost } from '@drvs/contracts';

/** The default counts for this part of one move. It decides what the moves do not show, such as large pauses after small ones. */
const PRIOR_WEIGHT = 0.25;
/** A move that stalled counts as no more than this multiple of the median. */
const MAX_OUTLIER = 4;
const MIN_FACTOR = 0.01;

export interface ObservedMove {
  readonly bytes: number;
  readonly pauseMs: number;
}

/** Scales both terms of `prior` to a cluster's moves, by ridge regression on each pause relative to the prior's estimate. */
export function learnPauseCost(prior: PauseCost, moves: readonly ObservedMove[]): PauseCost {
  const samples = moves.map(({ bytes, pauseMs }) => {
    const expectedMs =
      prior.pauseMsFixed + prior.pauseMsPerMiB * Math.min(bytes / 2 ** 20, prior.preCopyFromMiB);
    return { fixed: prior.pauseMsFixed / expectedMs, ratio: pauseMs / expectedMs };
  });
  const median = samples.map(({ ratio }) => ratio).sort((a, b) => a - b)[samples.length >> 1] ?? 1;
  // The normal equations: [a b; b c] × factors = [u v].
  let [a, b, c, u, v] = [PRIOR_WEIGHT, 0, PRIOR_WEIGHT, PRIOR_WEIGHT, PRIOR_WEIGHT];
  for (const { fixed, ratio } of samples) {
    const [sized, bounded] = [1 - fixed, Math.min(ratio, MAX_OUTLIER * median)];
    a += fixed * fixed;
    b += fixed * sized;
    c += sized * sized;
    u += fixed * bounded;
    v += sized * bounded;
  }
  const factor = (numerator: number): number => Math.max(MIN_FACTOR, numerator / (a * c - b * b));
  return {
    ...prior,
    pauseMsFixed: prior.pauseMsFixed * factor(u * c - v * b),
    pauseMsPerMiB: prior.pauseMsPerMiB * factor(v * a - u * b),
  };
}
