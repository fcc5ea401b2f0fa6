import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import pg from 'pg';
import { BackupCatalog } from '../../apps/api/src/backups/repository/backup-catalog.js';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import { OperationQueue } from '../../apps/api/src/operations/operation-queue.js';
import { SYSTEM } from '../../apps/api/src/platform/access/actor.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { migrate } from '../../apps/api/src/platform/database/migrator.js';
import { EventsService } from '../../apps/api/src/platform/events/events.service.js';
import { RetentionService } from '../../apps/api/src/platform/retention/retention.service.js';
import { preparePostgres } from '../../apps/cli/src/stack/postgres.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { TestCluster, until } from '../support/cluster.js';
import { startPostgres, startServerWithoutRoles, type TestPostgres } from '../support/postgres.js';
import { sql } from '../support/sql.js';
import { WebhookReceiver } from '../support/webhook-receiver.js';

const DAY_MS = 86_400_000;

let postgres: TestPostgres;
let source: string;
let folder: string;
let files: object;
let api: TestApi;
let receiver: WebhookReceiver;
const cleanUps = [];

beforeAll(async () => {
  postgres = await startPostgres();
  source = await postgres.createDatabase();
  folder = await mkdtemp(join(tmpdir(), 'drvs-restore-'));
  files = { secretFile: join(folder, 'secret'), bootstrapFile: join(folder, 'bootstrap.json') };
  api = await startApi(source, files);
  receiver = await new WebhookReceiver().start();
  for (const name of ['physics', 'chemistry']) await new TestCluster(api).tenant(name);
  (await api.admin.send('PUT', '/settings/webhooks.allowPrivateAddresses', { value: true })).expect(200);
  receiver.secret = (await api.admin.post('/webhooks', { url: receiver.url, events: ['test.*'] })).expect(
    201,
  ).secret;
});
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});
afterAll(async () => {
  await api?.stop();
  await receiver?.stop();
  await postgres?.stop();
  await rm(folder, { recursive: true, force: true });
});

const event = (text) => `INSERT INTO event (kind, text) VALUES ('test.event', '${text}') RETURNING id`;
const textsAfter = async (cursor, of = api) =>
  (await of.app.get(EventsService).since(SYSTEM, cursor, 500))
    .filter(({ kind }) => kind === 'test.event')
    .map(({ text }) => text);
const delivery = (text) =>
  until(`the delivery of "${text}"`, () => receiver.received.find((each) => each.text === text));

async function openTransaction(url) {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  cleanUps.push(() => client.end());
  await client.query('BEGIN; SELECT pg_current_xact_id()');
  return client;
}

describe('events and webhooks', () => {
  test('wait neither for another database nor for a transaction that writes no event', async () => {
    await (await openTransaction(await postgres.createDatabase())).query(event('elsewhere'));
    await openTransaction(source);
    await sql(source, event('prompt'));
    await delivery('prompt');
    expect(await textsAfter(null)).toEqual(['prompt']);
  });

  test('wait for a lower id, also when its transaction began later', async () => {
    const [{ id }] = await sql(source, event('cursor'));
    const [older, newer] = [await openTransaction(source), await openTransaction(source)];
    await newer.query(event('first'));
    await older.query(`${event('second')}; COMMIT`);
    expect(await textsAfter(id)).toEqual([]);
    await newer.query('COMMIT');
    await delivery('second');
    expect(await textsAfter(id)).toEqual(['first', 'second']);
    expect(receiver.received.slice(-2).map(({ text }) => text)).toEqual(['first', 'second']);
  });
});

describe('a dump restored on a new server', () => {
  async function client(name, ...args) {
    const { bin, env } = await preparePostgres();
    return promisify(execFile)(join(bin, name), args, { env: { ...process.env, ...env } });
  }

  /** @returns URLs for the new server's superuser and for the ordinary role that owns the database */
  async function restore({ dumpOptions = [], as = 'owner' } = {}) {
    const dump = join(folder, 'dump.sql');
    await client('pg_dump', '--no-owner', ...dumpOptions, '--file', dump, source);
    const server = await startServerWithoutRoles();
    cleanUps.push(() => server.stop());
    await sql(server.url, 'CREATE ROLE site LOGIN');
    await sql(server.url, 'CREATE DATABASE restored OWNER site');
    const superuser = server.url.replace(/postgres$/, 'restored');
    const urls = { superuser, owner: superuser.replace('drvs@', 'site@') };
    await client('psql', '-X', '--quiet', '--file', dump, urls[as]);
    return urls;
  }

  const accessRules = async (url) => [
    await sql(url, `SELECT * FROM pg_policies ORDER BY tablename, policyname`),
    await sql(
      url,
      `SELECT relname, relrowsecurity, privilege_type FROM pg_class, aclexplode(relacl) WHERE grantee = 'drvs_app'::regrole ORDER BY 1, 3`,
    ),
    await sql(
      url,
      `SELECT proname, has_function_privilege('drvs_app', oid, 'EXECUTE') FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1, 2`,
    ),
  ];

  test('gets its grants and policies back, shows its events, sends what was pending and reuses no id', async () => {
    // The old server has seen many more transactions than the new one.
    await sql(
      source,
      'DO $$ BEGIN FOR n IN 1..20000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$',
    );
    await until(
      'nothing is pending',
      async () => (await sql(source, `SELECT FROM webhook_delivery WHERE state = 'pending'`)).length === 0,
    );
    await sql(source, `UPDATE webhook SET retry_at = now() + interval '1 day'`);
    await sql(source, event('pending'));
    const { owner, superuser } = await restore();
    const [{ id: cursor }] = await sql(source, event('after the dump'));
    const [{ issued }] = await sql(source, 'SELECT max(id) AS issued FROM webhook_delivery');

    const refusal = await migrate(owner).catch((error) => error);
    await sql(superuser, refusal.hint.split('superuser: ')[1]);
    const restored = await startApi(owner, files);
    cleanUps.push(() => restored.stop());
    expect(await accessRules(owner)).toEqual(await accessRules(source));
    const member = await restored.clientFor('tenant-admin', 'physics');
    expect((await member.get('/tenants')).body.items.map(({ name }) => name)).toEqual(['physics']);

    await sql(owner, 'UPDATE webhook SET retry_at = NULL');
    expect((await delivery('pending')).isSigned).toBe(true);
    expect(await textsAfter(null, restored)).toContain('pending');
    const [{ id }] = await sql(owner, event('new'));
    expect(Number(/\d+$/.exec((await delivery('new')).id))).toBeGreaterThan(Number(issued));
    expect(await textsAfter(cursor, restored)).toEqual(['new']);
    // An ordinary restart skips no ids.
    await migrate(owner);
    expect(Number((await sql(owner, event('next')))[0].id) - Number(id)).toBeLessThan(5);
  });

  test('deletes nothing until it is confirmed, and leases that had ended are then kept anew', async () => {
    const { pool, unrestricted: before } = api.app.get(Database);
    const { id: tenantId } = await before.tenant.findUniqueOrThrow({ where: { name: 'physics' } });
    const drvm = async (name) =>
      (
        await before.drvm.create({
          data: { name, tenantId, dvos: 'mol', state: 'stopped', wantedState: 'stopped' },
        })
      ).id;
    const ids = { ended: await drvm('ended'), due: await drvm('due'), doomed: await drvm('doomed') };
    const [startsAt, endsAt] = [400, 300].map((days) => new Date(Date.now() - days * DAY_MS));
    const terms = { tenantId, startsAt, endsAt, keepSeconds: 86_400 };
    // From here on, the source only serves as the dump.
    await api.app.get(LeaseLoop).stop();
    await api.app.get(OperationQueue).stop();
    await api.app.get(RetentionService).stop();
    await before.lease.create({ data: { drvmId: ids.ended, ...terms, state: 'ended', endedAt: endsAt } });
    await before.lease.create({ data: { drvmId: ids.due, ...terms } });
    await before.drvmTombstone.createMany({ data: [{ drvmId: ids.doomed }, { drvmId: randomUUID() }] });
    const unfinished = { subject: 'test', requestedBy: 'user/test' };
    await before.operation.createMany({
      data: [
        { ...unfinished, kind: 'drvm.delete', state: 'running', drvmId: ids.doomed },
        { ...unfinished, kind: 'drvm.start', drvmId: ids.due, params: { reset: { from: 'empty' } } },
        ...['image.delete', 'image.pull', 'backup.prune'].map((kind) => ({ ...unfinished, kind })),
      ],
    });
    await pool.query(`INSERT INTO event (kind, text, at) VALUES ('old.event', 'old', $1)`, [endsAt]);

    const { superuser } = await restore({ as: 'superuser' });
    const restored = await startApi(superuser, files);
    cleanUps.push(() => restored.stop());
    const admin = new ApiClient(restored.url, api.admin.token);
    const db = restored.app.get(Database).unrestricted;
    const sweep = async () => {
      await restored.app.get(LeaseLoop).check();
      await restored.app.get(RetentionService).sweep();
      return {
        operations: await db.operation.count({ where: { state: { not: 'cancelled' } } }),
        oldEvents: await db.event.count({ where: { kind: 'old.event' } }),
        leases: (await db.lease.findMany({ orderBy: { state: 'asc' } })).map(({ state }) => state),
        tombstones: (await db.drvmTombstone.findMany()).map(({ isHeld }) => isHeld),
      };
    };
    expect(await sweep()).toEqual({
      operations: 0,
      oldEvents: 1,
      leases: ['active', 'ended'],
      tombstones: [true],
    });
    expect((await admin.get('/drvms/ended/lease')).expect(200)).toMatchObject({
      isHeld: true,
      filesUntil: null,
    });
    expect((await admin.get('/recovery')).expect(200).leases.map(({ drvm }) => drvm)).toEqual([
      'due',
      'ended',
    ]);
    await until('the alert', () => db.alert.count({ where: { rule: { name: 'database-restored' } } }));
    const { id } = (await admin.post('/backups/prune')).expect(202);
    expect((await admin.get(`/operations/${id}/wait?timeoutSeconds=60`)).expect(200)).toMatchObject({
      state: 'succeeded',
      steps: [{ state: 'skipped' }],
    });
    // The repository has later backups than the dump, and only the newest of each DRVM counts.
    const catalog = restored.app.get(BackupCatalog);
    const ana = await db.user.create({ data: { name: 'ana', role: 'member', tenantId, passwordHash: '' } });
    const { clusterId } = await catalog.state();
    const backup = (name, daysAgo, ownerId) => ({
      ...{
        format: 1,
        id: randomUUID(),
        clusterId,
        files: 1,
        bytes: 1,
        snapshot: 'abcdef12',
        isScheduled: true,
      },
      createdAt: new Date(Date.now() - daysAgo * DAY_MS).toISOString(),
      drvm: { id: ids[name], name, tenantId, tenant: 'physics', ownerId },
    });
    await catalog.add([
      backup('ended', 2),
      backup('ended', 1, ana.id),
      backup('due', 2, ana.id),
      backup('due', 1),
    ]);
    expect(await db.drvm.findMany({ where: { isPrivate: true } })).toMatchObject([
      { name: 'ended', ownerId: ana.id },
    ]);

    const dean = await restored.clientFor('tenant-admin', 'physics');
    (await dean.post('/recovery/confirm')).expect(403);

    const confirmedAt = Date.now();
    (await admin.post('/recovery/confirm')).expect(200);
    await until('the lease ends', async () => (await sweep()).leases[0] === 'ended');
    expect(await sweep()).toEqual({
      operations: 1,
      oldEvents: 0,
      leases: ['ended', 'ended'],
      tombstones: [false],
    });
    for (const name of ['due', 'ended']) {
      const { filesUntil } = (await admin.get(`/drvms/${name}/lease`)).expect(200);
      expect(Date.parse(filesUntil)).toBeGreaterThanOrEqual(confirmedAt + DAY_MS);
    }
    await migrate(superuser);
    expect((await admin.get('/recovery')).expect(200)).toMatchObject({ restoredAt: null, leases: [] });
  }, 120_000);

  test('is repaired unaided by a role that may create roles, and refused by one that does not own it', async () => {
    const { owner, superuser } = await restore({ dumpOptions: ['--no-acl'], as: 'superuser' });
    await migrate(superuser);
    expect(await accessRules(superuser)).toEqual(await accessRules(source));
    await sql(superuser, 'GRANT ALL ON ALL TABLES IN SCHEMA public TO site');
    await expect(migrate(owner)).rejects.toThrow('belong to the role drvs, not to site');
  });
});
