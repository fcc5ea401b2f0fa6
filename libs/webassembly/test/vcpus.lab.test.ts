import { MigrationMode } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

const WORDS = 1 << 20;
/**
 * Counts up every word of 4 MiB, again and again, and traps at one that is not as it has left it; now and then it prints.
 * Any write that a migration loses shows.
 */
const COUNTER = assemble(`(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 300) (data (i32.const 0) "\\10\\00\\00\\00\\01") (data (i32.const 16) "\\n")
  (func (export "_start") (local $at i32) (local $round i32)
    (loop $rounds
      (loop $words
        (if (i32.ne (i32.load offset=65536 (local.get $at)) (local.get $round)) (then unreachable))
        (i32.store offset=65536 (local.get $at) (i32.add (local.get $round) (i32.const 1)))
        (br_if $words (local.tee $at (i32.and (i32.add (local.get $at) (i32.const 68)) (i32.const ${4 * WORDS - 1})))))
      (if (i32.eqz (i32.and (local.tee $round (i32.add (local.get $round) (i32.const 1))) (i32.const 7)))
        (then (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))
      (br $rounds))))`);

describe('a DRVM with two vCPUs on each node', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 2, lostAfterMs: 30_000 });
    for (const index of [0, 1]) await drvm.limit(index, { cpuMilli: 2000 });
    await drvm.upload('/bin/counter', COUNTER);
  });

  afterAll(() => drvm?.stop());

  async function goesOn(pid: number): Promise<void> {
    const cpuMs = async () => (await drvm.call('process.list', {})).find((row) => row.pid === pid)?.cpuMs;
    for (const before = await cpuMs(); (await cpuMs())! < before! + 60;)
      await new Promise((resolve) => setTimeout(resolve, 20));
  }

  test('moves processes that write to their memory meanwhile, in each mode, and loses no write', async () => {
    const pids: number[] = [];
    for (const node of ['node1', 'node1', 'node2'])
      pids.push((await drvm.call('process.start', { program: '/bin/counter', node })).pid);
    const pid = pids[0]!;
    for (const mode of MigrationMode.options) {
      for (const to of ['node2', 'node1']) {
        await goesOn(pid);
        const { rounds } = await drvm.call('process.migrate', { pid, to, mode, requestKey: mode + to });
        expect(rounds > 1).toBe(mode === 'pre-copy');
      }
    }
    await goesOn(pid);
    for (const each of pids) {
      await drvm.call('process.kill', { pid: each, signal: 'TERM' });
      expect(await drvm.call('process.wait', { pid: each })).toMatchObject({ signal: 'SIGTERM' });
    }
  });

  test('lets a shell that has computed on a vCPU fork, exec, and read from pipes', async () => {
    const count =
      'i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done; n=$(seq $i | sort -r | wc -l); exec echo $n';
    const { pid } = await drvm.call('process.start', {
      program: '/bin/sh',
      args: ['-c', `(${count}) & (${count}) & wait`],
    });
    expect(await drvm.outputOf(pid)).toMatchObject({ stdout: '20000\n20000\n', stderr: '' });
  });
});
