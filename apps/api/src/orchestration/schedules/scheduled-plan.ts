import { z } from 'zod';
import { DrainLimit, needsTimeLimit } from '../maintenance/maintenance-work.js';
import { PlanRequest } from '../plans/plan-request.js';

const [balance, consolidate, reallocate, power, drain, ...others] = PlanRequest.options;

/** A plan, or a drain that waits for what cannot move yet. */
export const ScheduledPlan = z.discriminatedUnion('kind', [
  balance,
  consolidate,
  reallocate,
  power,
  drain
    .extend({
      withinSeconds: DrainLimit.drainWithinSeconds,
      atLimit: DrainLimit.atLimit,
      suspend: DrainLimit.suspend,
    })
    .refine(
      ({ remove, withinSeconds, atLimit, suspend }) => !(remove && (withinSeconds || atLimit || suspend)),
      'a drain that waits does not remove its node',
    )
    .refine(
      ({ atLimit, withinSeconds }) => !needsTimeLimit(atLimit) || withinSeconds,
      'atLimit needs withinSeconds',
    ),
  ...others,
]);
