// One command reboots all nodes of a queue with jobs, tasks and logins, some of which cannot move.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { startLinuxStack } from '../support/linux-stack.js';
import { writeMockGpus } from '../support/mock-gpu.js';
import { describeAsRoot } from '../support/requirements.js';
import { eventually, type Stack, words } from '../support/stack.js';
import {
  pinnedPython,
  standInHealth,
  standInReboot,
  writeFirstBootIds,
} from '../support/stand-in-reboot.mjs';

jest.setTimeout(300_000);
const NODES = ['node1', 'node2', 'node3'];
/** Longer than the silence after which a node is suspected to have failed. */
const AWAY_SECONDS = 10;
let stack: Stack;
let folder: string;

const until = (what, condition) => eventually(what, condition, 150_000);
const get = async (path) => (await stack.rest('GET', path)).body;
const drvs = (line) => stack.json(...words(line));
const bash = async (script) => (await stack.drvs('run', 'lab', 'bash', '-c', `exec 2>&1; ${script}`)).stdout;
const reboots = () => readFileSync(join(folder, 'reboots'), 'utf8').split('\n').filter(Boolean);
const eventsOf = async (kind) =>
  (await stack.list('events?limit=500')).filter((event) => event.kind === kind);

async function submitPinned(name, options) {
  const id = await bash(
    `sbatch --parsable ${options} --mem=50 --open-mode=append -o ${name} --wrap 'python3 job.py ${name}'`,
  );
  await until(`${name} is pinned`, async () => (await bash(`cat ${name}`)) === 'pinned\n');
  return id.trim();
}

describeAsRoot('an unattended update', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-updates-'));
    writeMockGpus(folder);
    stack = await startLinuxStack(3, {
      ...standInReboot(folder, `sleep ${AWAY_SECONDS}`),
      DRVS_CDI: folder,
      ...standInHealth(folder),
    });
    writeFirstBootIds(stack.data, NODES);
    await stack.rest('PUT', 'failures/settings', { mode: 'automatic' });
    await drvs(
      `drvm create lab --tenant fisica --dvos linux --accounts shared --nodes ${NODES} --cpu 0.9 --memory 1500Mi`,
    );
    const job = pinnedPython('while not os.path.exists(sys.argv[1] + ".gate"): time.sleep(0.5)');
    await bash(
      `cat >job.py <<'END'\nimport sys\n${job}\nwhile not os.path.exists("end"): time.sleep(0.5)\nEND`,
    );
  });
  beforeEach(() => writeFileSync(join(folder, 'reboots'), ''));
  afterAll(async () => {
    await stack?.stop();
    rmSync(folder, { recursive: true });
  });

  test('goes past a pinned job, survives a crash of the API, and reboots each node once', async () => {
    const job = await submitPinned('licensed', '-w node2');
    const { id } = await drvs('node maintain --all --reboot --no-wait');
    await until('the third node reboots', async () => reboots().length === 2);
    process.kill((await stack.parts()).find(({ name }) => name === 'api').pid, 'SIGKILL');
    await until(
      'the third node is back',
      async () => (await get('nodes/node3').catch(() => ({}))).state === 'up',
    );
    expect((await get('nodes/node2')).state).toBe('draining');
    await bash('touch licensed.gate');
    expect(await drvs(`op wait ${id}`)).toMatchObject({ state: 'succeeded' });
    expect(reboots()).toEqual(['node1', 'node3', 'node2']);
    expect(await eventsOf('maintenance.blocked')).toHaveLength(1);
    expect(await eventsOf('node.suspect')).toEqual([]);
    expect(await bash(`cat licensed; squeue -hj ${job} -o %T; scancel ${job}`)).toBe('pinned\nRUNNING\n');
  });

  test('fails no request to a service, also past a pinned job and a node that turns bad', async () => {
    const job = await submitPinned('busy', '-w node2');
    await stack.drvs(...words('service add lab web --memory 60Mi -- python3 -m http.server'));
    await until('it serves', async () => (await bash('curl -s web:8000/busy')) === 'pinned\n');
    const loop = `n=0; until [ -e served ]; do curl -sSfo /dev/null web:8000/busy && n=$((n + 1)); sleep 0.05; done; echo $n`;
    await bash(`cat >requests.sh <<'END'\nexec >requests 2>&1; ${loop}\nEND`);
    await drvs('run lab -d bash requests.sh');
    const { id } = await drvs('node maintain --all --reboot --no-wait');
    await until('the third node reboots', async () => reboots().length === 2);
    writeFileSync(join(folder, 'fault-node3'), 'bad memory\n');
    expect((await stack.drvs('op', 'wait', id)).stderr).toContain(
      'node3 failed its health check: bad memory',
    );
    rmSync(join(folder, 'fault-node3'));
    await bash('touch busy.gate');
    await drvs(`op retry ${id}`);
    expect(await drvs(`op wait ${id}`)).toMatchObject({ state: 'succeeded' });
    expect(reboots()).toEqual(['node1', 'node3', 'node2']);
    expect(
      await bash('touch served; until grep -qx "[0-9]*" requests; do sleep 0.2; done; cat requests'),
    ).toMatch(/^[1-9]\d+\n$/);
    expect(await drvs('service show lab web')).toMatchObject({ restarts: 0 });
    expect(await bash(`cat busy; squeue -hj ${job} -o %T; scancel ${job}`)).toBe('pinned\nRUNNING\n');
    await drvs('service remove lab web');
  }, 600_000);

  test('ends a login with a GPU and a pinned job at its limit, but only on request', async () => {
    const job = await submitPinned('stubborn', '-w node3');
    const movable = await drvs('run lab -d --node node3 sleep 1000');
    await drvs('drvm attach lab node3/cdi:nvidia.com/gpu=0');
    const login = stack.spawn(words('console lab --node node3'));
    login.stdin.write('test -e /dev/nvidia0 && touch begun; sleep 1000\n');
    const rows = () => stack.list('drvms/lab/processes');
    const hasLogin = async () =>
      (await rows()).some(({ command, exitCode }) => /^login/.test(command) && exitCode === null);
    await until('the login has its GPU', async () => (await bash('ls begun')) === 'begun\n');

    const refused = await stack.drvs(...words('node maintain node3 --when-ready --reboot --drain-within 1s'));
    expect(refused.stderr).toContain('node3 is not empty');
    expect([reboots(), await hasLogin(), (await get('nodes/node3')).state]).toEqual([[], true, 'up']);

    await drvs('node maintain node3 --when-ready --reboot --drain-within 1s --then end');
    login.kill();
    expect([reboots(), await hasLogin()]).toEqual([['node3'], false]);
    expect(await rows()).toContainEqual(expect.objectContaining({ pid: movable.pid, exitCode: null }));
    expect(JSON.stringify(await eventsOf('process.exited'))).toContain('ended for the maintenance of node3');
    await until('the job has started again', async () =>
      /^pinned\n.*REQUEUE.*\npinned\n$/s.test(await bash('cat stubborn')),
    );
    await bash(`scancel ${job}`);
  });
});
