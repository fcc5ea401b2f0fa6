import { expect, it } from '@jest/globals';
import { Refusals } from './refusals.js';

it('what containers refuse is counted once, over restarts of theirs and of the API', () => {
  const counted = { connections: 0, streams: 0, frames: 0 };
  const refusals = new Refusals((what, count) => {
    counted[what] += count;
  });
  const read = (incarnation: string, frames: number) =>
    refusals.take('node/drvm', { incarnation, refused: { connections: 1, streams: 0, frames } });
  read('first', 100);
  expect(counted).toEqual({ connections: 0, streams: 0, frames: 0 });
  read('first', 103);
  read('first', 103);
  expect(counted).toEqual({ connections: 0, streams: 0, frames: 3 });
  read('second', 2);
  expect(counted).toEqual({ connections: 1, streams: 0, frames: 5 });
  refusals.take('node/other', { incarnation: 'of an older release' });
  expect(counted.frames).toBe(5);
});
