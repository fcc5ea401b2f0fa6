// An Open MPI program on three slices of half a CPU each, against one of them. Needs root, Open MPI and two idle cores.
// --quick only checks that it runs.
import { fileURLToPath } from 'node:url';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const isQuick = process.argv.includes('--quick');
const ONE_SLICE_SECONDS = isQuick ? 1 : 21;
const TIMES = isQuick ? 1 : 3;
const ROUNDS = 5;
const TRIAL_NUMBERS = 100_000_000;

requirePrograms({ mpicc: 'libopenmpi-dev' });
const report = new Report();
const stack = await startStack(3);

async function run(ranks, numbers) {
  const begun = performance.now();
  const output = await stack.drvs(
    'run',
    'lab',
    'mpirun',
    '-np',
    `${ranks}`,
    './squares',
    `${ROUNDS}`,
    `${numbers}`,
  );
  const [, count, sum, seconds] = output.match(/numbers (\d+) sum (\d+) seconds ([\d.]+)/);
  const n = BigInt(count);
  if (BigInt(sum) !== BigInt.asUintN(64, ((n - 1n) * n * (2n * n - 1n)) / 6n))
    throw new Error('the sum is wrong');
  return { whole: (performance.now() - begun) / 1000, computing: Number(seconds) };
}

try {
  await stack.drvs('tenant', 'create', 'bench');
  const size = ['--cpu', '1.5', '--memory', '1536Mi', '--disk', '3Gi', '--nodes', 'node1,node2,node3'];
  await stack.drvs(
    'drvm',
    'create',
    'lab',
    '--tenant',
    'bench',
    '--dvos',
    'linux',
    '--accounts',
    'shared',
    ...size,
  );
  await stack.drvs(
    'cp',
    fileURLToPath(new URL('../support/mpi-squares.c', import.meta.url)),
    'lab:/home/squares.c',
  );
  await stack.drvs('run', 'lab', 'mpicc', '-O2', '-o', 'squares', 'squares.c');
  const trial = await run(1, TRIAL_NUMBERS);
  const numbers = Math.round((TRIAL_NUMBERS * ONE_SLICE_SECONDS) / trial.computing);
  const one = [];
  const three = [];
  for (let time = 0; time < TIMES; time++) {
    one.push(await run(1, numbers));
    three.push(await run(3, numbers));
  }
  for (const [part, name] of [
    ['whole', 'MPI job on three slices, with the start of `drvs run` and mpirun'],
    ['computing', 'MPI job on three slices, from MPI_Init to MPI_Finalize'],
  ]) {
    report.add({
      name,
      unit: 'million numbers/s',
      ours: three.map((result) => (ROUNDS * numbers) / result[part] / 1e6),
      peer: 'one slice',
      peers: one.map((result) => (ROUNDS * numbers) / result[part] / 1e6),
      wanted: { least: 2.5 },
    });
  }
} finally {
  await stack.stop();
}
report.end();
process.exit(0);
