// Locks, elections and process groups as a guest sees them, in a DRVM of three nodes. The peer of each row is the same
// processes making as many calls that do nothing in the server, so a ratio is what the service adds to the messages.
import { setTimeout as pause } from 'node:timers/promises';
import { Report } from '../../../test/bench/support/report.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const ROUNDS = 5;
const [EXCLUSIVE, NOWAIT] = [2, 4];
const MESSAGE_BYTES = 64;

const call = (name, ...args) => `(call $${name} ${args.map((arg) => `(i32.const ${arg})`).join(' ')})`;
const checked = (expression) => `(call $check ${expression})`;
const onlyFirst = (body) => `(if (i32.eqz (local.get $rank)) (then ${body}))`;

/** At 0 the name; at 8 a vector of the two times at 16; at 32 a token; at 40 an event; at 64 a message. */
const NAME = [0, 5];
const lock = checked(call('lock', ...NAME, EXCLUSIVE, 32));
const unlock = checked(call('unlock', ...NAME));
const elect = checked(call('elect', ...NAME, ...NAME, 0, 32));
const leader = checked(call('leader', ...NAME, 64, MESSAGE_BYTES, 32));
const send = checked(call('send', ...NAME, 64, MESSAGE_BYTES, 0));
const receive = (flags) => call('receive', ...NAME, 40, 64, MESSAGE_BYTES, flags);
const emptyCall = `(drop ${call('retrieve', ...NAME, 64, 0)})`;

/** Runs `turn` in a process on each of `nodes`, all members of one group. The first prints when they began and ended. */
function program([, ...others], turns, turn) {
  const meet = checked(call('barrier', ...NAME, others.length + 1));
  const forks = others.map((node, at) =>
    onlyFirst(`(if (i32.eqz ${call('forkOn', node)}) (then (local.set $rank (i32.const ${at + 1}))))`),
  );
  const clock = (at) => `(drop (call $clock (i32.const 1) (i64.const 0) (i32.const ${at})))`;
  return wat(`(module
    (import "dvos" "fork_on" (func $forkOn (param i32) (result i32)))
    (import "dvos" "wait" (func $wait (param i32 i32 i32) (result i32)))
    (import "dvos" "ds_retrieve" (func $retrieve (param i32 i32 i32 i32) (result i32)))
    (import "dvos" "lock" (func $lock (param i32 i32 i32 i32) (result i32)))
    (import "dvos" "unlock" (func $unlock (param i32 i32) (result i32)))
    (import "dvos" "elect" (func $elect (param i32 i32 i32 i32 i32 i32) (result i32)))
    (import "dvos" "leader" (func $leader (param i32 i32 i32 i32 i32) (result i32)))
    (import "dvos" "barrier" (func $barrier (param i32 i32 i32) (result i32)))
    (import "dvos" "group_join" (func $join (param i32 i32 i32) (result i32)))
    (import "dvos" "group_send" (func $send (param i32 i32 i32 i32 i32) (result i32)))
    (import "dvos" "group_receive" (func $receive (param i32 i32 i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
    (memory (export "memory") 1)
    (data (i32.const 0) "bench") (data (i32.const 8) "\\10\\00\\00\\00\\10\\00\\00\\00")
    (func $check (param i32) (if (i32.lt_s (local.get 0) (i32.const 0)) (then unreachable)))
    (func (export "_start") (local $rank i32) (local $left i32)
      ${forks.join('\n')}
      ${checked(call('join', ...NAME, 0))} ${meet}
      (loop $views (br_if $views (i32.ge_s ${receive(NOWAIT)} (i32.const 0))))
      ${meet} ${clock(16)}
      (local.set $left (i32.const ${turns}))
      (loop $next ${turn} (br_if $next (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
      ${meet} ${clock(24)}
      ${onlyFirst(`(drop ${call('write', 1, 8, 1, 32)}) ${checked(call('wait', -1, 0, 0)).repeat(others.length)}`)}))`);
}

const locking = { ours: lock + unlock, peer: emptyCall.repeat(2) };
const electing = { ours: elect + leader + unlock, peer: emptyCall.repeat(3) };
const multicasting = { ours: onlyFirst(send) + checked(receive(0)), peer: onlyFirst(emptyCall) + emptyCall };

/** Node 0 is the primary. `each`: the operations in one turn of all processes. */
const ROWS = [
  { name: 'lock and unlock on the primary', replicas: 1, nodes: [0], turns: 30_000, ...locking },
  { name: 'lock and unlock on another node', replicas: 1, nodes: [2], turns: 1_000, ...locking },
  {
    name: 'lock and unlock on three nodes at once',
    replicas: 1,
    nodes: [2, 1, 0],
    turns: 500,
    each: 3,
    ...locking,
  },
  { name: 'an election on another node', replicas: 1, nodes: [2], turns: 700, ...electing },
  {
    name: 'multicast to members on the primary',
    replicas: 1,
    nodes: [0, 0, 0],
    turns: 15_000,
    ...multicasting,
  },
  {
    name: 'multicast to members on three nodes',
    replicas: 1,
    nodes: [2, 1, 0],
    turns: 1_000,
    ...multicasting,
  },
  { name: 'lock and unlock on another node, two replicas', replicas: 2, nodes: [2], turns: 500, ...locking },
  {
    name: 'multicast to three nodes, two replicas',
    replicas: 2,
    nodes: [2, 1, 0],
    turns: 500,
    ...multicasting,
  },
];

async function microseconds(drvm, path, { nodes, turns, each = 1 }) {
  const { pid } = await drvm.call('process.start', { program: path, node: `node${nodes[0] + 1}` });
  const chunks = [];
  const onChunk = (_chunk, bytes) => chunks.push(bytes);
  const { exit } = await drvm.call('process.output', { pid, follow: true }, { onChunk });
  if (exit.exitCode !== 0) throw new Error(`${path} ended with ${exit.signal ?? exit.exitCode}`);
  const times = Buffer.concat(chunks);
  return Number(times.readBigUInt64LE(8) - times.readBigUInt64LE(0)) / 1e3 / (turns * each);
}

async function measure(drvm, row) {
  const figures = { ours: [], peer: [] };
  const pathOf = (side) => `/${row.name}.${side}`;
  for (const side of Object.keys(figures)) {
    const body = program(row.nodes, row.turns, row[side]);
    await drvm.call('file.write', { path: pathOf(side), mode: 0o755 }, { body });
    await microseconds(drvm, pathOf(side), row);
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const [side, values] of Object.entries(figures))
      values.push(await microseconds(drvm, pathOf(side), row));
  }
  return { ours: figures.ours, peers: figures.peer };
}

const report = new Report();
for (const [replicas, rows] of Map.groupBy(ROWS, (row) => row.replicas)) {
  const drvm = await startDrvm({ nodes: 3, replicas, lostAfterMs: 30_000 });
  try {
    while (replicas > 1 && (await drvm.call('container.status', {})).followers?.indexes.length !== 1)
      await pause(20);
    for (const row of rows) {
      const figures = await measure(drvm, row);
      report.add({ name: row.name, unit: 'µs', peer: 'empty calls', ...figures });
    }
  } finally {
    await drvm.stop();
  }
}
report.end();
