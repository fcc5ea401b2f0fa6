import { describe, expect, it } from '@jest/globals';
import type { PlacementRequest } from '../placement/placement-request.js';
import { scoreOf } from '../plan/score.js';
import { DEFAULT_POLICY } from '../planner-policy.js';
import { aCluster, amounts, aNode } from '../testing/cluster-builder.js';
import { type Supposition, suppose } from './what-if.js';

const NOTHING: Supposition = {
  load: 1,
  removeDrvms: [],
  addNodes: [],
  removeNodes: [],
  addDrvms: [],
  planner: 'none',
};
const asks = (cpuMilli: number, nodes: PlacementRequest['nodes'] = null): PlacementRequest => ({
  total: amounts(cpuMilli, 1024),
  nodes,
  exclusive: false,
  policy: 'pack',
});

describe('what if', () => {
  const now = aCluster(
    [aNode('a'), aNode('b'), aNode('c')],
    [
      { drvm: 'x', node: 'a', guaranteed: 2000, wants: [500] },
      { drvm: 'y', node: 'b', guaranteed: 3000, wants: [1000] },
    ],
  );
  const ask = (supposition: Partial<Supposition>) =>
    suppose(now, DEFAULT_POLICY, { ...NOTHING, ...supposition });
  const nodesOf = ({ snapshot }: ReturnType<typeof ask>, drvm: string) =>
    snapshot.slices.filter(({ drvmId }) => drvmId === drvm).map(({ nodeId }) => nodeId);

  it('leaves the present as it is', () => {
    const before = JSON.stringify(now);
    const same = ask({});
    expect(scoreOf(same.snapshot)).toEqual(scoreOf(now));
    expect(same.steps).toEqual([]);
    expect(same.violations).toEqual([]);
    ask({ load: 4, removeNodes: ['a', 'b'], planner: 'balance' });
    expect(JSON.stringify(now)).toBe(before);
  });

  it('takes nodes away, of which each empties onto those that stay', () => {
    const after = ask({ removeNodes: ['a', 'c'] });
    expect(after.snapshot.nodes.map(({ id }) => id)).toEqual(['b']);
    expect(after.violations).toEqual([
      {
        what: 'x@a',
        rule: 'would-be-lost',
        reason: expect.stringMatching(/^x would lose its slice on a: ./),
      },
    ]);
    expect(nodesOf(ask({ removeNodes: ['a'] }), 'x')).toEqual(['c']);
  });

  it('adds nodes, and DRVMs on them, and names what finds no place', () => {
    const drvm = { id: 'z', name: 'z', tenant: 'physics', request: asks(4000, 2), use: 0.5 };
    const refused = ask({ removeNodes: ['c'], addDrvms: [drvm] });
    expect(refused.violations).toEqual([
      { what: 'z', rule: 'no-place', reason: expect.stringContaining('could not be placed') },
    ]);
    const held = ask({
      removeNodes: ['c'],
      addNodes: [{ id: 'new', name: 'new', like: 'a' }],
      addDrvms: [drvm],
    });
    expect(held.violations).toEqual([]);
    expect(nodesOf(held, 'z')).toContain('new');
    expect(scoreOf(held.snapshot).watts).toBeGreaterThan(scoreOf(refused.snapshot).watts);
  });

  it('multiplies the load, says where it is too much, and lets the planners act', () => {
    const wide = aCluster(
      [aNode('a'), aNode('b')],
      [
        { drvm: 'x', node: 'a', guaranteed: 1000, ceiling: 4000, held: 2000, wants: [1500] },
        { drvm: 'y', node: 'a', guaranteed: 1000, ceiling: 4000, held: 2000, wants: [1500] },
      ],
    );
    const loaded = suppose(wide, DEFAULT_POLICY, { ...NOTHING, load: 2 });
    expect(loaded.violations).toEqual([
      { what: 'a', rule: 'too-much-wanted', reason: 'demand would be 6 vCPU on a, which has 4' },
    ]);
    const balanced = suppose(wide, DEFAULT_POLICY, { ...NOTHING, load: 2, planner: 'balance' });
    expect(balanced.steps.map(({ action }) => action)).toContain('move-slice');
    expect(balanced.violations).toEqual([]);
    const idle = suppose(wide, DEFAULT_POLICY, { ...NOTHING, load: 0.1, planner: 'consolidate' });
    expect(scoreOf(idle.snapshot).nodesOn).toBe(1);
  });
});
