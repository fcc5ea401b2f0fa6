// System calls of a guest on its home node, per second, against the same program on node:wasi.
import { WASI } from 'node:wasi';
import { Report } from '../../../test/bench/support/report.mjs';
import { startAlone } from './support/alone.mjs';
import { loopOf, wat } from './support/wat.mjs';

const RUNS = 5;
const IMPORTS = `
  (import "wasi_snapshot_preview1" "sched_yield" (func $yield (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "clock_time_get" (func $clock (param i32 i64 i32) (result i32)))
  (import "wasi_snapshot_preview1" "path_open"
    (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))`;
/** Opens /file of the first directory for writing; its descriptor is at 100. */
const OPEN = `(drop (call $open (i32.const 3) (i32.const 0) (i32.const 200) (i32.const 4) (i32.const 9)
  (i64.const 0x1fffffff) (i64.const 0x1fffffff) (i32.const 0) (i32.const 100)))`;
const module = (imports, body) => `(module ${imports} (memory (export "memory") 1)
  (data (i32.const 200) "file") (data (i32.const 300) "\\00\\02\\00\\00\\40\\00\\00\\00")
  (func (export "_start") (local $i i32) ${body.replace('(local $i i32)', '')}))`;

const WRITE = '(call $write (i32.load (i32.const 100)) (i32.const 300) (i32.const 1) (i32.const 104))';
const cases = [
  {
    name: 'clock_time_get',
    count: 1_000_000,
    ours: (count) =>
      module(IMPORTS, loopOf(count, '(call $clock (i32.const 1) (i64.const 0) (i32.const 64))')),
    peerName: 'node:wasi',
  },
  {
    name: 'sched_yield',
    count: 500_000,
    ours: (count) => module(IMPORTS, loopOf(count, '(call $yield)')),
    peerName: 'node:wasi',
  },
  {
    name: 'write.64B',
    count: 300_000,
    ours: (count) => module(IMPORTS, OPEN + loopOf(count, WRITE)),
    peerName: 'node:wasi',
    goal: 150_000,
  },
];

const drvm = await startAlone();

async function oursPerSecond({ name, ours, count }) {
  const path = `/${name}.wasm`;
  await drvm.write(path, ours(count));
  const rates = [];
  for (let run = 0; run <= RUNS; run++) {
    const seconds = await drvm.run(path);
    if (run > 0) rates.push(count / seconds);
  }
  return rates;
}

function peerPerSecond({ ours, count }) {
  const compiled = new WebAssembly.Module(wat(ours(count)));
  const rates = [];
  for (let run = 0; run <= RUNS; run++) {
    const wasi = new WASI({ version: 'preview1', returnOnExit: true, preopens: { '/': drvm.folder } });
    const instance = new WebAssembly.Instance(compiled, wasi.getImportObject());
    const began = performance.now();
    wasi.start(instance);
    if (run > 0) rates.push(count / ((performance.now() - began) / 1000));
  }
  return rates;
}

const report = new Report();
try {
  for (const kind of cases) {
    const row = { name: `\`${kind.name}\` on the primary`, unit: 'calls/s', ours: await oursPerSecond(kind) };
    report.add({ ...row, peer: kind.peerName, peers: peerPerSecond(kind) });
    if (kind.goal !== undefined) report.add({ ...row, wanted: { least: kind.goal } });
  }
} finally {
  await drvm.close();
}
report.end();
