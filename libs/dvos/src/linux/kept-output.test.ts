import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { MockSlices } from '../../../../test/support/mock-slices.js';
import { storedLog } from '../processes/output-log.js';

jest.setTimeout(120_000);
const MIB = 2 ** 20;

let site: MockSlices;
beforeEach(async () => {
  site = await new MockSlices({ nodes: 1, people: 1 }).open();
});
afterEach(() => site.close());

/** Prints as a program does, which blocks while its output is held for the disk. @returns the number of bytes printed */
async function print(task, bytes) {
  let at = 0;
  for (; at < bytes.length && !task.isOutOfRoom; at += MIB / 8) {
    site.print(task, bytes.subarray(at, at + MIB / 8));
    await task.log.flush();
  }
  return at;
}

async function readAll(log) {
  const parts = [];
  for (let offset = 0; ;) {
    const pieces = await log.read(offset);
    if (pieces.length === 0) return Buffer.concat(parts);
    parts.push(...pieces.map(({ bytes }) => bytes));
    offset = pieces.at(-1).offset + pieces.at(-1).bytes.length;
  }
}

test('a detached run keeps all its output through a change of the primary, and after a thousand later runs', async () => {
  const output = randomBytes(12 * MIB);
  const task = await site.start(0);
  await print(task, output);
  await site.exit(task);
  await site.open();
  const later = await Promise.all(Array.from({ length: 1_001 }, () => site.start(0)));
  for (const each of later) site.print(each, Buffer.from('x'));
  await Promise.all(later.map((each) => site.exit(each)));
  await site.parts.table.flush();
  expect(site.parts.table.ended()).toHaveLength(1_001);
  expect((await readAll(site.parts.table.known(task.pid).log)).equals(output)).toBe(true);
  expect((await readAll(await storedLog(site.folder, task.pid))).equals(output)).toBe(true);

  // So does the short output of the run that has left the table, which still counts for its person.
  await site.open();
  const { table } = site.parts;
  const { pid } = later.find((each) => !table.find(each.pid));
  expect(String(await readAll(await table.logOf(pid)))).toBe('x');
  expect((await table.keptOutputs()).filter(({ uid }) => uid === task.uid)).toHaveLength(1_002);
  await table.deleteOutput(pid);
  expect(await table.keptOutputs()).toHaveLength(1_001);
  expect(await readAll(await storedLog(site.folder, pid))).toHaveLength(0);
});

test('output from a backup replaces that of an earlier attempt, and no later task gets its pid', async () => {
  const put = (offset, text) =>
    site.primary.methods['process.importOutput']({ pid: 40, offset }, { body: Buffer.from(text) });
  for (const [offset, text] of Object.entries({ 0: 'a', 1: 'bc' })) await put(Number(offset), text);
  for (const [offset, text] of Object.entries({ 0: 'ab', 2: 'cd' })) await put(Number(offset), text);
  await site.open();
  expect(String(await readAll(await site.parts.table.logOf(40)))).toBe('abcd');
  expect((await site.start(0)).pid).toBe(41);
});

test('at the disk limit the writer is held until output is deleted, and nothing is dropped', async () => {
  site.disk.limitBytes = 12 * MIB;
  const [earlier, task] = [await site.start(0), await site.start(0)];
  await print(earlier, randomBytes(6 * MIB));
  await site.exit(earlier);
  const output = randomBytes(8 * MIB);
  const printed = await print(task, output);
  expect(printed).toBeLessThanOrEqual(6 * MIB);
  expect(earlier.log.keptBytes).toBe(6 * MIB);
  await site.call(0, 'process.deleteOutput', { pid: earlier.pid });
  while (task.isOutOfRoom) await new Promise((resolve) => setTimeout(resolve, 50));
  await print(task, output.subarray(printed));
  expect((await readAll(task.log)).equals(output)).toBe(true);
  expect(await readAll(await storedLog(site.folder, earlier.pid))).toHaveLength(0);
});

test('a held task that is told to end may pass its last output, once', async () => {
  site.disk.limitBytes = MIB;
  const task = await site.start(0);
  const printAfterSignal = async () => {
    await site.call(0, 'process.kill', { pid: task.pid, signal: 'TERM' });
    await new Promise(setImmediate);
    return print(task, Buffer.alloc(8 * MIB));
  };
  expect(await print(task, Buffer.alloc(8 * MIB))).toBe(MIB);
  expect([await printAfterSignal(), await printAfterSignal()]).toEqual([4 * MIB, 0]);
});
