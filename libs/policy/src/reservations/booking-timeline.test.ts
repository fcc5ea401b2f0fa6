import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { expectedWaits } from '../jobs/expected-waits.js';
import { Bookings } from './bookings.js';
import { scheduleAround } from './schedule-around.js';

const MINUTE = 60_000;
const NODES = ['n1', 'n2'].map((node) => ({ node, cpus: 4, memoryMiB: 400, gpus: 0 }));

/** Times are in minutes. Each reservation has two occurrences, 150 minutes apart. */
function queueOf(jobs, reservations) {
  const waiting = jobs.map(({ cpus, minutes, user = 'ana', count = 1 }, at) => ({
    id: at + 1,
    user,
    count,
    limitMs: minutes * MINUTE,
    request: { ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryMiB: 10 },
  }));
  const bookingsAfter = (elapsedMs) =>
    reservations.flatMap(({ start, minutes, cpus }, at) =>
      [start, start + 150]
        .map((from) => ({
          name: `r${at}`,
          parts: [{ node: NODES[at].node, cpus, memoryMiB: 100 * cpus, gpus: 0 }],
          startsInMs: Math.max(0, from * MINUTE - elapsedMs),
          endsInMs: (from + minutes) * MINUTE - elapsedMs,
        }))
        .filter(({ endsInMs }) => endsInMs > 0),
    );
  const termsOf = (id) => ({ saveMiB: 0, reluctance: 1, ...jobs[id - 1] });
  return { waiting, outlook: { nodes: NODES, bookingsAfter, termsOf, canLeave: () => true } };
}

function forecast({ waiting, outlook }) {
  const waits = [...expectedWaits({ nodes: NODES, running: [], waiting, usage: new Map() }, outlook)].at(-1)!;
  return Object.fromEntries([...waits].map(([id, waitMs]) => [id, waitMs / MINUTE]));
}

/** Runs the scheduler every minute and after each change, as a primary does. A save takes no time. @returns by id, the minute of its start */
function play({ waiting, outlook }) {
  const jobs = waiting.map((job) => ({ ...job }));
  const starts = {};
  for (let minute = 0; minute < 1_200 && jobs.some(({ id }) => !(id in starts)); minute++) {
    const all = outlook.bookingsAfter(minute * MINUTE);
    const isActive = (name) => all.some((each) => each.name === name && each.startsInMs === 0);
    const termsOf = (id) => {
      const terms = outlook.termsOf(id);
      return jobs[id - 1].parts || isActive(terms.reservation) ? terms : { ...terms, reservation: undefined };
    };
    const mayStart = ({ id, isDisplaced }) =>
      isDisplaced || termsOf(id).reservation === outlook.termsOf(id).reservation;
    for (let hasChanged = true; hasChanged;) {
      const unfinished = jobs.filter(({ limitMs }) => limitMs > 0);
      const running = unfinished.flatMap((job) => (job.parts ? { ...job, leftMs: job.limitMs } : []));
      const bookings = new Bookings(all, NODES, running, termsOf);
      const queued = unfinished.filter((job) => !job.parts && mayStart(job));
      const state = { nodes: NODES, running, waiting: queued, usage: new Map(), mayMove: false };
      const started = scheduleAround(state, bookings).starts;
      for (const { id, parts } of started) {
        jobs[id - 1].parts = parts;
        starts[id] ??= minute;
      }
      const due = bookings.leavers.filter(({ isDue }) => isDue).map(({ id }) => jobs[id - 1]);
      for (const job of due) {
        const request = { ...job.request, savedParts: job.parts };
        Object.assign(job, { request, parts: undefined, isDisplaced: true });
      }
      hasChanged = started.length + due.length > 0;
    }
    for (const job of jobs) if (job.parts) job.limitMs -= MINUTE;
  }
  return starts;
}

const BOTH_NODES = [1, 2].map(() => ({ start: 30, minutes: 60, cpus: 4 }));

test.each([
  ['a job that cannot be saved starts after the reservation', [{ cpus: 1, minutes: 40 }], { 1: 90 }],
  ['a job that fits in no gap starts after the last occurrence', [{ cpus: 1, minutes: 100 }], { 1: 240 }],
  [
    'saved elements of an array continue before the next job starts',
    [
      { cpus: 4, minutes: 48, canYield: true, count: 2 },
      { cpus: 4, minutes: 30, canYield: true },
    ],
    { 1: 0, 2: 110 },
  ],
  [
    'the jobs of a reservation take turns in its room, and wait for the next occurrence',
    [1, 2, 3].map(() => ({ cpus: 4, minutes: 40, reservation: 'r0' })),
    { 1: 30, 2: 70, 3: 180 },
  ],
])('in a forecast, %s', (_, jobs, expected) => {
  expect(forecast(queueOf(jobs, BOTH_NODES))).toEqual(expected);
});

test('each job starts at the minute of its forecast', async () => {
  const [cpus, minutes] = [4, 90].map((max) => fc.integer({ min: 1, max }));
  const job = fc.record({
    cpus,
    minutes,
    user: fc.constantFrom('ana', 'beto'),
    canYield: fc.boolean(),
    reservation: fc.constantFrom(undefined, undefined, undefined, 'r0'),
  });
  const reservations = fc.array(fc.record({ start: fc.nat(100), minutes, cpus }), {
    minLength: 1,
    maxLength: 2,
  });
  await fc.assert(
    fc.property(fc.array(job, { minLength: 4, maxLength: 12 }), reservations, (jobs, all) => {
      expect(forecast(queueOf(jobs, all))).toEqual(play(queueOf(jobs, all)));
    }),
    { seed: 80, numRuns: 60 },
  );
});
