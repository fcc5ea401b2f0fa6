// The API behind a proxy that leads to one PostgreSQL after another. test/vm/several-servers.lab.test.ts has real failovers.
import { setTimeout as sleep } from 'node:timers/promises';
import { NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { NodeWatch } from '../../apps/api/src/drvms/agent-channel/node-watch.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { migrate } from '../../apps/api/src/platform/database/migrator.js';
import { isDatabaseAway } from '../../apps/api/src/platform/database/sql-state.js';
import { startApi } from '../support/api.js';
import { TestCluster } from '../support/cluster.js';
import { openGate } from '../support/gate.js';
import { startPostgres, startStandby, type TestPostgres } from '../support/postgres.js';
import { sql } from '../support/sql.js';
import { eventually } from '../support/stack.js';

jest.setTimeout(60_000);

let postgres: TestPostgres;
let standby: Awaited<ReturnType<typeof startStandby>>;
beforeAll(async () => {
  postgres = await startPostgres();
  standby = await startStandby();
});
afterAll(() => Promise.all([postgres?.stop(), standby?.stop()]));

const portOf = (url: string) => Number(new URL(url).port);

async function behindGate(resources: AsyncDisposableStack, direct: string) {
  const gate = resources.adopt(await openGate(portOf(direct)), ({ close }) => close());
  return { gate, url: direct.replace(`:${portOf(direct)}/`, `:${gate.port}/`) };
}
const openDatabase = (resources: AsyncDisposableStack, databaseUrl: string) =>
  resources.adopt(new Database({ databaseUrl, databasePool: 2 }), (one) => one.onApplicationShutdown());

test('a change is not acknowledged when another server has flushed it', async () => {
  await using resources = new AsyncDisposableStack();
  const direct = await postgres.createDatabase();
  const successor = resources.adopt(await startPostgres(), (server) => server.stop());
  const other = await successor.createEmptyDatabase();
  await sql(other, `CREATE DATABASE ${new URL(direct).pathname.slice(1)}`);
  const { gate, url } = await behindGate(resources, direct);
  const database = openDatabase(resources, url);
  const change = () => database.systemChange({ name: 'one', text: 'SELECT 1 AS one' }, []);
  expect(await change()).toEqual([{ one: 1 }]);

  gate.open(portOf(other));
  await sql(
    direct,
    `SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name = 'drvs-flush'`,
  );
  await expect(change()).rejects.toThrow('the database failed over or restarted during the change');
});

test('a connection to a standby is refused, and the pool serves again from the primary', async () => {
  await using resources = new AsyncDisposableStack();
  const primary = (await postgres.createDatabase()).replace(/[^/]+$/, 'postgres');
  const { gate, url } = await behindGate(resources, primary);
  const database = openDatabase(resources, url);
  const ask = () => database.unrestricted.$queryRaw`SELECT pg_is_in_recovery() AS standby`;
  gate.open(portOf(standby.url));
  expect(isDatabaseAway(await ask().catch((error) => error))).toBe(true);
  await expect(migrate(url)).rejects.toThrow('the database is a read-only standby');
  gate.open(portOf(primary));
  expect(await ask()).toEqual([{ standby: false }]);
});

test('an agent that connects during an outage of the database is admitted after it, and no node counts as down', async () => {
  await using resources = new AsyncDisposableStack();
  const direct = await postgres.createDatabase();
  const { gate, url } = await behindGate(resources, direct);
  const api = resources.adopt(await startApi(url), (one) => one.stop());
  const cluster = resources.adopt(new TestCluster(api), (one) => one.stop());
  const [early, late] = [await cluster.node('early'), await cluster.node('late')];
  const kinds = async () =>
    (await sql(direct, `SELECT kind FROM event WHERE kind IN ('node.up', 'node.down')`)).map(
      ({ kind }) => kind,
    );
  await api.app.get(NodeWatch).rounds.now();
  const before = await kinds();

  gate.shut();
  for (const agent of [early, late]) agent.disconnect();
  const connected = early.connect();
  await sleep(NODE_DOWN_AFTER_MS + 500);
  gate.open();
  await connected;
  await eventually(
    'the silent node is excused',
    async () => (await api.admin.get('/nodes/late')).body.state === 'up',
    5_000,
  );
  await api.app.get(NodeWatch).rounds.now();
  expect(await kinds()).toEqual(before);
});
