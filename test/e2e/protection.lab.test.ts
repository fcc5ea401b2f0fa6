import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { AlertView, DrvmView, NodeView, OperationView, PlanOutcome, ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { addBallast, BALLAST, BALLAST_SUM, extentsOf } from '../support/ballast.js';
import { eventually, ROOT, type Stack, startStack, untilRunning, words } from '../support/stack.js';

const HELLO = join(ROOT, 'libs/dvos/dist/guest/hello.wasm');
const LIMIT_MS = 300_000;
/** Longer than the 6 s after which a dead peer is given up. */
const STALL_MS = 8_000;

let stack: Stack;
beforeAll(async () => {
  stack = await startStack('--no-demo', '--no-portal', '--nodes', '4');
  await stack.rest('POST', 'tenants', { name: 'fisica' });
  // Agents are stopped on purpose here, and must not be cordoned for it.
  await stack.rest('PUT', 'failures/settings', { mode: 'off' });
}, LIMIT_MS);
afterAll(() => stack?.stop(), LIMIT_MS);

const drvs = <T>(line: string) => stack.json<T>(...words(line));
const show = async (name: string) => (await stack.rest<DrvmView>('GET', `drvms/${name}`)).body;
const nodesOf = async (name: string) => (await show(name)).nodes.map(({ node }) => node).sort();
const primaryOf = async (name: string) => (await show(name)).nodes.find(({ isHome }) => isHome)!.node;
const open = (node: string) => stack.rest('POST', `nodes/${node}/restore`, {});
const untilProtected = (name: string) =>
  eventually(`${name} is protected`, async () => (await show(name)).protection!.isProtected, 120_000);
const sleeper = async (name: string, node: string) =>
  (await drvs<{ pid: number }>(`run ${name} --detach --node ${node} /bin/sleep 3000`)).pid;
const living = async (name: string) =>
  (await stack.list<ProcessRow>(`drvms/${name}/processes`))
    .filter(({ state }) => state !== 'zombie')
    .map(({ pid }) => pid);

async function sh(name: string, script: string) {
  const { code, stdout, stderr } = await stack.drvs('run', name, '/bin/sh', '-c', script);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  return stdout;
}

async function create(name: string, nodes: string[], more = '') {
  const size = `--cpu ${nodes.length / 5} --memory ${nodes.length * 256}Mi`;
  await drvs(`drvm create ${name} --tenant fisica ${size} --nodes ${nodes.join()}${more}`);
  await sh(name, 'echo old > /kept && mkdir -p /.snapshots/monday && echo new > /kept && sync');
}
const expectFiles = async (name: string) =>
  expect(await sh(name, 'cat /kept /.snapshots/monday/kept')).toBe('new\nold\n');

const folderOf = (node: string) => join(stack.data, 'nodes', node, 'drvms');
async function containerOf(name: string, node: string): Promise<number> {
  const runtime = await readFile(join(folderOf(node), (await show(name)).id, 'runtime.json'), 'utf8');
  return JSON.parse(runtime).process.pid;
}

const agentOf = async (node: string) => (await stack.parts()).find(({ name }) => name.endsWith(node))!.pid!;

async function stall(pids: number[], until?: Promise<unknown>) {
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  try {
    await Promise.all([delay(STALL_MS), until]);
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  }
}

/** The primary's node loses its container and cannot start another: the others alone must fail over. */
async function expectFailover(name: string) {
  await untilProtected(name);
  const primary = await primaryOf(name);
  const agent = await agentOf(primary);
  process.kill(agent, 'SIGSTOP');
  try {
    process.kill(await containerOf(name, primary), 'SIGKILL');
    await eventually('another node is primary', async () => (await primaryOf(name)) !== primary, 120_000);
    await expectFiles(name);
    expect((await show(name)).protection).toMatchObject({ isProtected: false });
  } finally {
    process.kill(agent, 'SIGCONT');
  }
  await untilRunning(stack, name);
  await untilProtected(name);
}

it(
  'a batch DRVM moves with its files and its queue once it is stopped',
  async () => {
    await drvs('drvm create lote --tenant fisica --dvos batch --cpu 0.2 --memory 256Mi --nodes node4');
    const { pid } = await stack.json<{ pid: number }>('run', 'lote', '--detach', HELLO);
    await stack.rest('GET', `drvms/lote/processes/${pid}/wait?timeoutSeconds=120`);
    const printed = await stack.printed('lote', pid);
    expect(printed).toContain('Hello');
    expect(await stack.drvs(...words('node drain node4'))).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('drvs drvm stop'),
    });
    await drvs('drvm stop lote');
    await drvs('node drain node4');
    await open('node4');
    await drvs('drvm start lote');
    expect(await nodesOf('lote')).not.toContain('node4');
    expect(await stack.printed('lote', pid)).toBe(printed);
    await drvs('drvm delete lote --yes');
  },
  LIMIT_MS,
);

describe('a DRVM without replicas', () => {
  beforeAll(() => create('aula', ['node1']), LIMIT_MS);
  afterAll(async () => {
    await drvs('drvm delete aula --yes');
    for (const node of ['node1', 'node2']) await open(node);
  }, LIMIT_MS);

  it(
    'takes its files along when it is drained or resized while stopped',
    async () => {
      await drvs('drvm stop aula');
      const [{ to, home }] = (await drvs<PlanOutcome>('node drain node1')).slices;
      expect(home).toBe(true);
      await open('node1');
      await drvs(`drvm resize aula nodes=+node1,-${to}`);
      expect(await show('aula')).toMatchObject({
        state: 'stopped',
        nodes: [{ node: 'node1', state: 'stopped' }],
      });
      await expect(containerOf('aula', 'node1')).rejects.toMatchObject({ code: 'ENOENT' });
      await drvs('drvm resize aula nodes=+node2,+node3 cpu=0.6 memory=768Mi disk=3Gi');
      await drvs('drvm start aula');
      await expectFiles('aula');
    },
    LIMIT_MS,
  );

  it(
    'loses nothing to a node that stalls during a drain, and fails the drain for one that crashes',
    async () => {
      const [slow, doomed] = [await sleeper('aula', 'node2'), await sleeper('aula', 'node3')];
      const [stalling, crashing] = [await containerOf('aula', 'node2'), await containerOf('aula', 'node3')];
      const { body: plan } = await stack.rest<{ id: string }>('POST', 'plans', {
        kind: 'drain',
        node: 'node2',
      });
      process.kill(stalling, 'SIGSTOP');
      const { id } = (await stack.rest<OperationView>('POST', `plans/${plan.id}/apply`)).body;
      const operation = async () => (await stack.rest<OperationView>('GET', `operations/${id}`)).body;
      await eventually('the drain runs', async () => (await operation()).state === 'running');
      process.kill(crashing, 'SIGKILL');
      const noticed = eventually(
        'the crash is noticed',
        async () => (await operation()).lostProcesses?.length,
      );
      await stall([stalling], noticed);
      expect(await stack.drvs('op', 'wait', id)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining(`1 process was lost during the operation: aula/${doomed} on node3`),
      });
      expect((await operation()).steps.filter(({ state }) => state === 'failed')).toEqual([]);
      expect(await operation()).toMatchObject({
        state: 'failed',
        error: { code: 'ProcessesLost' },
        lostProcesses: [{ drvm: 'aula', pid: doomed, node: 'node3', command: 'sleep 3000' }],
      });
      expect(await living('aula')).toEqual([slow]);
      expect(await nodesOf('aula')).not.toContain('node2');
    },
    LIMIT_MS,
  );
});

it(
  'a file on other slices than the primary’s moves with them, whether the DRVM runs or not',
  async () => {
    await create('wide', ['node1', 'node2'], ' --disk 2Gi');
    const { id, usableDiskGiB } = await show('wide');
    expect(usableDiskGiB).toBe(2);
    const run = async (...program: string[]) =>
      expect(await stack.drvs('run', 'wide', ...program)).toMatchObject({ code: 0 });
    await addBallast(run, stack.data, id);
    await drvs('drvm resize wide nodes=+node3,-node2');
    expect(await readdir(folderOf('node2'))).not.toContain(id);
    await drvs('drvm stop wide');
    await drvs('node drain node3');
    await open('node3');
    expect(extentsOf(join(folderOf('node3'), '..'), id)).toEqual([]);
    expect(extentsOf(stack.data, id)).not.toEqual([]);
    await drvs('drvm start wide');
    expect(await sh('wide', `sha256sum ${BALLAST}`)).toContain(BALLAST_SUM);
    await drvs('drvm delete wide --yes');
  },
  LIMIT_MS,
);

describe('a replicated DRVM', () => {
  let pid: number;
  beforeAll(async () => {
    await create('lab', ['node1', 'node2', 'node3'], ' --replicas 2');
    pid = await sleeper('lab', 'node1');
    await untilProtected('lab');
  }, LIMIT_MS);

  it(
    'keeps its primary and its processes through a stall',
    async () => {
      await stall([await containerOf('lab', 'node1')]);
      expect(await living('lab')).toEqual([pid]);
      expect(await primaryOf('lab')).toBe('node1');
    },
    LIMIT_MS,
  );

  it(
    'is not drained, resized or switched off below three nodes',
    async () => {
      await drvs('node cordon node4');
      const { code, stdout, stderr } = await stack.drvs(...words('node drain node3 --json'));
      expect([code, JSON.parse(stderr).code]).toEqual([1, 'NodeNotEmpty']);
      expect(JSON.parse(stdout).stays).toMatchObject([{ what: 'lab@node3', rule: 'quorum' }]);
      expect((await stack.rest<NodeView>('GET', 'nodes/node3')).body.state).toBe('draining');
      for (const [line, cause] of [
        ['plan drain node3 --apply', 'not empty'],
        ['node power off node3', 'not empty'],
        ['drvm resize lab nodes=2', 'needs 3 nodes'],
      ])
        expect(await stack.drvs(...words(line!))).toMatchObject({
          code: 1,
          stderr: expect.stringContaining(cause!),
        });
      expect(await nodesOf('lab')).toEqual(['node1', 'node2', 'node3']);
    },
    LIMIT_MS,
  );

  it(
    'is shown and alerted as unprotected when a drain is allowed to merge it, until the node is restored',
    async () => {
      await drvs('alert change drvm-unprotected --for 1s');
      await drvs('node drain node3 --allow-unprotected');
      expect((await stack.drvs(...words('drvm show lab'))).stdout).toMatch(
        /Protected: +no: failover needs three/,
      );
      const { data } = await stack.graphql('{ drvm(name: "lab") { protection { isProtected reason } } }');
      expect(data).toEqual({ drvm: { protection: { isProtected: false, reason: 'too-few-nodes' } } });
      await eventually('the alert fires', async () =>
        (await stack.list<AlertView>('alerts?state=firing')).some(({ rule }) => rule === 'drvm-unprotected'),
      );
      await drvs('node restore node3');
      await open('node4');
      await untilProtected('lab');
    },
    LIMIT_MS,
  );

  it(
    'fails over after a drain and a resize have replaced all the nodes that it began with',
    async () => {
      const safe = await drvs<{ pid: number }>('run lab --detach --replicate --node node1 /bin/sleep 3000');
      await drvs('node drain node1');
      expect((await show('lab')).protection).toMatchObject({ isProtected: true });
      await open('node1');
      await drvs('drvm resize lab nodes=+node1,-node2');
      expect(await nodesOf('lab')).toEqual(['node1', 'node3', 'node4']);
      expect(await living('lab')).toEqual([pid, safe.pid]);
      const primary = await primaryOf('lab');
      const safeRow = async () =>
        (await stack.rest<ProcessRow>('GET', `drvms/lab/processes/${safe.pid}`)).body;
      if ((await safeRow()).node !== primary) await drvs(`migrate lab ${safe.pid} --to ${primary}`);
      await eventually(
        'the process has a backup',
        async () => (await safeRow()).replication?.state === 'protected',
      );
      expect((await stack.drvs('ps', 'lab')).stdout).toMatch(/BACKUP +COMMAND/);
      await expectFailover('lab');
      expect(await living('lab')).toContain(safe.pid);
    },
    LIMIT_MS,
  );

  it(
    'moves with its files, snapshots and replica while it is stopped, and stays stopped',
    async () => {
      await drvs('drvm stop lab');
      const primary = await primaryOf('lab');
      await drvs(`node drain ${primary}`);
      const view = await show('lab');
      expect(view).toMatchObject({ state: 'stopped', protection: { isProtected: true } });
      expect(await readdir(folderOf(primary))).not.toContain(view.id);
      await open(primary);
      await drvs('drvm start lab');
      await expectFailover('lab');
    },
    LIMIT_MS,
  );

  it(
    'is evacuated from its replica when the node of its primary is lost while it is stopped',
    async () => {
      await drvs('drvm stop lab');
      const primary = await primaryOf('lab');
      const agent = await agentOf(primary);
      process.kill(agent, 'SIGSTOP');
      try {
        await eventually(
          'the node is down',
          async () => (await stack.rest<NodeView>('GET', `nodes/${primary}`)).body.state === 'down',
        );
        expect((await show('lab')).protection).toMatchObject({ isProtected: false });
        await drvs(`node fence ${primary} --confirmed --yes`);
        await drvs(`plan evacuate ${primary} --apply`);
        expect(await show('lab')).toMatchObject({ state: 'stopped', protection: { isProtected: true } });
        await drvs('drvm start lab');
        await expectFiles('lab');
      } finally {
        process.kill(agent, 'SIGCONT');
      }
    },
    LIMIT_MS,
  );
});
