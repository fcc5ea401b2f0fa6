import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { planEmptying, planForcedEmptying } from './empty-slice.js';
import { occupy, placeJob } from './place-job.js';
import { scheduleJobs } from './schedule-jobs.js';

const HOUR_MS = 3_600_000;
const node = (name, more = {}) => ({ node: name, cpus: 4, memoryMiB: 4_000, gpus: 0, parts: 0, ...more });
const request = (cpusPerRank, more = {}) => ({
  ranks: 1,
  cpusPerRank,
  minParts: 1,
  maxParts: 1,
  memoryMiB: 100,
  ...more,
});
const job = (id, asked, more = {}) => ({
  id,
  user: 'a',
  count: 1,
  request: asked,
  limitMs: Infinity,
  ...more,
});
const running = (id, name, cpus, hours, pauseMs?) => ({
  id,
  user: 'c',
  leftMs: hours * HOUR_MS,
  parts: [{ node: name, cpus, memoryMiB: 100, gpus: 0, pauseMs }],
});
const schedule = (fields) => scheduleJobs({ running: [], usage: new Map(), ...fields });
const nodesOf = (parts) => parts?.map((part) => part.node).join();

test('the first blocked job of each set of nodes gets a reservation, which later jobs do not delay', () => {
  const [onA, onB] = [{ excludedNodes: ['b'] }, { excludedNodes: ['a'] }];
  const { starts, reservations } = schedule({
    nodes: [node('a'), node('b')],
    running: [running(8, 'a', 1, 5), running(9, 'b', 1, 2)],
    waiting: [
      job(1, request(4, onA)),
      job(2, request(4, onB)),
      job(3, request(1, onB), { limitMs: 3 * HOUR_MS }),
      job(4, request(1, onB), { limitMs: HOUR_MS }),
    ],
  });
  expect(reservations).toEqual([
    { id: 1, waitMs: 5 * HOUR_MS },
    { id: 2, waitMs: 2 * HOUR_MS },
  ]);
  expect(starts.map(({ id }) => id)).toEqual([4]);
});

test('a higher priority goes before a lower usage', () => {
  const waiting = [job(1, request(4)), job(2, request(4), { user: 'b', priority: 1 })];
  expect(schedule({ nodes: [node('a')], waiting, usage: new Map([['b', 1e12]]) }).starts).toMatchObject([
    { id: 2 },
  ]);
});

test('a small job takes a scarce node last, and leaves a free GPU its CPUs', () => {
  const gpu = node('gpu', { cpus: 2, gpus: 1, scarcity: 4, keptPerGpu: { cpus: 1, memoryMiB: 100 } });
  const nodes = [gpu, node('large', { cpus: 1, scarcity: 2 }), node('plain', { cpus: 2 })];
  const { starts } = schedule({ nodes, waiting: [job(1, request(1, { sparesGpus: true }), { count: 9 })] });
  expect(starts.map(({ parts }) => nodesOf(parts))).toEqual(['plain', 'plain', 'large', 'gpu']);
});

test('a job is moved off the node that a GPU job needs, but not to a node that it excludes', () => {
  const movesWith = (excludedNodes) =>
    schedule({
      nodes: [node('a'), node('b'), node('gpu', { cpus: 1, gpus: 1 })],
      running: [{ ...running(9, 'gpu', 1, 5, 10), excludedNodes }],
      waiting: [job(1, request(1, { gpus: 1 }))],
    }).moves.map(({ to }) => to);
  expect([movesWith(['a']), movesWith(['b']), movesWith(['a', 'b'])]).toEqual([['b'], ['a'], []]);
});

test('a job of two nodes stays in one CPU group', () => {
  const nodes = [node('a', { cpuGroup: 'x' }), node('b', { cpuGroup: 'y' }), node('c', { cpuGroup: 'y' })];
  const wide = request(4, { ranks: 2, minParts: 2, maxParts: 2, staysInCpuGroup: true });
  expect([nodesOf(placeJob(wide, nodes)), placeJob(wide, nodes.slice(0, 2))]).toEqual(['b,c', null]);
});

const NAMES = ['a', 'b', 'c', 'd'];
const someNodes = fc.subarray(NAMES, { maxLength: 3 });
const anyJob = fc.record({
  cpus: fc.integer({ min: 1, max: 4 }),
  ranks: fc.integer({ min: 1, max: 3 }),
  hours: fc.integer({ min: 1, max: 6 }),
  user: fc.constantFrom('x', 'y'),
  priority: fc.nat(1),
  gpus: fc.constantFrom(0, 0, 0, 1, 2),
  gpuType: fc.constantFrom(undefined, 't4', 'a100'),
  excludedNodes: someNodes,
});

test('over a whole run, no job starts on or moves to a node that it excludes, no node or quota is exceeded, and each job that fits ends', async () => {
  const nodes = NAMES.map((name, at) => node(name, at < 2 ? { gpus: 3, gpuTypes: { t4: 2, a100: 1 } } : {}));
  let moved = 0;
  const simulate = (jobs): void => {
    let waiting = jobs.map(({ cpus, ranks, hours, user, priority, gpus, gpuType, excludedNodes }, id) =>
      job(
        id,
        request(cpus, { ranks, maxParts: ranks, gpus, gpuType: gpus ? gpuType : undefined, excludedNodes }),
        {
          user,
          priority,
          limitMs: hours * HOUR_MS,
        },
      ),
    );
    let active = [];
    const roomsAfter = (waitMs) => {
      const rooms = nodes.map((each) => ({ ...each }));
      occupy(
        rooms,
        active.flatMap(({ parts, leftMs }) => (leftMs > waitMs ? parts : [])),
      );
      return rooms;
    };
    const countOf = (name) => active.filter(({ user }) => user === name).length;
    for (let passes = 0; passes < 200; passes++) {
      const offered = waiting.map((each) => ({
        ...each,
        quotas: [{ key: each.user, need: 1, left: 4 - countOf(each.user) }],
      }));
      const { starts, moves, reservations } = schedule({ nodes, running: active, waiting: offered });
      for (const { id, parts } of starts) {
        const { user, limitMs, request: asked } = waiting.find((each) => each.id === id);
        if (asked.gpuType)
          for (const part of parts) expect(part.gpuTypes).toEqual({ [asked.gpuType]: asked.gpus });
        const movable = parts.map((part) => ({ ...part, pauseMs: part.gpus ? undefined : 1 }));
        active.push({ id, user, parts: movable, leftMs: limitMs, excludedNodes: asked.excludedNodes });
        waiting = waiting.filter((each) => each.id !== id);
      }
      for (const { id, waitMs } of reservations.slice(0, 1))
        expect(placeJob(waiting.find((each) => each.id === id).request, roomsAfter(waitMs))).not.toBeNull();
      for (const { id, part, to } of moves)
        Object.assign(active.find((each) => each.id === id).parts[part], { node: to, pauseMs: undefined });
      moved += moves.length;
      expect(
        active.filter(({ parts, excludedNodes }) => parts.some((part) => excludedNodes.includes(part.node))),
      ).toEqual([]);
      expect(
        Math.min(
          ...roomsAfter(0).flatMap(({ cpus, gpus, gpuTypes = {} }) => [
            cpus,
            gpus,
            ...Object.values<number>(gpuTypes),
          ]),
        ),
      ).toBeGreaterThanOrEqual(0);
      expect(Math.max(countOf('x'), countOf('y'))).toBeLessThanOrEqual(4);
      if (active.length === 0) break;
      if (moves.length > 0) continue;
      const stepMs = Math.min(...active.map(({ leftMs }) => leftMs));
      active = active.flatMap((each) =>
        each.leftMs > stepMs ? { ...each, leftMs: each.leftMs - stepMs } : [],
      );
    }
    expect(waiting.filter((each) => placeJob(each.request, nodes))).toEqual([]);
  };
  await fc.assert(fc.property(fc.array(anyJob, { maxLength: 25, size: 'max' }), simulate), {
    seed: 1,
    numRuns: 150,
  });
  expect(moved).toBeGreaterThan(0);
});

test('no drain, forced or not, moves a job to a node that it excludes', async () => {
  const groupsOf = (all) =>
    all.map(({ cpus, excludedNodes }, id) => ({
      pids: [id],
      job: id,
      need: { node: 'drained', cpus, memoryMiB: 1_500 * cpus, gpus: 0 },
      excludedNodes,
    }));
  await fc.assert(
    fc.property(fc.array(anyJob).map(groupsOf), (groups) => {
      const rooms = NAMES.slice(1).map((name) => node(name));
      const plans = [
        planEmptying({ groups, rooms, savable: [] }),
        planForcedEmptying({ groups, rooms }, 'a'),
      ];
      return plans.every(
        ({ moves, waits }) =>
          moves.length + waits.length === groups.length &&
          moves.every(({ group, to }) => !group.excludedNodes.includes(to)),
      );
    }),
    { seed: 1, numRuns: 300 },
  );
});
