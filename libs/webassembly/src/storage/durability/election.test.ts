import { expect, test } from '@jest/globals';
import { elect, type Report, type Survey } from './election.js';

/** Generation 0: written before there were versions; null: an empty disk. */
const node = (index: number, generation: number | null, committed = 0, changedAt = 0): Report => ({
  index,
  role: 'idle',
  place: { index: 0, epoch: 0 },
  links: [],
  committed: [0, 0, committed],
  copy:
    generation === null
      ? null
      : { drvmId: generation ? 'lab' : null, version: [0, 0, generation], changedAt, damage: null },
});
const suspended = (report: Report): Report => ({ ...report, copy: { ...report.copy!, isSuspended: true } });
const fresh = { lineage: 1, from: 'empty' } as const;

test.each<[string, Report[], Partial<Survey>, string]>([
  ['the primary wins a tie', [node(0, 5), node(1, 5)], { primary: 1 }, '1 current'],
  ['a later change wins within a generation', [node(0, 5), node(1, 5, 5, 9)], {}, '1 current'],
  ['a node without a copy exposes outdated ones', [node(0, 4), node(1, 4), node(2, null, 5)], {}, 'lost'],
  [
    'an unversioned replica counts if it was in sync',
    [node(0, null), node(1, 0)],
    { inSync: [1] },
    '1 current',
  ],
  ['an unversioned replica does not count otherwise', [node(0, null), node(1, 0)], {}, 'lost'],
  ['a dropped replica waits for an absent primary', [node(1, 5), node(2, null)], { absent: [0] }, 'wait'],
  [
    'a primary that some node reaches is not replaced',
    [node(1, 5), { ...node(2, null), links: [0] }],
    { absent: [0], inSync: [1] },
    'wait',
  ],
  [
    'a replica replaces an absent primary',
    [node(1, 5), node(2, null)],
    { absent: [0], inSync: [1] },
    '1 current',
  ],
  [
    'but not one that has an image',
    [suspended(node(1, 5)), node(2, null)],
    { absent: [0], inSync: [1] },
    'wait',
  ],
  ['a primary with an image wins', [suspended(node(0, 5)), suspended(node(1, 5, 5, 9))], {}, '0 current'],
  ['an image that is gone is not waited for', [node(0, null), suspended(node(1, 5))], {}, '1 current'],
  ['a fresh start spares a current copy', [node(0, null), node(1, 5)], { reset: fresh }, '1 current'],
  [
    'a fresh start waits for all nodes',
    [node(0, null), node(1, null)],
    { reset: fresh, absent: [2] },
    'wait',
  ],
  [
    'consent to a stale copy is none to an empty one',
    [node(0, null)],
    { reset: { ...fresh, from: 'stale' } },
    'lost',
  ],
])('%s', (_title, reports, more, expected) => {
  const verdict = elect({
    reports,
    absent: [],
    primary: 0,
    inSync: [],
    reset: undefined,
    nameOf: String,
    ...more,
  });
  expect(verdict.kind === 'promote' ? `${verdict.index} ${verdict.from}` : verdict.kind).toBe(expected);
});
