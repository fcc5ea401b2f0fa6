import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Drvm } from './drvm.js';
import { assemble, scribe, scribed } from './programs.js';

const LINES = 300;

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

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe('the home of a DRVM moves', () => {
  let drvm: Drvm;

  beforeAll(async () => {
    drvm = await Drvm.start({ nodes: 3 });
  }, 60_000);

  afterAll(async () => drvm?.stop());

  const startScribe = async (name: string, node: string): Promise<number> => {
    const program = scribe({ path: `out/${name}`, lines: LINES, sleepMs: 10 });
    await drvm.upload(`/bin/${name}`, program);
    return (await drvm.call('process.start', { program: `/bin/${name}`, node })).pid;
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
      await pause(200);
      const result = await drvm.call('home.move', { to, requestKey: `move-${round}` }, { at: round % 3 });
      expect(result).toMatchObject({ home: to, homeEpoch: round + 1 });
      const again = await drvm.call('home.move', { to, requestKey: `move-${round}` });
      expect(again).toEqual(result);
      for (const container of drvm.containers) {
        await drvm.until(() => container.status().home.epoch === round + 1);
        expect(container.status().home).toEqual({ index: to, epoch: round + 1 });
      }
      const rows = await drvm.call('process.list', {}, { at: 1 });
      // On a busy machine one may have written all its lines by now.
      const ended = drvm.events.filter(({ kind }) => kind === 'process.exited');
      expect(new Set([...rows, ...ended].map(({ pid }) => pid))).toEqual(new Set(pids));
    }
    for (const [index, output] of outputs.entries()) {
      const { stdout, exit } = await output;
      expect(stdout).toBe(scribed(LINES).repeat(2));
      expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
      expect(await waits[index]).toEqual(exit);
    }
    for (const [at, name] of ['one', 'two', 'three'].entries())
      expect(await contentOf(`/out/${name}`, at)).toBe(scribed(LINES));
    expect(drvm.events.filter(({ kind }) => kind === 'home.moved').length).toBe(4);
  }, 120_000);

  test('a signal that comes meanwhile interrupts a wait all the same', async () => {
    await drvm.upload('/bin/impatient', assemble(IMPATIENT));
    const pids: number[] = [];
    for (const node of ['node1', 'node2', 'node3'])
      pids.push((await drvm.call('process.start', { program: '/bin/impatient', node })).pid);
    await drvm.call('home.move', { to: 1, requestKey: 'under-alarms' });
    await drvm.runScript('ds put enough yes');
    await drvm.until(async () => (await drvm.call('process.list', {})).length === 0, 20_000);
    for (const pid of pids) expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  }, 120_000);
});
