// A colleague's `ssh true` and `sbatch` while one person floods the queue, the consoles and the output, and runs a fork bomb,
// against the same DRVM when it is idle. Needs root. `flood/queue,bomb` runs only those floods.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { requirePidsLimit } from '../support/pids-limit.mjs';
import { freePort } from './support/ports.mjs';
import { median, Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const SAMPLES = 15;
/** Each flood ends by itself after this, should the benchmark be killed. */
const FLOOD_SECONDS = 90;
/** Prints the microseconds of each submission. */
const SUBMIT = `for n in $(seq ${SAMPLES}); do sleep 0.1; began=\${EPOCHREALTIME/.}; sbatch -Q --mem=50 -o /dev/null --wrap true || exit
  echo $((\${EPOCHREALTIME/.} - began)); done`;

const report = new Report();
const port = await freePort();
process.env.DRVS_SSH_PORT = String(port);
const stack = await startStack(1);
const file = (name) => join(stack.folder, name);
let flooderToken;

async function asFlooder(path, body) {
  const response = await fetch(`${stack.url}/api/v1/drvms/lab/${path}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${flooderToken}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

const bounded = (script) => [
  'timeout',
  '--foreground',
  '-sKILL',
  String(FLOOD_SECONDS),
  'bash',
  '-c',
  script,
];
const start = (script) => asFlooder('processes', { program: 'env', args: bounded(script) });

/** Each returns the tasks that it has started. */
const FLOODS = {
  async consoles() {
    const opened = [];
    try {
      for (;;)
        opened.push(await asFlooder('consoles', { command: bounded(opened.length < 60 ? 'cat' : 'yes') }));
    } catch (error) {
      if (!error.message.includes('consoles is used up')) throw error;
    }
    return opened;
  },
  // The submissions go on after the queue has begun to refuse them.
  queue: async () => [await start('while :; do sbatch -QH -a 1-1000 --wrap true; done 2>/dev/null')],
  output: () => Promise.all([1, 2, 3, 4].map(() => start('yes'))),
  // Every process forks until it has 11 generations of children, and tries again at once when that fails.
  bomb: async () => [await start(`perl -e 'for (1 .. 11) { 1 until defined fork } 1 while 1'`)],
};
const named = process.argv.filter((word) => Object.hasOwn(FLOODS, word));

async function measure() {
  const logins = [];
  for (let sample = 0; sample < SAMPLES; sample++)
    logins.push(1_000 * (await timeScript(stack, 'ssh -F config drvs true')));
  await timeScript(stack, `ssh -F config drvs '${SUBMIT}' >submissions`);
  const submissions = readFileSync(file('submissions'), 'utf8').trim().split('\n').map(Number);
  return { 'ssh true': median(logins), sbatch: median(submissions) / 1_000 };
}

async function measureFlooded() {
  const pids = [];
  for (const name of named.length > 0 ? named : Object.keys(FLOODS))
    pids.push(...(await FLOODS[name]()).map(({ pid }) => pid));
  const running = async () =>
    (await stack.rest('GET', '/drvms/lab/processes?limit=500')).items.filter(({ pid }) => pids.includes(pid));
  await sleep(3_000);
  const figures = await measure();
  if ((await running()).length < pids.length) throw new Error('a flood has ended before the measurement did');
  for (const pid of pids.toReversed()) await asFlooder(`processes/${pid}/kill`, { signal: 'KILL' });
  await timeUntil('the floods end', 120_000, async () => (await running()).length === 0);
  await stack.rest('GET', `/drvms/lab/processes/${(await start('scancel --me')).pid}/wait`);
  await sleep(2_000);
  return figures;
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  // A token without an owner has an account of its own.
  flooderToken = (
    await stack.rest('POST', '/tokens', { name: 'flooder', role: 'tenant-admin', tenant: 'bench' })
  ).token;
  const settings = [
    'HostName 127.0.0.1',
    `Port ${port}`,
    'User lab',
    'IdentityFile key',
    'UserKnownHostsFile known',
    'StrictHostKeyChecking accept-new',
    'LogLevel ERROR',
  ];
  writeFileSync(file('config'), settings.join('\n'));
  await timeScript(
    stack,
    `ssh-keygen -q -t ed25519 -N '' -f key; drvs ssh-key add key.pub
    drvs drvm create lab --tenant bench --dvos linux --accounts personal --cpu 1 --memory 1Gi; ssh -F config drvs true`,
  );
  const { id } = await stack.rest('GET', '/drvms/lab');
  const runtime = JSON.parse(readFileSync(file(`data/nodes/node1/drvms/${id}/runtime.json`), 'utf8'));
  requirePidsLimit(runtime.process.pid, 2_500);
  const [idle, flooded] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    idle.push(await measure());
    flooded.push(await measureFlooded());
  }
  for (const name of Object.keys(idle[0]))
    report.add({
      name: `a colleague’s ${name} during a flood`,
      unit: 'ms',
      ours: flooded.map((figures) => figures[name]),
      peer: 'the idle DRVM',
      peers: idle.map((figures) => figures[name]),
      wanted: { most: 3 },
    });
} finally {
  await stack.stop();
}
report.end();
