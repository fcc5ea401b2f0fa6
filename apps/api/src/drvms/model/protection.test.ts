import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { protectionOf } from './protection.js';

const NOW = 1_800_000_000_000;

const judge = ({
  indexes = [0, 1, 2],
  voters = indexes,
  reachable = indexes,
  inSync = [1],
  down = [],
  epoch = 4,
  containerState = 'running',
}: Partial<Record<'indexes' | 'voters' | 'reachable' | 'inSync' | 'down', number[]>> & {
  epoch?: number;
  containerState?: string;
}) =>
  protectionOf(
    {
      name: 'lab',
      dvos: 'mol',
      state: 'running',
      replicas: 2,
      homeEpoch: 4,
      replicaReport: { epoch, inSync, quorum: { voters, reachable }, error: '' },
      slices: indexes.map((index) => ({
        index,
        isHome: index === 0,
        containerState,
        node: { name: `node${index}`, lastSeenAt: new Date(down.includes(index) ? 0 : NOW) },
      })),
    },
    NOW,
  );

test('a DRVM is protected exactly when a copy and a majority outlive the loss of each node', async () => {
  const indexes = [0, 1, 2, 3, 4];
  const anyCase = fc.record({
    // Slice 5 has left the DRVM, and may still be counted by the primary.
    voters: fc.subarray([...indexes, 5]),
    inSync: fc.subarray([1, 2, 5]),
    reachable: fc.subarray([...indexes, 5], { minLength: 5 }),
    down: fc.subarray(indexes, { maxLength: 1 }),
  });
  await fc.assert(
    fc.property(anyCase, (given) => {
      const live = indexes.filter((index) => given.reachable.includes(index) && !given.down.includes(index));
      const survives = indexes.every((lost) => {
        const left = live.filter((index) => index !== lost);
        const votes = left.filter((index) => given.voters.includes(index)).length;
        return 2 * votes > given.voters.length && left.some((index) => [0, ...given.inSync].includes(index));
      });
      expect(judge({ indexes, ...given }).isProtected).toBe(survives && live.includes(0));
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  [{ indexes: [0, 1] }, 'too-few-nodes', 'drvs drvm resize lab nodes=3'],
  [{ epoch: 3 }, 'no-primary', 'not reported'],
  [{ containerState: 'degraded' }, 'no-primary', 'node0'],
  [{ down: [1] }, 'no-replica', 'node1'],
  [{ reachable: [0, 1], containerState: 'degraded' }, 'no-quorum', 'node2'],
])('%j is reported as %s', (given, reason, words) => {
  const { detailText, ...protection } = judge(given);
  expect(protection).toEqual({ isProtected: false, reason, detail: expect.stringContaining(words) });
  // A text without values is its own id.
  expect(detailText?.toString()).toBe(given.epoch === undefined ? protection.detail : undefined);
});
