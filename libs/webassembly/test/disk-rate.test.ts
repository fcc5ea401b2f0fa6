import { VFS } from '@drvs/drvmm-core';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { LENGTH, VFS_READ } from '../src/abi/vfs-calls.js';
import { assemble } from './programs.js';

const MIB = 1_048_576;
const FILE_MIB = 48;
/** What VFS writes back in one go, and some more. */
const BURST_MIB = 6;

let drvm: Drvm;
beforeAll(async () => {
  drvm = await Drvm.start({ nodes: 2 });
}, 60_000);
afterAll(async () => drvm?.stop());

const shell = async (line: string): Promise<number> =>
  (await drvm.call('process.start', { program: '/bin/sh', args: ['-c', line], node: 'node2' })).pid;

async function setRate(diskMiBps: number | null): Promise<void> {
  for (const index of [0, 1]) await drvm.limit(index, {}, { cpuWeight: null, cpus: null, diskMiBps });
}

test('a writer is held to the disk rate while pipes go on, follows home, and ends when the limit is lifted', async () => {
  const home = () => drvm.containers[0]!.status();
  const [before, began] = [home().disk.writtenBytes, performance.now()];
  await setRate(1);
  const pid = await shell(`head -c ${FILE_MIB * MIB} /dev/zero > /large`);
  await drvm.until(() => home().diskHeldMs! > 300);
  const { stdout } = await drvm.outputOf(await shell(`cat /proc/${pid}/ipc | cat`));
  expect(stdout).toMatch(/^Calls:\t[1-9]\d*\nLatency:\t[1-9]\d*\n$/);
  expect((home().disk.writtenBytes - before) / MIB).toBeLessThan(
    (performance.now() - began) / 1_000 + BURST_MIB,
  );
  await drvm.call('home.move', { to: 1, requestKey: 'held' });
  await setRate(null);
  expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  expect(await drvm.call('file.stat', { path: '/large' })).toMatchObject({ size: FILE_MIB * MIB });
}, 120_000);

test('a reader that sends its requests and wants no answers is held to it, too', async () => {
  const reader = assemble(`(module
    (import "dvos" "send" (func $send (param i32 i32) (result i32)))
    (memory (export "memory") 1)
    (func (export "_start") (local $sent i32)
      (i32.store (i32.const 4) (i32.const ${VFS_READ}))
      (f64.store (i32.const ${8 * LENGTH}) (f64.const ${MIB / 16}))
      (loop $next
        (drop (call $send (i32.const ${VFS}) (i32.const 0)))
        (br_if $next (i32.lt_u (local.tee $sent (i32.add (local.get $sent) (i32.const 1))) (i32.const ${16 * FILE_MIB}))))))`);
  await drvm.upload('/bin/reader', reader);
  const readMiB = () => drvm.containers[1]!.status().disk.readBytes / MIB;
  const [before, began] = [readMiB(), performance.now()];
  await setRate(1);
  expect(await drvm.runScript('reader < /large; echo $?')).toBe('0');
  expect(readMiB() - before).toBeLessThan((performance.now() - began) / 1_000 + BURST_MIB);
}, 120_000);
