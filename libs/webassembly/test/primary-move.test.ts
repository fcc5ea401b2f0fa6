import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble, expectScribed, scribe } from './programs.js';

/** Waits at a barrier that never opens, until its next alarm, again and again until DS has the name `enough`. */
const IMPATIENT = `(module
  (import "dvos" "sigaction" (func $sigaction (param i32 i32) (result i32)))
  (import "dvos" "alarm" (func $alarm (param i32) (result i32)))
  (import "dvos" "barrier" (func $barrier (param i32 i32 i32) (result i32)))
  (import "dvos" "ds_retrieve" (func $retrieve (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 0) "enough")
  (table 3 funcref) (elem (i32.const 2) $wind)
  (func $wind (param i32) (drop (call $alarm (i32.const 5))))
  (func (export "_start")
    (drop (call $sigaction (i32.const 14) (i32.const 2)))
    (call $wind (i32.const 0))
    (loop $again
      (if (i32.ne (call $barrier (i32.const 0) (i32.const 6) (i32.const 9)) (i32.const -4)) (then unreachable))
      (br_if $again (i32.lt_s (call $retrieve (i32.const 0) (i32.const 6) (i32.const 8) (i32.const 8)) (i32.const 0))))))`;

describe('the home of a DRVM moves', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 3 });
  }, 60_000);

  afterAll(async () => drvm?.stop());

  const startScribe = async (name: string, node: string): Promise<number> => {
    const program = scribe({ path: `out/${name}`, sleepMs: 10 });
    await drvm.upload(`/bin/${name}`, program);
    return (await drvm.call('process.start', { program: `/bin/${name}`, node })).pid;
  };

  const writesOn = async (pid: number): Promise<void> => {
    const printed = async () => (await drvm.call('process.output', { pid })).nextOffset;
    const before = await printed();
    await drvm.until(async () => (await printed()) > before + 20);
  };

  const contentOf = async (path: string, at: number): Promise<string> =>
    (await drvm.read(path, at)).toString();

  test('from node to node and back under programs that write and print: nothing is lost, nothing comes twice', async () => {
    await drvm.call('file.makeDirectory', { path: '/out', parents: true });
    const pids = [
      await startScribe('one', 'node1'),
      await startScribe('two', 'node2'),
      await startScribe('three', 'node3'),
    ];
    const outputs = pids.map((pid, at) => drvm.outputOf(pid, at));
    const waits = pids.map((pid, index) => drvm.call('process.wait', { pid }, { at: (index + 1) % 3 }));
    for (const [round, to] of [2, 1, 0, 2].entries()) {
      for (const pid of pids) await writesOn(pid);
      const result = await drvm.call('home.move', { to, requestKey: `move-${round}` }, { at: round % 3 });
      expect(result).toMatchObject({ home: to, homeEpoch: round + 1 });
      const again = await drvm.call('home.move', { to, requestKey: `move-${round}` });
      expect(again).toEqual(result);
      for (const container of drvm.containers) {
        await drvm.until(() => container.status().home.epoch === round + 1);
        expect(container.status().home).toEqual({ index: to, epoch: round + 1 });
      }
      const rows = await drvm.call('process.list', {}, { at: 1 });
      expect(new Set(rows.map(({ pid }) => pid))).toEqual(new Set(pids));
    }
    for (const pid of pids) await drvm.call('process.kill', { pid, signal: 'USR1' });
    for (const [index, name] of ['one', 'two', 'three'].entries()) {
      const { stdout, exit } = await outputs[index]!;
      expectScribed(stdout, await contentOf(`/out/${name}`, index));
      expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
      expect(await waits[index]).toEqual(exit);
    }
    expect(drvm.events.filter(({ kind }) => kind === 'home.moved').length).toBe(4);
  }, 120_000);

  test('a signal that comes meanwhile interrupts a wait all the same', async () => {
    await drvm.upload('/bin/impatient', assemble(IMPATIENT));
    const pids: number[] = [];
    for (const node of ['node1', 'node2', 'node3'])
      pids.push((await drvm.call('process.start', { program: '/bin/impatient', node })).pid);
    await drvm.call('home.move', { to: 1, requestKey: 'under-alarms' });
    await drvm.runScript('ds put enough yes');
    await drvm.until(async () => (await drvm.call('process.list', {})).length === 0);
    for (const pid of pids) expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  }, 120_000);
});
