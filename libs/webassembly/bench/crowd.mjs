// Many processes at a time: what 10,000 that sleep need, how evenly 1,000 that compute share a vCPU, and how long `ps` and a
// shell take with 1,000 processes on three nodes.

import { Report } from '../../../test/bench/support/report.mjs';
import { startAlone } from './support/alone.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const SLEEPERS = 10_000;
const BUSY = 1_000;
const SHARE_MS = 10_000;
const ROUNDS = 5;
const MIB = 2 ** 20;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Makes `count` children, which do `work` once there are all of them: until then, each reads from a pipe that others may write to. */
const crowd = (count, work) => `(module
  (import "dvos" "fork" (func $fork (result i32)))
  (import "dvos" "pause" (func $pause (result i32)))
  (import "dvos" "pipe" (func $pipe (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $pwrite (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 8) "\\20\\00\\00\\00\\01\\00\\00\\00")
  (data (i32.const 64) "counts") (data (i32.const 80) "\\60\\00\\00\\00\\04\\00\\00\\00")
  (func (export "_start") (local $left i32) (local $i i32)
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 64) (i32.const 6) (i32.const 1)
      (i64.const 0x1fffffff) (i64.const 0) (i32.const 0) (i32.const 72)))
    (drop (call $pipe (i32.const 0) (i32.const 0)))
    (local.set $left (i32.const ${count}))
    (loop $next
      (if (i32.eqz (call $fork)) (then
        (drop (call $close (i32.load (i32.const 4))))
        (drop (call $read (i32.load (i32.const 0)) (i32.const 8) (i32.const 1) (i32.const 16)))
        ${work}))
      (br_if $next (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
    (drop (call $close (i32.load (i32.const 4))))
    (drop (call $pause))))`;
const SLEEP = '(drop (call $pause))';
/** Counts what it has done, and writes that to its place in /counts. */
const COMPUTE = `(loop $on
  (local.set $i (i32.const 20000))
  (loop $work (br_if $work (local.tee $i (i32.sub (local.get $i) (i32.const 1)))))
  (i32.store (i32.const 96) (i32.add (i32.load (i32.const 96)) (i32.const 1)))
  (drop (call $pwrite (i32.load (i32.const 72)) (i32.const 80) (i32.const 1)
    (i64.extend_i32_u (i32.mul (i32.sub (local.get $left) (i32.const 1)) (i32.const 4))) (i32.const 16)))
  (br $on))`;

/** Resident memory that the processes have added, in MiB. */
async function memoryOfSleepers() {
  const drvm = await startAlone({ memoryMiB: 2048 });
  try {
    await drvm.write('/crowd', crowd(SLEEPERS, SLEEP));
    await drvm.call('process.start', { program: '/crowd' });
    while ((await drvm.call('process.list', {})).length <= SLEEPERS) await pause(100);
    return process.memoryUsage.rss() / MIB;
  } finally {
    await drvm.close();
  }
}

/** What one has done at most, as a multiple of what another has at least. */
async function unevenness() {
  const drvm = await startAlone();
  try {
    await drvm.write('/crowd', crowd(BUSY, COMPUTE));
    await drvm.call('process.start', { program: '/crowd' });
    while ((await drvm.call('process.list', {})).length <= BUSY) await pause(100);
    await pause(SHARE_MS);
    const { body } = await drvm.call('file.read', { path: '/counts' });
    const counts = new Uint32Array(Uint8Array.from(body).buffer);
    return Math.max(...counts) / Math.min(...counts);
  } finally {
    await drvm.close();
  }
}

const report = new Report();
report.add({
  name: 'memory of 10,000 sleeping processes',
  unit: 'MiB',
  ours: [await memoryOfSleepers()],
  wanted: { most: 1024 },
});
report.add({
  name: 'most to least work of 1,000 busy processes on a vCPU',
  unit: 'times',
  ours: [await unevenness()],
  wanted: { most: 1.2 },
});

const drvm = await startDrvm({ nodes: 3 });
try {
  await drvm.call(
    'file.write',
    { path: '/crowd', mode: 0o755 },
    { body: wat(crowd(Math.floor(BUSY / 3), SLEEP)) },
  );
  for (const node of ['node1', 'node2', 'node3'])
    await drvm.call('process.start', { program: '/crowd', node });
  while ((await drvm.call('process.list', {})).length < BUSY) await pause(100);
  const listing = [];
  const shell = [];
  for (let round = 0; round <= ROUNDS; round++) {
    let began = performance.now();
    const { pid } = await drvm.call('process.start', { program: '/bin/ps', node: 'node1' });
    const { exitCode } = await drvm.call('process.wait', { pid });
    if (exitCode !== 0) throw new Error(`ps ended with ${exitCode}`);
    const listed = performance.now() - began;
    began = performance.now();
    const { console: id } = await drvm.call('console.open', {});
    await new Promise((resolve, reject) => {
      const text = [];
      const onChunk = (_chunk, bytes) => {
        text.push(bytes);
        if (/[$#] /.test(Buffer.concat(text).toString())) resolve();
      };
      drvm.call('console.attach', { console: id, offset: null }, { onChunk }).catch(reject);
    });
    const prompted = performance.now() - began;
    await drvm.call('console.close', { console: id });
    // In the first one programs are prepared.
    if (round === 0) continue;
    listing.push(listed);
    shell.push(prompted);
  }
  report.add({
    name: '`ps`, with 1,000 processes on three nodes',
    unit: 'ms',
    ours: listing,
    wanted: { most: 50 },
  });
  report.add({
    name: 'a shell’s start among 1,000 processes',
    unit: 'ms',
    ours: shell,
    wanted: { most: 50 },
  });
} finally {
  await drvm.stop();
}
report.end();
