// A pipe between two processes of a node: 64 KiB at a time against the host's own pipes, and one byte to and fro.
import { spawnSync } from 'node:child_process';
import { Report } from '../../../test/bench/support/report.mjs';
import { startAlone } from './support/alone.mjs';
import { loopOf } from './support/wat.mjs';

const ROUNDS = 5;
const BLOCKS = 32_768;
const GIB_OF_BLOCKS = BLOCKS / 16_384;
const TURNS = 300_000;

/** The pipes at 0 and 8; at 16 a vector of 64 KiB, at 24 one of a byte, at 32 how much was read or written. */
const program = (child, parent) => `(module
  (import "dvos" "pipe" (func $pipe (param i32 i32) (result i32)))
  (import "dvos" "fork" (func $fork (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (memory (export "memory") 3)
  (data (i32.const 16) "\\00\\00\\01\\00\\00\\00\\01\\00") (data (i32.const 24) "\\00\\00\\01\\00\\01\\00\\00\\00")
  (func $check (param i32) (if (local.get 0) (then unreachable)))
  (func $get (param $fd i32) (param $vector i32) (result i32)
    (call $check (call $read (i32.load (local.get $fd)) (local.get $vector) (i32.const 1) (i32.const 32)))
    (i32.load (i32.const 32)))
  (func $put (param $fd i32) (param $vector i32) (result i32)
    (call $check (call $write (i32.load (local.get $fd)) (local.get $vector) (i32.const 1) (i32.const 32)))
    (i32.load (i32.const 32)))
  (func $child ${child})
  (func $parent ${parent})
  (func (export "_start")
    (call $check (call $pipe (i32.const 0) (i32.const 0)))
    (call $check (call $pipe (i32.const 8) (i32.const 0)))
    (if (call $fork) (then (call $parent)) (else (call $child)))))`;

const stream = program(
  loopOf(BLOCKS, '(call $put (i32.const 4) (i32.const 16))'),
  `(drop (call $close (i32.load (i32.const 4))))
  (loop $next (br_if $next (call $get (i32.const 0) (i32.const 16))))`,
);
const answer = '(i32.add (call $get (i32.const 0) (i32.const 24)) (call $put (i32.const 12) (i32.const 24)))';
const turn = '(i32.add (call $put (i32.const 4) (i32.const 24)) (call $get (i32.const 8) (i32.const 24)))';
const turns = program(loopOf(TURNS, answer), loopOf(TURNS, turn));

function hostSeconds() {
  const began = performance.now();
  const { status } = spawnSync('/bin/sh', [
    '-c',
    `dd if=/dev/zero bs=65536 count=${BLOCKS} 2>/dev/null | dd of=/dev/null bs=65536 2>/dev/null`,
  ]);
  if (status !== 0) throw new Error(`dd ended with ${status}`);
  return (performance.now() - began) / 1000;
}

const drvm = await startAlone();
const report = new Report();
try {
  await drvm.write('/stream', stream);
  await drvm.write('/turns', turns);
  const streams = { ours: [], peers: [] };
  const rates = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const [own, host, rate] = [await drvm.run('/stream'), hostSeconds(), TURNS / (await drvm.run('/turns'))];
    // In the first one programs are prepared.
    if (round === 0) continue;
    streams.ours.push(GIB_OF_BLOCKS / own);
    streams.peers.push(GIB_OF_BLOCKS / host);
    rates.push(rate);
  }
  report.add({ name: 'pipe on one node', unit: 'GiB/s', peer: 'the host', ...streams });
  report.add({
    name: 'round trip of a byte through two pipes',
    unit: 'per s',
    ours: rates,
    wanted: { least: 300_000 },
  });
} finally {
  await drvm.close();
}
report.end();
