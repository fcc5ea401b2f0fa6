import type { DrvmView, NodeView, OperationView, Page, Problem } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { startApi, type TestApi } from '../support/api.js';
import { TestCluster } from '../support/cluster.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

let postgres: TestPostgres;
let api: TestApi;
let cluster: TestCluster;

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  cluster = new TestCluster(api);
  await cluster.tenant('physics');
});

beforeEach(async () => {
  for (const name of ['node1', 'node2']) (await cluster.node(name)).containerCall = () => [];
});

afterEach(async () => {
  const isSound = await cluster.ledgerAddsUp();
  cluster.stop();
  await cluster.empty('operation', 'drvm', 'enrolmentToken', 'node');
  await cluster.database.unrestricted.tenant.updateMany({ data: { quotaCpuMilli: null } });
  expect(isSound).toBe(true);
});

afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

/** Two of these fill a node. */
const SIZE = { cpu: 1.5, memoryMiB: 1536, onDemand: true };

async function succeed(id: string) {
  const ended = (await api.admin.get<OperationView>(`/operations/${id}/wait?timeoutSeconds=120`)).expect(200);
  expect([ended.state, ended.error?.message]).toEqual(['succeeded', undefined]);
}

async function createMany(count: number, more = {}) {
  const drvms = Array.from({ length: count }, (_, index) => ({ name: `s${index}`, ...SIZE, ...more }));
  const made = await api.admin.post<{ items: { operationId: string }[] }>('/drvms/batch', {
    tenant: 'physics',
    drvms,
  });
  for (const { operationId } of made.expect(202).items) await succeed(operationId);
}

const command = async (name: string, verb: string) =>
  succeed((await api.admin.post<OperationView>(`/drvms/${name}/${verb}`)).expect(202).id);
const all = async () => (await api.admin.get<Page<DrvmView>>('/drvms')).expect(200).items;
const on = async (node: string) =>
  (await all()).filter(({ nodes }) => nodes.some((slice) => slice.node === node)).map(({ name }) => name);
const allocated = async () =>
  (await api.admin.get<Page<NodeView>>('/nodes')).expect(200).items.map((node) => node.allocated.cpu);

test('DRVMs on demand are spread over the nodes, and hold CPU and memory only while they run', async () => {
  await createMany(8);
  expect((await all()).map(({ state, onDemand }) => [state, onDemand])).toEqual(
    Array(8).fill(['stopped', true]),
  );
  expect(await on('node1')).toHaveLength(4);
  expect(await allocated()).toEqual([0, 0]);

  const [name] = await on('node2');
  await command(name!, 'start');
  expect(await allocated()).toEqual([0, 1.5]);
  await command(name!, 'stop');
  expect(await allocated()).toEqual([0, 0]);
  const spans = await cluster.database.unrestricted.$queryRaw<{ cpu: number; disk: number }[]>`
    SELECT cpu_milli AS cpu, disk_gib AS disk FROM usage_span WHERE drvm = ${name} ORDER BY id`;
  expect(spans.map(({ cpu, disk }) => [cpu, disk])).toEqual([
    [0, 1],
    [1500, 1],
    [0, 1],
  ]);
});

test('requests that come together start it once, and a list of its processes does not', async () => {
  await createMany(1);
  (await api.admin.get('/drvms/s0/processes')).expect(409);
  const responses = await Promise.all([1, 2, 3].map(() => api.admin.get('/drvms/s0/files?list=true&path=/')));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200]);
  expect(await cluster.database.unrestricted.operation.count({ where: { kind: 'drvm.start' } })).toBe(1);
});

test('a full cluster, or a full quota, refuses the start and leaves the DRVM stopped', async () => {
  await createMany(6);
  const [first, second] = [await on('node1'), await on('node2')];
  for (const name of [...first.slice(1), ...second.slice(1)]) await command(name, 'start');
  expect((await api.admin.post<Problem>(`/drvms/${first[0]}/start`)).body).toMatchObject({
    code: 'InsufficientResources',
    detail: `${first[0]} cannot start now: no node has 1.5 vCPU and 1536 MiB of free memory`,
  });

  await command(first[1]!, 'stop');
  await cluster.database.unrestricted.tenant.updateMany({ data: { quotaCpuMilli: 5000 } });
  expect((await api.admin.get<Problem>(`/drvms/${first[0]}/files?path=/`)).body.code).toBe('QuotaExceeded');
  expect(await allocated()).toEqual([1.5, 3]);
});

test('the quota does not count them while they are stopped, but refuses one that could never start', async () => {
  await cluster.database.unrestricted.tenant.updateMany({ data: { quotaCpuMilli: 2000 } });
  await createMany(4);
  const large = { name: 'large', tenant: 'physics', ...SIZE, cpu: 3 };
  expect((await api.admin.post<Problem>('/drvms', large)).body.code).toBe('QuotaExceeded');
});

test('no drain or resize gives a stopped one a slice that is larger than its node', async () => {
  await createMany(1, { cpu: 5, nodes: 2 });
  const plan = await api.admin.post('/plans', { kind: 'drain', node: 'node2' });
  expect(plan.body).toMatchObject({ rejected: [{ what: 's0@node2', rule: 'too-large' }] });
  for (const change of [{ nodes: 1 }, { cpu: 9 }])
    expect((await api.admin.patch<Problem>('/drvms/s0', change)).body.code).toBe('InsufficientResources');
  await command('s0', 'start');
});

test('a stopped one grows although its node is full, and one that is not on demand keeps its resources', async () => {
  await createMany(1, { nodes: ['node1'] });
  const { operation } = (
    await api.admin.post<{ operation: OperationView }>('/drvms', {
      name: 'fixed',
      tenant: 'physics',
      cpu: 3,
      memoryMiB: 512,
      nodes: ['node1'],
    })
  ).expect(202);
  await succeed(operation.id);
  await command('fixed', 'stop');
  await succeed((await api.admin.patch<OperationView>('/drvms/s0', { cpu: 3 })).expect(202).id);
  expect(await allocated()).toEqual([3, 0]);
  expect((await api.admin.post<Problem>('/drvms/s0/start')).body.detail).toContain('bound to');
});
