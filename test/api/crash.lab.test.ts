import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type AgentMethod,
  type DrvmView,
  DrvsError,
  type EventView,
  type NodeView,
  type OperationView,
} from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import pg from 'pg';
import { AgentPeer } from '../support/agent-peer.js';
import { ApiProcess, buildAll } from '../support/api-process.js';
import { until } from '../support/cluster.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { hasRedis, startRedis, type TestRedis } from '../support/redis.js';
import { testWith } from '../support/requirements.js';

/** Until another process takes up what a killed one had begun: its lock must run out first. */
const TAKEN_UP_WITHIN_MS = 60_000;

let postgres: TestPostgres;
let redis: TestRedis | null = null;
let folder: string;
let api: ApiProcess;
let token: string;
let agents: AgentPeer[] = [];

beforeAll(async () => {
  await buildAll();
  postgres = await startPostgres();
  if (hasRedis) redis = await startRedis();
});
afterAll(async () => {
  await redis?.stop();
  await postgres?.stop();
});

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'drvs-crash-'));
});

afterEach(async () => {
  for (const agent of agents) agent.disconnect();
  agents = [];
  await api?.kill();
  await rm(folder, { recursive: true, force: true });
});

async function call<T>(method: string, path: string, body?: unknown): Promise<T> {
  const response = await fetch(`${api.url}/api/v1/${path}`, {
    method,
    headers: { authorization: `Bearer ${token}`, ...(body ? { 'content-type': 'application/json' } : {}) },
    body: body ? JSON.stringify(body) : undefined,
  });
  const answer = (await response.json()) as T;
  if (!response.ok) throw new Error(`${method} ${path}: HTTP ${response.status} ${JSON.stringify(answer)}`);
  return answer;
}

async function clusterOfTwo(): Promise<void> {
  await api.start();
  const bootstrap = await api.bootstrap();
  token = bootstrap.token;
  for (const [index, enrolToken] of bootstrap.enrolTokens.entries()) {
    const agent = new AgentPeer(api.url, `node${index + 1}`);
    expect((await agent.enrol(enrolToken)).status).toBe(201);
    void agent.stayConnected();
    agents.push(agent);
  }
  await until(
    'both nodes are up',
    async () => {
      const { items } = await call<{ items: NodeView[] }>('GET', 'nodes');
      return (
        items.length === 2 && items.every(({ state, probation }) => state === 'up' && probation === 'passed')
      );
    },
    TAKEN_UP_WITHIN_MS,
  );
  await call('POST', 'tenants', { name: 'physics', quota: {} });
}

const create = (name: string) =>
  call<{ operation: OperationView; drvm: DrvmView }>('POST', 'drvms', {
    name,
    tenant: 'physics',
    cpu: 1,
    memoryMiB: 512,
    diskGiB: 2,
    nodes: 2,
  });

const ended = (id: string) =>
  until(
    'the operation has ended',
    async () => {
      const operation = await call<OperationView>('GET', `operations/${id}`).catch(() => null);
      return operation && !['queued', 'running'].includes(operation.state) ? operation : undefined;
    },
    TAKEN_UP_WITHIN_MS,
  );

async function allocated(): Promise<number[]> {
  const { items } = await call<{ items: NodeView[] }>('GET', 'nodes');
  return items.map((node) => (node as NodeView & { allocated: { cpu: number } }).allocated.cpu);
}

/** Where the agent of node2 stands, by DRVM, when the API is killed. */
const STANDS_IN: Record<string, AgentMethod> = {
  preparing: 'drvm.prepare',
  starting: 'drvm.start',
  undone: 'drvm.delete',
  deleted: 'drvm.delete',
};

const KILLED = 'what agents were doing when the API was killed is done once, and to its end';
test(`${KILLED} (jobs on postgresql)`, () => killWhileWorking('postgresql'), 240_000);
testWith('redis')(`${KILLED} (jobs on redis)`, () => killWhileWorking('redis'), 240_000);

async function killWhileWorking(backend: 'postgresql' | 'redis') {
  api = await ApiProcess.on(await postgres.createDatabase(), folder, {
    DRVS_BOOTSTRAP_NODES: '2',
    ...(backend === 'redis' ? { REDIS_URL: `${redis?.url}` } : {}),
  });
  await clusterOfTwo();
  const ids = new Map<string, string>();
  const nameOf = (id: string | undefined) =>
    until('the name is known', () => [...ids].find(([, drvmId]) => drvmId === id)?.[0]);
  const begin = async (name: string) => {
    const { operation, drvm } = await create(name);
    ids.set(name, drvm.id);
    return operation.id;
  };
  await ended(await begin('deleted'));

  const standing = new Set<string>();
  let goOn = (): void => undefined;
  const isStartedAgain = new Promise<void>((resolve) => {
    goOn = resolve;
  });
  const [first, second] = agents as [AgentPeer, AgentPeer];
  first.before = async (method, drvmId) => {
    if (method === 'drvm.start' && (await nameOf(drvmId)) === 'undone')
      throw new DrvsError('InsufficientResources', 'no memory left');
  };
  second.before = async (method, drvmId) => {
    if (!Object.values(STANDS_IN).includes(method)) return;
    const name = await nameOf(drvmId);
    if (STANDS_IN[name] !== method) return;
    standing.add(name);
    await isStartedAgain;
  };
  const begun = {
    preparing: await begin('preparing'),
    starting: await begin('starting'),
    undone: await begin('undone'),
    deleted: (await call<OperationView>('DELETE', 'drvms/deleted')).id,
  };
  await until('each stands', () => standing.size === Object.keys(STANDS_IN).length, TAKEN_UP_WITHIN_MS);
  await api.kill();
  await api.start();
  goOn();

  const [preparing, starting, undone, deleted] = await Promise.all(Object.values(begun).map(ended));
  for (const operation of [preparing, starting, deleted])
    expect(operation).toMatchObject({ state: 'succeeded', progress: 1, error: null });
  for (const operation of [preparing, starting])
    expect(operation!.steps.every(({ state }) => state === 'succeeded')).toBe(true);
  expect(undone).toMatchObject({ state: 'compensated', error: { code: 'InsufficientResources' } });
  const { items } = await call<{ items: DrvmView[] }>('GET', 'drvms');
  expect(items.map(({ name, state }) => [name, state]).sort()).toEqual([
    ['preparing', 'running'],
    ['starting', 'running'],
  ]);
  expect(await allocated()).toEqual([1, 1]);
  for (const { containers } of agents)
    expect([...containers.keys()].sort()).toEqual(items.map(({ id }) => id).sort());
}

describe('after a restart of the API', () => {
  test('silence counts from then on: nobody is told to be down for not having been heard meanwhile', async () => {
    const databaseUrl = await postgres.createDatabase();
    api = await ApiProcess.on(databaseUrl, folder, { DRVS_BOOTSTRAP_NODES: '2' });
    await clusterOfTwo();
    const [stays, leaves] = agents as [AgentPeer, AgentPeer];
    await api.kill();
    leaves.disconnect();
    // As if it had been away for five minutes.
    const client = new pg.Client({ connectionString: databaseUrl });
    await client.connect();
    // A heartbeat that the killed process had sent to the database may still be written.
    await until('its connections are gone', async () => {
      const others = `SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()`;
      return (await client.query(others)).rowCount === 0;
    });
    await client.query(`UPDATE node SET last_seen_at = last_seen_at - interval '5 minutes'`);
    await client.query(`UPDATE api_process SET seen_at = seen_at - interval '5 minutes'`);
    await client.end();
    await api.start();
    const nodes = async () => (await call<{ items: NodeView[] }>('GET', 'nodes')).items;
    const first = await nodes();
    expect(first.map(({ name, state }) => [name, state])).toEqual([
      ['node1', 'up'],
      ['node2', 'up'],
    ]);
    // It is said when it was really heard last.
    expect(Date.now() - Date.parse(first[1]!.lastSeenAt!)).toBeGreaterThan(4 * 60_000);
    await until('one is heard again', () => stays.isConnected);
    await until(
      'the other is missed after all',
      async () => (await nodes()).some(({ name, state }) => name === 'node2' && state === 'down'),
      TAKEN_UP_WITHIN_MS,
    );
    const told = await until('it is told', async () => {
      const { items } = await call<{ items: EventView[] }>('GET', 'events');
      const down = items.filter(({ kind }) => ['node.down', 'node.lost'].includes(kind));
      return down.length > 0 ? down : undefined;
    });
    expect(told.map(({ kind, node }) => [kind, node])).toEqual([['node.down', 'node2']]);
    expect((await nodes())[0]).toMatchObject({ name: 'node1', state: 'up' });
  }, 240_000);
});
