import { expect, test } from '@jest/globals';
import { randomFrom } from '../plan/seed.js';
import { syntheticJobs } from '../simulation/job-model.js';
import { QueueRun } from '../simulation/queue-run.js';
import { expectedWaits } from './expected-waits.js';
import { occupy, placeJob } from './place-job.js';
import { scheduleJobs } from './schedule-jobs.js';

const HOUR_MS = 3_600_000;
const nodesOf = (...sizes) =>
  sizes.map((cpus, index) => ({
    node: `n${index}`,
    cpus,
    memoryMiB: 1_536 * cpus + 4_096,
    gpus: 0,
    parts: 0,
  }));
const request = (cpusPerRank, more = {}) => ({
  ranks: 1,
  cpusPerRank,
  minParts: 1,
  maxParts: 1,
  memoryMiB: 100,
  ...more,
});
const job = (id, cpus, hours, more = {}) => ({
  id,
  user: 'a',
  count: 1,
  request: request(cpus),
  limitMs: hours * HOUR_MS,
  ...more,
});
const running = (id, node, hours, pauseMs?) => ({
  id,
  user: 'c',
  leftMs: hours * HOUR_MS,
  parts: [{ node, cpus: 1, memoryMiB: 100, gpus: 0, pauseMs }],
});
const waitsOf = (state) => [...expectedWaits(state)].at(-1)!;
const stateOf = (fields) => ({ nodes: nodesOf(4), running: [], usage: new Map(), ...fields });
const started = (fields) => scheduleJobs(stateOf(fields)).starts.map(({ id }) => id);

const saved = (id, ...places) => {
  const savedParts = places.map(([node, cpus]) => ({ node, cpus, ranks: cpus, memoryMiB: 100, gpus: 0 }));
  return job(id, 1, 9, { user: 'heavy', isDisplaced: true, request: request(1, { savedParts }) });
};

test('a job that a drain has saved goes first, and backfill cannot delay it', () => {
  const usage = new Map([['heavy', 1e12]]);
  const waiting = [job(1, 1, 5), job(2, 1, 1), saved(3, ['gone', 4])];
  expect(started({ usage, waiting })).toEqual([3]);
  expect(started({ usage, waiting, running: [running(9, 'n0', 2)] })).toEqual([2]);
});

test('the room that a saved job has left goes only to saved jobs', () => {
  const kept = { ...running(0, 'n0', 1), keptFor: 1 };
  const state = { nodes: nodesOf(2), running: [running(9, 'n0', 2), kept] };
  const [first, short] = [saved(1, ['n0', 1], ['gone', 1]), job(2, 1, 0.5)];
  expect(started({ ...state, waiting: [first, short] })).toEqual([]);
  expect(started({ ...state, waiting: [short] })).toEqual([]);
  expect(
    started({ ...state, waiting: [first, short, { ...saved(3, ['gone', 1]), limitMs: HOUR_MS }] }),
  ).toEqual([3]);
  expect(started({ nodes: nodesOf(3), running: [kept], waiting: [first, short] })).toEqual([1, 2]);
  expect(waitsOf(stateOf({ ...state, waiting: [first, short] })).get(2)).toBe(HOUR_MS);
});

test('a saved job keeps its own room from an older one, for which a running job is moved', () => {
  const [spread, bound] = [saved(1, ['n0', 2], ['n1', 2]), saved(2, ['n1', 3])];
  bound.request.excludedNodes = ['n0'];
  const kept = [spread, bound].map(({ id, request: { savedParts: parts } }) => ({
    ...running(0, '', 9),
    parts,
    keptFor: id,
  }));
  // A job of another set of nodes gets its turn, and from then on the kept room counts as taken.
  const other = job(3, 1, 9, { request: request(1, { excludedNodes: ['n1'] }) });
  const state = {
    nodes: nodesOf(2, 6),
    running: [running(9, 'n0', 9, 100), ...kept],
    waiting: [spread, bound, other],
  };
  expect(scheduleJobs(stateOf(state))).toMatchObject({ starts: [{ id: 2 }], moves: [{ id: 9, to: 'n1' }] });
});

test('a saved job that needs an absent node holds up nobody', () => {
  expect(started({ waiting: [saved(1, ['n0', 3], ['gone', 3]), job(2, 4, 5)] })).toEqual([2]);
});

test.each([
  [[4, 4], 'n1:1 n0:3'],
  [[1, 3], 'n0:1 n1:3'],
  [[2, 2], undefined],
])('the parts of a saved job keep their sizes and order on %j', (sizes, places) => {
  const parts = placeJob(saved(1, ['n1', 1], ['n0', 3]).request, nodesOf(...sizes));
  expect(parts?.map(({ node, ranks }) => `${node}:${ranks}`).join(' ')).toBe(places);
});

test.each([
  [[4, 4], 'n0:2 n1:2'],
  [[3, 1], 'n0:3 n1:1'],
  [[4], 'n0:2 n0:2'],
  [[2, 1, 1], undefined],
])('four ranks in two parts on %j are %s', (sizes, places) => {
  const parts = placeJob(request(1, { ranks: 4, minParts: 2, maxParts: 2 }), nodesOf(...sizes));
  expect(parts?.map(({ node, ranks }) => `${node}:${ranks}`).join(' ')).toBe(places);
});

test('two people’s arrays take turns, unless one has used more', () => {
  const waiting = [job(1, 1, 1, { count: 100 }), job(2, 1, 1, { count: 100, user: 'b' })];
  expect(started({ waiting })).toEqual([1, 2, 1, 2]);
  expect(started({ waiting, usage: new Map([['a', 10 * HOUR_MS]]) })).toEqual([2, 2, 2, 2]);
});

test('a job that is too large holds up nobody', () => {
  expect(started({ waiting: [job(1, 8, 1), job(2, 1, Infinity)] })).toEqual([2]);
});

test('a job gets no reservation on a node where its start may fail, and takes what is free there', () => {
  const waiting = [job(2, 4, 1, { doubtfulNodes: ['n0'] }), job(3, 1, Infinity)];
  expect(started({ running: [running(1, 'n0', 1)], waiting })).toEqual([3]);
  expect(started({ waiting })).toEqual([2]);
});

test('backfill leaves the scratch space that the first in line needs', () => {
  const nodes = [{ ...nodesOf(4)[0], scratchMiB: 100 }];
  const waiting = [30, 80, 30, 20].map((scratchMiB, id) =>
    job(id, 1, Infinity, { request: request(1, { scratchMiB }) }),
  );
  expect(started({ nodes, waiting })).toEqual([0, 3]);
});

test('one person’s long queue hides nobody from backfill or from the forecast', () => {
  const flood = Array.from({ length: 2_000 }, (_, index) => job(index + 2, 4, 1));
  const fields = { running: [running(1, 'n0', 3)], waiting: [...flood, job(9_000, 1, 2, { user: 'b' })] };
  expect(started(fields)).toEqual([9_000]);
  expect(waitsOf(stateOf(fields)).get(9_000)).toBe(0);
});

test('a job without a limit does not take what the first in line needs', () => {
  expect(
    started({ running: [running(1, 'n0', Infinity)], waiting: [job(2, 4, 1), job(3, 1, Infinity)] }),
  ).toEqual([]);
});

test.each([
  [1_000, 1],
  [HOUR_MS, 0],
  [undefined, 0],
])('with pauses of %s ms, %i jobs move for a wide one', (pauseMs, count) => {
  const state = stateOf({
    nodes: nodesOf(2, 2),
    running: [running(1, 'n0', 2, pauseMs), running(2, 'n1', 2, pauseMs)],
    waiting: [job(3, 2, 1)],
  });
  expect(scheduleJobs(state).moves).toHaveLength(count);
});

test('expected waits follow the time limits, as far as there are any', () => {
  const waits = waitsOf(
    stateOf({ running: [running(1, 'n0', 2)], waiting: [job(2, 4, 1), job(3, 4, Infinity), job(4, 4, 1)] }),
  );
  expect([...waits]).toEqual([
    [2, 2 * HOUR_MS],
    [3, 3 * HOUR_MS],
  ]);
});

test.each([1, 2, 3])(
  'on a day of seed %i all jobs end, no node is overfull, and the first in line keeps its room',
  (seed) => {
    const jobs = syntheticJobs({ durationMs: 12 * HOUR_MS, meanCpus: 22, nodeCpus: 8 }, randomFrom(seed));
    const run = new QueueRun(jobs, (state) => {
      const schedule = scheduleJobs(state);
      const all = [
        ...state.running,
        ...schedule.starts.map(({ id, parts }) => ({ parts, leftMs: jobs[id].limitMs })),
      ];
      const roomsAfter = (waitMs) => {
        const rooms = nodesOf(8, 8, 4, 4);
        occupy(
          rooms,
          all.flatMap(({ parts, leftMs }) => (leftMs > waitMs ? parts : [])),
        );
        return rooms;
      };
      expect(roomsAfter(0).filter(({ cpus, memoryMiB }) => cpus < 0 || memoryMiB < 0)).toEqual([]);
      for (const { id, waitMs } of schedule.reservations)
        expect(placeJob(jobs[id].request, roomsAfter(waitMs))).not.toBeNull();
      return schedule;
    });
    run.advance(Infinity, nodesOf(8, 8, 4, 4));
    expect(run.slowdowns).toHaveLength(jobs.length);
  },
);

test('a pass ends at its limit of starts, and the forecast lets the other jobs start at the same time', () => {
  const fields = { waiting: [job(1, 1, 1, { count: 2 }), job(2, 1, 1), job(3, 1, 1)], maxStarts: 2 };
  expect(scheduleJobs(stateOf(fields))).toMatchObject({ starts: [{ id: 1 }, { id: 1 }], reservations: [] });
  expect([...waitsOf(stateOf(fields)).values()]).toEqual([0, 0, 0]);
});
