// `drvs backup` of a `linux` DRVM against restic alone on the same files, and the memory of both at a tenth of the size.
// Then later backups of both, each after 1 % of the data has changed.
// Last, a backup with its verification and its restore, with and without a hole of 20 GiB, and backups of many fresh files.
// BENCH_BACKUP_MIB sets the size (1000). Needs root.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const MIB = Number(process.env.BENCH_BACKUP_MIB ?? 1_000);
const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const SAMPLE_MS = 100;
const FRESH_FILES = 45_000;
const LARGE_BYTES = Math.round(((MIB / 10) * 2 ** 20 - 200 * 8_192) / 20);
const password = 'benchmark';

requirePrograms({ restic: 'restic' });
const stack = await startStack(1);
const files = join(stack.folder, 'files');
const repository = join(stack.folder, 'repository');
const env = { PATH: process.env.PATH, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: password };
const restic = (...args) => promisify(execFile)('restic', ['--no-cache', '--quiet', ...args], { env });

/** A tenth of the data: 20 large random files, and 200 of 8 KiB. */
async function addTenth(index) {
  const folder = join(files, `part${index}`);
  await mkdir(folder, { recursive: true });
  for (let i = 0; i < 20; i++) await writeFile(join(folder, `large${i}`), randomBytes(LARGE_BYTES));
  for (let i = 0; i < 200; i++) await writeFile(join(folder, `small${i}`), randomBytes(8_192));
  await stack.drvs('cp', '--recursive', folder, `bench:/home/part${index}`);
}

/** Rewrites one file in a hundred, in both copies. */
async function changeHundredth(round) {
  const changes = join(stack.folder, `changes${round}`);
  for (let index = 0; index < 10; index++) {
    const sizes = { [`small${round}`]: 8_192, [`small${100 + round}`]: 8_192 };
    if (index % 5 === 0) sizes[`large${round % 20}`] = LARGE_BYTES;
    await mkdir(join(changes, `part${index}`), { recursive: true });
    for (const [name, size] of Object.entries(sizes)) {
      // The contents differ, so that neither backup finds the other's data in the repository.
      for (const root of [files, changes])
        await writeFile(join(root, `part${index}`, name), randomBytes(size));
    }
  }
  await stack.drvs('cp', '--recursive', changes, 'bench:/home/changes');
  await stack.drvs('run', 'bench', 'sh', '-ec', 'cp -r changes/. .; rm -r changes');
  // A file is read once more if it has changed within a clock tick of its backup.
  await delay(200);
}

async function secondsOf(run) {
  const begun = performance.now();
  await run();
  return (performance.now() - begun) / 1_000;
}

async function operate(path, body) {
  let operation = await stack.rest('POST', path, body);
  while (['queued', 'running'].includes(operation.state))
    operation = await stack.rest('GET', `/operations/${operation.id}/wait`);
  if (operation.state !== 'succeeded') throw new Error(JSON.stringify(operation.error));
  return operation.id;
}

const backUp = (drvm = 'bench') => operate('/backups', { drvm });

/** Replaces the files of the DRVM `small` with those that `script` makes. */
async function refill(script) {
  await stack.drvs('run', 'small', 'sh', '-ec', `rm -rf ./*; ${script}`);
  await delay(200);
}

/** Of a file with 100 MiB of data. */
async function backUpAndRestore(holeGiB) {
  const half = 'head -c 50M /dev/urandom >>file';
  await refill(`${half}; truncate -s +${holeGiB}G file; ${half}`);
  return secondsOf(async () => {
    const id = await operate('/backups', { drvm: 'small', verify: true });
    await operate(`/backups/${id}/restore`, {});
  });
}

/** Of a process and its descendants; 0 for one that has just ended. */
function residentMiB(pid) {
  try {
    const own = Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1024;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);
    return children.reduce((sum, child) => sum + residentMiB(child), own);
  } catch {
    return 0;
  }
}

/** Each run writes to an empty repository, so that nothing is deduplicated. */
async function measure(pids, run) {
  await rm(repository, { recursive: true, force: true });
  await stack.rest('PUT', '/backups/repository', { location: repository, password });
  let peakMiB = 0;
  const sampler = setInterval(() => {
    peakMiB = Math.max(
      peakMiB,
      pids.reduce((sum, pid) => sum + residentMiB(pid), 0),
    );
  }, SAMPLE_MS);
  const seconds = await secondsOf(run).finally(() => clearInterval(sampler));
  return { seconds, peakMiB };
}

try {
  await stack.drvs('tenant', 'create', 'bench');
  await stack.drvs(
    ...`drvm create bench --tenant bench --dvos linux --accounts shared --cpu 1 --memory 512Mi --disk ${Math.ceil(MIB / 1_000) + 1}Gi`.split(
      ' ',
    ),
  );
  const { parts } = await stack.json('status', '--data', join(stack.folder, 'data'));
  const pids = parts.filter(({ name }) => ['api', 'node1'].includes(name)).map(({ pid }) => pid);
  const [small, ours, alone] = [[], [], []];
  await addTenth(0);
  for (let round = 0; round < ROUNDS; round++) small.push(await measure(pids, backUp));
  for (let index = 1; index < 10; index++) await addTenth(index);
  for (let round = 0; round < ROUNDS; round++) {
    ours.push(await measure(pids, backUp));
    alone.push(await measure(pids, () => restic('backup', files)));
  }
  const later = { ours: [], alone: [], percentRead: [] };
  await backUp();
  for (let round = 0; round < ROUNDS; round++) {
    await changeHundredth(round);
    later.ours.push(await secondsOf(backUp));
    later.alone.push(await secondsOf(() => restic('backup', files)));
    const [{ readBytes, bytes }] = await stack.json('backup', 'list');
    later.percentRead.push((100 * readBytes) / bytes);
  }
  await stack.drvs('drvm', 'delete', 'bench', '--yes');
  await stack.drvs(
    ...'drvm create small --tenant bench --dvos linux --accounts shared --cpu 1 --memory 512Mi --disk 1Gi'.split(
      ' ',
    ),
  );
  const [dense, sparse] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    dense.push(await backUpAndRestore(0));
    sparse.push(await backUpAndRestore(20));
  }
  const restoredMiB = Number.parseInt(await stack.drvs('run', 'small', 'du', '-m', 'file'), 10);
  await refill(
    `for d in $(seq ${FRESH_FILES / 500}); do mkdir $d; for f in $(seq 500); do echo $d $f >$d/$f; done; done`,
  );
  const fresh = {
    first: await secondsOf(() => backUp('small')),
    repeat: await secondsOf(() => backUp('small')),
  };
  const rates = (runs) => runs.map(({ seconds }) => MIB / seconds);
  const peaks = (runs) => runs.map(({ peakMiB }) => peakMiB);
  const report = new Report();
  report.add({
    name: `backup of ${MIB} MiB in 2,200 files`,
    unit: 'MiB/s',
    ours: rates(ours),
    peer: 'restic alone',
    peers: rates(alone),
    wanted: { least: 0.7 },
  });
  report.add({
    name: 'peak memory of API, restic, agent and container',
    unit: 'MiB',
    ours: peaks(ours),
    peer: 'a tenth of the data',
    peers: peaks(small),
    wanted: { most: 1.25 },
  });
  report.add({
    name: 'next backup with 1 % changed: bytes read',
    unit: '%',
    ours: later.percentRead,
    wanted: { most: 3 },
  });
  report.add({
    name: 'next backup with 1 % changed: time',
    unit: 's',
    ours: later.ours,
    peer: 'restic alone',
    peers: later.alone,
    wanted: { most: 3 },
  });
  report.add({
    name: 'backup, verification and restore of 100 MiB with a hole of 20 GiB',
    unit: 's',
    ours: sparse,
    peer: 'without the hole',
    peers: dense,
    wanted: { most: 1.5 },
  });
  report.add({
    name: 'space of that file after its restore',
    unit: 'MiB',
    ours: [restoredMiB],
    wanted: { most: 105 },
  });
  report.add({ name: 'first backup of 45,000 fresh files', unit: 's', ours: [fresh.first] });
  report.add({ name: 'next backup of those files', unit: 's', ours: [fresh.repeat] });
  report.end();
} finally {
  await stack.stop();
}
