// The first move of a task between two nodes that have just joined, against the second. The agents have the programs of the
// Debian package, and see hosts that have fetched and compiled nothing. Needs root and micromamba. --quick runs one round.
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const { packagedPrograms, startPackagedAgent } = await source('test/support/packaged-agent.ts');
const { initPool } = await import('@drvs/drvmm-core/storage');

const ROUNDS = process.argv.includes('--quick') ? 1 : 5;
const JOIN_WITHIN_MS = 120_000;
/** Below the ports of the stack's own node. */
const FIRST_PORT = 19_000;
const PORTS_PER_NODE = 50;

async function startNode(name, index) {
  const { token } = await stack.rest('POST', '/nodes/enroll-tokens', {});
  const from = FIRST_PORT + index * PORTS_PER_NODE;
  return startPackagedAgent(folder, {
    DRVS_PACKAGED_PROGRAMS: packaged,
    DRVS_API_URL: stack.url,
    DRVS_ENROL_TOKEN: token,
    DRVS_NODE_NAME: name,
    DRVS_DATA: join(folder, name),
    DRVS_POOL: pool,
    DRVS_HOST: '127.0.0.1',
    DRVS_PORTS: `${from}-${from + PORTS_PER_NODE - 1}`,
    DRVS_OFFER_DISK_GIB: '4',
  });
}

/** @returns the time from the request to the end of the operation */
async function timeMove(pid, to) {
  const begun = performance.now();
  const { id } = await stack.rest('POST', `/drvms/lab/processes/${pid}/migrate`, { to });
  const { result, error } = await stack.rest('GET', `/operations/${id}/wait`);
  if (!result) throw new Error(`the move failed: ${error?.message}`);
  return performance.now() - begun;
}

async function measure(round) {
  const nodes = [`new${round}a`, `new${round}b`];
  const agents = await Promise.all(nodes.map((name, at) => startNode(name, 2 * round + at)));
  try {
    const isReady = async (name) => {
      // It is unknown until its agent has enrolled.
      const node = await stack.rest('GET', `/nodes/${name}`).catch(() => undefined);
      return node?.probation === 'passed' && node.traits.includes('dvos:linux');
    };
    const joinMs = await timeUntil('the nodes offer linux', JOIN_WITHIN_MS, async () =>
      (await Promise.all(nodes.map(isReady))).every(Boolean),
    );
    const size = ['--cpu', '2', '--memory', '1Gi', '--disk', '2Gi', '--nodes', nodes.join()];
    await stack.drvs(
      'drvm',
      'create',
      'lab',
      '--tenant',
      'bench',
      '--dvos',
      'linux',
      '--accounts',
      'shared',
      ...size,
    );
    const task = { program: 'sleep', args: ['600'], node: nodes[0] };
    const { pid } = await stack.rest('POST', '/drvms/lab/processes', task);
    const [first, second] = [await timeMove(pid, nodes[1]), await timeMove(pid, nodes[0])];
    await stack.drvs('drvm', 'delete', 'lab', '--yes');
    return { joinMs, first, second };
  } finally {
    await Promise.all(agents.map((agent) => agent.stop()));
  }
}

process.umask(0o022);
const report = new Report();
const folder = mkdtempSync(join(tmpdir(), 'drvs-bench-'));
const pool = mkdtempSync(join(folder, 'pool-'));
const packaged = await packagedPrograms(folder);
const stack = await startStack(1);
try {
  chmodSync(pool, 0o755);
  initPool(pool);
  await stack.drvs('tenant', 'create', 'bench');
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) rounds.push(await measure(round));
  const all = (name) => rounds.map((round) => round[name]);
  report.add({
    name: 'the first move on new nodes',
    unit: 'ms',
    ours: all('first'),
    peer: 'the second move',
    peers: all('second'),
    wanted: { most: 1.5 },
  });
  report.add({
    name: "two new nodes, from their agents' start until they take `linux` DRVMs",
    unit: 'ms',
    ours: all('joinMs'),
  });
} finally {
  await stack.stop();
  rmSync(folder, { recursive: true, force: true });
}
report.end();
process.exit(0);
