import { beforeAll, describe, expect, it } from '@jest/globals';
import { DEFAULT_POLICY } from '../planner-policy.js';
import type { ContenderName } from './contenders.js';
import { type DayReport, simulateDay } from './day.js';
import type { DayResult } from './meter.js';

/** The defaults were tuned on seeds 1 to 8. Do not tune on these. */
const HELD_OUT_SEEDS = [101, 102];
/** Totals for the same days with the planners and defaults of 0.1.0, which used 1.25 times their bound. */
const RELEASED = { energyKWh: 542, sliceMoves: 1511, processMoves: 3380, missedCpuHours: 0 };

describe('the default policy, on days of 100 nodes that it was not tuned on', () => {
  let reports: DayReport[];

  beforeAll(() => {
    const contenders = ['threshold', 'planned'] as const;
    reports = HELD_OUT_SEEDS.map((seed) =>
      simulateDay({ nodes: 100, hours: 24, seed, policy: DEFAULT_POLICY, contenders, hasQueues: false }),
    );
  }, 120_000);

  const total = (name: ContenderName, figure: (day: DayResult) => number): number =>
    reports
      .flatMap(({ contenders }) => contenders.filter((day) => day.name === name))
      .reduce((sum, day) => sum + figure(day), 0);
  const ratio = (name: ContenderName): number =>
    total(name, (day) => day.energyKWh) / total(name, (day) => day.lowerBoundKWh);

  it('stays within 1.18 times the lower bound, and closer than the threshold policy', () => {
    expect(reports.flatMap(({ violations }) => violations)).toEqual([]);
    expect(total('planned', (day) => day.energyKWh)).toBeLessThan(0.93 * RELEASED.energyKWh);
    expect(ratio('planned')).toBeLessThan(1.18);
    expect(ratio('planned')).toBeLessThan(ratio('threshold'));
  });

  it('moves no more and misses no more guarantees than 0.1.0', () => {
    expect(total('planned', (day) => day.moves.slices)).toBeLessThanOrEqual(RELEASED.sliceMoves);
    expect(total('planned', (day) => day.moves.processes)).toBeLessThanOrEqual(RELEASED.processMoves);
    expect(total('planned', (day) => day.guaranteeMissedCpuHours)).toBeCloseTo(RELEASED.missedCpuHours);
  });

  it('does not save by refusing work', () => {
    const delivered = total('planned', (day) => day.cpuHours.delivered);
    expect(delivered).toBeGreaterThan(0.915 * total('planned', (day) => day.cpuHours.wanted));
    expect(total('planned', (day) => day.batches.refused)).toBe(0);
  });

  it('is compared with a threshold policy that powers nodes off and on', () => {
    expect(total('threshold', (day) => day.switches.off)).toBeGreaterThan(100);
    expect(total('threshold', (day) => day.switches.on)).toBeGreaterThan(0);
    expect(total('threshold', (day) => day.batches.refused)).toBe(0);
  });
});
