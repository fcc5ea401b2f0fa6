import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { planEmptying, planForcedEmptying } from './empty-slice.js';
import { copyOf, occupy } from './place-job.js';

const amounts = (node, memoryMiB, cpus = 1) => ({ node, memoryMiB, cpus, gpus: 0 });
const room = (node, memoryMiB, cpus = 8) => ({ ...amounts(node, memoryMiB, cpus), parts: 0 });
const login = (memoryMiB) => ({ pids: [1], need: amounts('drained', memoryMiB, 0) });
const jobOn = (node, id, memoryMiB) => ({ id, bytes: memoryMiB, parts: [amounts(node, memoryMiB)] });
const groupsOf = ({ id, parts }) =>
  parts.filter(({ node }) => node === 'drained').map((need) => ({ pids: [id], job: id, need }));

test('a login gets the free room before a job', () => {
  const job = jobOn('drained', 7, 100);
  expect(
    planEmptying({ groups: [...groupsOf(job), login(50)], rooms: [room('a', 120)], savable: [job] }),
  ).toEqual({
    moves: [{ group: login(50), to: 'a' }],
    saves: [job],
    waits: [],
  });
});

test('the smallest job that makes room for a login is saved, and none if that would not help', () => {
  const savable = [jobOn('a', 1, 500), jobOn('b', 2, 20), jobOn('b', 3, 100), jobOn('b', 4, 300)];
  const rooms = [room('a', 0), room('b', 0)];
  expect(planEmptying({ groups: [login(50)], rooms, savable }).saves).toEqual([savable[2]]);
  expect(planEmptying({ groups: [login(501)], rooms, savable })).toEqual({
    moves: [],
    saves: [],
    waits: [login(501)],
  });
});

test('a slice that leaves in any case overcommits CPUs, and uses a closed node only for lack of memory', () => {
  const groups = [100, 300, 50].flatMap((memoryMiB, id) => groupsOf(jobOn('drained', id, memoryMiB)));
  const rooms = [room('no-cpus', 200, 0), room('small', 60)];
  const targets = (...more) => planForcedEmptying({ groups, rooms }, ...more).moves.map(({ to }) => to);
  expect(targets('closed')).toEqual(['closed', 'no-cpus', 'small']);
  expect(targets()[0]).toBe('no-cpus');
  expect(planForcedEmptying({ groups, rooms: [] }).waits).toHaveLength(3);
});

test('every task is in one list, no room is overfilled, and no job that may be saved waits', async () => {
  const size = fc.integer({ min: 1, max: 100 });
  const part = fc.tuple(fc.constantFrom('drained', 'a', 'b'), size, fc.integer({ min: 1, max: 3 }));
  const job = fc.record({
    parts: fc.array(
      part.map((each) => amounts(...each)),
      { minLength: 1, maxLength: 3 },
    ),
    bytes: size,
    kind: fc.constantFrom('savable', 'savable', 'movable', 'pinned'),
  });
  const free = fc.array(fc.tuple(fc.nat(200), fc.nat(6)), { maxLength: 2 });
  await fc.assert(
    fc.property(fc.array(job), fc.array(size, { maxLength: 3 }), free, (given, logins, sizes) => {
      const jobs = given.map((each, at) => ({ ...each, id: at + 1 }));
      const rooms = sizes.map((each, at) => Object.freeze(room('ab'[at], ...each)));
      const groups = [
        ...jobs.flatMap((each) =>
          groupsOf(each).map((group) => ({
            ...group,
            obstacle: each.kind === 'pinned' ? 'pinned' : undefined,
          })),
        ),
        ...logins.map(login),
      ];
      const { moves, saves, waits } = planEmptying({
        groups,
        rooms,
        savable: jobs.filter(({ kind }) => kind !== 'movable'),
      });
      for (const group of groups) {
        const listed = [...moves.map((move) => move.group), ...waits].filter((each) => each === group);
        expect(listed.length + saves.filter(({ id }) => id === group.job).length).toBe(1);
        expect(!group.obstacle || waits.includes(group)).toBe(true);
      }
      expect(waits.filter((group) => jobs[group.job - 1]?.kind === 'savable')).toEqual([]);
      expect(saves).toEqual(saves.toSorted((a, b) => a.bytes - b.bytes));
      const after = copyOf(rooms);
      for (const { parts } of saves) occupy(after, parts, -1);
      for (const { group, to } of moves) occupy(after, [{ ...group.need, node: to }]);
      expect(after.filter(({ cpus, memoryMiB }) => cpus < 0 || memoryMiB < 0)).toEqual([]);
    }),
    { numRuns: 500 },
  );
});
