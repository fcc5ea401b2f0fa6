// Native programs in a `linux` DRVM against the host under the same CPU quota, the start of a task against `runc run` with the
// same isolation and network, and the supervisor's idle memory. Needs root, cc and Debian's python3-numpy. --quick only checks that it runs.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { settleMemory } from './support/memory.mjs';
import { requirePrograms } from './support/programs.mjs';
import { median, Report } from './support/report.mjs';
import { source } from './support/source.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const { detectCgroups } = await source('libs/dvos/src/host/cgroups/detect.ts');
const { program } = await source('libs/dvos/src/host/programs.ts');
const { scopeOf } = await source('test/support/linux-host.ts');

const isQuick = process.argv.includes('--quick');
const ROUNDS = isQuick ? 1 : 5;
const STARTS = isQuick ? 2 : 21;
const SIZE = isQuick ? 1 : 10;
const CPU_MILLI = 1_000;
const CLOCK = ['/bin/date', '+%s%3N'];
const SOURCES = fileURLToPath(new URL('../../libs/dvos/native', import.meta.url));
/** One loop's time depends on where its objects lie in the heap, so small allocations shift that between the loops. */
const PYTHON_LOOPS = `python3 -c 'import statistics, time
kept, times = [], []
for turn in range(24):
    kept += [bytes(size) for size in range(turn * 7)] + [1000 + n for n in range(turn * 37)]
    begun = time.perf_counter_ns()
    sum(n * n % 7 for n in range(${SIZE * 100_000}))
    times.append(time.perf_counter_ns() - begun)
print(statistics.median(times))'`;
const OPEN_MP = `int main(void) { static double a[20000]; for (int n = 0; n < ${SIZE * 4_000}; n++) {
  _Pragma("omp parallel for") for (int i = 0; i < 20000; i++) a[i] = a[i] / 3 + i; } return a[0]; }`;
const THREADED = {
  OpenMP: './openmp',
  'NumPy, matrix products': `python3 -c 'import numpy as np
a = np.ones((200, 200))
for _ in range(${SIZE * 30}): a @ a'`,
};
const timed = (command) => `begun=$(date +%s%N); ${command}; echo $(($(date +%s%N) - begun))`;
const WORKLOADS = {
  'NumPy, sorting and FFT': `python3 -c 'import numpy as np
for _ in range(${SIZE}): np.fft.fft(np.sort(np.random.default_rng(1).random(2 ** 20)))'`,
  'a C build in a task': `for n in $(seq ${Math.ceil(SIZE / 5)}); do cc -O2 -o "$TMPDIR/program" native/*.c; done`,
};

requirePrograms({ cc: 'gcc' });
const report = new Report();
const { tree } = await detectCgroups(`bench-${process.pid}`);
const group = tree.group('host');
const stack = await startStack(1);
const agent = join(stack.folder, 'data/nodes/node1');

const start = async (program, ...args) =>
  (await stack.rest('POST', '/drvms/lab/processes', { program, args })).pid;
const follow = (pid) =>
  fetch(`${stack.url}/api/v1/drvms/lab/processes/${pid}/output?follow=true`, {
    headers: { authorization: `Bearer ${stack.token}` },
  });

/** @param command prints its time in ns */
async function compareWorkload(name, command) {
  const script = `set -e; export PATH=/usr/bin:/bin OPENBLAS_NUM_THREADS=1 TMPDIR=$(mktemp -dp /dev/shm)
    ${command}; rm -r "$TMPDIR"`;
  const enter = group.procsFiles.map((file) => `echo $$ > ${file};`).join(' ');
  const ours = [];
  const peers = [];
  for (let round = 0; round < ROUNDS; round++) {
    await settleMemory();
    ours.push(Number(await stack.drvs('run', 'lab', 'bash', '-c', script)) / 1e9);
    await settleMemory();
    peers.push(
      Number(execFileSync('bash', ['-c', `${enter} ${script}`], { cwd: join(SOURCES, '..') })) / 1e9,
    );
  }
  report.add({ name, unit: 's', ours, peer: 'the host', peers, wanted: { most: 1.05 } });
}

async function compareThreads(name, command) {
  const settings = ['', ...new Set([1, 2, availableParallelism()])].map(
    (count) => count && `OMP_NUM_THREADS=${count}`,
  );
  const times = settings.map(() => []);
  for (let round = 0; round < ROUNDS; round++)
    for (const [at, setting] of settings.entries())
      times[at].push(
        Number(await stack.drvs('run', 'lab', 'bash', '-ec', timed(`${setting} ${command}`))) / 1e9,
      );
  const [peers] = times.slice(1).sort((a, b) => median(a) - median(b));
  report.add({
    name,
    unit: 's',
    ours: times[0],
    peer: 'the best thread count',
    peers,
    wanted: { most: 1.1 },
  });
}

const untilRemoved = (sliceFolder, pid) =>
  timeUntil('the task is removed', 60_000, () => !existsSync(join(sliceFolder, 'tasks', String(pid))));

/** The bundle of a task that has ended, with CLOCK in place of its init. */
async function bareBundle(sliceFolder) {
  const pid = await start('sleep', '600');
  const task = join(sliceFolder, 'tasks', String(pid));
  const config = JSON.parse(readFileSync(join(task, 'config.json'), 'utf8'));
  await stack.drvs('kill', 'lab', String(pid), 'SIGKILL');
  await untilRemoved(sliceFolder, pid);
  config.process.args = CLOCK;
  config.mounts = config.mounts.filter(
    ({ destination }) => !['/etc/hosts', '/.drvs/link'].includes(destination),
  );
  const bundle = join(sliceFolder, 'bench');
  mkdirSync(bundle);
  writeFileSync(join(bundle, 'config.json'), JSON.stringify(config));
  return { bundle, state: join(sliceFolder, 'runc') };
}

/** Each until the program reads the clock. Ours begins with the request to the API. */
async function compareStarts(sliceFolder) {
  const runc = await program('runc');
  const { bundle, state } = await bareBundle(sliceFolder);
  const ours = [];
  const peers = [];
  for (let round = 0; round < STARTS; round++) {
    let begun = Date.now();
    const pid = await start(...CLOCK);
    const [line] = (await (await follow(pid)).text()).split('\n').filter((text) => text.includes('base64'));
    ours.push(Number(atob(JSON.parse(line).base64)) - begun);
    await untilRemoved(sliceFolder, pid);
    begun = Date.now();
    const options = ['--no-new-keyring', '--bundle', bundle];
    peers.push(Number(execFileSync(runc, ['--root', state, 'run', ...options, 'bare'])) - begun);
  }
  report.add({ name: 'start of a task', unit: 'ms', ours, peer: 'runc run', peers, wanted: { most: 2 } });
}

function reportMemory(name, drvmId) {
  const { pid } = JSON.parse(readFileSync(join(agent, 'drvms', drvmId, 'runtime.json'), 'utf8')).process;
  const kib = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]);
  report.add({ name, unit: 'MiB', ours: [kib / 1_024], wanted: { most: 120 } });
}

try {
  group.create();
  group.set({ cpuMilli: CPU_MILLI });
  await stack.drvs('tenant', 'create', 'bench');
  const size = ['--cpu', `${CPU_MILLI}m`, '--memory', '1Gi', '--nodes', '1'];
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
  const { id } = await stack.rest('GET', '/drvms/lab');
  await stack.drvs('cp', '-r', SOURCES, 'lab:/home/native');
  await compareStarts(join('/run/drvs', scopeOf('node1', agent), id));
  for (const [name, command] of Object.entries(WORKLOADS)) await compareWorkload(name, timed(command));
  await compareWorkload('Python, the median of 24 loops', PYTHON_LOOPS);
  await stack.drvs('run', 'lab', 'sh', '-c', 'echo "$0" | cc -O2 -fopenmp -o openmp -x c -', OPEN_MP);
  for (const [name, command] of Object.entries(THREADED)) await compareThreads(name, command);
  reportMemory('idle supervisor, after these tasks', id);
  report.end();
} finally {
  await stack.stop();
  await group.remove();
  await tree.group().remove();
}
