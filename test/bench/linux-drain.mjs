// `drvs node drain` of a node with 64 running jobs, against the same moves by bare runc and TLS, two at a time.
// Needs root, Debian's python3 and 12 GiB of free memory.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { startRunc } from './peers/runc.mjs';
import { settleMemory } from './support/memory.mjs';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const JOBS = 64;
const JOB_MIB = 32;
const LANES = 2;
const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
/** It mostly sleeps, since 64 busy programs would leave the moves no share of a small machine. */
const PROGRAM = `import os, tempfile, time
memory = os.urandom(${JOB_MIB} << 20)
os.close(tempfile.mkstemp(prefix="ready-", dir=".")[0])
while True: time.sleep(1)`;
const names = Array.from({ length: JOBS }, (_, at) => `job${at}`);

const untilReady = (home) =>
  timeUntil(
    'all programs run',
    300_000,
    () => readdirSync(home).filter((name) => name.startsWith('ready-')).length === JOBS,
  );

process.umask(0o022);
const report = new Report();
const nodes = ['node1', 'node2'];
const stack = await startStack(2);
const drvs = (line, ...more) => stack.drvs(...line.split(' '), ...more);
let peer;
try {
  peer = await startRunc(LANES);
  await drvs('tenant create bench');
  for (const node of nodes) await drvs(`node inventory ${node} set cpu.ratio=${JOBS}`);
  const size = `--cpu ${2 * JOBS} --memory 10Gi --nodes ${nodes}`;
  await drvs(`drvm create lab --tenant bench --dvos linux --accounts shared ${size}`);
  await drvs('node cordon node2');
  await drvs(`run lab sbatch -a 1-${JOBS} --mem 64M -o /dev/null --wrap`, `exec python3 -c '${PROGRAM}'`);
  for (const name of names) await peer.start(name, ['/usr/bin/python3', '-c', PROGRAM]);
  const { id } = await stack.rest('GET', '/drvms/lab');
  await Promise.all([peer.home, join(stack.folder, 'data/pool/drvms', id, 'home')].map(untilReady));
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const [from, to] = round % 2 === 0 ? nodes : nodes.toReversed();
    await drvs(`node restore ${to}`);
    await settleMemory();
    ours.push(await timeScript(stack, `drvs node drain ${from}`));
    const moved = (await drvs(`run lab squeue -hr -t running -w ${to}`)).trim().split('\n').length;
    if (moved !== JOBS) throw new Error(`${moved} jobs run on ${to}`);
    await settleMemory();
    const [begun, waiting] = [performance.now(), names.values()];
    await Promise.all(
      Array.from({ length: LANES }, async (_, lane) => {
        for (const name of waiting) await peer.move(name, lane);
      }),
    );
    peers.push((performance.now() - begun) / 1_000);
  }
  report.add({
    name: `drain of a node with ${JOBS} running jobs`,
    unit: 's',
    ours,
    peer: 'runc and a TLS copy',
    peers,
    wanted: { most: 1 },
  });
} finally {
  await peer?.stop();
  await stack.stop();
}
report.end();
