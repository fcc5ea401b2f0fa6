import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { AgentPeer } from '../support/agent-peer.js';
import { startApi, type TestApi } from '../support/api.js';
import { TestCluster, until } from '../support/cluster.js';
import { Guests, runningDrvm } from '../support/guests.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

const WITHIN_MS = 90_000;
let postgres: TestPostgres;
let folder: string;
let databaseUrl: string;
let api: TestApi;
let cluster: TestCluster;
let admin: string;
let guests: Guests;
let nodes: AgentPeer[];

beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.stop());

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'drvs-upgrade-'));
  databaseUrl = await postgres.createDatabase();
  guests = new Guests();
  nodes = [];
});
afterEach(async () => {
  guests.stop();
  for (const node of nodes) node.disconnect();
  await api.stop();
  api = undefined;
  await rm(folder, { recursive: true });
});

/** Starts the API, in the place of the one that runs. */
async function runApi(version: string): Promise<void> {
  for (const node of nodes) node.disconnect();
  await api?.stop();
  const files = { secretFile: join(folder, 'secret'), bootstrapFile: join(folder, 'bootstrap.json') };
  api = await startApi(databaseUrl, { ...files, version });
  cluster = new TestCluster(api);
  for (const node of nodes) await Object.assign(node, { url: api.url }).connect();
}

async function setUp(apiVersion: string, agentVersion: string, count: number): Promise<void> {
  await runApi(apiVersion);
  await cluster.tenant('physics');
  admin = await cluster.token('supra-admin');
  for (let n = 1; n <= count; n++) nodes.push(guests.attach(await cluster.node(`node${n}`, agentVersion)));
}

const rest = (method: string, path: string, body?: unknown) => cluster.rest(admin, method, path, body);
const plan = () => rest('POST', 'upgrade/plan', {});
const upgrade = (body = {}) => rest('POST', 'upgrade', body);
const ended = (id: string) => rest('GET', `operations/${id}/wait?timeoutSeconds=120`);
const drvm = (name: string, on: string[] | number) =>
  runningDrvm(cluster, admin, { name, tenant: 'physics', cpu: 1, memoryMiB: 512, nodes: on });
const versions = async () =>
  (await rest('GET', 'nodes')).items.map(({ agentVersion, containerVersions }) =>
    [agentVersion, ...containerVersions].join(' '),
  );
const awaiting = (id: string, { name }: AgentPeer) =>
  until(
    `${name} is awaited`,
    async () => (await rest('GET', `operations/${id}`)).awaits.includes(name),
    WITHIN_MS,
  );
const stops = () => nodes.flatMap(({ calls }) => calls).filter(({ method }) => method === 'drvm.stop');

async function install(node: AgentPeer, version: string): Promise<void> {
  node.disconnect();
  node.version = version;
  await node.connect();
  await until(
    'its version is known',
    async () => (await rest('GET', `nodes/${node.name}`)).agentVersion === version,
  );
}

describe('a rolling upgrade', () => {
  test('replaces agents and containers node by node, and outlives the API and a failed command', async () => {
    await setUp('0.3.0', '0.2.0', 2);
    const lab = await drvm('lab', ['node1']);
    await drvm('bank', ['node2']);
    guests.run(lab, 1, 'node1');
    expect(await plan()).toMatchObject({
      version: '0.3.0',
      nodes: [{ action: 'drain' }, { action: 'drain' }],
      restarts: [],
      operation: null,
    });
    const { id } = await upgrade({ confirmEach: true });
    await awaiting(id, nodes[0]);
    expect(guests.places(lab)).toEqual({ 1: 'node2' });

    await runApi('0.3.0');
    expect((await upgrade()).id).toBe(id);
    await rest('POST', `operations/${id}/continue`, { failure: 'no route to host' });
    expect((await ended(id)).error.message).toContain('the work on node1 failed: no route to host');
    expect((await plan()).operation).toBe(id);

    expect((await upgrade()).id).toBe(id);
    for (const node of nodes) {
      await awaiting(id, node);
      await install(node, '0.3.0');
      await rest('POST', `operations/${id}/continue`, {});
    }
    expect(await ended(id)).toMatchObject({ state: 'succeeded', subject: 'upgrade/0.3.0' });
    expect(guests.places(lab)).toEqual({ 1: 'node1' });
    expect(await versions()).toEqual(['0.3.0', '0.3.0']);
    await expect(upgrade()).rejects.toThrow('there is nothing to upgrade to 0.3.0');
  });

  test('says which DRVM cannot leave its node, and leaves it running unless its restart is confirmed', async () => {
    await setUp('0.3.0', '0.2.0', 1);
    const lab = await drvm('lab', ['node1']);
    guests.run(lab, 1, 'node1');
    expect((await plan()).restarts).toEqual([
      {
        drvm: 'lab',
        drvmId: lab,
        tenant: 'physics',
        processes: 1,
        reason: expect.stringMatching(/^it cannot leave node1: ./),
        node: 'node1',
        rule: expect.any(String),
      },
    ]);
    await expect(upgrade()).rejects.toThrow('only a restart, which ends their programs, can upgrade lab');
    const { id } = await upgrade({ restart: [], withinSeconds: 1 });
    expect((await ended(id)).error.message).toBe('node1 was not upgraded to 0.3.0 within 1 s');

    await install(nodes[0], '0.3.0');
    expect((await upgrade()).id).toBe(id);
    expect((await ended(id)).state).toBe('succeeded');
    expect(await versions()).toEqual(['0.3.0 0.2.0']);
    expect(stops()).toEqual([]);
  });

  test('restarts the confirmed DRVMs after the last node, also if the API restarts meanwhile', async () => {
    await setUp('0.3.0', '0.2.0', 1);
    const [node] = nodes;
    const lab = await drvm('lab', ['node1']);
    await drvm('bank', ['node1']);
    expect((await plan()).restarts.map((each) => each.drvm)).toEqual(['bank', 'lab']);

    const { id } = await upgrade({ restart: [lab], confirmEach: true });
    await awaiting(id, node);
    await install(node, '0.3.0');
    // A restart is cut off by the end of the API.
    const stopped = Promise.withResolvers<void>();
    node.before = (method) => {
      if (method !== 'drvm.start') return;
      stopped.resolve();
      return new Promise(() => undefined);
    };
    expect(stops()).toEqual([]);
    await rest('POST', `operations/${id}/continue`, {});
    await stopped.promise;
    node.before = () => undefined;
    await runApi('0.3.0');

    expect((await ended(id)).state).toBe('succeeded');
    expect(stops().map(({ drvmId }) => drvmId)).toEqual([lab]);
    expect(await versions()).toEqual(['0.3.0 0.2.0']);
    expect((await plan()).restarts.map((each) => each.drvm)).toEqual(['bank']);
  });

  test('leaves a node cordoned that was so before', async () => {
    await setUp('0.3.0', '0.2.0', 1);
    await ended((await rest('POST', 'nodes/node1/drain', {})).id);
    const { id } = await upgrade();
    await awaiting(id, nodes[0]);
    await install(nodes[0], '0.3.0');
    expect((await ended(id)).state).toBe('succeeded');
    expect((await rest('GET', 'nodes/node1')).state).toBe('drained');
  });
});

test('an agent that is too old or too new is refused with the reason, and its DRVM stays', async () => {
  await setUp('0.14.0', '0.13.0', 1);
  const [node] = nodes;
  const lab = await drvm('lab', ['node1']);
  const { event } = cluster.database.unrestricted;
  await until(
    'the node is recorded as up',
    async () => (await event.count({ where: { kind: 'node.up' } })) > 0,
  );
  for (const version of ['0.12.0', '0.12.0', '0.16.0'])
    await expect(install(node, version)).rejects.toThrow('HTTP 409');
  await expect(install(node, 'latest')).rejects.toThrow('HTTP 400');
  const events = await event.findMany({
    where: { kind: 'node.refused' },
    orderBy: { id: 'asc' },
  });
  expect(events.map(({ text }) => text)).toEqual([
    expect.stringContaining("version 0.12.0, too old for the API's 0.14.0. Install 0.14.0"),
    expect.stringContaining("version 0.16.0, too new for the API's 0.14.0. Upgrade the API first"),
  ]);

  const token = await cluster.enrolToken();
  const joining = Object.assign(new AgentPeer(api.url, 'node2'), { version: '0.16.0' });
  expect((await (await joining.enrol(token)).json()).detail).toContain('too new');
  joining.version = '0.14.0';
  expect((await joining.enrol(token)).ok).toBe(true);

  await install(node, '0.13.0');
  expect(node.containers.get(lab).state).toBe('running');
  expect(stops()).toEqual([]);
});
