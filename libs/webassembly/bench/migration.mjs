// Migration of a computing process between two containers, each an OS process, over TLS: for how long it stands still, in each
// of the modes. The peer: an image of that size sent and acknowledged over a bare TLS socket, in turn with each move.
// `migration/large` moves only the large, mostly idle process.
import { setTimeout as pause } from 'node:timers/promises';
import { median, Report } from '../../../test/bench/support/report.mjs';
import { startBareTls } from './support/bare-tls.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const MIB = 1_048_576;
const FIVE_PERCENT = Math.ceil(0.05 * 64 * MIB);
const ROUNDS = 14;
const LARGE_MIB = 1536;
const LARGE_ROUNDS = 3;
/** Without pre-copy: 5 ms, and the image at 0.3 of the bare socket's rate. */
const atStandstill = (bareMs) => Math.round(5 + bareMs / 0.3);

/** `written`: the bytes of the image that the process keeps writing to. */
const CASES = [
  { mib: 1, written: 65_536, mode: 'pre-copy', most: () => 10 },
  { mib: 16, written: 65_536, mode: 'pre-copy' },
  { mib: 64, written: FIVE_PERCENT, mode: 'pre-copy', most: () => 25 },
  { mib: 64, written: FIVE_PERCENT, mode: 'post-copy' },
  { mib: 64, written: FIVE_PERCENT, mode: 'stop-and-copy', most: atStandstill },
];

/** Fills `mib` MiB with what cannot be left out, then computes without end. */
const program = (mib, written) =>
  wat(`(module (memory (export "memory") ${mib * 16})
    (func (export "_start") (local $at i32) (local $x i32)
      (local.set $x (i32.const 1))
      (loop $fill
        (local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
        (i32.store (local.get $at) (local.get $x))
        (local.set $at (i32.add (local.get $at) (i32.const 4)))
        (br_if $fill (i32.lt_u (local.get $at) (i32.const ${mib * MIB}))))
      (loop $for_ever
        (local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
        (i32.store (i32.rem_u (local.get $x) (i32.const ${written})) (local.get $x))
        (br $for_ever))))`);

/** Fills its memory, says so, and then writes to another page ten times a second. */
const idler = (mib) =>
  wat(`(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "poll_oneoff" (func $poll (param i32 i32 i32 i32) (result i32)))
    (memory (export "memory") ${mib * 16 + 1}) (data (i32.const 0) "\\10\\00\\00\\00\\01")
    (func (export "_start") (local $at i32) (local $x i32)
      (loop $fill
        (local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
        (i32.store offset=65536 (local.get $at) (local.get $x))
        (br_if $fill (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 4))) (i32.const ${mib * MIB}))))
      (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
      (i32.store (i32.const 1016) (i32.const 1))
      (i64.store (i32.const 1024) (i64.const 100000000))
      (loop $for_ever
        (drop (call $poll (i32.const 1000) (i32.const 1100) (i32.const 1) (i32.const 1200)))
        (local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
        (i32.store offset=65536 (i32.rem_u (local.get $x) (i32.const ${mib * MIB - 4})) (local.get $x))
        (br $for_ever))))`);

async function moveLargeProcess() {
  const path = '/bin/idler.wasm';
  await drvm.call('file.write', { path, parents: true, mode: 0o755 }, { body: idler(LARGE_MIB) });
  const { pid } = await drvm.call('process.start', { program: path, node: 'node1' });
  while ((await drvm.call('process.output', { pid })).nextOffset === 0) await pause(200);
  let to = 'node1';
  for (const mode of ['pre-copy', 'post-copy']) {
    const [ours, peers] = [[], []];
    for (let round = 0; round < LARGE_ROUNDS; round++) {
      to = to === 'node1' ? 'node2' : 'node1';
      ours.push((await drvm.call('process.migrate', { pid, to, mode, requestKey: mode + round })).pauseMs);
      peers.push(await bare.send(16 * LARGE_MIB));
    }
    const name = `pause of ${LARGE_MIB} MiB, mostly idle, ${mode}`;
    report.add({ name, unit: 'ms', ours, peer: 'the image over bare TLS', peers });
    report.add({ name, unit: 'ms', ours, wanted: { most: Math.round(0.1 * median(peers)) } });
  }
  await drvm.call('process.kill', { pid, signal: 'KILL' });
}

const report = new Report();
const drvm = await startDrvm({ nodes: 2, memoryMiB: 2048, lostAfterMs: 10_000 });
const bare = await startBareTls(drvm.identities[0]);
try {
  for (const { mib, written, mode, most } of process.argv.includes('large') ? [] : CASES) {
    const path = `/bin/fill${mib}.wasm`;
    await drvm.call('file.write', { path, parents: true, mode: 0o755 }, { body: program(mib, written) });
    const { pid } = await drvm.call('process.start', { program: path, node: 'node1' });
    await pause(500);
    const [ours, peers] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      const to = round % 2 === 0 ? 'node2' : 'node1';
      ours.push(
        (await drvm.call('process.migrate', { pid, to, mode, requestKey: `${pid}-${round}` })).pauseMs,
      );
      // The peer has the cores to itself.
      await drvm.call('process.kill', { pid, signal: 'STOP' });
      peers.push(await bare.send(16 * mib));
      await drvm.call('process.kill', { pid, signal: 'CONT' });
      await pause(100);
    }
    await drvm.call('process.kill', { pid, signal: 'KILL' });
    const name = `pause of ${mib} MiB, ${mode}`;
    report.add({ name, unit: 'ms', ours, peer: 'the image over bare TLS', peers });
    if (most) report.add({ name, unit: 'ms', ours, wanted: { most: most(median(peers)) } });
  }
  await moveLargeProcess();
} finally {
  bare.stop();
  await drvm.stop();
}
report.end();
