import { setImmediate as tick } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { maintainWhenReady, maxWaitingOf } from './ready-order.js';

/** @param specs `blocked`: the ticks until a node can be emptied; `work`: those of its work; `isBad`: the work fails */
async function simulate(specs, atOnce, maxWaiting) {
  const seen = { done: [], cordoned: new Set(), working: 0, maxCordoned: 0, maxWorking: 0, afterFailure: 0 };
  let [now, hasFailed, isOver] = [0, false, false];
  const until = async (time, signal?) => {
    while (now < time && !signal?.aborted) await tick();
  };
  const clock = (async () => {
    for (; !isOver; now++) await tick();
  })();
  const signal = new AbortController().signal;
  const nodes = specs.map(({ blocked = 0, work = 1, isBad = false, stage = 'queued' }, index) => ({
    stage,
    isReady: async () => now >= blocked,
    async maintain(turn) {
      seen.maxCordoned = Math.max(seen.maxCordoned, seen.cordoned.add(index).size);
      if (now < blocked) {
        turn.release();
        await until(blocked, turn.stopped);
      }
      const hasTurn =
        stage === 'drained' ||
        (await turn.take(signal).then(
          () => true,
          () => false,
        ));
      if (hasTurn) {
        if (hasFailed) seen.afterFailure++;
        seen.maxWorking = Math.max(seen.maxWorking, ++seen.working);
        await until(now + work);
        seen.working--;
        hasFailed ||= isBad;
        if (isBad) return false;
        seen.done.push(index);
      }
      seen.cordoned.delete(index);
      return true;
    },
  }));
  const options = {
    atOnce,
    maxWaiting,
    hasSpareNode: async () => true,
    pause: (ended) => until(now + 3, ended),
  };
  await maintainWhenReady(nodes, options, signal);
  isOver = true;
  await clock;
  return seen;
}

test('a blocked node holds up no other, also when no further node may wait', async () => {
  expect((await simulate([{}, { blocked: 50 }, {}], 1, 1)).done).toEqual([0, 2, 1]);
  expect((await simulate([{ blocked: 50 }, { blocked: 90 }, {}], 1, 1)).done).toEqual([2, 0, 1]);
});

test('after a restart, a drained node comes first, and none follows one that has failed', async () => {
  expect((await simulate([{}, { stage: 'waiting' }, { stage: 'drained' }], 1, 1)).done).toEqual([2, 1, 0]);
  const specs = [{}, { stage: 'waiting' }, { stage: 'drained' }, { stage: 'failed' }];
  expect((await simulate(specs, 2, 1)).done).toEqual([2]);
});

test('the limits hold in any order of events, and all nodes are done unless one fails', async () => {
  const spec = fc.record({
    blocked: fc.oneof(fc.constant(0), fc.nat(40)),
    work: fc.integer({ min: 1, max: 6 }),
    isBad: fc.nat(12).map((number) => number === 12),
  });
  const limit = fc.integer({ min: 1, max: 3 });
  await fc.assert(
    fc.asyncProperty(fc.array(spec, { maxLength: 12 }), limit, limit, async (specs, atOnce, maxWaiting) => {
      const seen = await simulate(specs, atOnce, maxWaiting);
      expect(seen.maxWorking).toBeLessThanOrEqual(atOnce);
      expect(seen.maxCordoned).toBeLessThanOrEqual(atOnce + maxWaiting);
      expect(seen.cordoned.size).toBeLessThanOrEqual(atOnce);
      expect(seen.afterFailure).toBe(0);
      if (!specs.some(({ isBad }) => isBad)) expect(seen.done).toHaveLength(specs.length);
    }),
  );
});

test('a quarter of the nodes may wait, from 1 to 16', () => {
  expect([1, 3, 8, 11, 1_000].map(maxWaitingOf)).toEqual([1, 1, 2, 2, 16]);
});
