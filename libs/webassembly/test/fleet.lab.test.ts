import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { assemble } from './programs.js';

const ROUNDS = 60;
/** Exit codes: what was written is not there for who wrote it, and for who heard of it. */
const OWN_IS_MISSING = 101;
const HEARD_IS_MISSING = 102;

/** Opens /data and /word as $data and $word; at 32 a vector of what is written, from 128 on, at 40 one of what is read, to 136. */
const program = (body: string) =>
  assemble(`(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $pwrite (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pread" (func $pread (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "dataword") (data (i32.const 32) "\\80\\00\\00\\00\\04\\00\\00\\00\\88\\00\\00\\00\\04\\00\\00\\00")
  (func $must (param $errno i32) (if (local.get $errno) (then (call $exit (local.get $errno)))))
  (func $file (param $name i32) (result i32)
    (call $must (call $open (i32.const 3) (i32.const 0) (local.get $name) (i32.const 4) (i32.const 0) (i64.const 0x1fffffff)
      (i64.const 0) (i32.const 0) (i32.const 64)))
    (i32.load (i32.const 64)))
  (func $put (param $fd i32) (param $value i32)
    (i32.store (i32.const 128) (local.get $value))
    (call $must (call $pwrite (local.get $fd) (i32.const 32) (i32.const 1) (i64.const 0) (i32.const 64))))
  (func $get (param $fd i32) (result i32)
    (call $must (call $pread (local.get $fd) (i32.const 40) (i32.const 1) (i64.const 0) (i32.const 64)))
    (i32.load (i32.const 136)))
  (func (export "_start") (local $data i32) (local $word i32) (local $i i32)
    (local.set $data (call $file (i32.const 0))) (local.set $word (call $file (i32.const 4)))
    (loop $on ${body}
      (br_if $on (i32.lt_u (local.get $i) (i32.const ${ROUNDS}))))))`);

/** Writes a number, reads it back, and then says in another file that it is there. */
const WRITER = program(`
  (local.set $i (i32.add (local.get $i) (i32.const 1)))
  (call $put (local.get $data) (local.get $i))
  (if (i32.ne (call $get (local.get $data)) (local.get $i)) (then (call $exit (i32.const ${OWN_IS_MISSING}))))
  (call $put (local.get $word) (local.get $i))`);
/** What it has heard of must be there. */
const READER = program(`
  (local.set $i (call $get (local.get $word)))
  (if (i32.lt_u (call $get (local.get $data)) (local.get $i)) (then (call $exit (i32.const ${HEARD_IS_MISSING}))))`);

describe('servers of a DRVM over three nodes that keeps its home twice', () => {
  let drvm: ProcessDrvm;

  beforeAll(async () => {
    drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 30_000 });
    await drvm.call('file.write', { path: '/writer', mode: 0o755 }, { body: WRITER });
    await drvm.call('file.write', { path: '/reader', mode: 0o755 }, { body: READER });
  }, 60_000);

  afterAll(async () => drvm?.stop());

  /** Runs a command on home. @returns its exit code and what it printed */
  async function run(command: string, ...args: string[]): Promise<{ exitCode: number; text: string }> {
    const { pid } = await drvm.call('process.start', { program: `/bin/${command}`, args, node: 'node1' });
    const pieces: Buffer[] = [];
    const { exit } = await drvm.call(
      'process.output',
      { pid, follow: true },
      { onChunk: (_chunk, bytes) => pieces.push(bytes) },
    );
    return { exitCode: exit!.exitCode, text: Buffer.concat(pieces).toString() };
  }

  /** The nodes where VFS has readers, and how many calls each has answered. */
  async function readers(): Promise<Map<string, number>> {
    const { text } = await run('fleet');
    const rows = text.split('\n').map((line) => line.trim().split(/\s+/));
    return new Map(
      rows
        .filter(([server, , role]) => server === 'VFS' && role === 'reader')
        .map((row) => [row[1]!, Number(row[4])]),
    );
  }

  async function untilThereAre(count: number): Promise<string[]> {
    for (;;) {
      const there = [...(await readers()).keys()];
      if (there.length === count) return there;
      await pause(50);
    }
  }

  /** Starts a writer and readers on these nodes. @returns their exit codes, when all have ended */
  async function readWhileItIsWritten(
    writer: string,
    nodes: readonly string[],
  ): Promise<() => Promise<number[]>> {
    for (const path of ['/data', '/word'])
      await drvm.call('file.write', { path }, { body: new Uint8Array(4) });
    const pids: number[] = [];
    for (const node of nodes) pids.push((await drvm.call('process.start', { program: '/reader', node })).pid);
    pids.push((await drvm.call('process.start', { program: '/writer', node: writer })).pid);
    return () => Promise.all(pids.map(async (pid) => (await drvm.call('process.wait', { pid })).exitCode));
  }

  test('a reader answers the programs of its node, with all that anybody was told is written', async () => {
    const [reader] = await untilThereAre(1);
    const before = (await readers()).get(reader!) ?? 0;
    const ended = await readWhileItIsWritten(reader!, ['node1', 'node2', 'node3']);
    expect(await ended()).toEqual([0, 0, 0, 0]);
    // The writer's own reads alone; home answers while there is no lease. A node that is slow to report shows 0.
    while (!((await readers()).get(reader!)! > before + ROUNDS / 2)) await pause(50);
  }, 60_000);

  test('there are as many readers as are asked for, and what they answer holds also among several', async () => {
    expect(await run('fleet', '1')).toMatchObject({ exitCode: 1 });
    expect(await run('fleet', '3')).toMatchObject({ exitCode: 0 });
    await untilThereAre(2);
    const ended = await readWhileItIsWritten('node3', ['node1', 'node2', 'node3']);
    expect(await ended()).toEqual([0, 0, 0, 0]);
    expect(await run('fleet', '2')).toMatchObject({ exitCode: 0 });
    await untilThereAre(1);
  }, 60_000);

  test('nobody notices that a reader is lost', async () => {
    const [lost] = await untilThereAre(1);
    const other = lost === 'node2' ? 'node3' : 'node2';
    const ended = await readWhileItIsWritten(other, ['node1', other]);
    await drvm.kill(Number(lost!.at(-1)) - 1);
    expect(await ended()).toEqual([0, 0, 0]);
    expect(await untilThereAre(1)).toEqual([other]);
  }, 60_000);
});
