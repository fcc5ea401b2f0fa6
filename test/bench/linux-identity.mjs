// What it costs to keep a `linux` task's device numbers, start times and CPU time: three workloads in one task, before and
// after its move, and the pause of a moving task of 64 MiB, in turns with 0.4.0, which keeps none of them.
// Needs root, and Debian's python3, gcc and git. --quick only checks that it runs.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES } from '../../scripts/releases.mjs';
import { clearGaps, commandOf, takeGap } from './support/pause-guest.mjs';
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const RELEASE = RELEASES.find(({ version }) => version === '0.4.0');
const ROOT = join(import.meta.dirname, '../..');
const RELEASED = join(ROOT, '.cache/releases', RELEASE.commit);
const NODES = ['node1', 'node2'];
const isQuick = process.argv.includes('--quick');
const FILES = isQuick ? 500 : 50_000;
const MOVES = 41;

/** A round's figure is the median of its `runs`. The build is unoptimized, so that starts and system calls weigh more. */
const WORKLOADS = [
  { name: 'C build', rounds: 7, runs: 1, command: ['sh', '-c', 'cc -O0 -o /tmp/program native/*.c'] },
  {
    name: `git status on ${FILES} files`,
    rounds: 15,
    runs: 3,
    command: ['git', '-C', 'tree', 'status', '-s'],
  },
  { name: "Python's start", rounds: 15, runs: 11, command: ['/usr/bin/python3', '-c', 'pass'] },
];
/** The files are dated back, since git reads those that are as new as its index. */
const CREATE_TREE = `git init -q tree; cd tree
  for folder in $(seq ${FILES / 100}); do mkdir $folder; touch -d yesterday $(seq -f $folder/%g 100); done
  git add .; git -c user.name=bench -c user.email=bench@example.org -c gc.auto=0 commit -qm files; sync -f .`;
/** Runs the command of each file `request` as its child, and writes the time or the failure to `response`. */
const WORKER = `
import json, os, statistics, subprocess, time
def measure(command):
    began = time.perf_counter()
    subprocess.run(command, check=True, capture_output=True, text=True)
    return (time.perf_counter() - began) * 1000
while True:
    while not os.path.exists('request'): time.sleep(0.02)
    with open('request') as file: request = json.load(file)
    os.remove('request')
    try: response = {'ms': statistics.median(measure(request['command']) for _ in range(request['runs']))}
    except subprocess.CalledProcessError as error: response = {'error': f'{error} {error.stderr}'}
    with open('response.new', 'w') as file: json.dump(response, file)
    os.rename('response.new', 'response')`;

async function operate(stack, path, body) {
  const accepted = await stack.rest('POST', path, body);
  let operation = accepted.operation ?? accepted;
  do operation = await stack.rest('GET', `/operations/${operation.id}/wait`);
  while (!operation.endedAt);
  if (operation.state !== 'succeeded') throw new Error(`${path}: ${operation.error?.message}`);
}

async function createDrvm(stack) {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await operate(stack, '/drvms', {
    name: 'lab',
    tenant: 'bench',
    dvos: 'linux',
    accounts: 'shared',
    nodes: NODES,
    cpu: 2,
    memoryMiB: 2_048,
  });
  const { id } = await stack.rest('GET', '/drvms/lab');
  return { stack, home: join(stack.folder, 'data/pool/drvms', id, 'home') };
}

async function startTask(stack, [program, ...args]) {
  const { pid } = await stack.rest('POST', '/drvms/lab/processes', { program, args, node: NODES[0] });
  let moves = 0;
  return {
    move: () => operate(stack, `/drvms/lab/processes/${pid}/migrate`, { to: NODES[++moves % 2] }),
    kill: () => stack.rest('POST', `/drvms/lab/processes/${pid}/kill`, { signal: 'KILL' }),
  };
}

async function startWorker({ stack, home }) {
  const [request, response] = [join(home, 'request'), join(home, 'response')];
  async function measure({ command, runs }) {
    writeFileSync(`${request}.new`, JSON.stringify({ command, runs }));
    renameSync(`${request}.new`, request);
    await timeUntil(command.join(' '), 120_000, () => existsSync(response));
    const { ms, error } = JSON.parse(readFileSync(response, 'utf8'));
    rmSync(response);
    if (error) throw new Error(error);
    return ms;
  }

  cpSync(join(RELEASED, 'libs/dvos/native'), join(home, 'native'), { recursive: true });
  const { move } = await startTask(stack, ['/usr/bin/python3', '-c', WORKER]);
  await measure({ command: ['sh', '-ec', CREATE_TREE], runs: 1 });
  return { measure, move };
}

async function startPauseGuest({ stack, home }) {
  clearGaps(home);
  const { move, kill } = await startTask(stack, commandOf(64));
  await takeGap(home);
  async function pause() {
    clearGaps(home);
    await move();
    return takeGap(home);
  }
  return { pause, kill };
}

/** After a round that fills the caches, each version goes first in every other round. */
async function compare(name, sides, rounds, measure) {
  await Promise.all(sides.map(measure));
  const times = [[], []];
  for (let round = 0; round < (isQuick ? 1 : rounds); round++)
    for (const at of round % 2 ? [1, 0] : [0, 1]) times[at].push(await measure(sides[at]));
  report.add({
    name,
    unit: 'ms',
    ours: times[0],
    peer: RELEASE.version,
    peers: times[1],
    wanted: { most: 1.05 },
  });
}

async function compareWorkloads(workers, when) {
  for (const workload of WORKLOADS)
    await compare(`${workload.name}, ${when}`, workers, workload.rounds, (worker) =>
      worker.measure(workload),
    );
}

execFileSync(join(ROOT, 'test/compatibility/build-release.sh'), [RELEASE.commit], {
  cwd: ROOT,
  stdio: ['ignore', 2, 2],
});
const report = new Report();
const stacks = [];
try {
  for (const checkout of [ROOT, RELEASED]) stacks.push(await startStack(NODES.length, { checkout }));
  const drvms = await Promise.all(stacks.map(createDrvm));
  // First, so that the checks of disk use do not walk the tree of files meanwhile.
  const guests = await Promise.all(drvms.map(startPauseGuest));
  await compare('pause at 64 MiB with the identity library', guests, MOVES, (guest) => guest.pause());
  await Promise.all(guests.map((guest) => guest.kill()));

  const workers = await Promise.all(drvms.map(startWorker));
  await compareWorkloads(workers, 'before a move');
  await Promise.all(workers.map((worker) => worker.move()));
  await compareWorkloads(workers, 'after a move');
} finally {
  await Promise.all(stacks.map((stack) => stack.stop()));
}
report.end();
