// Files of a DRVM against those of the host below it, in turn: reading what is cached, making and removing files, and
// writes of 4 KiB at random places that are each synced, with the DRVM's files on two nodes. And reading on a third node,
// from its client cache.
import { closeSync, fsyncSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { Report } from '../../../test/bench/support/report.mjs';
import { startAlone } from './support/alone.mjs';
import { startBareCopy } from './support/bare-tls.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const ROUNDS = 5;
const PART_BYTES = 65_536;
const FILE_PARTS = 64;
const READS = 16_384;
const SYNCS = 4000;
const FILES = 20_000;
const PAGE_BYTES = 4096;
const GIB = 2 ** 30;

/** At 64: the descriptor; 65,536 bytes from 65,536 on are what is read or written; path "f" at 200. */
const program = (length, body) =>
  wat(`(module
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pread" (func $read (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $next (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_pwrite" (func $write (param i32 i32 i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_sync" (func $sync (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_unlink_file" (func $unlink (param i32 i32 i32) (result i32)))
  (memory (export "memory") 2) (data (i32.const 200) "f")
  (func $check (param i32) (if (local.get 0) (then unreachable)))
  (func $make (call $check (call $open (i32.const 3) (i32.const 0) (i32.const 200) (i32.const 1) (i32.const 1)
    (i64.const 0x1fffffff) (i64.const 0x1fffffff) (i32.const 0) (i32.const 64))))
  (func $look (call $check (call $open (i32.const 3) (i32.const 0) (i32.const 200) (i32.const 1) (i32.const 0)
    (i64.const 0x26) (i64.const 0) (i32.const 0) (i32.const 64))))
  (func $part (param $i i32) (result i64)
    (i64.mul (i64.extend_i32_u (local.get $i)) (i64.const ${length})))
  (func (export "_start") (local $i i32)
    (i32.store (i32.const 72) (i32.const 65536)) (i32.store (i32.const 76) (i32.const ${length}))
    ${body}))`);
const loop = (count, body) => `(local.set $i (i32.const 0)) (loop $next ${body}
  (local.set $i (i32.add (local.get $i) (i32.const 1))) (br_if $next (i32.lt_u (local.get $i) (i32.const ${count}))))`;
const transfer = (call, part) =>
  `(call $check (call $${call} (i32.load (i32.const 64)) (i32.const 72) (i32.const 1) (call $part ${part}) (i32.const 80)))`;
/** The same places in the same order for both. */
const placeOf = (i) => (i * 40_503) % (FILE_PARTS * 16);
const place = `(i32.rem_u (i32.mul (local.get $i) (i32.const 40503)) (i32.const ${FILE_PARTS * 16}))`;
const part = `(i32.rem_u (local.get $i) (i32.const ${FILE_PARTS}))`;
const fill = loop(FILE_PARTS, transfer('write', part));

const PROGRAMS = {
  fill: program(PART_BYTES, `(call $make) ${fill}`),
  read: program(PART_BYTES, `(call $make) ${loop(READS, transfer('read', part))}`),
  // As `cat` does it: opens the file for reading, reads to its end, closes it.
  scan: program(
    PART_BYTES,
    loop(
      READS / FILE_PARTS,
      `(call $look)
      (loop $more (call $check (call $next (i32.load (i32.const 64)) (i32.const 72) (i32.const 1) (i32.const 80)))
        (br_if $more (i32.load (i32.const 80))))
      (call $check (call $close (i32.load (i32.const 64))))`,
    ),
  ),
  sync: program(
    PAGE_BYTES,
    `(call $make) ${loop(SYNCS, `${transfer('write', place)} (call $check (call $sync (i32.load (i32.const 64))))`)}`,
  ),
  files: program(
    PAGE_BYTES,
    loop(
      FILES,
      `(call $make) (call $check (call $close (i32.load (i32.const 64))))
      (call $check (call $unlink (i32.const 3) (i32.const 200) (i32.const 1)))`,
    ),
  ),
};

const secondsOf = (work) => {
  const began = performance.now();
  work();
  return (performance.now() - began) / 1000;
};

const report = new Report();
const alone = await startAlone();
const bytes = Buffer.alloc(PART_BYTES);
const path = join(alone.folder, 'peer');
const file = openSync(path, 'w+');
for (let i = 0; i < FILE_PARTS; i++) writeSync(file, bytes, 0, PART_BYTES, i * PART_BYTES);
fsyncSync(file);

/** One round is not counted: programs are prepared in it. */
async function compare(name, unit, count, run, peer, wanted = null) {
  const ours = [];
  const peers = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const own = count / (await run());
    const others = count / secondsOf(peer);
    if (round === 0) continue;
    ours.push(own);
    peers.push(others);
  }
  report.add({ name, unit, ours, peer: 'the host', peers, wanted });
}

try {
  for (const [name, body] of Object.entries(PROGRAMS)) await alone.write(`/${name}`, body);
  await alone.run('/fill');
  await compare(
    'cached reads of 64 KiB on the primary',
    'GiB/s',
    (READS * PART_BYTES) / GIB,
    () => alone.run('/read'),
    () => {
      for (let i = 0; i < READS; i++) readSync(file, bytes, 0, PART_BYTES, (i % FILE_PARTS) * PART_BYTES);
    },
  );
  await compare(
    'creating and removing a file',
    'per s',
    FILES,
    () => alone.run('/files'),
    () => {
      for (let i = 0; i < FILES; i++) {
        closeSync(openSync(`${path}.new`, 'w'));
        unlinkSync(`${path}.new`);
      }
    },
  );
  const hostSync = (i) => {
    writeSync(file, bytes, 0, PAGE_BYTES, placeOf(i) * PAGE_BYTES);
    fsyncSync(file);
  };
  const hostSyncs = () => {
    for (let i = 0; i < SYNCS; i++) hostSync(i);
  };
  await compare('4 KiB write and `fsync`', 'per s', SYNCS, () => alone.run('/sync'), hostSyncs);
  const drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 10_000 });
  try {
    for (const [name, body] of Object.entries(PROGRAMS))
      await drvm.call('file.write', { path: `/${name}`, mode: 0o755 }, { body });
    const run = async (program, node = 'node1') => {
      const began = performance.now();
      const { pid } = await drvm.call('process.start', { program, node });
      const { exitCode, reason } = await drvm.call('process.wait', { pid });
      if (exitCode !== 0) throw new Error(`${program}: exit code ${exitCode} ${reason ?? ''}`);
      return (performance.now() - began) / 1000;
    };
    await run('/fill');
    while ((await drvm.call('container.status', {})).followers.indexes.length === 0)
      await new Promise((resolve) => setTimeout(resolve, 50));
    await compare('4 KiB write and `fsync`, two replicas', 'per s', SYNCS, () => run('/sync'), hostSyncs, {
      least: 0.5,
    });
    // What Node leaves of the host's rate: each page is sent to another process, which only confirms it.
    const bare = await startBareCopy(drvm.identities[0]);
    const copiedSyncs = async () => {
      const began = performance.now();
      for (let i = 0; i < SYNCS; i++) {
        const confirmed = bare.send(bytes.subarray(0, PAGE_BYTES));
        hostSync(i);
        await confirmed;
      }
      return (performance.now() - began) / 1000;
    };
    await compare(
      '4 KiB write and `fsync`, with a bare TLS copy',
      'per s',
      SYNCS,
      copiedSyncs,
      hostSyncs,
    ).finally(bare.stop);
    const scans = [];
    for (let round = 0; round <= ROUNDS; round++)
      scans.push((READS * PART_BYTES) / GIB / (await run('/scan', 'node3')));
    report.add({
      name: 'cached reads of 64 KiB on another node',
      unit: 'GiB/s',
      ours: scans.slice(1),
      wanted: { least: 1 },
    });
  } finally {
    await drvm.stop();
  }
} finally {
  closeSync(file);
  await alone.close();
}
report.end();
process.exit(0);
