import { expect, test } from '@jest/globals';
import { PoolFiles } from './pool-files.js';

test("a DRVM's node reaches its files although the row of the DRVM was read long ago", async () => {
  const node = { id: 'one', name: 'node1', lastSeenAt: new Date(0) };
  const table = {
    findUnique: async () => ({ traits: [], lastSeenAt: new Date() }),
    findMany: async () => [],
  };
  const files = new PoolFiles({ unrestricted: { node: table } }, {});
  const drvm = { homeIndex: 0, slices: [{ index: 0, node }] };
  expect(await Array.fromAsync(files.nodesOf(drvm))).toEqual([node]);
});
