// The API against its peers, each beside ours in the same round:
// - reads of different DRVMs over REST and over GraphQL, while heartbeats and writes go on, against a bare Fastify route
//   that runs the SQL of the REST read;
// - a quota changed over REST (validated, in one transaction with its audit entry), against pgbench's simple update;
// - a page of 50 nodes with 50 callers;
// - a job for a node through our queues, against bare BullMQ on the same PostgreSQL.
// PostgreSQL is one for all of it and writes to its disk. `-- api read write` runs only those parts.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import autocannon from 'autocannon';
import pg from 'pg';
import { startAgents } from './support/agents.mjs';
import { startApi, startServer } from './support/api-process.mjs';
import { insertDrvms, insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const ROUNDS = 3;
const SECONDS = 2;
const WARM_SECONDS = 1;
const CALLERS = 50;
const WRITERS = 8;
const NODES = 100;
const DRVMS = 500;
const TENANTS = 200;
/** During reads, a quota is changed this often. */
const WRITE_EVERY_MS = 20;
const JOBS = 300;
const JOBS_AT_ONCE = 8;
const DRVM_QUERY =
  'query ($id: ID) { drvm(id: $id) { name tenant state slices { node cpu memoryMiB state } } }';
const run = promisify(execFile);
const peers = join(dirname(fileURLToPath(import.meta.url)), 'peers');

const parts = process.argv.slice(2).filter((word) => !word.startsWith('-'));
const wants = (part) => parts.length === 0 || parts.includes(part);

/** Requests answered with 2xx in a second, and the p99 latency. */
async function load(options) {
  const { requests, latency, non2xx, errors } = await autocannon({ connections: CALLERS, ...options });
  if (non2xx > 0 || errors > 0) throw new Error(`${options.url}: ${non2xx} refused, ${errors} failed`);
  return { rate: requests.average, p99: latency.p99 };
}

async function inTurn(ours, peer) {
  const own = [];
  const other = [];
  await ours(WARM_SECONDS);
  await peer(WARM_SECONDS);
  for (let round = 0; round < ROUNDS; round++) {
    own.push(await ours(SECONDS));
    other.push(await peer(SECONDS));
  }
  return { own, other };
}

/** The statement that pgbench's simple update sends, by eight clients of node-postgres, where pgbench is not installed. */
async function simpleUpdate(client, seconds) {
  const clients = await Promise.all(
    Array.from({ length: WRITERS }, async () => {
      const one = new pg.Client({ connectionString: client });
      await one.connect();
      return one;
    }),
  );
  const until = performance.now() + seconds * 1000;
  let count = 0;
  await Promise.all(
    clients.map(async (one) => {
      while (performance.now() < until) {
        const account = 1 + Math.floor(Math.random() * 100_000);
        await one.query('BEGIN');
        await one.query(`UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = ${account}`);
        await one.query(`SELECT abalance FROM pgbench_accounts WHERE aid = ${account}`);
        await one.query(
          `INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (1, 1, ${account}, 1, CURRENT_TIMESTAMP)`,
        );
        await one.query('END');
        count++;
      }
    }),
  );
  for (const one of clients) await one.end();
  return count / seconds;
}

async function pgbench(database, seconds) {
  const { stdout } = await run('pgbench', [
    '-N',
    '-n',
    '-c',
    String(WRITERS),
    '-j',
    '2',
    '-T',
    String(seconds),
    database,
  ]);
  return Number(/tps = ([\d.]+)/.exec(stdout)[1]);
}

const report = new Report();
const postgres = await startPostgres();
const api = await startApi(postgres.url);
const headers = { authorization: `Bearer ${api.token}` };
const client = new pg.Client({ connectionString: postgres.url });
await client.connect();
const tenants = [];
for (let t = 0; t < TENANTS; t++) tenants.push((await api.rest('POST', '/tenants', { name: `t${t}` })).id);
const amounts = { cpuMilli: 16_000, memoryMiB: 65_536, diskGiB: 1_000, networkMbps: 10_000 };
const nodeIds = await insertNodes(client, NODES, amounts);
const drvms = await insertDrvms(client, tenants[0], nodeIds, DRVMS, 2, {
  cpuMilli: 250,
  memoryMiB: 512,
  diskGiB: 1,
  networkMbps: 10,
});
await client.query('ANALYZE');

try {
  if (wants('write')) {
    const hasPgbench = await run('pgbench', ['--version']).then(
      () => true,
      () => false,
    );
    await client.query('CREATE DATABASE pgbench');
    const database = postgres.url.replace(/drvs$/, 'pgbench');
    if (hasPgbench) await run('pgbench', ['-i', '-q', '-s', '1', database]);
    else {
      const maker = new pg.Client({ connectionString: database });
      await maker.connect();
      await maker.query(`CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp, filler char(22));
        CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, bid int, abalance int, filler char(84)) WITH (fillfactor = 100);
        INSERT INTO pgbench_accounts SELECT n, 1, 0, '' FROM generate_series(1, 100000) n; ANALYZE`);
      await maker.end();
    }
    let quota = 0;
    const requests = tenants.map((id) => ({
      method: 'PATCH',
      path: `/api/v1/tenants/${id}`,
      headers: { ...headers, 'content-type': 'application/json' },
      setupRequest: (request) => ({ ...request, body: JSON.stringify({ quota: { memoryMiB: ++quota } }) }),
    }));
    const { own, other } = await inTurn(
      async (duration) => (await load({ url: api.url, requests, duration, connections: WRITERS })).rate,
      (seconds) => (hasPgbench ? pgbench(database, seconds) : simpleUpdate(database, seconds)),
    );
    report.add({
      name: 'a quota changed over REST, 8 callers',
      unit: 'requests/s',
      ours: own,
      peer: hasPgbench ? 'pgbench -N -c 8' : 'the statements of pgbench -N by node-postgres',
      peers: other,
      wanted: { least: 0.25 },
    });
  }

  if (wants('page')) {
    const ours = [];
    const rates = [];
    const page = { url: `${api.url}/api/v1/nodes?limit=50`, headers };
    await load({ ...page, duration: WARM_SECONDS });
    for (let round = 0; round < ROUNDS; round++) {
      const { p99, rate } = await load({ ...page, duration: SECONDS });
      ours.push(p99);
      rates.push(rate);
    }
    report.add({
      name: 'a page of 50 nodes, 50 callers, p99',
      unit: 'ms',
      ours,
      wanted: { most: 50 },
    });
    report.add({ name: 'pages of 50 nodes', unit: 'requests/s', ours: rates });
  }

  if (wants('jobs')) {
    const { JobQueues } = await source('apps/api/src/platform/background-jobs/job-queues.ts');
    const { NodeJobs } = await source('apps/api/src/platform/background-jobs/node-jobs.ts');
    const { Queue, Worker, createPostgresBackend } = await import('bullmq');
    const queues = await JobQueues.open({ databaseUrl: postgres.url, redisUrl: null }, () => undefined);
    const jobs = new NodeJobs(queues);
    const nodeId = nodeIds[0];
    jobs.serve(nodeId, async () => ({}));
    const { signal } = new AbortController();
    const pool = new pg.Pool({ connectionString: postgres.url, max: 20, options: '-c search_path=bullmq' });
    pool.on('error', () => undefined);
    const bareQueue = new Queue('bench', { connection: pool }, createPostgresBackend);
    const ended = new Map();
    const bareWorker = new Worker(
      'bench',
      async () => ({}),
      { connection: pool, concurrency: JOBS_AT_ONCE, removeOnComplete: { age: 600, count: 2_000 } },
      createPostgresBackend,
    );
    bareWorker.on('completed', (job) => ended.get(job.id)?.());
    const rate = async (one) => {
      const begun = performance.now();
      let left = JOBS;
      await Promise.all(
        Array.from({ length: JOBS_AT_ONCE }, async () => {
          while (left-- > 0) await one(randomUUID());
        }),
      );
      return (JOBS / (performance.now() - begun)) * 1000;
    };
    const data = { operationId: randomUUID(), drvmId: randomUUID(), graceMs: 0 };
    const { own, other } = await inTurn(
      () => rate((key) => jobs.run(nodeId, 'drvm.stop', data, { key, withinMs: 60_000, signal })),
      () =>
        rate((id) => {
          const done = new Promise((resolve) => ended.set(id, resolve));
          return bareQueue.add('drvm.stop', data, { jobId: id }).then(() => done);
        }),
    );
    await bareWorker.close();
    await bareQueue.close();
    await pool.end();
    await jobs.stopServing(nodeId);
    await queues.close();
    report.add({
      name: 'a queued job for a node, from its creation to its result',
      unit: 'jobs/s',
      ours: own,
      peer: 'bare BullMQ',
      peers: other,
      wanted: { least: 0.5 },
    });
  }

  // Last: once the simulated agents have reported, their nodes count as up only while they send heartbeats.
  if (wants('read')) {
    const { TOKENS } = await source('apps/api/src/identity/auth/auth.service.ts');
    const { DRVMS_BY_ID } = await source('apps/api/src/drvms/lifecycle/drvm-reads.ts');
    const [{ id: tokenId }] = (await client.query('SELECT id FROM api_token')).rows;
    const bare = await startServer(join(peers, 'bare-read.mjs'), {
      DATABASE_URL: postgres.url,
      STATEMENTS: JSON.stringify({ token: TOKENS, tokenId, drvm: DRVMS_BY_ID }),
    });
    const { rows: held } = await client.query(
      'SELECT node_id, array_agg(drvm_id::text) AS drvm_ids FROM slice GROUP BY node_id',
    );
    const stopAgents = await startAgents(
      api.url,
      client,
      held.map((row) => [row.node_id, row.drvm_ids]),
    );
    let isReading = true;
    const writes = (async () => {
      for (let n = 1; isReading; n++) {
        await api.rest('PATCH', `/tenants/${tenants[1 + (n % (TENANTS - 1))]}`, { quota: { memoryMiB: n } });
        await delay(WRITE_EVERY_MS);
      }
    })();
    const rest = (id) => ({ method: 'GET', path: `/api/v1/drvms/${id}`, headers });
    const graphql = (id) => ({
      method: 'POST',
      path: '/graphql',
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify({ query: DRVM_QUERY, variables: { id } }),
    });
    const answer = await (await fetch(`${api.url}/graphql`, graphql(drvms[0]))).json();
    if (!answer.data?.drvm) throw new Error(`the GraphQL query fails: ${JSON.stringify(answer)}`);
    // Each request picks its own DRVM: callers that walked one list side by side would share their rows.
    const rateOf = (url, requestOf) => async (duration) => {
      const setupRequest = (request) => ({
        ...request,
        ...requestOf(drvms[Math.floor(Math.random() * DRVMS)]),
      });
      return (await load({ url, requests: [{ setupRequest }], duration })).rate;
    };
    for (const [name, requestOf] of [
      ['REST', rest],
      ['GraphQL', graphql],
    ]) {
      const { own, other } = await inTurn(rateOf(api.url, requestOf), rateOf(bare.url, rest));
      report.add({
        name: `reads of ${DRVMS} DRVMs over ${name}, during heartbeats and writes`,
        unit: 'requests/s',
        ours: own,
        peer: 'bare Fastify route',
        peers: other,
        wanted: { least: 0.5 },
      });
    }
    isReading = false;
    await writes;
    stopAgents();
    await bare.stop();
  }
} finally {
  await client.end();
  await api.stop();
  await postgres.stop();
}
report.end();
process.exit(0);
