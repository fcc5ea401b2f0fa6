import { describe, expect, it } from '@jest/globals';
import { planBalance } from '../balance/balance.js';
import { planDrain } from '../drain/drain.js';
import { planEvacuation } from '../evacuate/evacuate.js';
import { phasesOfSteps } from '../plan/phases.js';
import { planRestore } from '../restore/restore.js';
import { aCluster, aNode, inputFor } from '../testing/cluster-builder.js';

const linux = { dvos: 'linux' };
const LIMITS = { slicesPerNode: 2, processesPerNode: 8 };
const summaryOf = ({ steps }) =>
  steps.flatMap(({ action, mode, drvm, node, to }) =>
    drvm ? `${mode ?? action} ${drvm}@${to ?? node}` : [],
  );

/** `lab` has a slice on `a` and on `b`. */
function clusterOf({ a = {}, b = {}, guaranteed = 3000, lab = {}, onA = {}, wants = [] } = {}) {
  const slices = ['a', 'b'].map((node) => ({
    drvm: 'lab',
    node,
    guaranteed,
    wants: node === 'b' ? wants : [],
  }));
  const snapshot = aCluster([aNode('a', a), aNode('b', b)], slices, { lab: { ...linux, ...lab } });
  Object.assign(snapshot.slices[0], onA);
  return snapshot;
}

describe('a drain of a full cluster', () => {
  it.each([
    ['park', {}, {}],
    ['save', {}, { saveJobs: true }],
    ['park', { lab: { isStopped: true } }, { saveJobs: true }],
    ['keep-stopped', { lab: { isStopped: true }, onA: { isSuspended: true } }, {}],
    ['suspend', { b: { isCordoned: true } }, { suspend: true }],
  ])('has a step to %s, and rejects nothing (%#)', (mode, cluster, parking) => {
    const plan = planDrain(inputFor(clusterOf(cluster)), 'a', { parking });
    expect([summaryOf(plan), plan.rejected]).toEqual([[`${mode} lab@a`], []]);
  });

  it.each([
    ['the node will not return', {}, undefined],
    ['the DRVM has no other node in service', { b: { isCordoned: true } }, {}],
    ['the DRVM is busy', { onA: { stays: 'busy' } }, { suspend: true }],
    ['the DRVM keeps its files on its nodes', { lab: { dvos: 'mol' } }, { suspend: true }],
  ])('parks nothing if %s', (_, cluster, parking) => {
    const plan = planDrain(inputFor(clusterOf(cluster)), 'a', { parking });
    expect([summaryOf(plan), plan.rejected]).toMatchObject([[], [{ what: 'lab@a' }]]);
  });

  it('warns when the other slices lack the memory for the tasks, and chooses no target for any', () => {
    const planWith = (imageBytes) => {
      const slices = ['a', 'b'].map((node) => ({
        drvm: 'lab',
        node,
        guaranteed: 3000,
        memoryMiB: 1024,
        wants: [100],
        process: { imageBytes },
      }));
      const plan = planDrain(inputFor(aCluster([aNode('a'), aNode('b')], slices, { lab: linux })), 'a', {
        parking: {},
      });
      return [summaryOf(plan), plan.rejected.map(({ what }) => what)];
    };
    expect(planWith(100 << 20)).toEqual([['park lab@a'], []]);
    expect(planWith(900 << 20)).toEqual([['park lab@a'], ['lab@a']]);
  });

  it('gives the free room to the slice that cannot be parked, and parks after that move', () => {
    const slices = [
      { drvm: 'lab', node: 'a', guaranteed: 1800 },
      { drvm: 'lab', node: 'b', guaranteed: 1800 },
      { drvm: 'small', node: 'a', guaranteed: 800 },
    ];
    const snapshot = aCluster([aNode('a'), aNode('b')], slices, { lab: linux, small: linux });
    const plan = planDrain(inputFor(snapshot), 'a', { parking: {} });
    expect([summaryOf(plan), plan.rejected]).toEqual([['move-slice small@b', 'park lab@a'], []]);
    expect(phasesOfSteps(snapshot, plan.steps, LIMITS)).toEqual([0, 1, 2]);
  });
});

describe('a parked slice', () => {
  const onA = { parking: 'empty' };
  const lost = { state: 'down', isFenced: true };

  it('is unparked before the slice of a lost node merges into it', () => {
    const snapshot = clusterOf({ onA, b: lost, guaranteed: 1000 });
    const plan = planEvacuation(inputFor(snapshot), 'b');
    expect(summaryOf(plan)).toEqual(['unpark-slice lab@a', 'rebuild-slice lab@a']);
    expect(phasesOfSteps(snapshot, plan.steps, LIMITS)).toEqual([0, 1]);
  });

  it('takes over from a lost node whose slice fits nowhere, unless its own node is cordoned', () => {
    const stepsWith = (a) => summaryOf(planEvacuation(inputFor(clusterOf({ a, onA, b: lost })), 'b'));
    expect([stepsWith({}), stepsWith({ isCordoned: true })]).toEqual([['unpark-slice lab@a'], []]);
  });

  it('gets no task and no other slice', () => {
    const balanced = (more) =>
      planBalance(inputFor(clusterOf({ guaranteed: 2000, wants: [900, 900, 900], ...more })));
    expect([summaryOf(balanced({})), summaryOf(balanced({ onA }))]).toEqual([['migrate-process lab@a'], []]);
    expect(summaryOf(planDrain(inputFor(clusterOf({ onA, guaranteed: 1000, wants: [100] })), 'b'))).toEqual(
      [],
    );
  });

  it('resumes its suspended DRVM only when the other nodes of the DRVM are up', () => {
    const restored = (b) => {
      const snapshot = clusterOf({ a: { isCordoned: true }, b, onA: { parking: 'suspended' } });
      return summaryOf(planRestore(inputFor(snapshot), 'a', [], 'stay'));
    };
    expect([restored({}), restored(lost)]).toEqual([['unpark-slice lab@a'], []]);
  });
});
