// The pause of a moving `linux` task as the program sees it, against `runc checkpoint`, a TLS copy and `runc restore` on
// /dev/shm, and the supervisors' peak memory. Needs root, Debian's python3 and 6 GiB of free memory. --quick only checks that it runs.
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { startRunc } from './peers/runc.mjs';
import { settleMemory } from './support/memory.mjs';
import { clearGaps, commandOf, takeGap } from './support/pause-guest.mjs';
import { median, Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const isQuick = process.argv.includes('--quick');
const SIZES_MIB = isQuick ? [32, 64] : [64, 1024];
const ROUNDS = isQuick ? 1 : 3;

function peakMiB(node, drvmId) {
  const { pid } = JSON.parse(
    readFileSync(join(stack.folder, 'data/nodes', node, 'drvms', drvmId, 'runtime.json')),
  ).process;
  return /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024;
}

process.umask(0o022);
const report = new Report();
const nodes = ['node1', 'node2'];
const stack = await startStack(2);
let peer;
try {
  peer = await startRunc();
  await stack.drvs('tenant', 'create', 'bench');
  const size = [
    '--cpu',
    String(Math.min(4, availableParallelism())),
    '--memory',
    '2560Mi',
    '--nodes',
    nodes.join(),
  ];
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
  const { id } = await stack.rest('GET', '/drvms/lab');
  const home = join(stack.folder, 'data/pool/drvms', id, 'home');
  const reported = [];
  for (const mib of SIZES_MIB) {
    const [program, ...args] = commandOf(mib);
    clearGaps(home);
    const { pid } = await stack.rest('POST', '/drvms/lab/processes', { program, args, node: nodes[0] });
    clearGaps(peer.home);
    await peer.start('peer', commandOf(mib));
    await Promise.all([home, peer.home].map(takeGap));
    const [ours, peers, pauses] = [[], [], []];
    for (let round = 1; round <= ROUNDS; round++) {
      await settleMemory();
      clearGaps(home);
      const operation = await stack.rest('POST', `/drvms/lab/processes/${pid}/migrate`, {
        to: nodes[round % 2],
      });
      const { result, error } = await stack.rest('GET', `/operations/${operation.id}/wait`);
      if (!result) throw new Error(`the move failed: ${error?.message}`);
      pauses.push(result.pauseMs);
      ours.push(await takeGap(home));
      await settleMemory();
      clearGaps(peer.home);
      await peer.move('peer');
      peers.push(await takeGap(peer.home));
    }
    await stack.drvs('kill', 'lab', String(pid), 'SIGKILL');
    reported.push(median(pauses));
    report.add({
      name: `pause of a moving task of ${mib} MiB`,
      unit: 'ms',
      ours,
      peer: 'runc and a TLS copy',
      peers,
      wanted: { most: mib >= 1024 ? 0.6 : 1 },
    });
    const peak = Math.max(...nodes.map((node) => peakMiB(node, id)));
    report.add({
      name: `a supervisor's peak memory after moves of ${mib} MiB`,
      unit: 'MiB',
      ours: [peak],
      wanted: { most: 120 },
    });
  }
  const perMiB = (reported[1] - reported[0]) / (SIZES_MIB[1] - SIZES_MIB[0]);
  report.add({ name: 'pauseMsFixed', unit: 'ms', ours: [reported[0] - perMiB * SIZES_MIB[0]] });
  report.add({ name: 'pauseMsPerMiB', unit: 'ms', ours: [perMiB] });
} finally {
  await peer?.stop();
  await stack.stop();
}
report.end();
process.exit(0);
