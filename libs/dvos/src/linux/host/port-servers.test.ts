import { expect, test } from '@jest/globals';
import { findServers } from './port-servers.js';

/** Tasks whose slots and host pids are their indexes. `sockets` has the local addresses on which each listens. */
function sliceOf(sockets) {
  const tasks = sockets.map((_, pid) => ({ identity: { pid, slot: pid }, group: { pids: () => [pid] } }));
  let hostSockets = 0;
  const slice = {
    tableReads: 0,
    find: (...ports) =>
      findServers(tasks, ports, async (pid, [name]) => {
        if (name === 'sockstat') return `TCP: inuse ${sockets[pid].length} orphan 0 alloc ${hostSockets++}`;
        slice.tableReads++;
        return sockets[pid].map((local, nth) => `  ${nth}: ${local} 00000000:0000 0A 0`).join('\n');
      }),
  };
  return slice;
}

test('a port leads to the oldest task that listens on it beyond localhost', async () => {
  const slice = sliceOf([['0100007F:0050'], ['00000000:0050'], ['00000000:0050', '00000000:0051']]);
  expect(await slice.find(80, 81, 82)).toEqual([
    { port: 80, slot: 1 },
    { port: 81, slot: 2 },
  ]);
});

test('a new server among 200 idle tasks is found at once, with two reads of socket tables', async () => {
  const sockets = Array.from({ length: 200 }, () => []);
  const slice = sliceOf(sockets);
  expect(await slice.find(80)).toEqual([]);
  slice.tableReads = 0;
  sockets[199].push('00000000:0050');
  expect(await slice.find(80)).toEqual([{ port: 80, slot: 199 }]);
  expect(slice.tableReads).toBe(2);
});

test('a server that replaces another socket is found within one call for each task', async () => {
  const sockets = [[], [], ['00000000:0051']];
  const slice = sliceOf(sockets);
  await slice.find(80);
  sockets[2] = ['00000000:0050'];
  await slice.find(80);
  await slice.find(80);
  expect(await slice.find(80)).toEqual([{ port: 80, slot: 2 }]);
});
