// fork on a node that is not home, in the node's own slots, against the same by PM, which a limit on processes makes it ask.

import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';
import { loopOf, wat } from './support/wat.mjs';

const ROUNDS = 5;
const COUNT = 1_000;

/** Of 1 MiB, written to throughout. Prints a u64: the nanoseconds that it has spent in fork. */
const program = (isLimited) => `(module
  (import "dvos" "fork" (func $fork (result i32)))
  (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
  (import "dvos" "setrlimit" (func $setrlimit (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 16)
  (data (i32.const 20) "\\08") (data (i32.const 32) "\\ff") (data (i32.const 40) "\\ff")
  (func $now (result i64) (drop (call $clock (i32.const 1) (i64.const 0) (i32.const 8))) (i64.load (i32.const 8)))
  (func $round (result i32) (local $began i64) (local $child i32)
    (local.set $began (call $now))
    (if (i32.eqz (local.tee $child (call $fork))) (then (call $exit (i32.const 0))))
    (i64.store (i32.const 0) (i64.add (i64.load (i32.const 0)) (i64.sub (call $now) (local.get $began))))
    (if (i32.ne (call $wait (i32.const -1) (i32.const 0) (i32.const 0)) (local.get $child)) (then unreachable))
    (i32.const 0))
  (func $rounds ${loopOf(COUNT, '(call $round)')})
  (func (export "_start")
    (memory.fill (i32.const 65536) (i32.const 7) (i32.const 983040))
    ${isLimited ? '(drop (call $setrlimit (i32.const 6) (i32.const 32)))' : ''}
    (call $rounds)
    (drop (call $write (i32.const 1) (i32.const 16) (i32.const 1) (i32.const 8)))))`;

const drvm = await startDrvm({ nodes: 2 });

async function run(path) {
  const began = performance.now();
  const { pid } = await drvm.call('process.start', { program: path, node: 'node2' });
  const chunks = [];
  const { exit } = await drvm.call(
    'process.output',
    { pid, follow: true },
    { onChunk: (_params, body) => chunks.push(body) },
  );
  if (exit.exitCode !== 0) throw new Error(`${path} ended with ${exit.exitCode}`);
  return {
    fork: Number(Buffer.concat(chunks).readBigUInt64LE()) / 1000 / COUNT,
    cycle: COUNT / ((performance.now() - began) / 1000),
  };
}

const report = new Report();
try {
  for (const path of ['/slots', '/pm']) {
    await drvm.call('file.write', { path, mode: 0o755 }, { body: wat(program(path === '/pm')) });
    await run(path);
  }
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) rounds.push([await run('/slots'), await run('/pm')]);
  for (const [key, name, unit] of [
    ['fork', '`fork` of 1 MiB, on another node', 'µs'],
    ['cycle', '`fork`, exit and `wait` of 1 MiB, on another node', 'per s'],
  ]) {
    const [ours, peers] = [0, 1].map((side) => rounds.map((round) => round[side][key]));
    report.add({ name, unit, ours, peer: 'through the primary', peers });
  }
} finally {
  await drvm.stop();
}
report.end();
