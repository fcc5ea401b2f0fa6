// A maintenance that reboots three nodes while a job pins the second, against that wait alone. Needs root.
// `--wait=SECONDS` sets the wait (default: 600). The reboot is a stand-in that takes five seconds.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pinnedPython, standInReboot, writeFirstBootIds } from '../support/stand-in-reboot.mjs';
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const NODES = ['node1', 'node2', 'node3'];
const waitSeconds = Number(process.argv.find((word) => word.startsWith('--wait='))?.slice(7) ?? 600);
if (!(waitSeconds > 0)) throw new Error('--wait takes a number of seconds, such as --wait=120');

const folder = mkdtempSync(join(tmpdir(), 'drvs-reboots-'));
Object.assign(process.env, standInReboot(folder, 'sleep 5'));
const report = new Report();
const stack = await startStack(NODES.length);
const bash = (script) => stack.drvs('run', 'lab', 'bash', '-c', script);
try {
  writeFirstBootIds(join(stack.folder, 'data'), NODES);
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await stack.drvs(
    ...`drvm create lab --tenant bench --dvos linux --nodes ${NODES} --cpu 0.9 --memory 1500Mi`.split(' '),
  );
  await bash(`cat >job.py <<'END'\n${pinnedPython(`time.sleep(${waitSeconds})`)}\ntime.sleep(3600)\nEND
    sbatch -w node2 --mem=50 -o out --wrap 'python3 job.py'`);
  await timeUntil('the job is pinned', 60_000, async () => (await bash('cat out; true')) === 'pinned\n');
  const begunMs = performance.now();
  await stack.drvs('node', 'maintain', '--all', '--reboot');
  const seconds = (performance.now() - begunMs) / 1_000;
  const seen = readFileSync(join(folder, 'reboots'), 'utf8') + (await bash('cat out; squeue -ho %T'));
  if (seen !== 'node1\nnode3\nnode2\npinned\nRUNNING\n') throw new Error(`an unexpected result: ${seen}`);
  report.add({
    name: `maintenance of three nodes with one blocked for ${waitSeconds} s`,
    unit: 's',
    ours: [seconds],
    peer: 'that wait alone',
    peers: [waitSeconds],
    wanted: { most: 1.1 },
  });
} finally {
  await stack.stop();
  rmSync(folder, { recursive: true });
}
report.end();
