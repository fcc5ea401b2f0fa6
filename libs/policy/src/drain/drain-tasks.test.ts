import { NO_PRE_COPY } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { planBalance } from '../balance/balance.js';
import { planConsolidation } from '../consolidate/consolidate.js';
import { planRestore } from '../restore/restore.js';
import { aCluster, aNode, inputFor } from '../testing/cluster-builder.js';
import { planDrain } from './drain.js';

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
  it('pauses for all of its memory', () => {
    const pauseMs = (drvm, mib) =>
      planDrain(inputFor(clusterOf({ imageBytes: mib * MIB }, drvm)), 'a').steps[1].pauseMs;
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

const moves = ({ steps }) => steps.filter((step) => 'to' in step);

describe('a drain with a pinned task', () => {
  const clusterWith = (memoryMiB, nodes) => {
    const slices = nodes.map((node) => ({
      drvm: 'lab',
      node,
      memoryMiB,
      wants: node === 'a' ? [600, 200, 200] : [],
    }));
    const snapshot = aCluster([aNode('a'), aNode('b')], slices, { lab: linux });
    Object.assign(snapshot.processes[0], { isPinned: true, pinnedBecause: 'train: it uses a GPU' });
    return snapshot;
  };

  it('moves the other tasks with their share of the slice', () => {
    const plan = planDrain(inputFor(clusterWith(1024, ['a'])), 'a');
    expect(moves(plan)).toMatchObject([
      { action: 'move-slice', to: 'b', pids: [2, 3], guaranteed: { cpuMilli: 410, memoryMiB: 618 } },
    ]);
    expect(plan.rejected).toMatchObject([{ what: 'lab@a', reason: expect.stringContaining('pid 1 (train') }]);
  });

  it('leaves them to the job queue when the slice is too small to divide', () => {
    const plan = planDrain(inputFor(clusterWith(300, ['a', 'b'])), 'a');
    expect([moves(plan), plan.rejected]).toMatchObject([[], [{ what: 'lab@a', rule: 'pinned-task' }]]);
  });
});

describe('tasks on nodes with different CPUs', () => {
  const avx2 = { cpu: { architecture: 'x64', cpuFeatures: ['avx', 'avx2'] } };
  const avx512 = { cpu: { architecture: 'x64', cpuFeatures: ['avx', 'avx2', 'avx512f'] } };
  const lab = { drvm: 'lab', node: 'a', wants: [100] };
  const input = (nodes, slices, drvm = linux) => inputFor(aCluster(nodes, slices, { lab: drvm }));
  const targets = (plan) => moves(plan).map(({ to }) => to);

  it('are drained to a busier node of their own kind, and stay if there is none', () => {
    const nodes = [aNode('a', avx2), aNode('b', avx512), aNode('c', avx2)];
    const slices = [lab, { drvm: 'other', node: 'c', wants: [900] }];
    expect(targets(planDrain(input(nodes, slices), 'a'))).toEqual(['c']);
    expect(targets(planDrain(input(nodes, slices, {}), 'a'))).toEqual(['b']);
    expect(planDrain(input(nodes.slice(0, 2), [lab]), 'a').rejected[0]).toMatchObject({
      rule: 'cpu-mismatch',
    });
  });

  const kvm = ({ cpu }, model) => ({ cpu: { ...cpu, guests: { hasKvm: true, model } } });
  const emulated = { cpu: { ...avx2.cpu, guests: { hasKvm: false } } };
  it.each([
    ['KVM to none', kvm(avx2), emulated, []],
    ['emulation to KVM', emulated, kvm(avx2), ['b']],
    ['the default model to an older CPU', kvm(avx512), kvm(avx2), ['b']],
    ['a common model to an older CPU', kvm(avx512, 'Haswell'), kvm(avx2, 'Haswell'), ['b']],
    ['its own model to a newer CPU', kvm(avx2, 'Haswell'), kvm(avx512), ['b']],
    ['its own model to an older CPU', kvm(avx512, 'Skylake-Server'), kvm(avx2), []],
  ])('follow the rules of guests in a vm DRVM: from %s', (_, a, b, expected) => {
    expect(targets(planDrain(input([aNode('a', a), aNode('b', b)], [lab], { dvos: 'vm' }), 'a'))).toEqual(
      expected,
    );
  });

  it('bind their slice also while they are suspended, and an empty one goes anywhere', () => {
    const empty = input([aNode('a', avx2), aNode('b', avx512)], [{ ...lab, wants: [] }]);
    expect(targets(planDrain(empty, 'a'))).toEqual(['b']);
    empty.snapshot.slices[0].isSuspended = true;
    expect(targets(planDrain(empty, 'a'))).toEqual([]);
  });

  it.each([
    [
      'balanced',
      planBalance,
      [
        { ...lab, guaranteed: 2000, ceiling: 4000, wants: [900, 900, 900] },
        { drvm: 'lab', node: 'b', guaranteed: 2000 },
      ],
    ],
    [
      'consolidated',
      (each) => planConsolidation({ ...each, forecastCpuMilli: null }),
      [lab, { drvm: 'lab', node: 'b', wants: [100] }],
    ],
  ])('are %s only between equal ones', (_, plan, slices) => {
    const count = (other) => moves(plan(input([aNode('a', avx2), aNode('b', other)], slices))).length;
    expect([count(avx2), count(avx512)]).toEqual([1, 0]);
  });

  it('do not return to a node that lacks instructions of their present one', () => {
    const newer = { cpu: { ...avx2.cpu, cpuFeatures: [...avx2.cpu.cpuFeatures, 'adx'] } };
    const there = input([aNode('a', newer), aNode('b', { ...avx2, isCordoned: true })], [lab]);
    const { guaranteed, ceiling } = there.snapshot.slices[0];
    const departure = { drvm: 'lab', from: 'b', to: 'a', guaranteed, ceiling, pids: [1], merges: false };
    expect(planRestore(there, 'b', [departure], 'return').rejected).toMatchObject([{ rule: 'cpu-mismatch' }]);
  });
});

describe('a job that excludes a node', () => {
  const lab = { drvm: 'lab', node: 'a', wants: [100], process: { excludedNodeIds: ['b'] } };
  const input = (nodes, slices) => inputFor(aCluster(nodes, slices, { lab: linux }));

  it('is drained to a busier node that it allows, and stays if there is none', () => {
    const nodes = [aNode('a'), aNode('b'), aNode('c')];
    const plan = planDrain(input(nodes, [lab, { drvm: 'other', node: 'c', wants: [900] }]), 'a');
    expect(moves(plan).map(({ to }) => to)).toEqual(['c']);
    expect(planDrain(input(nodes.slice(0, 2), [lab]), 'a').rejected).toMatchObject([
      { rule: 'job-excludes' },
    ]);
  });

  it('binds its slice also while it is suspended', () => {
    const suspended = input([aNode('a'), aNode('b')], [{ ...lab, wants: [] }]);
    Object.assign(suspended.snapshot.slices[0], { isSuspended: true, excludedNodeIds: ['b'] });
    expect(planDrain(suspended, 'a').rejected).toMatchObject([{ rule: 'job-excludes' }]);
  });

  it('is not moved there by the balancer', () => {
    const busy = { ...lab, guaranteed: 2000, ceiling: 4000, wants: [900, 900, 900] };
    const idle = { drvm: 'lab', node: 'b', guaranteed: 2000 };
    const count = (slice) => moves(planBalance(input([aNode('a'), aNode('b')], [slice, idle]))).length;
    expect([count({ ...busy, process: {} }) > 0, count(busy)]).toEqual([true, 0]);
  });

  it('does not return there with its slice', () => {
    const there = input([aNode('a'), aNode('b', { isCordoned: true })], [lab]);
    const { guaranteed, ceiling } = there.snapshot.slices[0];
    const departure = { drvm: 'lab', from: 'b', to: 'a', guaranteed, ceiling, pids: [1], merges: false };
    expect(planRestore(there, 'b', [departure], 'return').rejected).toMatchObject([{ rule: 'job-excludes' }]);
  });
});
