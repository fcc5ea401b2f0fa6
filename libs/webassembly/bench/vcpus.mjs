// Several vCPUs in one container: how much sooner processes are done than on one, by how often they make system calls; what
// is left of their memory afterwards; and a call between two threads against one by a MessagePort.
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { Report } from '../../../test/bench/support/report.mjs';
import { Mailbox, State } from '../dist/wasm/kernel/vcpu/mailbox.js';
import { startAlone } from './support/alone.mjs';

const VCPUS = Math.max(2, availableParallelism());
const ROUNDS = 3;
/** Of about a nanosecond each. */
const STEPS = 200_000_000;
const CALLS = 5_000;
const MIB = 2 ** 20;

/** Fills its memory and computes, with a call of VFS every so many steps. */
const program = (between, mib = 1) => `(module
  (import "wasi_snapshot_preview1" "fd_fdstat_get" (func $call (param i32 i32) (result i32)))
  (memory (export "memory") ${16 * mib})
  (func (export "_start") (local $calls i32) (local $left i32) (local $x i32)
    (memory.fill (i32.const 0) (i32.const 1) (i32.const ${mib * MIB}))
    (local.set $calls (i32.const ${STEPS / between}))
    (loop $next
      (local.set $left (i32.const ${between}))
      (loop $step
        (local.set $x (i32.xor (i32.mul (local.get $x) (i32.const 1664525)) (local.get $left)))
        (br_if $step (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
      (i32.store (i32.const 64) (local.get $x))
      (drop (call $call (i32.const 1) (i32.const 0)))
      (br_if $next (local.tee $calls (i32.sub (local.get $calls) (i32.const 1)))))))`;

/** Processes a second, with one more at a time than there are vCPUs. */
async function rate(drvm, path) {
  const seconds = await Promise.all(Array.from({ length: VCPUS + 1 }, () => drvm.run(path)));
  return seconds.length / Math.max(...seconds);
}

/** The first round warms up. */
async function inTurn(own, peer) {
  const [ours, peers] = [[], []];
  for (let round = 0; round <= ROUNDS; round++) {
    ours.push(await own());
    peers.push(await peer());
  }
  return { ours: ours.slice(1), peers: peers.slice(1) };
}

const report = new Report();
const one = await startAlone();
const several = await startAlone({ cpuMilli: 1000 * VCPUS, memoryMiB: 512 + 256 * VCPUS });
try {
  for (const between of [STEPS, 1_000_000, 100_000, 10_000]) {
    const path = `/work${between}`;
    for (const drvm of [one, several]) await drvm.write(path, program(between));
    report.add({
      name: `${VCPUS} vCPUs, ${between === STEPS ? 'no calls' : `a call every ${between} steps`}`,
      unit: 'processes/s',
      peer: 'one vCPU',
      ...(await inTurn(
        () => rate(several, path),
        () => rate(one, path),
      )),
    });
  }
  await several.write('/large', program(STEPS, 100));
  const before = process.memoryUsage.rss();
  for (let round = 0; round < ROUNDS; round++) await rate(several, '/large');
  await new Promise((resolve) => setTimeout(resolve, 200));
  const left = (process.memoryUsage.rss() - before) / MIB;
  report.add({
    name: 'memory left by processes of 100 MiB',
    unit: 'MiB',
    ours: [left],
    wanted: { most: 50 },
  });
} finally {
  await Promise.all([one.close(), several.close()]);
}

const mailbox = new Mailbox();
const workerData = { buffer: mailbox.buffer, calls: CALLS };
const caller = new Worker(new URL('support/calling-thread.mjs', import.meta.url), { workerData });
const echo = new Worker(new URL('peers/message-port.mjs', import.meta.url));
const untilIdle = () =>
  mailbox.watch(() => {
    if (mailbox.state === State.calling) mailbox.release();
    return mailbox.state !== State.idle;
  });
const timed = (work) => async () => {
  const began = performance.now();
  await work();
  return (1000 * (performance.now() - began)) / CALLS;
};
await Promise.all([untilIdle(), once(echo, 'online')]);
const byMailbox = () => {
  mailbox.release();
  return untilIdle();
};
const byPort = () =>
  new Promise((resolve) => {
    let left = CALLS;
    echo
      .removeAllListeners('message')
      .on('message', (message) => (--left > 0 ? echo.postMessage(message) : resolve()));
    echo.postMessage(new Uint8Array(64));
  });
report.add({
  name: 'a call from a vCPU thread to the kernel',
  unit: 'µs',
  peer: 'MessagePort',
  ...(await inTurn(timed(byMailbox), timed(byPort))),
  wanted: { most: 1.3 },
});
await Promise.all([caller.terminate(), echo.terminate()]);
report.end();
