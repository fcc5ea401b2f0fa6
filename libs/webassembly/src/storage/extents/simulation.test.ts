import { describe, expect, jest, test } from '@jest/globals';
import { OK } from '../../abi/statuses.js';
import type { Plant } from './testing/simulated-cluster.js';
import { simulateExtents } from './testing/simulation.js';

jest.setTimeout(3_600_000);
/** EXTENT_SEEDS=1000 for a long run. */
const SEEDS = Number(process.env.EXTENT_SEEDS ?? 3);
/** A mistake that this many seeds do not show counts as one that the simulator cannot find. */
const MAX_SEEDS = 100;

describe('extents in virtual time', () => {
  test.each([1, 2])('files stay whole under all faults with %i copies', async (copies) => {
    const seen = { evictedPeak: 0, powerCuts: 0, drains: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const report = await simulateExtents(seed, copies);
      expect({ seed, violation: report.violation }).toEqual({ seed, violation: null });
      for (const name of ['evictedPeak', 'powerCuts', 'drains'] as const) seen[name] += report[name];
    }
    expect(Math.min(...Object.values(seen))).toBeGreaterThan(0);
  });

  test('a read survives that one holder reconnects and the other then goes', async () => {
    expect(await simulateExtents(22, 2)).toMatchObject({ violation: null });
  });
});

const MISTAKES: [name: string, copies: number, plant: Plant][] = [
  ['copies are removed before the journal is durable', 1, { host: () => ({ checkpoint: async () => true }) }],
  [
    'an extent is given up before its copy has arrived',
    1,
    {
      host: (host) => ({
        holder: (node) => ({
          ...host.holder(node),
          put: async (name, stored) =>
            void host
              .holder(node)
              .put(name, stored)
              .catch(() => undefined),
        }),
      }),
    },
  ],
  [
    'a write during an eviction goes unnoticed',
    1,
    { store: ({ vfs }) => void Object.assign(vfs.state.store.watches, { add: () => undefined }) },
  ],
  [
    'a recalled extent is named before it is durable',
    1,
    {
      store({ files }) {
        const sync = files.sync.bind(files);
        files.sync = (content) => (content ? OK : sync(content));
      },
    },
  ],
  [
    'the head of a snapshot is cut under its file',
    1,
    { store: ({ files }) => void Object.assign(files, { sharedBytes: () => 0 }) },
  ],
  ['the map changes while the store is being copied', 1, { host: () => ({ isFrozen: () => false }) }],
  [
    'a retiring slice keeps its extents',
    1,
    { host: (host) => ({ nodes: () => host.nodes().map((node) => ({ ...node, isRetiring: false })) }) },
  ],
  ['an extent gets one copy where two are due', 2, { host: () => ({ copies: 1 }) }],
  [
    'the replica does not learn where extents are',
    2,
    { host: (_host, cluster) => ({ change: (change) => cluster.primary.vfs.control.changeExtents(change) }) },
  ],
];

describe('the simulator finds that', () => {
  test.each(MISTAKES)('%s', async (_name, copies, plant) => {
    let violation: string | null = null;
    for (let seed = 1; seed <= MAX_SEEDS && violation === null; seed++)
      ({ violation } = await simulateExtents(seed, copies, plant));
    expect(violation).not.toBeNull();
  });
});
