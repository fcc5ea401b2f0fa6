// The first page of the management lists in a cluster of 1,000 nodes and 10,000 DRVMs, against a tenth of it.
// The nodes are rows without agents, so the time excludes what the lists of jobs and pools ask of nodes.
import pg from 'pg';
import { startApi } from './support/api-process.mjs';
import { insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { median, Report } from './support/report.mjs';

const ROUNDS = 7;
const REQUESTS = 15;
const AMOUNTS = { cpuMilli: 64_000, memoryMiB: 262_144, diskGiB: 4_000, networkMbps: 10_000 };
/** A department and an environment for each node, and ten DRVMs with a job, a grant and a port. */
const ROWS = `
  UPDATE node SET found_traits = '{dvos:linux,pool:bench}', pool_gib = 1000000;
  CREATE TEMP TABLE numbered AS SELECT id AS node_id, substr(name, 5)::int AS n FROM node;
  INSERT INTO tenant (name) SELECT 't' || n FROM numbered;
  INSERT INTO environment (id, tenant_id, name, size_bytes) SELECT gen_random_uuid(), id, 'stats', 1e9 FROM tenant;
  INSERT INTO environment_version (id, environment_id, number, requested, packages, variables, kernels, size_bytes, created_by)
    SELECT gen_random_uuid(), id, 1, '{pandas}', ARRAY(SELECT 'package' || n || '=1.0=h0' FROM generate_series(1, 200) n),
      '{}', '{python3}', 1e9, 'user/admin' FROM environment;
  INSERT INTO drvm (tenant_id, name, state, outbound, request)
    SELECT id, name || '-' || n, 'running', '{198.51.100.0/24}', '{"nodeGroup": ["pool:bench"]}' FROM tenant, generate_series(0, 9) n;
  INSERT INTO slice (drvm_id, tenant_id, node_id, slice_index, cpu_milli, memory_mib, disk_gib, network_mbps, active_jobs)
    SELECT d.id, d.tenant_id, node_id, 0, 100, 256, 1, 0, 1
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id JOIN numbered ON t.name = 't' || n;
  INSERT INTO published_port (node_id, port, target, drvm_id, tenant_id)
    SELECT node_id, 8000 + row_number() OVER (PARTITION BY node_id), 80, drvm_id, tenant_id FROM slice;
  INSERT INTO drvm_disk_use SELECT id, abs(hashtext(name)) % 1000 FROM drvm`;
const NODE_PAGE = `{ nodePage { all nodes { id name state agentVersion capacity { cpu memoryMiB }
  allocated { cpu memoryMiB } used { cpu memoryMiB } slices { drvmId } } } }`;
const LISTS = {
  nodes: { path: '/graphql', body: JSON.stringify({ query: NODE_PAGE }) },
  pools: { path: '/api/v1/pools' },
  "departments' grants": { path: '/api/v1/grants/tenants?limit=50' },
  "DRVMs' grants and ports": { path: '/api/v1/grants/drvms?limit=50' },
  jobs: { path: '/api/v1/job-queues' },
  environments: { path: '/api/v1/environments?limit=50' },
};

const stops = [];

async function startCluster(nodes) {
  const postgres = await startPostgres();
  stops.unshift(postgres.stop);
  const api = await startApi(postgres.url);
  stops.unshift(api.stop);
  await api.rest('PUT', '/settings/rateLimits.token', { value: null });
  const client = new pg.Client({ connectionString: postgres.url });
  await client.connect();
  await insertNodes(client, nodes, AMOUNTS);
  await client.query(ROWS);
  await client.query('VACUUM ANALYZE');
  await client.end();
  return api;
}

async function timeOf({ url, token }, { path, body }) {
  const headers = { authorization: `Bearer ${token}`, ...(body && { 'content-type': 'application/json' }) };
  const times = [];
  for (let n = 0; n < REQUESTS; n++) {
    const begun = performance.now();
    const page = await (
      await fetch(`${url}${path}`, { method: body ? 'POST' : 'GET', headers, body })
    ).json();
    times.push(performance.now() - begun);
    const rows = page.data?.nodePage.nodes ?? page.items?.[0]?.largest ?? page.items;
    if (!(rows?.length >= 20)) throw new Error(`${path}: ${JSON.stringify(page).slice(0, 500)}`);
  }
  return median(times);
}

const report = new Report();
try {
  const [large, small] = [await startCluster(1_000), await startCluster(100)];
  for (const [name, request] of Object.entries(LISTS)) {
    const [ours, peers] = [[], []];
    for (let round = -1; round < ROUNDS; round++) {
      const times = [await timeOf(large, request), await timeOf(small, request)];
      if (round < 0) continue;
      ours.push(times[0]);
      peers.push(times[1]);
    }
    report.add({
      name: `first page of ${name}`,
      unit: 'ms',
      ours,
      peer: 'a tenth of the rows',
      peers,
      wanted: { most: 2 },
    });
  }
} finally {
  for (const stop of stops) await stop();
}
report.end();
process.exit(0);
