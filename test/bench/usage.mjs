// A year's usage page, which is a table by person and a chart by day, with 1,000,000 jobs against 100,000.
// Both sites have 300 people with two projects each, in five DRVMs of ten nodes. The jobs are summed as primaries report them.
import pg from 'pg';
import { startApi } from './support/api-process.mjs';
import { startPostgres } from './support/postgres.mjs';
import { Report } from './support/report.mjs';

const ROUNDS = 7;
const YEAR = 'from=2026-01-01&to=2027-01-01';
const rowsOf = (jobs) => `
  INSERT INTO tenant (name) SELECT 't' || n FROM generate_series(0, 4) n;
  INSERT INTO drvm (tenant_id, name) SELECT id, name FROM tenant;
  CREATE TEMP TABLE part AS SELECT d.*, gen_random_uuid() AS node_id FROM drvm d, generate_series(1, 10);
  INSERT INTO usage_span (slice_id, tenant_id, tenant, drvm_id, drvm, node_id, node, cpu_milli, memory_mib, disk_gib, network_mbps, from_at)
    SELECT node_id, tenant_id, name, id, name, node_id, 'node', 64000, 262144, 1, 0, '2026-01-01Z' FROM part;
  INSERT INTO usage_measured (drvm_id, node_id, hour, tenant_id, tenant, drvm, node, cpu_ms, memory_mib_ms)
    SELECT id, node_id, hour, tenant_id, name, name, 'node', 2e8, 5e11
    FROM generate_series('2026-01-01Z'::timestamptz, '2026-12-31 23:00Z', '1 hour') hour, part;
  SELECT setseed(0.59);
  INSERT INTO usage_daily
    SELECT day, d.id, 'person' || person, 'project' || (person + turn) % 60, d.tenant_id, count(*), 4 * count(*), 3 * count(*), 8 * count(*), 4 * count(*), 0
    FROM (SELECT '2026-01-01'::date + floor(random() * 365)::int AS day, floor(random() * 300)::int AS person, n % 2 AS turn
      FROM generate_series(1, ${jobs}) n) job JOIN drvm d ON d.name = 't' || person % 5
    GROUP BY 1, 2, 3, 4, 5`;

const stops = [];

async function startSite(jobs) {
  const postgres = await startPostgres();
  stops.unshift(postgres.stop);
  const api = await startApi(postgres.url);
  stops.unshift(api.stop);
  const client = new pg.Client({ connectionString: postgres.url });
  await client.connect();
  await client.query(rowsOf(jobs));
  await client.query('VACUUM ANALYZE');
  await client.end();
  return { api, jobs };
}

async function timeOfPage({ api, jobs }) {
  const begun = performance.now();
  for (const by of ['person', 'day']) {
    const { total } = await api.rest('GET', `/usage?${YEAR}&by=${by}`);
    if (total.jobs !== jobs) throw new Error(`by ${by}, it counts ${total.jobs} of ${jobs} jobs`);
  }
  return performance.now() - begun;
}

const report = new Report();
try {
  const [large, small] = [await startSite(1_000_000), await startSite(100_000)];
  const [ours, peers] = [[], []];
  for (let round = -1; round < ROUNDS; round++) {
    const times = [await timeOfPage(large), await timeOfPage(small)];
    if (round < 0) continue;
    ours.push(times[0]);
    peers.push(times[1]);
  }
  report.add({
    name: "a year's usage page with 1,000,000 jobs",
    unit: 'ms',
    ours,
    peer: 'a tenth of the jobs',
    peers,
    wanted: { most: 2 },
  });
} finally {
  for (const stop of stops) await stop();
}
report.end();
process.exit(0);
