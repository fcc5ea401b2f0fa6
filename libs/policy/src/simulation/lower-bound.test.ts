import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { wattsOf } from '../plan/score.js';
import { DEFAULT_POLICY, plannerPolicy } from '../planner-policy.js';
import { capacityOf } from '../snapshot/amounts.js';
import type { NodeRecord } from '../snapshot/cluster-snapshot.js';
import { aNode } from '../testing/cluster-builder.js';
import { simulateDay } from './day.js';
import { minWatts } from './lower-bound.js';

function node(cpus: number, idleWatts: number, fullWatts: number, isControlled = true): NodeRecord {
  const usual = aNode('node');
  return {
    ...usual,
    total: { ...usual.total, cpuMilli: cpus * 1000 },
    power: { ...usual.power, idleWatts, fullWatts, offWatts: 5, isControlled },
  };
}

const cpusOf = (nodes: readonly NodeRecord[]): number =>
  nodes.reduce((sum, one) => sum + capacityOf(one).cpuMilli / 1000, 0);

/** The least draw over every set of nodes that could be on, each loaded in the order of its watts per busy vCPU. */
function bestOfAllSets(nodes: readonly NodeRecord[], busyCpus: number, guaranteedCpus: number): number {
  const slope = (one: NodeRecord): number => (one.power.fullWatts - one.power.idleWatts) / cpusOf([one]);
  const sorted = [...nodes].sort((a, b) => slope(a) - slope(b));
  let best = Number.POSITIVE_INFINITY;
  for (let set = 0; set < 2 ** sorted.length; set++) {
    const on = sorted.filter(({ power }, place) => !power.isControlled || (set >> place) % 2 === 1);
    if (cpusOf(on) < Math.max(busyCpus, guaranteedCpus)) continue;
    let watts = 5 * (sorted.length - on.length);
    let left = busyCpus;
    for (const one of on) {
      const work = Math.min(left, cpusOf([one]));
      watts += wattsOf(one, work / cpusOf([one]));
      left -= work;
    }
    best = Math.min(best, watts);
  }
  return best;
}

describe('the lower bound on power', () => {
  const efficient = node(10, 55, 155);
  const wasteful = node(10, 105, 305);

  it('loads efficient nodes first, and keeps room on for guarantees', () => {
    expect(minWatts([efficient, wasteful], 0, 0)).toBeCloseTo(10);
    expect(minWatts([efficient, wasteful], 10, 0)).toBeCloseTo(155 + 5);
    expect(minWatts([efficient, wasteful], 10, 20)).toBeCloseTo(155 + 105);
    expect(minWatts([efficient, wasteful], 15, 0)).toBeCloseTo(155 + (305 + 5) / 2);
  });

  it('counts nodes without power control as on, and failed ones not at all', () => {
    expect(minWatts([efficient, node(10, 105, 305, false)], 0, 0)).toBeCloseTo(5 + 105);
    expect(minWatts([{ ...efficient, state: 'down' }, wasteful], 10, 0)).toBeCloseTo(305);
  });

  it('is never above the best set of whole nodes, nor more than two idle nodes below it', async () => {
    const anyNode = fc
      .tuple(fc.integer({ min: 1, max: 32 }), fc.integer({ min: 5, max: 150 }), fc.nat(300), fc.nat(4))
      .map(([cpus, idle, more, control]) => node(cpus, idle, idle + more, control > 0));
    const anyNodes = fc.array(anyNode, { minLength: 1, maxLength: 7 });
    await fc.assert(
      fc.property(anyNodes, fc.nat(100), fc.nat(100), (nodes, busyPercent, guaranteedPercent) => {
        const busy = (cpusOf(nodes) * busyPercent) / 100;
        const guaranteed = (cpusOf(nodes) * guaranteedPercent) / 100;
        const gap = bestOfAllSets(nodes, busy, guaranteed) - minWatts(nodes, busy, guaranteed);
        expect(gap).toBeGreaterThan(-1e-6);
        // A linear program with two shared constraints has an optimum with at most two fractional nodes.
        expect(gap).toBeLessThanOrEqual(2 * Math.max(...nodes.map(({ power }) => power.idleWatts)));
      }),
      { seed: 1, numRuns: 300 },
    );
  });

  it('is not beaten by any policy, even one that keeps no headroom', () => {
    const reckless = plannerPolicy({
      coldUtilisation: 0.98,
      targetUtilisation: 0.99,
      hotUtilisation: 1,
      coldHoldSeconds: 0,
      coolDownSeconds: 0,
      movesPerHourPerNode: 1000,
      power: { headroomKept: 0.001, headroomLeast: 0, payback: 0 },
    });
    for (const [nodes, policy] of [
      [1, DEFAULT_POLICY],
      [8, DEFAULT_POLICY],
      [8, reckless],
    ] as const) {
      for (const day of simulateDay({ nodes, hours: 14, seed: 5, policy }).contenders) {
        expect(day.workOnlyBoundKWh).toBeGreaterThan(0);
        expect(day.lowerBoundKWh).toBeGreaterThanOrEqual(day.workOnlyBoundKWh);
        expect(day.energyKWh).toBeGreaterThan(day.lowerBoundKWh - 1e-9);
      }
    }
  });
});
