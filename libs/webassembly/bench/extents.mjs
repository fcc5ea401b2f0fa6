// Files beyond the primary's slice. `speed`: a program writes and reads a remote file in order, against a copy of a file over
// bare TLS. `drain`: a file of 2.5 GiB on three slices of 1 GiB keeps its checksum through a drain of each node.
import { fork } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, fsyncSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Report } from '../../../test/bench/support/report.mjs';
import { startStack, timeUntil } from '../../../test/bench/support/stack.mjs';
import { startDrvm } from './support/drvm.mjs';
import { wat } from './support/wat.mjs';

const MIB = 1_048_576;
const BLOCK_BYTES = 65_536;
const ROUNDS = 3;
const SPEED_MIB = 256;
const DRAIN_MIB = 2_560;
const parts = process.argv.slice(2).filter((word) => !word.startsWith('--'));
const report = new Report();

/** Block n of /f is its number and then bytes of 0x5a. `read` traps at any other number. */
const program = (mode, mib) =>
  wat(`(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_${mode}" (func $transfer (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_sync" (func $sync (param i32) (result i32)))
  (memory (export "memory") 2) (data (i32.const 200) "f")
  (func $check (param i32) (if (local.get 0) (then unreachable)))
  (func (export "_start") (local $i i32)
    (i32.store (i32.const 72) (i32.const 65536)) (i32.store (i32.const 76) (i32.const ${BLOCK_BYTES}))
    (memory.fill (i32.const 65536) (i32.const 0x5a) (i32.const ${BLOCK_BYTES}))
    (call $check (call $open (i32.const 3) (i32.const 0) (i32.const 200) (i32.const 1) (i32.const 1)
      (i64.const 0x1fffffff) (i64.const 0x1fffffff) (i32.const 0) (i32.const 64)))
    (loop $next
      ${mode === 'write' ? '(i32.store (i32.const 65536) (local.get $i))' : ''}
      (call $check (call $transfer (i32.load (i32.const 64)) (i32.const 72) (i32.const 1) (i32.const 80)))
      (call $check (i32.ne (i32.load (i32.const 65536)) (local.get $i)))
      (br_if $next (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const ${(mib * MIB) / BLOCK_BYTES}))))
    (call $check (call $sync (i32.load (i32.const 64))))))`);

async function secondsOf(work) {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

async function speed() {
  const drvm = await startDrvm({ nodes: 2, diskUnitBytes: 128 * MIB, lostAfterMs: 30_000 });
  const folder = mkdtempSync(join(tmpdir(), 'drvs-bench-'));
  const [listener, sender] = [0, 1].map(() =>
    fork(new URL('../../../test/bench/peers/tls-copy.mjs', import.meta.url)),
  );
  const ask = async (child, message) => child.send(message) && (await once(child, 'message'))[0];
  const run = async (path) => {
    const { pid } = await drvm.call('process.start', { program: path, node: 'node1' });
    const { exitCode, reason } = await drvm.call('process.wait', { pid });
    if (exitCode !== 0) throw new Error(`${path}: exit code ${exitCode} ${reason ?? ''}`);
  };
  const settled = () =>
    timeUntil('nothing moves', 60_000, async () => {
      const { isMoving, slices } = (await drvm.call('container.status', {})).extents;
      return !isMoving && slices.every(({ isClean }) => isClean);
    });
  try {
    drvm.peers[1].diskGiB = 8;
    await Promise.all([drvm.update(0), drvm.update(1)]);
    for (const mode of ['write', 'read'])
      await drvm.call(
        'file.write',
        { path: `/bin/bench-${mode}`, mode: 0o755 },
        { body: program(mode, SPEED_MIB) },
      );
    // Files in /etc stay on the primary: this one fills its slice.
    const { usedBytes } = (await drvm.call('container.status', {})).extents;
    await drvm.call(
      'file.write',
      { path: '/etc/filler', offset: 127 * MIB - usedBytes },
      { body: Buffer.of(1) },
    );
    mkdirSync(join(folder, 'into'));
    writeFileSync(join(folder, 'f'), randomBytes(SPEED_MIB * MIB));
    const { port } = await ask(listener, { ...drvm.identities[0], into: join(folder, 'into') });
    const rates = { write: [], read: [], copy: [], synced: [] };
    // One round is not counted: programs are prepared in it.
    for (let round = 0; round <= ROUNDS; round++) {
      const write = await secondsOf(() => run('/bin/bench-write').then(settled));
      const read = await secondsOf(() => run('/bin/bench-read'));
      await drvm.call('file.remove', { path: '/f' });
      await settled();
      const copy = await secondsOf(() => ask(sender, { port, files: [join(folder, 'f')] }));
      const sync = await secondsOf(() => {
        const file = openSync(join(folder, 'into/f'), 'r');
        fsyncSync(file);
        closeSync(file);
      });
      rmSync(join(folder, 'into/f'));
      if (round === 0) continue;
      for (const [name, seconds] of Object.entries({ write, read, copy, synced: copy + sync }))
        rates[name].push(SPEED_MIB / seconds);
    }
    const resident = await Promise.all([0, 1].map((at) => drvm.call('container.status', {}, { at })));
    report.add({
      name: 'a container’s memory after these transfers',
      unit: 'MiB',
      ours: resident.map(({ residentBytes }) => residentBytes / MIB),
    });
    const row = { unit: 'MiB/s', wanted: { least: 0.5 } };
    report.add({
      ...row,
      name: 'writing and syncing 256 MiB to another slice',
      ours: rates.write,
      peer: 'TLS copy, synced',
      peers: rates.synced,
    });
    report.add({
      ...row,
      name: 'reading 256 MiB from another slice',
      ours: rates.read,
      peer: 'TLS copy',
      peers: rates.copy,
    });
  } finally {
    listener.kill();
    sender.kill();
    await drvm.stop();
    rmSync(folder, { recursive: true });
  }
}

async function drain() {
  const stack = await startStack(4);
  const download = async () => {
    const headers = { authorization: `Bearer ${stack.token}` };
    const response = await fetch(`${stack.url}/api/v1/drvms/lab/files/content?path=/f`, { headers });
    const hash = createHash('sha256');
    for await (const bytes of response.body) hash.update(bytes);
    return hash.digest('hex');
  };
  try {
    await stack.rest('POST', '/tenants', { name: 'bench' });
    const size = '--cpu 1.2 --memory 1536Mi --disk 3Gi --nodes node1,node2,node3';
    await stack.drvs(...`drvm create lab --tenant bench ${size}`.split(' '));
    writeFileSync(join(stack.folder, 'write.wasm'), program('write', DRAIN_MIB));
    const written = await secondsOf(() => stack.drvs('run', 'lab', '--node', 'node1', './write.wasm'));
    report.add({ name: 'writing 2.5 GiB to three slices of 0.4 vCPU', unit: 's', ours: [written] });
    const drains = [];
    for (const node of ['node2', 'node1', 'node3']) {
      drains.push(await secondsOf(() => stack.drvs('node', 'drain', node)));
      const { nodes } = await stack.rest('GET', '/drvms/lab');
      if (nodes.some((slice) => slice.node === node)) throw new Error(`the DRVM is still on ${node}`);
      console.error(`  ${node} drained in ${drains.at(-1).toFixed(1)} s`);
      await stack.rest('POST', `/nodes/${node}/restore`, { mode: 'stay' });
    }
    const expected = createHash('sha256');
    const block = Buffer.alloc(BLOCK_BYTES, 0x5a);
    for (let index = 0; index < (DRAIN_MIB * MIB) / BLOCK_BYTES; index++) {
      block.writeUInt32LE(index);
      expected.update(block);
    }
    if ((await download()) !== expected.digest('hex')) throw new Error('the file has another checksum');
    report.add({
      name: 'drain of a node, with 2.5 GiB on three slices of 0.4 vCPU',
      unit: 's',
      ours: drains,
    });
  } finally {
    await stack.stop();
  }
}

for (const [name, part] of Object.entries({ speed, drain }))
  if (parts.length === 0 || parts.includes(name)) await part();
report.end();
process.exit(0);
