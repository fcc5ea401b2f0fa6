import { describe, expect, it } from '@jest/globals';
import { listCandidates, placeDrvm } from '../index.js';
import { placeable as amounts, freeNode, requestOf } from '../testing/placement-words.js';

const host = { traits: ['dvos:linux'], alike: ['arch=', 'pool:'] };
const node = (name, memoryMiB, traits, more = {}) => ({
  ...freeNode(name, amounts(4000, memoryMiB, 10)),
  traits: traits.split(' '),
  ...more,
});
const request = (nodes, memoryMiB = 1024) => ({ ...requestOf(amounts(1000, memoryMiB, 2)), nodes, host });
const nodesOf = ({ slices }) => slices.map((slice) => slice.node).sort();

function refusal(...asked) {
  try {
    return placeDrvm(...asked);
  } catch (error) {
    return error;
  }
}

const cluster = [
  node('arm', 9000, 'dvos:linux arch=arm64 pool:a'),
  node('a1', 1000, 'dvos:linux arch=x64 pool:a'),
  node('a2', 1000, 'dvos:linux arch=x64 pool:a'),
  node('b1', 4000, 'dvos:linux arch=x64 pool:b'),
  node('no-pool', 9000, 'dvos:linux arch=x64'),
  node('no-root', 9000, 'arch=x64 pool:a'),
];

describe('a DRVM whose nodes must be alike', () => {
  it('goes to the group with the most free memory, or to a smaller one that has enough nodes', () => {
    expect(nodesOf(placeDrvm(request(1), cluster))).toEqual(['arm']);
    expect(nodesOf(placeDrvm(request(2), cluster))).toEqual(['a1', 'a2']);
  });

  it('is offered no candidate that mixes groups', () => {
    const { candidates } = listCandidates(request(2), cluster, { seed: 1, wanted: 10 });
    expect(candidates.map(nodesOf)).toEqual([['a1', 'a2']]);
  });

  it('is refused on named nodes of two pools', () => {
    expect(refusal(request(['a1', 'b1']), cluster)).toMatchObject({
      code: 'InsufficientResources',
      details: { rejected: [{ node: 'a1', rule: 'other-group', reason: expect.stringContaining('pool:b') }] },
    });
  });

  it('is refused with what each node lacks', () => {
    expect(refusal(request(1), cluster.slice(-2)).details.rejected).toEqual([
      { node: 'no-pool', rule: 'dvos-unsupported', reason: 'it lacks pool:*' },
      { node: 'no-root', rule: 'dvos-unsupported', reason: 'it lacks dvos:linux' },
    ]);
  });

  it('may wait if any group could hold it later', () => {
    const nodes = [
      node('small', 2000, 'dvos:linux arch=x64 pool:a', { capacity: amounts(4000, 2000, 10) }),
      node('full', 200, 'dvos:linux arch=x64 pool:b', { capacity: amounts(4000, 9000, 10) }),
    ];
    expect(refusal(request(1, 4096), nodes).details.verdict).toBe('not-now');
    expect(refusal(request(1, 10_000), nodes).details.verdict).toBe('never');
  });
});
