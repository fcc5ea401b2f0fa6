// A connection and a pipe between programs on two nodes, written to in blocks of 64 KiB, and one byte to and fro through two pipes:
// all against a bare TLS socket between two Node processes.

import { Report } from '../../../test/bench/support/report.mjs';
import { startBareCopy, startBareTls } from './support/bare-tls.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const RUNS = 5;
const BLOCKS = 4_096;
const TURNS = 10_000;
const GOAL = 0.6;
const PORT = 7000;
const LOOPBACK = 0x7f000001;

const IMPORTS = `
  (import "dvos" "pipe" (func $pipe (param i32 i32) (result i32)))
  (import "dvos" "fork_on" (func $forkOn (param i32) (result i32)))
  (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (import "dvos" "socket" (func $socket (param i32 i32) (result i32)))
  (import "dvos" "bind" (func $bind (param i32 i32 i32) (result i32)))
  (import "dvos" "listen" (func $listen (param i32 i32) (result i32)))
  (import "dvos" "accept" (func $accept (param i32 i32 i32) (result i32)))
  (import "dvos" "connect" (func $connect (param i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "sock_shutdown" (func $shutdown (param i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))`;

/** At 0 a vector of 64 KiB at 65536, at 8 what was read or written, at 16 and 24 the time. */
const program = (body) =>
  wat(`(module ${IMPORTS} (memory (export "memory") 3)
    (data (i32.const 0) "\\00\\00\\01\\00\\00\\00\\01\\00") (data (i32.const 32) "\\10\\00\\00\\00\\10\\00\\00\\00")
    (func $drain (param $fd i32)
      (loop $more
        (if (call $read (local.get $fd) (i32.const 0) (i32.const 1) (i32.const 8)) (then (call $exit (i32.const 3))))
        (br_if $more (i32.load (i32.const 8)))))
    (func (export "_start") (local $fd i32) (local $left i32)
      (local.set $fd (call $socket (i32.const 6) (i32.const 0)))
      ${body}))`);

const reader = program(`
  (drop (call $bind (local.get $fd) (i32.const 0) (i32.const ${PORT})))
  (drop (call $listen (local.get $fd) (i32.const 1)))
  (call $drain (call $accept (local.get $fd) (i32.const 0) (i32.const 0)))`);
/** Writes `count` times to $fd, each followed by `then`, waits by `finish` until the other side has read them, and prints when it began and ended. */
const timedWrites = (finish, count = BLOCKS, then = '') => `
  (drop (call $clock (i32.const 1) (i64.const 0) (i32.const 16)))
  (local.set $left (i32.const ${count}))
  (loop $next
    (if (call $write (local.get $fd) (i32.const 0) (i32.const 1) (i32.const 8)) (then (call $exit (i32.const 4))))
    ${then}
    (br_if $next (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
  ${finish}
  (drop (call $clock (i32.const 1) (i64.const 0) (i32.const 24)))
  (drop (call $write (i32.const 1) (i32.const 32) (i32.const 1) (i32.const 8)))`;
const writer = program(`
  (loop $again (br_if $again (call $connect (local.get $fd) (i32.const ${LOOPBACK}) (i32.const ${PORT}))))
  ${timedWrites('(drop (call $shutdown (local.get $fd) (i32.const 2))) (call $drain (local.get $fd))')}`);
/** The pipe is at 40; its reader is a child on node3. */
const piper = program(`
  (drop (call $pipe (i32.const 40) (i32.const 0)))
  (local.set $fd (i32.load (i32.const 44)))
  (if (i32.eqz (call $forkOn (i32.const 2)))
    (then (drop (call $close (local.get $fd))) (call $drain (i32.load (i32.const 40))) (return)))
  (drop (call $close (i32.load (i32.const 40))))
  ${timedWrites('(drop (call $close (local.get $fd))) (drop (call $wait (i32.const -1) (i32.const 0) (i32.const 0)))')}`);
/** The vector is of one byte; the pipe to the child on node3 is at 40, that from it at 48. */
const transfer = (call, at) =>
  `(if (call $${call} (i32.load (i32.const ${at})) (i32.const 0) (i32.const 1) (i32.const 8)) (then (call $exit (i32.const 5))))`;
const close = (...places) => places.map((at) => `(drop (call $close (i32.load (i32.const ${at}))))`).join('');
const talker = program(`
  (i32.store (i32.const 4) (i32.const 1))
  (drop (call $pipe (i32.const 40) (i32.const 0)))
  (drop (call $pipe (i32.const 48) (i32.const 0)))
  (if (i32.eqz (call $forkOn (i32.const 2))) (then ${close(44, 48)}
    (loop $echo ${transfer('read', 40)} (if (i32.eqz (i32.load (i32.const 8))) (then (return))) ${transfer('write', 52)} (br $echo))))
  ${close(40, 52)}
  (local.set $fd (i32.load (i32.const 44)))
  ${timedWrites('', TURNS, transfer('read', 48))}`);

const drvm = await startDrvm({ nodes: 3 });
for (const [name, body] of Object.entries({ reader, writer, piper, talker }))
  await drvm.call('file.write', { path: `/${name}`, mode: 0o755 }, { body });

async function streamMs() {
  const { pid } = await drvm.call('process.start', { program: '/reader', node: 'node3' });
  const ms = await writerMs('/writer');
  await drvm.call('process.wait', { pid });
  return ms;
}

/** From node2 to node3: neither of them is home. */
async function writerMs(program) {
  const { pid } = await drvm.call('process.start', { program, node: 'node2' });
  const chunks = [];
  const { exit } = await drvm.call(
    'process.output',
    { pid, follow: true },
    { onChunk: (_chunk, bytes) => chunks.push(bytes) },
  );
  if (exit.exitCode !== 0) throw new Error(`the writer ended with ${exit.exitCode}`);
  const times = Buffer.concat(chunks);
  return Number(times.readBigUInt64LE(8) - times.readBigUInt64LE(0)) / 1e6;
}

const bare = await startBareTls(drvm.identities[0]);
const echo = await startBareCopy(drvm.identities[0]);

async function echoMs() {
  const byte = Buffer.alloc(1);
  const began = performance.now();
  for (let turn = 0; turn < TURNS; turn++) await echo.send(byte);
  return performance.now() - began;
}

const bulk = { unit: 'MiB/s', amount: BLOCKS / 16, peerMs: () => bare.send(BLOCKS) };
const ROWS = {
  'connection between nodes': { ...bulk, oursMs: streamMs },
  'pipe between nodes': { ...bulk, oursMs: () => writerMs('/piper') },
  'round trip of a byte between nodes': {
    unit: 'per s',
    amount: TURNS,
    peerMs: echoMs,
    oursMs: () => writerMs('/talker'),
  },
};
const report = new Report();
try {
  for (const [name, { unit, amount, oursMs, peerMs }] of Object.entries(ROWS)) {
    await oursMs();
    await peerMs();
    const ours = [];
    const peers = [];
    for (let run = 0; run < RUNS; run++) {
      ours.push((amount / (await oursMs())) * 1000);
      peers.push((amount / (await peerMs())) * 1000);
    }
    report.add({
      name,
      unit,
      ours,
      peer: 'bare TLS',
      peers,
      wanted: { least: GOAL },
    });
  }
} finally {
  bare.stop();
  echo.stop();
  await drvm.stop();
}
report.end();
