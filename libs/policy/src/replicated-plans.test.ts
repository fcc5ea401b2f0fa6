import { DrvsError, NO_RESOURCES } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  type ClusterSnapshot,
  ClusterState,
  type Departure,
  type Plan,
  type PlanInput,
  placeDrvm,
  planBalance,
  planConsolidation,
  planDrain,
  planEvacuation,
  planMending,
  planReallocation,
  planResize,
  planRestore,
  planUndo,
  planWake,
} from './index.js';
import { aCluster, aNode, inputFor } from './testing/cluster-builder.js';
import { randomCluster } from './testing/random-cluster.js';

const RUNS = { numRuns: Number(process.env.DRVS_PROPERTY_RUNS ?? 300) };
const EAGER = { hotHoldSeconds: 0, coldHoldSeconds: 0, coolDownSeconds: 60, movesPerHourPerNode: 100 };

const liveNodesOf = ({ slices, nodes }: ClusterSnapshot, drvm: string) =>
  slices.filter(
    ({ drvmId, nodeId }) => drvmId === drvm && nodes.some(({ id, state }) => id === nodeId && state === 'up'),
  ).length;

describe('plans over replicated DRVMs', () => {
  const PLANNERS: Record<string, (input: PlanInput, node: string, past: Plan[]) => Plan> = {
    drain: (input, node) => planDrain(input, node),
    balance: (input) => planBalance(input),
    consolidate: (input) => planConsolidation(input),
    reallocate: (input) => planReallocation(input),
    power: (input) => planWake(input),
    reconcile(input, node) {
      input.snapshot.nodes.find(({ id }) => id === node)!.taints = ['broken'];
      return planMending(input, 'd0');
    },
    evacuate(input, node) {
      Object.assign(input.snapshot.nodes.find(({ id }) => id === node)!, { state: 'down', isFenced: true });
      return planEvacuation(input, node);
    },
    restore(input, node, past) {
      const left = past
        .flatMap(({ steps }) => steps)
        .filter((step) => step.action === 'move-slice' && step.from === node);
      return planRestore(input, node, left as Departure[], 'return');
    },
    undo: (input, _node, past) => planUndo(input, past[0]?.steps ?? []),
  };
  const anyCluster = fc
    .record({
      seed: fc.nat(),
      nodes: fc.integer({ min: 3, max: 7 }),
      drvms: fc.integer({ min: 1, max: 6 }),
      heat: fc.constantFrom(0, 0.3, 1.5),
      hasOff: fc.boolean(),
    })
    .map(randomCluster);
  const anyActions = fc.array(fc.tuple(fc.constantFrom(...Object.keys(PLANNERS)), fc.nat()), {
    minLength: 4,
  });

  it('never merge one below its replicas and a quorum, in any sequence of planners', async () => {
    let moves = 0;
    await fc.assert(
      fc.property(anyCluster, anyActions, fc.integer({ min: 2, max: 4 }), (cluster, actions, replicas) => {
        const state = new ClusterState({
          ...cluster,
          drvms: cluster.drvms.map((drvm) => ({ ...drvm, replicas })),
        });
        const past: Plan[] = [];
        for (const [kind, pick] of actions) {
          const up = [...state.nodes.values()].filter((node) => node.state === 'up');
          if (up.length === 0) return;
          state.atMs += 3_600_000;
          const plan = PLANNERS[kind](inputFor(state.snapshot(), EAGER), up[pick % up.length].id, past);
          past.push(plan);
          for (const step of plan.steps) {
            const before = state.snapshot().slices.length;
            state.apply(step);
            if (step.action !== 'move-slice' && step.action !== 'rebuild-slice') continue;
            moves++;
            if (state.snapshot().slices.length < before)
              expect(liveNodesOf(state.snapshot(), step.drvm)).toBeGreaterThanOrEqual(Math.max(3, replicas));
          }
        }
      }),
      RUNS,
    );
    expect(moves).toBeGreaterThan(RUNS.numRuns / 2);
  });

  const drainOf = (on: string, ...spare: ReturnType<typeof aNode>[]) => {
    const slices = [...on].map((node) => ({ drvm: 'lab', node }));
    const nodes = [...[...on].map((name) => aNode(name)), ...spare];
    return planDrain(inputFor(aCluster(nodes, slices, { lab: { replicas: 2 } })), 'a');
  };

  it('leave a slice where it is when there are only three nodes, and say why', () => {
    expect(drainOf('abc')).toMatchObject({
      steps: [{ action: 'cordon' }],
      rejected: [{ what: 'lab@a', rule: 'quorum' }],
    });
  });

  it('switch a fourth node on instead of merging, and merge when three nodes remain', () => {
    expect(drainOf('abc', aNode('d', { state: 'off' })).steps).toMatchObject([
      { action: 'cordon' },
      { action: 'power-on', node: 'd' },
      { to: 'd', merges: false },
    ]);
    expect(drainOf('abcd').steps.at(-1)).toMatchObject({ merges: true });
  });
});

describe('a replicated DRVM', () => {
  const free = { cpuMilli: 8_000, memoryMiB: 16_384, diskGiB: 100, networkMbps: 0 };
  const names = [...'abcdefg'];

  it('is resized exactly when enough nodes and disks remain', async () => {
    const nodes = names.map((id) => ({ id, name: id, free, capacity: free, closed: null }));
    const guaranteed = { cpuMilli: 1_000, memoryMiB: 1_024, diskGiB: 2, networkMbps: 0 };
    const slices = names.slice(0, 5).map((node) => ({
      nodeId: node,
      node,
      guaranteed,
      ceiling: guaranteed,
      inUse: NO_RESOURCES,
      processes: 0,
      isHome: node === 'a',
    }));
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 5 }),
        fc.integer({ min: 1, max: 7 }),
        fc.nat(12),
        (replicas, count, diskGiB) => {
          const resize = () =>
            planResize({ total: { diskGiB }, ceiling: {}, nodes: count, replicas }, slices, nodes);
          if (count >= Math.max(3, replicas) && diskGiB >= replicas) expect(resize).not.toThrow();
          else expect(resize).toThrow(DrvsError);
        },
      ),
      RUNS,
    );
  });

  it('is created with disk on every node, under any policy', async () => {
    const step = { cpuMilli: 1, memoryMiB: 1, diskGiB: 1, networkMbps: 1 };
    const anyRequest = fc.record({
      policy: fc.constantFrom('pack', 'spread'),
      spreadOver: fc.constantFrom('node', 'rack'),
      total: fc.integer({ min: 3, max: 90 }).map((diskGiB) => ({ ...free, diskGiB })),
    });
    await fc.assert(
      fc.property(anyRequest, fc.subarray(names, { maxLength: 4 }), (request, full) => {
        const nodes = names.map((id) => ({
          id,
          name: id,
          state: 'up' as const,
          step,
          slices: 0,
          isExclusive: false,
          free: { ...free, diskGiB: full.includes(id) ? 0 : 100 },
        }));
        const { slices } = placeDrvm({ ...request, nodes: 3, exclusive: false, replicas: 2 }, nodes);
        for (const { amounts } of slices)
          expect(amounts.diskGiB).toBeGreaterThanOrEqual(Math.floor(request.total.diskGiB / 3));
      }),
      RUNS,
    );
  });
});
