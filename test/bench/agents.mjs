// What a node costs the control plane as the cluster grows: 4 real agents with 25 running DRVMs, then 16 with 100. Measured is
// the processor time of the API and of its PostgreSQL while nobody asks anything. It needs about 6 GiB of memory.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { startApi } from './support/api-process.mjs';
import { startPostgres } from './support/postgres.mjs';
import { median, Report } from './support/report.mjs';

const AGENT = join(import.meta.dirname, '../../apps/node-agent/dist/main.js');
const IS_QUICK = process.argv.includes('--quick');
const SMALL = IS_QUICK ? { nodes: 1, drvms: 1 } : { nodes: 4, drvms: 25 };
const LARGE = IS_QUICK ? { nodes: 2, drvms: 2 } : { nodes: 16, drvms: 100 };
const SETTLE_MS = IS_QUICK ? 0 : 10_000;
const ROUNDS = 3;
const ROUND_MS = IS_QUICK ? 1_000 : 10_000;
const WITHIN_MS = 240_000;
const TICK_MS = 10;

/** With its children that have ended: PostgreSQL's sessions come and go. */
function cpuMs(pid) {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ');
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) * TICK_MS;
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0;
    throw error;
  }
}

function treeCpuMs(pid) {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);
  return [...children, pid].reduce((sum, each) => sum + cpuMs(each), 0);
}

const folder = await mkdtemp(join(tmpdir(), 'drvs-bench-agents-'));
await chmod(folder, 0o711);
const postgres = await startPostgres();
const api = await startApi(postgres.url, { nodes: LARGE.nodes });
const agents = [];
let drvms = 0;
const interrupt = new AbortController();
process.on('SIGINT', () => interrupt.abort());
const pause = (ms) => sleep(ms, undefined, { signal: interrupt.signal });

function startAgent(nth) {
  const env = {
    PATH: process.env.PATH,
    DRVS_API_URL: api.url,
    DRVS_NODE_NAME: `node${nth + 1}`,
    DRVS_DATA: join(folder, `node${nth + 1}`),
    DRVS_ENROL_TOKEN: api.enrolTokens[nth],
    DRVS_OFFER_CPU: '2',
    DRVS_OFFER_MEMORY_MIB: '2048',
    DRVS_OFFER_DISK_GIB: '10',
    DRVS_PORTS: `${26_000 + nth * 100}-${26_099 + nth * 100}`,
  };
  const child = spawn(process.execPath, [AGENT], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  agents.push({ env, child, exited: once(child, 'exit') });
}

const count = async (path, isReady) =>
  (await api.rest('GET', `${path}?limit=500`)).items.filter(isReady).length;
const nodesUp = () => count('/nodes', ({ state, probation }) => state === 'up' && probation !== 'pending');
const drvmsRunning = () => count('/drvms', ({ state }) => state === 'running');

async function until(what, wanted, counted) {
  for (const deadline = Date.now() + WITHIN_MS; (await counted()) < wanted; await pause(1_000))
    if (Date.now() > deadline) throw new Error(`only ${await counted()} of ${wanted} ${what}`);
}

/** Grows the cluster. @returns for each round, milliseconds of CPU per second and node */
async function measure(size) {
  const first = agents.length;
  while (agents.length < size.nodes) startAgent(agents.length);
  await until('nodes are up', size.nodes, nodesUp);
  while (drvms < size.drvms) {
    for (let nth = first; nth < size.nodes && drvms < size.drvms; nth++) {
      const amounts = { cpu: 0.25, memoryMiB: 256, diskGiB: 1 };
      await api.rest('POST', '/drvms', {
        name: `d${drvms++}`,
        tenant: 'bench',
        nodes: [`node${nth + 1}`],
        ...amounts,
      });
    }
    await until('DRVMs run', drvms, drvmsRunning);
  }
  await pause(SETTLE_MS);
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) {
    const before = { api: cpuMs(api.pid), postgres: treeCpuMs(postgres.pid), atMs: performance.now() };
    await pause(ROUND_MS);
    const nodeSeconds = (size.nodes * (performance.now() - before.atMs)) / 1_000;
    rounds.push({
      api: (cpuMs(api.pid) - before.api) / nodeSeconds,
      postgres: (treeCpuMs(postgres.pid) - before.postgres) / nodeSeconds,
    });
  }
  if ((await nodesUp()) < size.nodes || (await drvmsRunning()) < size.drvms)
    throw new Error('a node or a DRVM failed during the measurement');
  return rounds;
}

const report = new Report();
try {
  await api.rest('POST', '/tenants', { name: 'bench' });
  const small = await measure(SMALL);
  const large = await measure(LARGE);
  const total = (round) => round.api + round.postgres;
  const add = (name, of, wanted) =>
    report.add({
      name,
      unit: 'ms/s',
      ours: large.map(of),
      peer: `${SMALL.nodes} nodes`,
      peers: small.map(of),
      wanted,
    });
  add(`idle CPU of API and PostgreSQL per node, at ${LARGE.nodes} nodes`, total, { most: 0.9 });
  add('the API alone', (round) => round.api);
  add('PostgreSQL alone', (round) => round.postgres);
  const added = median(large.map(total)) * LARGE.nodes - median(small.map(total)) * SMALL.nodes;
  report.add({
    name: 'each added node, with its DRVMs',
    unit: 'ms/s',
    ours: [added / (LARGE.nodes - SMALL.nodes)],
  });
} finally {
  await Promise.all(
    agents.map(async ({ env, child, exited }) => {
      child.kill('SIGKILL');
      await exited;
      await promisify(execFile)(process.execPath, [AGENT, 'stop-containers'], { env });
    }),
  );
  await api.stop();
  await postgres.stop();
  await rm(folder, { recursive: true, force: true });
}
report.end();
