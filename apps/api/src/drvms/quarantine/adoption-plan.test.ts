import { expect, test } from '@jest/globals';
import { planAdoption } from './adoption-plan.js';

const NODES = ['a', 'b', 'c'];
const recorded = {
  homeIndex: 0,
  homeEpoch: 0,
  slices: [{ index: 0, isStorageLost: false, node: { name: 'a' } }],
};

/** Of a DRVM that has moved from `a` to `b` (its primary) and `c` since the dump. */
const copy = (index: number, more = {}) => ({
  node: NODES[index],
  reason: 'newer',
  hasFiles: index === 1,
  home: { index: 1, epoch: 1 },
  spec: {
    index,
    generation: 10 + index,
    peers: [1, 2].map((peer) => ({ index: peer, nodeName: NODES[peer] })),
  },
  ...more,
});

test('a fresh start on the former node does not outrank the real primary', () => {
  const fresh = copy(0, { reason: null, hasFiles: true, home: { index: 0, epoch: 5 } });
  expect(planAdoption('lab', { ...recorded, homeEpoch: 5 }, [fresh, copy(1), copy(2)], [])).toMatchObject({
    home: { index: 1 },
    members: [{ node: 'b' }, { node: 'c' }],
  });
});

test('adoption waits for the node with the files, but not for one that is wiped', () => {
  expect(() => planAdoption('lab', recorded, [copy(2)], ['a'])).toThrow(/no connected node/);
  expect(planAdoption('lab', recorded, [copy(2)], ['a', 'b'])).toMatchObject({
    home: { index: 1 },
    missing: [{ node: 'b' }],
  });
  expect(planAdoption('lab', recorded, [copy(1, { hasFiles: false }), copy(2)], []).members).toHaveLength(2);
});

test('two copies of the primary are left to the operator', () => {
  expect(() => planAdoption('lab', null, [copy(1), copy(1, { node: 'clone' })], [])).toThrow(
    /both hold a primary/,
  );
});
