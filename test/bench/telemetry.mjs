// What 1,000 agents cost the API: each is a real WebSocket of the agents' channel and sends a heartbeat every second, with
// one container in it. Measured is the processor time of the API's process. Then how long an event takes to arrive at a
// webhook. Jobs go over Redis, as docs say for clusters of this size.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import pg from 'pg';
import { startAgents } from './support/agents.mjs';
import { startApi } from './support/api-process.mjs';
import { insertDrvms, insertNodes } from './support/cluster-rows.mjs';
import { startPostgres } from './support/postgres.mjs';
import { startRedis } from './support/redis.mjs';
import { quantile, Report } from './support/report.mjs';

const NODES = 1_000;
const ROUNDS = 3;
const ROUND_MS = 5_000;
/** Enough for a p99 that is not simply the slowest. */
const EVENTS = 200;
const TICKS_PER_SECOND = 100;

const report = new Report();
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const cpuSeconds = (pid) => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
};

const redis = await startRedis();
if (redis === null) {
  console.error('  redis-server is not installed: not measured');
  report.end();
  process.exit(0);
}
const postgres = await startPostgres();
const api = await startApi(postgres.url, { env: { REDIS_URL: redis.url } });
const client = new pg.Client({ connectionString: postgres.url });
await client.connect();
let stopAgents;
try {
  const amounts = { cpuMilli: 16_000, memoryMiB: 65_536, diskGiB: 1_000, networkMbps: 10_000 };
  const ids = await insertNodes(client, NODES, amounts);
  const tenant = (await api.rest('POST', '/tenants', { name: 'bench' })).id;
  const drvms = await insertDrvms(client, tenant, ids, NODES, 1, {
    cpuMilli: 250,
    memoryMiB: 512,
    diskGiB: 1,
    networkMbps: 10,
  });
  stopAgents = await startAgents(
    api.url,
    client,
    ids.map((id, nth) => [id, [drvms[nth]]]),
  );
  const cores = [];
  for (let round = 0; round < ROUNDS; round++) {
    const before = cpuSeconds(api.pid);
    const begun = performance.now();
    await pause(ROUND_MS);
    cores.push((cpuSeconds(api.pid) - before) / ((performance.now() - begun) / 1000));
  }
  report.add({
    name: `API's CPU for ${NODES} heartbeats a second`,
    unit: 'cores',
    ours: cores,
    wanted: { most: 0.3 },
  });
  const { rows: late } = await client.query(
    `SELECT extract(epoch FROM now() - min(last_seen_at))::float8 AS seconds FROM node`,
  );
  report.add({
    name: 'age of the oldest stored heartbeat at that rate',
    unit: 's',
    ours: [late[0].seconds],
    wanted: { most: 3 },
  });
  stopAgents?.();

  const arrived = new Map();
  const hook = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk) => {
      body += chunk;
    });
    request.on('end', () => {
      response.end();
      for (const [name, resolve] of arrived) if (body.includes(name)) resolve(performance.now());
    });
  });
  await new Promise((resolve) => hook.listen(0, '127.0.0.1', resolve));
  await api.rest('PUT', '/settings/webhooks.allowPrivateAddresses', { value: true });
  await api.rest('POST', '/webhooks', {
    url: `http://127.0.0.1:${hook.address().port}/`,
    events: ['*'],
    tenant: null,
  });
  const delays = [];
  for (let n = 0; n < EVENTS; n++) {
    const name = `hooked-${n}-end`;
    const came = new Promise((resolve) => arrived.set(name, resolve));
    const begun = performance.now();
    await client.query(`INSERT INTO event (kind, text) VALUES ('bench.event', $1)`, [name]);
    delays.push((await came) - begun);
    arrived.delete(name);
  }
  hook.closeAllConnections();
  hook.close();
  report.add({
    name: 'an event to its webhook, p99',
    unit: 'ms',
    ours: [quantile(delays, 0.99)],
    wanted: { most: 1_000 },
  });
} finally {
  stopAgents?.();
  await client.end();
  await api.stop();
  await redis.stop();
  await postgres.stop();
}
report.end();
process.exit(0);
