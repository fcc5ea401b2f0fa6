import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { assemble } from './programs.js';

/** Doubles the number that it reads, adds 1 to the object `sum`, and exits with its number of arguments. */
const JOB = `(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "args_sizes_get" (func $sizes (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (import "dvos" "ds_publish" (func $publish (param i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "ds_retrieve" (func $retrieve (param i32 i32 i32 i32) (result i32)))
  (import "dvos" "fork" (func $fork (result i32)))
  (memory (export "memory") 1)
  ;; At 0: {64, 4} to read and write; at 16 the name of the object.
  (data (i32.const 0) "\\40\\00\\00\\00\\04\\00\\00\\00") (data (i32.const 16) "out/last")
  (func (export "_start")
    (if (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 32)) (then (call $exit (i32.const 91))))
    (i32.store (i32.const 64) (i32.mul (i32.load (i32.const 64)) (i32.const 2)))
    (if (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 32)) (then (call $exit (i32.const 92))))
    (if (i32.lt_s (call $publish (i32.const 16) (i32.const 8) (i32.const 64) (i32.const 4) (i32.const 0)) (i32.const 0))
      (then (call $exit (i32.const 93))))
    (if (i32.ne (call $retrieve (i32.const 16) (i32.const 8) (i32.const 72) (i32.const 4)) (i32.const 4))
      (then (call $exit (i32.const 94))))
    ;; There are no files and no other processes.
    (if (i32.eqz (call $open (i32.const 3) (i32.const 0) (i32.const 16) (i32.const 8) (i32.const 0) (i64.const 2) (i64.const 0)
      (i32.const 0) (i32.const 80))) (then (call $exit (i32.const 95))))
    (if (i32.ge_s (call $fork) (i32.const 0)) (then (call $exit (i32.const 96))))
    (drop (call $sizes (i32.const 0) (i32.const 4)))
    (call $exit (i32.load (i32.const 0)))))`;

let drvm: Drvm;
beforeAll(async () => {
  drvm = await Drvm.start({ nodes: 2, dvos: 'batch' });
  await drvm.upload('/job', assemble(JOB));
  await drvm.upload('/input', Buffer.from([21, 0, 0, 0]));
}, 60_000);
afterAll(async () => drvm?.stop());

test('jobs run on all nodes as there is room, read, write and share objects, and are remembered', async () => {
  const args = ['a', 'b'];
  const jobs = await Promise.all(
    Array.from({ length: 200 }, () =>
      drvm.call('process.start', { program: '/job', args, stdinPath: '/input' }, { at: 1 }),
    ),
  );
  expect(new Set(jobs.map(({ pid }) => pid)).size).toBe(200);
  for (const { pid } of jobs)
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 3, reason: null });
  expect((await drvm.outputOf(jobs[7]!.pid, 1)).stdout).toBe('*\0\0\0');
  expect([...(await drvm.read('/out/last'))]).toEqual([42, 0, 0, 0]);
  expect(await drvm.call('process.list', {})).toEqual([]);
});

test('a job can be kept to a node and be killed; what is no job is refused with what would be right', async () => {
  await drvm.upload(
    '/endless',
    assemble('(module (memory (export "memory") 1) (func (export "_start") (loop $on (br $on))))'),
  );
  const { pid } = await drvm.call('process.start', { program: '/endless', node: 'node2' });
  await drvm.until(async () => (await drvm.call('process.list', {}))[0]?.state === 'running');
  expect((await drvm.call('process.list', {}))[0]).toMatchObject({ pid, node: 'node2', command: '/endless' });
  await drvm.call('process.kill', { pid, signal: 'KILL' }, { at: 1 });
  expect(await drvm.call('process.wait', { pid })).toMatchObject({ signal: 'SIGKILL' });
  await drvm.until(() => drvm.containers[1]!.status().processes === 0);
  const console = drvm.call('console.open', {
    command: [],
    user: 'ana',
    env: {},
    node: null,
    avoid: [],
    rows: 24,
    columns: 80,
    echo: true,
  });
  await expect(console).rejects.toMatchObject({
    code: 'StateConflict',
    hint: expect.stringMatching(/--dvos mol/),
  });
  await expect(drvm.call('process.start', { program: '/none' })).rejects.toMatchObject({ code: 'NotFound' });
});

test.each([0, 1])(
  'a job that is killed while its program is loaded never starts (node index %i)',
  async (index) => {
    const looping = `(module (memory (export "memory") ${2 + index}) (func (export "_start") (loop $on (br $on))))`;
    await drvm.upload('/new', assemble(looping));
    const start = () => drvm.call('process.start', { program: '/new', node: `node${index + 1}` });
    const kill = ({ pid }) => drvm.call('process.kill', { pid, signal: 'KILL' });
    const processes = () => drvm.containers[index].status().processes;
    const early = await start();
    await setImmediate();
    expect(await drvm.call('process.list', {})).toMatchObject([{ state: 'running' }]);
    await kill(early);
    // Once a second job runs, the program has arrived.
    const late = await start();
    await drvm.until(() => processes() > 0);
    await kill(late);
    await drvm.until(() => processes() === 0, 10_000);
  },
);
