// Kills each party to the move of a `linux` task at each of its steps, and checks that there are never two copies and that
// every loss is reported. Needs root and Debian's python3, and takes about five minutes. --quick tries one step.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const [PRIMARY, SOURCE, TARGET] = ['node1', 'node2', 'node3'];
/** By the file that appears in that node's checkpoint folder when the step begins. */
const STEPS = {
  probe: [SOURCE, 'dump.begun'],
  dump: [SOURCE, 'dump.begun'],
  send: [TARGET, 'images/pages-2.img'],
  restore: [TARGET, 'restore.begun'],
  retire: [TARGET, 'restore.held'],
  release: [TARGET, 'restore.released'],
};
const WITHIN_MS = 180_000;

const stack = await startStack(3);
const data = join(stack.folder, 'data');
/** The API may be restarting, so an error counts only at the end. */
async function until(what, condition) {
  let cause;
  const check = async () => {
    try {
      return await condition();
    } catch (error) {
      cause = error;
      return false;
    }
  };
  await timeUntil(what, WITHIN_MS, check).catch(({ message }) => {
    throw new Error(message, { cause });
  });
}
const get = (path) => stack.rest('GET', path);
let drvmId;

const supervisor = (node) =>
  JSON.parse(readFileSync(join(data, 'nodes', node, 'drvms', drvmId, 'runtime.json'))).process.pid;
const part = async (name) =>
  (await stack.json('status', '--data', data)).parts.find((each) => each.name === name).pid;
const VICTIMS = {
  'source agent': () => part(SOURCE),
  'target agent': () => part(TARGET),
  API: () => part('api'),
  'source supervisor': () => supervisor(SOURCE),
  'target supervisor': () => supervisor(TARGET),
  'primary supervisor': () => supervisor(PRIMARY),
};

const checkpointsOn = (node) =>
  readdirSync('/dev/shm')
    .filter((name) => name.includes(node) && name.endsWith(drvmId))
    .flatMap((name) => readdirSync(join('/dev/shm', name)).map((id) => join('/dev/shm', name, id)));

async function startCounter(name, home) {
  let pid;
  await until('all nodes run tasks', async () => {
    await stack.rest('POST', '/drvms/lab/processes', { program: 'true', node: TARGET });
    const { state, detail } = await get('/drvms/lab');
    assert.equal(state, 'running', detail);
    const request = {
      program: '/usr/bin/python3',
      args: ['counter.py', name, '64'],
      node: SOURCE,
      requestKey: name,
    };
    ({ pid } = await stack.rest('POST', '/drvms/lab/processes', request));
    return existsSync(join(home, `${name}.log`));
  });
  return pid;
}

/** @returns `moved`, `stayed` or `lost` */
async function tryFault(step, victim, name) {
  const home = join(data, 'pool/drvms', drvmId, 'home');
  const pid = await startCounter(name, home);
  const [[node, file], osPid] = [STEPS[step], await VICTIMS[victim]()];
  const { id } = await stack.rest('POST', `/drvms/lab/processes/${pid}/migrate`, { to: TARGET });
  const deadline = performance.now() + WITHIN_MS;
  const hasBegun = (folder) =>
    folder.endsWith('probe') === (step === 'probe') && existsSync(join(folder, file));
  while (!checkpointsOn(node).some(hasBegun)) {
    assert(performance.now() < deadline, `the step ${step} was not seen`);
    await sleep(1);
  }
  process.kill(osPid, 'SIGKILL');

  await until('the move ends', async () => (await get(`/operations/${id}`)).endedAt);
  const operation = await get(`/operations/${id}`);
  writeFileSync(join(home, `${name}.end`), '');
  await until('the task ends', () => get(`/drvms/lab/processes/${pid}/wait`));
  const task = await get(`/drvms/lab/processes/${pid}/wait`);
  await until('no checkpoint is left', () => [SOURCE, TARGET].flatMap(checkpointsOn).length === 0);
  const numbers = readFileSync(join(home, `${name}.log`), 'utf8')
    .trim()
    .split('\n')
    .map(Number);
  assert.deepEqual(
    numbers,
    numbers.map((_, index) => index + 1),
    'two copies ran',
  );
  if (task.exitCode === 0) return operation.state === 'succeeded' ? 'moved' : 'stayed';
  assert.match(task.reason, /lost/);
  const isCommitted = ['retire', 'release'].includes(step);
  assert(
    victim.endsWith('supervisor') && (victim !== 'target supervisor' || isCommitted),
    'it was lost without need',
  );
  return 'lost';
}

const report = new Report();
try {
  await stack.drvs('tenant', 'create', 'bench');
  const size = ['--cpu', '1.9', '--memory', '1200Mi', '--nodes', [PRIMARY, SOURCE, TARGET].join()];
  const counts = { moved: 0, stayed: 0, lost: 0 };
  for (const step of process.argv.includes('--quick') ? ['restore'] : Object.keys(STEPS)) {
    // A new DRVM for each step, as a supervisor that keeps crashing is not restarted for ever.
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
    drvmId = (await get('/drvms/lab')).id;
    await stack.drvs(
      'cp',
      fileURLToPath(new URL('../e2e/programs/migration/counter.py', import.meta.url)),
      'lab:/home/',
    );
    // An agent probes CRIU once, at its first move.
    for (const [index, victim] of (step === 'probe' ? ['source agent'] : Object.keys(VICTIMS)).entries()) {
      const outcome = await tryFault(step, victim, `run${index}`);
      console.error(`  ${victim} killed at ${step}: ${outcome}`);
      counts[outcome]++;
    }
    await stack.drvs('drvm', 'delete', 'lab', '--yes');
  }
  for (const [outcome, count] of Object.entries(counts))
    report.add({ name: `tasks ${outcome}`, unit: 'tasks', ours: [count] });
} catch (error) {
  for (const command of ['drvm show lab', 'ps lab --ended'])
    console.error(await stack.drvs(...command.split(' ')).catch(String));
  throw error;
} finally {
  await stack.stop();
}
report.end();
process.exit(0);
