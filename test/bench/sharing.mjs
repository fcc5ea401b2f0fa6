// Lists among 10,000 DRVMs of one department, with sharing rules and without. Two departments of that size stand side by
// side. In one, every DRVM has an owner and a share; in the other, none has. Both answer with a page of the same length.
import pg from 'pg';
import { startApi } from './support/api-process.mjs';
import { insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { median, Report } from './support/report.mjs';

const DRVMS = 10_000;
const PEOPLE = 2_000;
const NODES = 200;
const TUTORED = 200;
const ROUNDS = 7;
const REQUESTS = 15;
const report = new Report();
const postgres = await startPostgres();
const api = await startApi(postgres.url);
const client = new pg.Client({ connectionString: postgres.url });
await client.connect();

/** @returns the token of a new person, who made it personally */
async function person(name, role, tenant) {
  const user = await api.rest('POST', '/users', { name, role, tenant });
  const { id, token } = await api.rest('POST', '/tokens', { name, role, tenant });
  await client.query('UPDATE api_token SET created_by_id = $1 WHERE id = $2', [user.id, id]);
  return token;
}

async function fill(tenant, nodeIds) {
  const { id } = await api.rest('POST', '/tenants', { name: tenant });
  await client.query(
    `INSERT INTO drvm (tenant_id, name, state, wanted_state)
     SELECT $1, 'd' || n, 'stopped', 'stopped' FROM generate_series(0, $2::int - 1) n`,
    [id, DRVMS],
  );
  await client.query(
    `INSERT INTO slice (drvm_id, tenant_id, node_id, slice_index, cpu_milli, memory_mib, disk_gib, network_mbps)
     SELECT id, tenant_id, ($2::uuid[])[1 + substr(name, 2)::int % $3], 0, 100, 256, 1, 0 FROM drvm WHERE tenant_id = $1`,
    [id, nodeIds, NODES],
  );
  return id;
}

/** An operation and an event for each DRVM, which has its owner by then. */
async function writeHistory(id) {
  await client.query(
    `INSERT INTO operation (kind, state, ended_at, subject, tenant_id, drvm_id, requested_by)
     SELECT 'drvm.create', 'succeeded', now(), 'drvm/' || name, tenant_id, id, 'user/admin' FROM drvm WHERE tenant_id = $1`,
    [id],
  );
  await client.query(
    `INSERT INTO event (kind, text, tenant_id, drvm_id, drvm)
     SELECT 'drvm.stopped', name || ' is stopped', tenant_id, id, name FROM drvm WHERE tenant_id = $1 ORDER BY id`,
    [id],
  );
}

async function list(token, path) {
  const response = await fetch(`${api.url}/api/v1${path}`, { headers: { authorization: `Bearer ${token}` } });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return (await response.json()).items.length;
}

async function timeOf(token, path) {
  const times = [];
  for (let n = 0; n < REQUESTS; n++) {
    const begun = performance.now();
    await list(token, path);
    times.push(performance.now() - begun);
  }
  return median(times);
}

try {
  const nodeIds = await insertNodes(client, NODES, {
    cpuMilli: 64_000,
    memoryMiB: 262_144,
    diskGiB: 4_000,
    networkMbps: 10_000,
  });
  for (const key of ['rateLimits.token', 'rateLimits.tenant'])
    await api.rest('PUT', `/settings/${key}`, { value: null });
  const open = await fill('open', nodeIds);
  const owned = await fill('owned', nodeIds);
  const member = await person('member', 'member', 'open');
  const cases = [
    ['a student', await person('p0', 'member', 'owned'), member],
    [`a tutor of ${TUTORED}`, await person('tutor', 'member', 'owned'), member],
    [
      'an administrator',
      await person('head', 'tenant-admin', 'owned'),
      await person('chief', 'tenant-admin', 'open'),
    ],
  ];
  const group = await api.rest('POST', '/groups', { name: 'tutors', tenant: 'owned', members: ['tutor'] });
  await client.query(`
    INSERT INTO app_user (name, role, tenant_id, password_hash)
      SELECT 'p' || n, 'member', '${owned}', '' FROM generate_series(1, ${PEOPLE - 1}) n;
    UPDATE drvm d SET is_private = true, owner_id = u.id FROM app_user u
      WHERE d.tenant_id = '${owned}' AND u.name = 'p' || substr(d.name, 2)::int % ${PEOPLE};
    INSERT INTO drvm_share (id, drvm_id, user_id, access) SELECT gen_random_uuid(), d.id, u.id, 'use'
      FROM drvm d JOIN app_user u ON u.name = 'p' || (substr(d.name, 2)::int + 1) % ${PEOPLE} WHERE d.tenant_id = '${owned}';
    INSERT INTO drvm_share (id, drvm_id, group_id, access) SELECT gen_random_uuid(), id, '${group.id}', 'view'
      FROM drvm WHERE tenant_id = '${owned}' AND substr(name, 2)::int < ${TUTORED}`);
  for (const tenant of [open, owned]) await writeHistory(tenant);
  await client.query('VACUUM ANALYZE');
  for (const path of ['/drvms', '/operations', '/events']) {
    for (const [who, token, peer] of cases) {
      const length = await list(token, path);
      const [ours, peers] = [[], []];
      for (let round = -1; round < ROUNDS; round++) {
        const times = [await timeOf(token, path), await timeOf(peer, `${path}?limit=${length}`)];
        if (round < 0) continue;
        ours.push(times[0]);
        peers.push(times[1]);
      }
      const name = `\`GET ${path}\` by ${who}, ${length} items`;
      report.add({ name, unit: 'ms', ours, peer: 'without owners', peers, wanted: { most: 1.3 } });
    }
  }
} finally {
  await client.end();
  await api.stop();
  await postgres.stop();
}
report.end();
process.exit(0);
