// Suspending and resuming a DRVM of three nodes, against writing as many bytes to the same disk durably and reading them back.
import { randomBytes } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const ROUNDS = 5;
const NODES = 3;
const PROCESS_MIB = 256;
const MIB = 1_048_576;

/** Fills its memory, says so, and waits for a signal. */
const FILLER = `(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "dvos" "pause" (func $pause (result i32)))
  (memory (export "memory") ${PROCESS_MIB * 16})
  (data (i32.const 0) "\\00\\00\\00\\00\\01\\00\\00\\00")
  (func (export "_start") (local $at i32)
    (local.set $at (i32.const 16))
    (loop $fill
      (i32.store (local.get $at) (i32.mul (local.get $at) (i32.const 1664525)))
      (local.set $at (i32.add (local.get $at) (i32.const 4)))
      (br_if $fill (i32.lt_u (local.get $at) (i32.const ${PROCESS_MIB * MIB}))))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
    (drop (call $pause))))`;

async function writeAndReadMs(path, bytes) {
  const block = randomBytes(MIB);
  const began = performance.now();
  const file = await open(path, 'w+');
  for (let at = 0; at < bytes; at += MIB) await file.write(block);
  await file.sync();
  for (let at = 0; at < bytes; at += MIB) await file.read(block, 0, MIB, at);
  await file.close();
  const ms = performance.now() - began;
  await rm(path);
  return ms;
}

const drvm = await startDrvm({ nodes: NODES, lostAfterMs: 30_000 });
const indexes = Array.from({ length: NODES }, (_, index) => index);
const report = new Report();
try {
  await drvm.call('file.write', { path: '/bin/filler', mode: 0o755 }, { body: wat(FILLER) });
  for (const index of indexes) {
    const { pid } = await drvm.call('process.start', { program: '/bin/filler', node: `node${index + 1}` });
    while ((await drvm.call('process.output', { pid })).nextOffset === 0) await sleep(20);
  }
  const [suspends, resumes, peers] = [[], [], []];
  for (let round = 0; round < ROUNDS; round++) {
    const { bytes, totalMs } = await drvm.call('system.suspend', { timeoutMs: 600_000 });
    await Promise.all(indexes.map((index) => drvm.kill(index)));
    peers.push(await writeAndReadMs(join(drvm.folderOf(0), 'peer'), bytes));
    await Promise.all(indexes.map((index) => drvm.startContainer(index)));
    const resumed = () => drvm.events.filter(({ kind }) => kind === 'system.resumed')[round];
    while (resumed() === undefined) await sleep(20);
    if (resumed().data.processes !== NODES) throw new Error(resumed().text);
    suspends.push(totalMs);
    resumes.push(resumed().data.totalMs);
  }
  report.add({ name: 'suspension of 768 MiB', unit: 'ms', ours: suspends });
  report.add({ name: 'resumption of 768 MiB', unit: 'ms', ours: resumes });
  const ours = suspends.map((ms, round) => ms + resumes[round]);
  report.add({
    name: 'suspension and resumption of 768 MiB',
    unit: 'ms',
    ours,
    peer: 'write, fsync, read',
    peers,
    wanted: { most: 3 },
  });
} finally {
  await drvm.stop();
}
report.end();
