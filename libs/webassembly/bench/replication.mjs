// Replicated against plain processes in one DRVM of three nodes and two replicas: `npm run bench -- replication`, or some of its
// parts: `replication/computing,calls,pause,idle`.
import { setTimeout as sleep } from 'node:timers/promises';
import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const ROUNDS = Number(process.env.ROUNDS ?? 5);
const NODES = [0, 1, 2];
const IDLE_PROCESSES = 2_000;
const asked = process.argv.slice(2).filter((word) => !word.startsWith('--'));
const wants = (part) => asked.length === 0 || asked.includes(part);

/** Does `step` so many times; `$i` counts. It has 16 MiB of memory, and a vector of one byte at address 0. */
const repeating = (count, step) =>
  wat(`(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
    (import "dvos" "getuid" (func $getuid (result i32)))
    (import "dvos" "fork" (func $fork (result i32)))
    (import "dvos" "pause" (func $pause (result i32)))
    (memory (export "memory") ${step.includes('store') ? 257 : 1}) (data (i32.const 0) "\\10\\00\\00\\00\\01")
    (func (export "_start") (local $i i32) (local $x i32)
      (loop $again ${step}
        (br_if $again (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const ${count}))))))`);

const WRITE = '(drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))';
const PROGRAMS = {
  computing: repeating(
    2_000_000_000,
    `(local.set $x (i32.add (i32.mul (local.get $x) (i32.const 1664525)) (i32.const 1013904223)))
     (i32.store offset=65536 (i32.and (i32.shr_u (local.get $i) (i32.const 4)) (i32.const 0xfffffc)) (local.get $x))`,
  ),
  writes: repeating(3_000, WRITE),
  'clock-and-write': repeating(
    3_000,
    `(drop (call $clock (i32.const 1) (i64.const 0) (i32.const 32))) ${WRITE}`,
  ),
  endless: repeating(-1, WRITE),
  'pm-calls': repeating(2_000, '(drop (call $getuid))'),
  crowd: repeating(IDLE_PROCESSES, '(if (i32.eqz (call $fork)) (then (drop (call $pause)) (return)))'),
};
const TITLES = {
  computing: 'a replicated process that computes and writes to 16 MiB',
  writes: '3,000 writes of a replicated process',
  'clock-and-write': '3,000 such writes, each after reading the clock',
};
const PLACES = { primary: 'on the primary', other: 'on another node' };

const report = new Report();
const drvm = await startDrvm({ nodes: NODES.length, replicas: 2, lostAfterMs: 6_000 });

/** Who is what, once all containers hear each other and a replica is in sync. */
async function roles() {
  for (;;) {
    await sleep(500);
    const all = await Promise.all(NODES.map((at) => drvm.call('container.status', {}, { at })));
    const primary = all.find(({ followers }) => followers?.indexes.length === 1);
    if (!primary || all.some(({ state }) => state !== 'running')) continue;
    const [replica] = primary.followers.indexes;
    return { primary: primary.index, replica, other: 3 - primary.index - replica };
  }
}

const start = async (name, at, replicate, node = at) =>
  (await drvm.call('process.start', { program: `/bin/${name}`, node: `node${node + 1}`, replicate }, { at }))
    .pid;

async function secondsOf(name, at, replicate) {
  const began = performance.now();
  const { exitCode } = await drvm.call('process.wait', { pid: await start(name, at, replicate) }, { at });
  if (exitCode !== 0) throw new Error(`${name} has exited with ${exitCode}`);
  return (performance.now() - began) / 1000;
}

async function compare(name, role, most) {
  const at = (await roles())[role];
  await secondsOf(name, at, true);
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await secondsOf(name, at, true));
    peers.push(await secondsOf(name, at, false));
  }
  report.add({
    name: `${TITLES[name]}, ${PLACES[role]}`,
    unit: 's',
    ours,
    peer: 'plain',
    peers,
    wanted: { most },
  });
}

/** How long a process that writes all the time is held up when the node `lost` gets the signal. */
async function pauseOf(own, lost, signal, replicate) {
  const cast = await roles();
  const at = cast[lost === 'other' ? 'primary' : 'other'];
  const pid = await start('endless', at, replicate, cast[own]);
  let offset = 0;
  const written = async () => {
    offset = (await drvm.call('process.output', { pid, offset }, { at })).nextOffset;
    return offset;
  };
  await sleep(1_000);
  await written();
  const began = performance.now();
  drvm.signal(cast[lost], signal);
  await sleep(20);
  for (const before = await written(); (await written()) <= before;) await sleep(2);
  const seconds = (performance.now() - began) / 1000;
  await drvm.call('process.kill', { pid, signal: 'KILL' }, { at });
  if (drvm.isAlive(cast[lost])) await drvm.kill(cast[lost]);
  await drvm.startContainer(cast[lost]);
  return seconds;
}

async function pauses() {
  for (const [loss, signal] of Object.entries({ crashes: 'SIGKILL', hangs: 'SIGSTOP' })) {
    const seconds = { plain: [], primary: [], other: [] };
    for (let round = 0; round < Math.min(3, ROUNDS); round++) {
      seconds.plain.push(await pauseOf('other', 'primary', signal, false));
      for (const role of ['primary', 'other']) seconds[role].push(await pauseOf(role, role, signal, true));
    }
    for (const role of ['primary', 'other']) {
      const row = {
        name: `a replicated process’s pause ${PLACES[role]}, when that ${loss}`,
        unit: 's',
        ours: seconds[role],
      };
      report.add({ ...row, peer: 'failover', peers: seconds.plain, wanted: { most: 2 } });
    }
  }
}

/** Calls of PM make the primary send its replicas the rows that have changed. */
async function idle() {
  const { primary, other } = await roles();
  const measure = async () => {
    const seconds = [];
    for (let round = 0; round <= ROUNDS; round++) seconds.push(await secondsOf('pm-calls', other, false));
    return seconds.slice(1);
  };
  const peers = await measure();
  await secondsOf('crowd', primary, false);
  const row = {
    name: `2,000 calls beside ${IDLE_PROCESSES} idle processes`,
    unit: 's',
    ours: await measure(),
  };
  report.add({ ...row, peer: 'none idle', peers, wanted: { most: 1.2 } });
}

try {
  for (const [name, body] of Object.entries(PROGRAMS))
    await drvm.call('file.write', { path: `/bin/${name}`, mode: 0o755 }, { body });
  if (wants('computing')) await compare('computing', 'other', 1.15);
  for (const name of wants('calls') ? ['writes', 'clock-and-write'] : [])
    for (const role of ['other', 'primary']) await compare(name, role, 2);
  if (wants('pause')) await pauses();
  if (wants('idle')) await idle();
} finally {
  await drvm.stop();
}
report.end();
