import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '../../apps/api/src/gen/client.js';
import { ActorStatements } from '../../apps/api/src/platform/database/actor-statements.js';
import { migrate } from '../../apps/api/src/platform/database/migrator.js';
import { newId } from '../../apps/api/src/platform/database/new-id.js';
import { addNode, startApi } from '../support/api.js';
import { TestCluster } from '../support/cluster.js';
import { runningDrvm } from '../support/guests.js';
import { startPgBouncer } from '../support/pgbouncer.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { describeWith } from '../support/requirements.js';
import { setDefaults, sql } from '../support/sql.js';

let postgres: TestPostgres;
const running = [];
const keep = (thing) => {
  running.unshift(thing);
  return thing;
};

beforeAll(async () => {
  postgres = await startPostgres();
});
afterEach(async () => {
  for (const thing of running.splice(0)) await thing.stop();
});
afterAll(() => postgres?.stop());

/** Jobs run, live and dead nodes are told apart, and a department sees only its own. */
async function expectWorkingCluster(url) {
  const api = keep(await startApi(url));
  const cluster = keep(new TestCluster(api));
  for (const name of ['physics', 'chemistry']) await cluster.tenant(name);
  await cluster.node('alive');
  const id = await runningDrvm(cluster, api.bootstrap.token, {
    name: 'lab',
    tenant: 'physics',
    cpu: 1,
    memoryMiB: 512,
    nodes: ['alive'],
  });
  await addNode(api, 'dead');
  await cluster.database.pool.query(
    `UPDATE node SET last_seen_at = now() - interval '10 minutes' WHERE name = 'dead'`,
  );
  for (const [name, state] of Object.entries({ alive: 'up', dead: 'down' }))
    expect((await api.admin.get(`/nodes/${name}`)).body.state).toBe(state);
  const [own, other] = [await api.clientFor('member', 'physics'), await api.clientFor('member', 'chemistry')];
  expect((await own.get(`/drvms/${id}`)).status).toBe(200);
  expect((await other.get(`/drvms/${id}`)).status).toBe(404);
  expect((await other.get('/drvms')).body.items).toEqual([]);
  return { database: cluster.database };
}

describe("a site's own PostgreSQL", () => {
  test('may have any session defaults', async () => {
    const url = await postgres.createEmptyDatabase();
    await setDefaults(url, {
      timezone: 'Europe/Madrid',
      datestyle: 'SQL, DMY',
      intervalstyle: 'sql_standard',
      bytea_output: 'escape',
      extra_float_digits: '-10',
      standard_conforming_strings: 'off',
      default_transaction_isolation: 'serializable',
      row_security: 'off',
      synchronous_commit: 'off',
    });
    const { database } = await expectWorkingCluster(url);
    expect((await database.pool.query('SHOW synchronous_commit')).rows).toEqual([
      { synchronous_commit: 'on' },
    ]);
  });

  test('may be given options in the URL, which are kept where they do no harm', async () => {
    const options = encodeURIComponent('-c work_mem=7MB -c timezone=America/Argentina/Buenos_Aires');
    const { database } = await expectWorkingCluster(`${await postgres.createDatabase()}?options=${options}`);
    expect((await database.pool.query('SHOW work_mem')).rows).toEqual([{ work_mem: '7MB' }]);
  });

  test('may give the role a schema of its own', async () => {
    const url = await postgres.createEmptyDatabase();
    await sql(url, 'CREATE SCHEMA AUTHORIZATION current_user');
    await expectWorkingCluster(url);
  });

  test('serves nothing and refuses to start when row-level security does not bind', async () => {
    const url = await postgres.createDatabase();
    const api = keep(await startApi(url));
    await new TestCluster(api).tenant('physics');
    const member = await api.clientFor('member', 'physics');
    await sql(url, 'ALTER TABLE drvm OWNER TO drvs_app');
    for (const path of ['/drvms', `/drvms/${newId()}`]) {
      const response = await fetch(`${api.url}/api/v1${path}`, {
        headers: { authorization: `Bearer ${member.token}` },
      });
      expect(response.status).toBe(500);
    }
    await expect(migrate(url)).rejects.toThrow('row-level security does not apply');
  });
});

describeWith('pgbouncer')('behind PgBouncer', () => {
  test.each([{}, { ignore_startup_parameters: 'options', server_reset_query: '' }])(
    'session pooling works (%j)',
    async (settings) => {
      const { url } = keep(
        await startPgBouncer(await postgres.createEmptyDatabase(), { pool_mode: 'session', ...settings }),
      );
      await expectWorkingCluster(url);
    },
  );

  test.each([
    { pool_mode: 'transaction' },
    { pool_mode: 'transaction', server_round_robin: '1' },
    { pool_mode: 'statement' },
  ])('other modes are refused with the remedy (%j)', async (settings) => {
    const { url } = keep(await startPgBouncer(await postgres.createDatabase(), settings));
    await Promise.all([1, 2, 3, 4].map(() => sql(url, 'SELECT pg_sleep(0.1)')));
    await expect(migrate(url)).rejects.toMatchObject({ hint: expect.stringContaining('pool_mode=session') });
  });

  test('a statement stays bound when the pooler resets its session after startup', async () => {
    const direct = await postgres.createDatabase();
    const [{ id }] = await sql(
      direct,
      `INSERT INTO tenant (id, name) VALUES ($1, 'physics'), ($2, 'chemistry') RETURNING id`,
      [newId(), newId()],
    );
    const { url } = keep(await startPgBouncer(direct, { pool_mode: 'transaction', default_pool_size: '1' }));
    const statements = new ActorStatements(url, 'read-only');
    keep({ stop: () => statements.end() });
    const read = () =>
      statements.query(
        { role: 'member', tenantId: id },
        { name: 'names', text: 'SELECT name FROM tenant' },
        [],
      );
    expect((await read()).rows).toEqual([{ name: 'physics' }]);
    await sql(url, 'RESET ROLE');
    expect((await read()).rows).toEqual([{ name: 'physics' }]);
  });
});

test.each([
  ['Europe/Madrid', 'Europe/Madrid'],
  ['Europe/London', 'Europe/London'],
  ['America/Argentina/Buenos_Aires', 'America/Argentina/Buenos_Aires'],
  ['Asia/Kolkata', 'UTC'],
  ['UTC', 'Europe/Madrid'],
])(
  'times that Prisma stored through a session in %s keep their meaning after an upgrade in %s',
  async (written, upgraded) => {
    const url = await postgres.createDatabase();
    await setDefaults(url, { timezone: written });
    const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
    keep({ stop: () => prisma.$disconnect() });
    const tenant = await prisma.tenant.create({ data: { name: 'physics' } });
    const times = ['01-15T10', '01-15T11', '01-15T13', '07-15T10'].map((at) => new Date(`2030-${at}:00Z`));
    for (const [n, at] of times.entries()) {
      await prisma.enrolmentToken.create({
        data: { hash: String(n).repeat(64), createdBy: 'test', expiresAt: at },
      });
      await prisma.demandHour.create({ data: { hour: at, seconds: 1, milliSeconds: 1, peakMilli: 1 } });
    }
    const byServer = await sql(
      url,
      `INSERT INTO drvm (id, tenant_id, name) VALUES ($1, $2, 'lab') RETURNING created_at`,
      [newId(), tenant.id],
    );

    await setDefaults(url, { timezone: upgraded });
    await sql(url, `DELETE FROM _prisma_migrations WHERE migration_name LIKE '%_utc_timestamps'`);
    expect(await migrate(url)).toHaveLength(1);

    const column = async (name, table) =>
      (await sql(url, `SELECT ${name} FROM ${table} ORDER BY 1`)).map((row) => row[name]);
    expect(await column('expires_at', 'enrolment_token')).toEqual(times);
    expect(await column('hour', 'demand_hour')).toEqual(times);
    expect(await column('created_at', 'tenant')).toEqual([tenant.createdAt]);
    expect(await sql(url, 'SELECT created_at FROM drvm')).toEqual(byServer);
  },
);
