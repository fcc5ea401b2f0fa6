// What instrumentation costs: the same program plain and instrumented, in turns, in one process.
// Compares processor time of the thread. Reports each kernel and their geometric mean.
//   node libs/webassembly/bench/guest/main.mjs [--json] [--rounds 7] [KERNEL...]
import { mkdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Report } from '../../../../test/bench/support/report.mjs';

const root = resolve(fileURLToPath(import.meta.url), '../../../../..');
const load = (path) => import(pathToFileURL(join(root, path)).href);
const { buildGuests } = await load('scripts/build-guests.mjs');
const { instrument } = await load('libs/webassembly/dist/loader/index.js');
const { Miniature } = await load('libs/webassembly/dist/loader/miniature-kernel.js');

const KERNELS = [
  'mandelbrot',
  'matrix',
  'crc32',
  'quicksort',
  'fibonacci',
  'sieve',
  'sha256',
  'nbody',
  'words',
];
const LARGE = 'engine';
/** Units of fuel for one time slice of about 2 ms; the process is unwound and rewound after each. */
const SLICE_FUEL = 200_000;

/** Processor time of this thread: other programs on the machine and the compiler's threads do not count. */
const cpuMs = () => {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
};

/** Runs the program with nothing between it and the engine. @returns [milliseconds, output] */
function runPlain(module) {
  let memory;
  let output = '';
  const decoder = new TextDecoder();
  const wasi = {
    args_sizes_get(count, size) {
      new DataView(memory.buffer).setUint32(count, 0, true);
      new DataView(memory.buffer).setUint32(size, 0, true);
      return 0;
    },
    args_get: () => 0,
    fd_write(_fd, vectors, count, written) {
      const view = new DataView(memory.buffer);
      let total = 0;
      for (let i = 0; i < count; i++) {
        const length = view.getUint32(vectors + 8 * i + 4, true);
        output += decoder.decode(
          new Uint8Array(memory.buffer, view.getUint32(vectors + 8 * i, true), length),
        );
        total += length;
      }
      view.setUint32(written, total, true);
      return 0;
    },
    proc_exit(code) {
      throw new Error(`exit ${code}`);
    },
  };
  const instance = new WebAssembly.Instance(module, { wasi_snapshot_preview1: wasi });
  memory = instance.exports.memory;
  const start = cpuMs();
  instance.exports._start();
  return [cpuMs() - start, output];
}

function runInstrumented(miniature) {
  const start = cpuMs();
  const { output } = miniature.run();
  return [cpuMs() - start, new TextDecoder().decode(output)];
}

async function measure(name, rounds) {
  const bytes = await readFile(join(root, 'libs/dvos/dist/guest/bench', `${name}.wasm`));
  const instrumented = instrument(bytes).module;
  const plainModule = new WebAssembly.Module(bytes);
  const plain = [];
  const ours = [];
  for (let round = -1; round < rounds; round++) {
    const [plainMs, expected] = runPlain(plainModule);
    const [oursMs, actual] = runInstrumented(
      new Miniature(instrumented, { fuel: SLICE_FUEL, at: () => 'unwind' }),
    );
    if (actual !== expected) throw new Error(`${name}: printed ${actual} instead of ${expected}`);
    if (round < 0) continue; // warms the compiler up
    plain.push(plainMs);
    ours.push(oursMs);
  }
  return { unit: 'ms', ours, peer: 'not instrumented', peers: plain };
}

/** Of several kernels' times, round by round. */
const geometricMeans = (times) =>
  times[0].map((_, round) =>
    Math.exp(times.reduce((sum, each) => sum + Math.log(each[round]), 0) / times.length),
  );

const args = process.argv.slice(2);
const at = args.indexOf('--rounds');
const rounds = at >= 0 ? Number(args.splice(at, 2)[1]) : 7;
const only = args.filter((arg) => !arg.startsWith('--'));
await mkdir(join(root, 'libs/dvos/dist/guest/bench'), { recursive: true });
await buildGuests({ folder: 'bench' });
const report = new Report();
const kernels = [];
for (const name of [...KERNELS, LARGE].filter((name) => only.length === 0 || only.includes(name))) {
  const row = await measure(name, rounds);
  if (name === LARGE) report.add({ ...row, name: 'run time of a small SQL engine', wanted: { most: 2 } });
  else {
    report.add({ ...row, name });
    kernels.push(row);
  }
}
if (kernels.length > 1)
  report.add({
    ...kernels[0],
    name: `run time, geometric mean of ${kernels.length} programs`,
    ours: geometricMeans(kernels.map(({ ours }) => ours)),
    peers: geometricMeans(kernels.map(({ peers }) => peers)),
    wanted: { most: 1.5 },
  });
report.end();
