import type { PlannerPolicy } from '../planner-policy.js';

/**
 * A threshold policy like vSphere DPM's, with the defaults of Broadcom's knowledge base article 310527: power off while
 * utilisation over 40 minutes is below 45 %, and power on while utilisation over 5 minutes is above 81 %. It has no
 * forecast. Everything else (lending, balancing, the choice of nodes, headroom, limits on moves) is that of the planners.
 */
const LOW_UTILISATION = 0.45;
const HIGH_UTILISATION = 0.81;
const POWER_ON_WINDOW_SECONDS = 300;
export const POWER_OFF_WINDOW_SECONDS = 2400;

/** `policy` with the band in place of its thresholds. Powering nodes on or off stops at the near edge of the band. */
export function thresholdPolicy(policy: PlannerPolicy, direction: 'on' | 'off'): PlannerPolicy {
  return {
    ...policy,
    coldUtilisation: LOW_UTILISATION,
    targetUtilisation: direction === 'on' ? HIGH_UTILISATION : LOW_UTILISATION,
    hotUtilisation: HIGH_UTILISATION,
    hotHoldSeconds: POWER_ON_WINDOW_SECONDS,
    coldHoldSeconds: POWER_OFF_WINDOW_SECONDS,
  };
}
