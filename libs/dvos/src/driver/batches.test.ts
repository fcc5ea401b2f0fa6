import { expect, test } from '@jest/globals';
import { inTurns, ownTurn } from './batches.js';

test('concurrent callers get different turns of the event loop, in order', async () => {
  let turn = 0;
  let next = setImmediate(function count() {
    turn++;
    next = setImmediate(count);
  });
  const turns = await Promise.all([0, 1, 2].map(() => ownTurn().then(() => turn)));
  clearImmediate(next);
  expect(turns).toEqual([1, 2, 3]);
});

test('endless steps let timers run, and end when they are no longer wanted', async () => {
  function* endless() {
    for (;;) yield;
  }
  const signal = AbortSignal.timeout(20);
  expect(await inTurns(endless(), () => !signal.aborted)).toBeUndefined();
});
