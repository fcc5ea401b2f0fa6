// Processes made and waited for by a guest, per second on one vCPU, against the host's own shell, which forks as often.
import { spawnSync } from 'node:child_process';
import { Report } from '../../../test/bench/support/report.mjs';
import { startAlone } from './support/alone.mjs';
import { loopOf } from './support/wat.mjs';

const RUNS = 5;
const COUNT = 3_000;
const IMPORTS = `
  (import "dvos" "fork" (func $fork (result i32)))
  (import "dvos" "spawn" (func $spawn (param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "exec" (func $exec (param i32 i32 i32 i32 i32 i32 i32) (result i32)))
  (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))`;

/** Of 1 MiB, written to throughout. Each round must make a child and hear of its end. */
const program = (make) => `(module ${IMPORTS} (memory (export "memory") 16)
  (data (i32.const 0) "empty") (data (i32.const 16) "empty\\00")
  (func $make (result i32) ${make})
  (func $round (result i32) (local $child i32)
    (local.set $child (call $make))
    (if (i32.le_s (local.get $child) (i32.const 0)) (then (call $exit (i32.const 1))))
    (if (i32.ne (call $wait (local.get $child) (i32.const 0) (i32.const 0)) (local.get $child))
      (then (call $exit (i32.const 2))))
    (i32.const 0))
  (func (export "_start")
    (memory.fill (i32.const 65536) (i32.const 7) (i32.const 983040))
    (call $rounds))
  (func $rounds ${loopOf(COUNT, '(call $round)')}))`;

const EMPTY =
  '(i32.const 3) (i32.const 0) (i32.const 5) (i32.const 16) (i32.const 6) (i32.const 0) (i32.const 0)';
const FORK = `(local $child i32) (local.set $child (call $fork))
  (if (i32.eqz (local.get $child)) (then`;
const cases = [
  { name: 'fork', make: `${FORK} (call $exit (i32.const 0)))) (local.get $child)`, goal: 5_000 },
  { name: 'fork.exec', make: `${FORK} (drop (call $exec ${EMPTY})))) (local.get $child)` },
  {
    name: 'spawn',
    make: `(call $spawn ${EMPTY} (i32.const 0) (i32.const -1) (i32.const 0))`,
    goal: 2_000,
  },
];

/** The host's: a shell that forks a subshell and waits for it. */
function shellPerSecond() {
  const script = `i=0; while [ $i -lt ${COUNT} ]; do (exit 0); i=$((i+1)); done`;
  const began = performance.now();
  const { status } = spawnSync('/bin/sh', ['-c', script]);
  if (status !== 0) throw new Error(`/bin/sh ended with ${status}`);
  return COUNT / ((performance.now() - began) / 1000);
}

const drvm = await startAlone();
const report = new Report();
try {
  await drvm.write('/empty', '(module (memory (export "memory") 1) (func (export "_start")))');
  for (const { name, make, goal } of cases) {
    await drvm.write(`/${name}`, program(make));
    await drvm.run(`/${name}`);
    const ours = [];
    const peers = [];
    for (let run = 0; run < RUNS; run++) {
      ours.push(COUNT / (await drvm.run(`/${name}`)));
      peers.push(shellPerSecond());
    }
    const row = { name: `${name.replace('.', ', ')} and wait, on the primary`, unit: 'processes/s', ours };
    report.add({ ...row, peer: 'the host’s sh', peers });
    if (goal !== undefined) report.add({ ...row, wanted: { least: goal } });
  }
} finally {
  await drvm.close();
}
report.end();
