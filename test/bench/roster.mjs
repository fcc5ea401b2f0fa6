// A course from a roster, with its people, group, leases and invitation links, against a batch of as many plain DRVMs.
// Each request is timed until its response. A batch responds before its operations start, while an import still has work
// to do and shares the API with them; so the targets are judged with all operations but one held in the queue.
import pg from 'pg';
import { startApi } from './support/api-process.mjs';
import { insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { Report } from './support/report.mjs';

const NODES = 100;
const ROUNDS = 5;
const SIZE = { cpu: 0.1, memoryMiB: 200, diskGiB: 1 };
const report = new Report();
const postgres = await startPostgres();
const api = await startApi(postgres.url);
const client = new pg.Client({ connectionString: postgres.url });
await client.connect();

async function timed(path, body, made) {
  const begun = performance.now();
  const response = await api.rest('POST', path, body);
  const ms = performance.now() - begun;
  made(response);
  await emptyTables();
  await client.query('VACUUM ANALYZE');
  return ms;
}

async function emptyTables() {
  try {
    await client.query(`DELETE FROM operation; DELETE FROM course; DELETE FROM drvm; DELETE FROM user_group;
      DELETE FROM private_drvm; DELETE FROM app_user WHERE role = 'member'`);
  } catch (error) {
    // It deletes operations that the API is running, and may deadlock with them.
    if (error.code !== '40P01') throw error;
    await emptyTables();
  }
}

function batch(count) {
  const drvms = Array.from({ length: count }, (_, n) => ({ name: `d${n}`, ...SIZE }));
  return timed('/drvms/batch', { tenant: 'bench', drvms }, () => undefined);
}

function course(count) {
  const rows = Array.from({ length: count }, (_, n) => `María,Núñez ${n},student${n}@example.edu`);
  const file = Buffer.from(['Nombre,Apellido(s),Dirección de correo', ...rows].join('\n')).toString('base64');
  return timed('/courses', { name: 'course', template: 'small', file }, ({ course, invitations }) => {
    if (course.drvms !== count || invitations.items.length !== count)
      throw new Error(
        `of ${count} people, ${course.drvms} have a DRVM and ${invitations.items.length} a link`,
      );
  });
}

/** @returns the times of each, without those of a first round */
async function inTurns(...requests) {
  const times = requests.map(() => []);
  for (let round = 0; round <= ROUNDS; round++)
    for (const [index, request] of requests.entries()) times[index].push(await request());
  return times.map((all) => all.slice(1));
}

try {
  await insertNodes(client, NODES, {
    cpuMilli: 64_000,
    memoryMiB: 262_144,
    diskGiB: 4_000,
    networkMbps: 10_000,
  });
  await client.query('ANALYZE');
  await api.rest('POST', '/tenants', { name: 'bench' });
  const body = { ...SIZE, lease: { forSeconds: 120 * 86_400 } };
  await api.rest('POST', '/templates', { name: 'small', tenant: 'bench', body });
  const [busyBatches, busy] = await inTurns(
    () => batch(200),
    () => course(200),
  );
  await api.rest('PUT', '/settings/operations.atOnce', { value: 1 });
  const [batches, small, large] = await inTurns(
    () => batch(200),
    () => course(200),
    () => course(2_000),
  );
  const add = (name, ours, peer, peers, wanted) =>
    report.add({ name, unit: 'ms', ours, peer, peers, wanted });
  add('a roster of 200', small, 'a batch of 200 DRVMs', batches, { most: 2 });
  add('a roster of 2,000', large, 'a roster of 200', small, { most: 12 });
  add('a roster of 200 while its operations start', busy, 'a batch of 200 DRVMs', busyBatches);
} finally {
  await client.end();
  await api.stop();
  await postgres.stop();
}
report.end();
process.exit(0);
