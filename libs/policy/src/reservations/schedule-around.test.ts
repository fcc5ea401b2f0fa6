import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { Bookings } from './bookings.js';
import { scheduleAround } from './schedule-around.js';

const MINUTE = 60_000;
const NODES = ['n1', 'n2'].map((node) => ({ node, cpus: 4, memoryMiB: 400_000, gpus: 0 }));
const partOf = (node, cpus) => ({ node, cpus, memoryMiB: 100 * cpus, gpus: 0 });
const booking = (startsIn, parts, name = 'class') => ({
  name,
  parts,
  startsInMs: startsIn * MINUTE,
  endsInMs: (startsIn + 120) * MINUTE,
});
const waiting = (id, cpus, minutes, terms = {}) => ({
  id,
  user: 'ana',
  count: 1,
  limitMs: minutes * MINUTE,
  request: { ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryPerCpuMiB: 100 },
  terms,
});
const running = (id, node, cpus, minutes, terms = {}) => ({
  id,
  user: 'beto',
  parts: [partOf(node, cpus)],
  leftMs: minutes * MINUTE,
  terms,
});

function pass(all, jobs, nodes = NODES) {
  const state = {
    nodes,
    running: jobs.filter(({ parts }) => parts),
    waiting: jobs.filter(({ request }) => request),
    usage: new Map(),
  };
  const termsOf = (id) => ({
    canYield: true,
    saveMiB: 0,
    reluctance: 1,
    ...jobs.find((job) => job.id === id).terms,
  });
  const bookings = new Bookings(all, nodes, state.running, termsOf);
  const schedule = scheduleAround(state, bookings);
  return {
    ...schedule,
    started: schedule.starts.map(({ id, parts }) => `${id} ${parts[0].node}`),
    due: bookings.leavers.flatMap(({ id, isDue }) => (isDue ? id : [])).sort(),
  };
}

test.each([
  ['a job that can be saved starts, and would run into it', 60, 600, true, true],
  ['a job that cannot be saved is kept off', 60, 600, false, false],
  ['such a job starts if it ends in time', 60, 60, false, true],
  ['no long job starts in the last minutes', 11, 600, true, false],
  ['a short one still does', 11, 10, true, true],
  ['no job starts while it is active', 0, 1, true, false],
])('before a reservation of all nodes, %s', (_, startsIn, minutes, canYield, starts) => {
  const { started, keptOff } = pass([booking(startsIn, NODES)], [waiting(1, 1, minutes, { canYield })]);
  expect([started.length, keptOff.has(1)]).toEqual([Number(starts), !starts]);
});

test('a job that is kept off holds up no other', () => {
  const jobs = [waiting(1, 4, 600, { canYield: false }), waiting(2, 4, 600), waiting(3, 4, 600)];
  expect(pass([booking(60, NODES)], jobs).started).toEqual(['2 n1', '3 n2']);
});

test('jobs that cannot be saved share what a reservation leaves of a node', () => {
  const jobs = [1, 2, 3].map((id) => waiting(id, 1, 600, { canYield: false }));
  expect(pass([booking(60, [partOf('n1', 2)])], jobs, [NODES[0]]).started).toEqual(['1 n1', '2 n1']);
});

test('its own jobs get exactly its room, and the others the rest', () => {
  const own = [1, 2, 3, 4].map((id) => waiting(id, 1, 600, { reservation: 'class' }));
  const others = [5, 6].map((id) => waiting(id, 1, 600));
  const { started } = pass([booking(0, [partOf('n1', 3)])], [...others, ...own], [NODES[0]]);
  expect(started).toEqual(['1 n1', '2 n1', '3 n1', '5 n1']);
});

test('jobs leave one after another, each when its memory can just be written', () => {
  // The pool writes 6,000 MiB a minute.
  const jobs = [
    running(1, 'n1', 1, 600, { saveMiB: 60_000 }),
    running(2, 'n1', 1, 600, { saveMiB: 30_000 }),
    running(3, 'n1', 1, 1),
    running(4, 'n2', 1, 600),
  ];
  const dueAt = (startsIn) => pass([booking(startsIn, [NODES[0]])], jobs).due;
  expect([18, 17, 8, 7].map(dueAt)).toEqual([[], [1], [1], [1, 2]]);
});

test('a large job does not start, or resume after a quick save, only to be saved again', () => {
  // Each takes 30 minutes to write, so the running one leaves 32 minutes before the start.
  const jobs = [running(1, 'n1', 1, 600, { saveMiB: 180_000 }), waiting(2, 1, 600, { saveMiB: 180_000 })];
  const startedAt = (startsIn) => pass([booking(startsIn, NODES)], [...jobs, waiting(3, 1, 600)]).starts;
  expect([73, 72, 43, 42].map((at) => startedAt(at).map(({ id }) => id))).toEqual([[2, 3], [3], [3], []]);
});

test('only as many jobs leave as an amount needs, the least reluctant first', () => {
  const jobs = [3, 1, 4, 2].map((reluctance, at) => running(at + 1, 'n1', 1, 600, { reluctance }));
  expect(pass([booking(1, [partOf('n1', 2)])], jobs).due).toEqual([2, 4]);
});

test('the jobs that start and cannot leave in time never take the room of a reservation', async () => {
  const jobs = fc.array(
    fc.tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 200 }), fc.boolean()),
  );
  await fc.assert(
    fc.property(jobs, fc.nat(100), fc.integer({ min: 1, max: 4 }), (all, startsIn, cpus) => {
      const queue = all.map(([size, minutes, canYield], at) => waiting(at + 1, size, minutes, { canYield }));
      const { starts } = pass([booking(startsIn, [partOf('n1', cpus)])], queue);
      const staying = starts.filter(({ id, parts }) => {
        const [, minutes, canYield] = all[id - 1];
        return parts[0].node === 'n1' && minutes > startsIn && (!canYield || startsIn <= 12);
      });
      expect(staying.reduce((sum, { parts }) => sum + parts[0].cpus, 0)).toBeLessThanOrEqual(4 - cpus);
    }),
    { seed: 80 },
  );
});
