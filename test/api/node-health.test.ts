import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { HealthRequests } from '../../apps/api/src/cluster/agents/health-requests.js';
import { measure } from '../../apps/api/src/monitoring/alerts/measurements.js';
import { NodeHealth } from '../../apps/api/src/orchestration/failure/node-health.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

const PASSES = [{ name: 'command', passed: true, detail: '' }];
const FAILS = [{ name: 'command', passed: false, detail: 'bad fan' }];
let started: StartedCluster;
let agents: AgentPeer[];

beforeAll(async () => {
  started = await startCluster();
});
afterAll(() => started?.stop());
beforeEach(async () => {
  agents = await Promise.all(['n1', 'n2', 'n3'].map((name) => started.cluster.node(name)));
  for (const agent of agents) agent.health = PASSES;
});
afterEach(async () => {
  started.cluster.stop();
  await started.cluster.empty('operation', 'drvm', 'enrolmentToken', 'node', 'event', 'setting');
});

const db = () => started.database.unrestricted;
const rest = (method, path, body?) =>
  started.cluster.rest<Record<string, never>>(started.admin, method, path, body);
const cordonOf = async (name) => (await rest('GET', `nodes/${name}`)).cordon;
const sparedBecause = async (name) => (await rest('GET', `nodes/${name}/rules`)).health.sparedBecause;
const alerting = async () =>
  (await measure(db() as never, 'node.unhealthy'))
    .flatMap(({ subject, value }) => (value ? subject : []))
    .sort();

/** The periodic check of a node. */
function check(agent: AgentPeer, health = agent.health) {
  agent.health = health;
  return started.api.app.get(NodeHealth, { strict: false }).check({ id: agent.nodeId }, false);
}

async function passForFiveMinutes(agent: AgentPeer) {
  await check(agent, PASSES);
  await db()
    .$executeRaw`UPDATE node SET health = health || '{"passingSince": 0}' WHERE id = ${agent.nodeId}::uuid`;
  await check(agent);
}

test('a node that fails is cordoned and returns by itself, until it flaps', async () => {
  for (let round = 0; round < 2; round++) {
    await check(agents[0], FAILS);
    await check(agents[0], PASSES);
    expect(await cordonOf('n1')).toMatchObject({ reason: 'bad fan', isAutomatic: true });
    expect(await alerting()).toEqual(['node/n1']);
    await passForFiveMinutes(agents[0]);
    expect(await rest('GET', 'nodes/n1')).toMatchObject({ state: 'up' });
    expect(await alerting()).toEqual([]);
  }
  await check(agents[0], FAILS);
  await passForFiveMinutes(agents[0]);
  expect((await cordonOf('n1')).reason).toContain('cordoned 3 times within a day');
  await rest('POST', 'nodes/n1/check');
  await until('the check has ended', async () => (await rest('GET', 'nodes/n1')).probation === 'passed');
  expect(await rest('GET', 'nodes/n1')).toMatchObject({ state: 'up' });
});

test('a command that fails on every node alerts, and cordons none', async () => {
  for (const agent of agents) agent.health = FAILS;
  await Promise.all(agents.map((agent) => check(agent)));
  expect(await Promise.all(['n1', 'n2', 'n3'].map(sparedBecause))).toEqual(['common', 'common', 'common']);
  expect(await db().node.count({ where: { wantedState: 'active' } })).toBe(3);
  expect(await alerting()).toHaveLength(3);
  expect((await rest('POST', 'diagnosis', {})).findings).toContainEqual(
    expect.objectContaining({ check: 'health', subject: 'n1', status: 'failed', detail: 'bad fan' }),
  );
});

test("a prolog that fails for one person's jobs alerts, and takes the node from nobody else", async () => {
  const prolog = { name: 'prolog', passed: false, detail: 'no home' };
  await check(agents[0], [...PASSES, { ...prolog, isOfOnePerson: true }]);
  expect([await sparedBecause('n1'), await cordonOf('n1')]).toEqual(['person', undefined]);
  expect(await alerting()).toEqual(['node/n1']);
  await check(agents[0], [...PASSES, prolog]);
  expect(await cordonOf('n1')).toMatchObject({ reason: 'prolog: no home' });
});

test('nodes that fail together do not pass the limit', async () => {
  await Promise.all(agents.slice(0, 2).map((agent) => check(agent, FAILS)));
  expect(await db().node.count({ where: { wantedState: 'active' } })).toBe(2);
  expect(await Promise.all(['n1', 'n2'].map(sparedBecause))).toContain('limit');
});

test('the last node in service stays, and so does any while failure handling is off', async () => {
  for (const name of ['n2', 'n3']) await rest('POST', `nodes/${name}/cordon`);
  await check(agents[0], FAILS);
  expect(await sparedBecause('n1')).toBe('limit');
  await rest('PUT', 'failures/settings', { mode: 'off' });
  await check(agents[0]);
  expect(await sparedBecause('n1')).toBe('off');
});

test("a passing check does not end an administrator's cordon", async () => {
  await check(agents[0], FAILS);
  await rest('POST', 'nodes/n1/cordon');
  await rest('POST', 'nodes/n2/cordon', { reason: 'new disk' });
  for (const agent of agents) await passForFiveMinutes(agent);
  expect(await cordonOf('n1')).toMatchObject({ reason: 'bad fan', isAutomatic: false });
  expect(await cordonOf('n2')).toMatchObject({ reason: 'new disk', isAutomatic: false });
  await rest('POST', 'nodes/n2/uncordon');
  expect(await cordonOf('n2')).toBeUndefined();
});

test('a job queue cordons a node only for a supra-administrator, and only one of its own', async () => {
  const { tenantId, api } = started;
  await rest('POST', 'drvms', {
    name: 'lab',
    tenant: 'physics',
    cpu: 0.5,
    memoryMiB: 400,
    diskGiB: 0,
    nodes: ['n1'],
  });
  await until('lab runs', async () => (await rest('GET', 'drvms/lab')).state === 'running');
  const drvm = await rest('GET', 'drvms/lab');
  const person = async (name, role, tenantId?) =>
    (await db().user.create({ data: { name, role, tenantId, passwordHash: '' } })).id;
  const [root, manager] = [
    await person('root1', 'supra-admin'),
    await person('mia', 'tenant-admin', tenantId),
  ];
  const ask = (personId, node, at = new Date()) =>
    api.app.get(HealthRequests, { strict: false }).onCordonWanted!({
      drvmId: drvm.id,
      node,
      at: at.toISOString(),
      data: { personId, reason: 'fan' },
    } as never);
  await expect(ask(manager, 'n1')).rejects.toMatchObject({ code: 'NotAllowed' });
  await expect(ask(root, 'n2')).rejects.toMatchObject({ code: 'NotAllowed' });
  await ask(root, 'n1', new Date(Date.now() - 60_000));
  expect(await db().node.count({ where: { wantedState: 'active' } })).toBe(3);
  await ask(root, 'n1');
  expect(await cordonOf('n1')).toMatchObject({ reason: 'fan', by: 'user/root1' });
  const token = await db().apiToken.findFirstOrThrow({ where: { role: 'supra-admin' } });
  await expect(ask('token:unknown', 'n1')).rejects.toMatchObject({ code: 'NotAllowed' });
  await ask(`token:${token.id}`, 'n1');
  expect(await cordonOf('n1')).toMatchObject({ by: `token/${token.name}` });
});
