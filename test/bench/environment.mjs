// The software of a course of 200 students, against one `micromamba create` of the same packages. Needs root and conda-forge.
// Each side starts with an empty package cache. The build has its default limit of one CPU, and the peer has none.
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const STUDENTS = 200;
const ROUNDS = 3;
const PACKAGES = ['pandas', 'matplotlib', 'python', 'ipykernel', 'pip'];
const run = promisify(execFile);

const mibOf = async (folder) => Number.parseInt((await run('du', ['-sm', folder])).stdout, 10);

async function secondsOf(work) {
  await run('sync');
  const begun = performance.now();
  await work();
  return (performance.now() - begun) / 1_000;
}

async function bare() {
  const root = await mkdtemp(join(tmpdir(), 'drvs-bench-conda-'));
  const prefix = join(root, 'environment');
  const create = ['create', '--yes', '--quiet', '--override-channels', '--channel', 'conda-forge'];
  const env = { ...process.env, HOME: root, MAMBA_ROOT_PREFIX: root };
  try {
    const seconds = await secondsOf(() =>
      run('micromamba', [...create, '--prefix', prefix, ...PACKAGES], { env }),
    );
    return { seconds, mib: await mibOf(prefix) };
  } finally {
    await rm(root, { recursive: true });
  }
}

requirePrograms({ micromamba: 'micromamba' });
const [ours, peers] = [[], []];
const stack = await startStack(1);
try {
  const [roster, data] = [join(stack.folder, 'roster'), join(stack.folder, 'data')];
  const stored = async () => (await mibOf(join(data, 'pool'))) + (await mibOf(join(data, 'nodes')));
  await writeFile(roster, ['username', ...Array.from({ length: STUDENTS }, (_, at) => `s${at}`)].join('\n'));
  await stack.rest('POST', '/tenants', { name: 'bench' });
  const body = { dvos: 'linux', cpu: 0.5, memoryMiB: 512, diskGiB: 1 };
  await stack.rest('POST', '/templates', { name: 'small', tenant: 'bench', body });
  await stack.drvs('course', 'create', 'big', '--template', 'small', '--roster', roster, '--no-invitations');
  const downloads = join(data, 'nodes/node1/environment-work');
  for (let round = 0; round < ROUNDS; round++) {
    const before = await stored();
    const seconds = await secondsOf(() => stack.drvs('course', 'software', 'big', ...PACKAGES));
    const { environment } = await stack.rest('GET', '/courses/big/environment');
    if (environment.drvms !== STUDENTS) throw new Error(`${environment.drvms} DRVMs have the environment`);
    // Their deletion would slow the peer.
    await timeUntil(
      'the downloads are deleted',
      120_000,
      async () => (await readdir(downloads)).length === 0,
    );
    ours.push({ seconds, mib: (await stored()) - before });
    peers.push(await bare());
  }
} finally {
  await stack.stop();
}

const report = new Report();
for (const [name, key, unit] of [
  ['time', 'seconds', 's'],
  ['disk', 'mib', 'MiB'],
]) {
  report.add({
    name: `an environment for ${STUDENTS} students: ${name}`,
    unit,
    ours: ours.map((round) => round[key]),
    peer: 'one micromamba create',
    peers: peers.map((round) => round[key]),
    wanted: { most: 1.5 },
  });
}
report.end();
