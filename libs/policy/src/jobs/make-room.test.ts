import { expect, test } from '@jest/globals';
import { movesToFit } from './make-room.js';

test('no running job is moved to a node on which the waiting jobs have failed', () => {
  const room = (node, cpus) => ({ node, cpus, memoryMiB: 1_000, gpus: 0, parts: 0 });
  const request = {
    ranks: 1,
    cpusPerRank: 1,
    minParts: 1,
    maxParts: 1,
    memoryMiB: 50,
    excludedNodes: ['bad'],
  };
  const running = [{ id: 1, parts: [{ ...room('good', 1), memoryMiB: 50, pauseMs: 100 }] }];
  const movesFor = (more) =>
    movesToFit({ ...request, ...more }, [room('good', 0), room('bad', 1)], running as never, 60_000);
  expect(movesFor({})).toMatchObject([{ id: 1, to: 'bad' }]);
  expect(movesFor({ suspectNodes: ['bad'] })).toEqual([]);
});
