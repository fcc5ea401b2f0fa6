import { NO_PRE_COPY } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { planBalance } from '../balance/balance.js';
import { aCluster, aNode, inputFor } from '../testing/cluster-builder.js';
import { planDrain } from './drain.js';
import { planProcessDrain } from './drain-processes.js';

const MIB = 1 << 20;
const linux = {
  dvos: 'linux',
  pauseCost: { pauseMsFixed: 500, pauseMsPerMiB: 4, preCopyFromMiB: NO_PRE_COPY },
};
const clusterOf = (process, drvm, wants = [100]) =>
  aCluster(
    [aNode('a'), aNode('b')],
    [
      { drvm: 'lab', node: 'a', guaranteed: 2000, ceiling: 4000, wants, memoryMiB: 2048, process },
      { drvm: 'lab', node: 'b', guaranteed: 2000, memoryMiB: 2048 },
    ],
    { lab: drvm },
  );

describe('a DRVM with a migration cost of its own', () => {
  it.each([planDrain, planProcessDrain])('pauses for all of its memory (%#)', (plan) => {
    const pauseMs = (drvm, mib) =>
      plan(inputFor(clusterOf({ imageBytes: mib * MIB }, drvm)), 'a').steps[1].pauseMs;
    expect([pauseMs(linux, 64), pauseMs(linux, 1024)]).toEqual([756, 4596]);
    expect(pauseMs({}, 1024)).toBe(pauseMs({}, 64));
  });

  it('is not balanced when the pause costs more than the move gains', () => {
    const moves = (drvm) => planBalance(inputFor(clusterOf({}, drvm, [900, 900, 900]))).steps.length;
    expect(moves(linux)).toBe(1);
    expect(moves({ ...linux, pauseCost: { ...linux.pauseCost, pauseMsFixed: 1e9 } })).toBe(0);
  });

  it('names the pinned task that blocks a drain', () => {
    const snapshot = clusterOf({ isPinned: true, pinnedBecause: 'train: it uses a GPU' }, linux);
    const { steps, rejected } = planDrain(inputFor(snapshot), 'a');
    expect(steps.map(({ action }) => action)).toEqual(['cordon']);
    expect(rejected).toMatchObject([
      {
        what: 'lab@a',
        rule: 'pinned-task',
        reason: 'a task cannot be migrated: pid 1 (train: it uses a GPU)',
      },
    ]);
  });
});
