import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';

const BYTES = 200_000;

let drvm: Drvm;
let started = 0;
beforeAll(async () => {
  drvm = await Drvm.start({ nodes: 2 });
  await drvm.upload('/data', new Uint8Array(BYTES));
}, 60_000);
afterAll(async () => drvm?.stop());

/** Starts a shell that runs the script on what `input` prints; that pipe stays open. @returns its pid */
async function start(script: string, node: string, input = ':'): Promise<number> {
  const file = `/pid${++started}`;
  await drvm.startScript(`(${input}; sleep 600) | on ${node} sh -c 'echo $$ > ${file}; ${script}'`);
  return Number(await drvm.runScript(`until [ -s ${file} ]; do sleep 0.02; done; cat ${file}`));
}

async function ioOf(pid: number): Promise<Record<string, number>> {
  const lines = (await drvm.runScript(`cat /proc/${pid}/io`)).split('\n').map((line) => line.split(':\t'));
  return Object.fromEntries(lines.map(([name, bytes]) => [name, Number(bytes)]));
}

test('files count, cached or not; /proc does not; and the figures move with the process', async () => {
  const pid = await start('exec cat /data /proc/uptime /data - > /copy', 'node2');
  await drvm.until(async () => (await ioOf(pid)).DiskWritten! > 2 * BYTES);
  await drvm.call('process.migrate', { pid, to: 'node1', requestKey: 'counted' });
  const { size } = await drvm.call('file.stat', { path: '/copy' });
  expect(await ioOf(pid)).toEqual({
    DiskRead: 2 * BYTES,
    DiskWritten: size + `${pid}\n`.length,
    NetworkReceived: 0,
    NetworkSent: 0,
  });
}, 120_000);

test('a connection counts in both directions; pipes and devices do not', async () => {
  const server = await start('exec nc -l 7000 > /dev/null', 'node1', 'head -c 1000 /data');
  await drvm.startScript('(cat /data; sleep 600) | until nc node1 7000; do sleep 0.02; done', 'node2');
  await drvm.until(async () => {
    const io = await ioOf(server);
    return io.NetworkReceived! >= BYTES && io.NetworkSent! >= 1_000;
  });
  expect(await ioOf(server)).toEqual({
    DiskRead: 0,
    DiskWritten: `${server}\n`.length,
    NetworkReceived: BYTES,
    NetworkSent: 1_000,
  });
}, 120_000);
