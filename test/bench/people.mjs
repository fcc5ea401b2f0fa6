// A DRVM that a department shares: personal accounts, cores, scratch and containers. Needs root, gcc and two free cores.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const ROUNDS = 5;
const PEOPLE = 500;
const APPTAINER = join(import.meta.dirname, '../../.cache/bench-apptainer');
const NOW = 'now() { date +%s%3N; }';
/** Each script prints milliseconds. */
const START = `began=$(now); sbatch -QW -o began --wrap 'date +%s%3N'; echo $(($(cat began) - began))`;
const WRITE = `${NOW}; began=$(now); dd if=/dev/zero of=$TMPDIR/zeros bs=1M count=1024 conv=fsync status=none; echo $(($(now) - began)); rm $TMPDIR/zeros`;
const SPIN = `#include <omp.h>
#include <stdio.h>
int main(void) {
  double began = omp_get_wtime();
#pragma omp parallel
  for (volatile long count = 0; count < 1000000000; count++);
  printf("%.0f\\n", (omp_get_wtime() - began) * 1000);
}`;
const spin = (jobs) =>
  `rm -f spin-*; OMP_PROC_BIND=true sbatch -QW -a 1-${jobs} -o spin-%a --wrap ./spin; sort -n spin-* | tail -n 1`;

requirePrograms({ gcc: 'gcc' });
const report = new Report();
const stack = await startStack(1);
const run = async (drvm, script) => Number(await stack.drvs('run', drvm, 'bash', '-c', `${NOW}; ${script}`));

async function compare(row, ours, peer) {
  const figures = { ours: [], peers: [] };
  for (let round = 0; round < ROUNDS; round++) {
    figures.ours.push(await ours());
    figures.peers.push(await peer());
  }
  report.add({ unit: 'ms', ...row, ...figures });
}

/** A token without an owner has an account of its own. */
async function admitPeople() {
  for (let person = 0; person < PEOPLE; person++) {
    const { id, token } = await stack.rest('POST', '/tokens', {
      name: `person-${person}`,
      role: 'tenant-admin',
      tenant: 'bench',
    });
    const response = await fetch(`${stack.url}/api/v1/drvms/personal/jobs`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ script: '#!/bin/sh\n', options: ['--hold'] }),
    });
    if (!response.ok) throw new Error(await response.text());
    await stack.rest('DELETE', `/tokens/${id}`);
  }
  const { items } = await stack.rest('GET', '/drvms/personal/accounts');
  if (items.length < PEOPLE) throw new Error(`only ${items.length} accounts`);
}

/** Both run the SIF file that Apptainer has built. It needs micromamba and a static busybox. */
async function compareContainers() {
  const sh = (script) =>
    execFileSync('bash', ['-ec', `${NOW}; PATH=${APPTAINER}/bin:$PATH; ${script}`], {
      cwd: stack.folder,
      encoding: 'utf8',
    });
  sh(`[ -e ${APPTAINER} ] || micromamba create --yes --quiet -p ${APPTAINER} --override-channels -c conda-forge apptainer
    mkdir -p root/bin; cp /bin/busybox root/bin; for name in sh true; do ln -s busybox root/bin/$name; done
    apptainer --quiet build tool.sif root`);
  await stack.drvs('cp', 'tool.sif', 'shared:/home/tool.sif');
  const second =
    'set -e; apptainer -s exec -u tool.sif true; began=$(now); apptainer -s exec -u tool.sif true; echo $(($(now) - began))';
  await compare(
    { name: 'a second `apptainer exec` of a small image', peer: 'Apptainer', wanted: { most: 0.8 } },
    () => run('shared', second),
    () => Number(sh(second)),
  );
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await stack.drvs(...'node inventory node1 set cpu.ratio=4'.split(' '));
  for (const accounts of ['shared', 'personal'])
    await stack.drvs(
      ...`drvm create ${accounts} --accounts ${accounts} --tenant bench --dvos linux --cpu 2 --memory 800Mi`.split(
        ' ',
      ),
    );
  await compare(
    { name: 'a job’s start with a personal account', peer: 'the shared account', wanted: { most: 1.1 } },
    () => run('personal', START),
    () => run('shared', START),
  );

  writeFileSync(join(stack.folder, 'spin.c'), SPIN);
  execFileSync('gcc', ['-fopenmp', '-o', 'spin', 'spin.c'], { cwd: stack.folder });
  await stack.drvs('cp', 'spin', 'shared:/home/spin');
  await compare(
    { name: 'two jobs with bound threads', peer: 'one alone', wanted: { most: 1.15 } },
    () => run('shared', spin(2)),
    () => run('shared', spin(1)),
  );

  const rate = (ms) => 1_024_000 / ms;
  await compare(
    { name: 'writing 1 GiB of scratch', unit: 'MiB/s', peer: 'the node’s disk', wanted: { least: 0.7 } },
    async () => rate(await run('shared', `sbatch -QW --tmp=2G -o written --wrap '${WRITE}'; cat written`)),
    () => rate(Number(execFileSync('sh', ['-c', WRITE], { env: { ...process.env, TMPDIR: stack.folder } }))),
  );

  await compareContainers();
  await admitPeople();
  const { id } = await stack.rest('GET', '/drvms/personal');
  const { pid } = JSON.parse(
    readFileSync(join(stack.folder, 'data/nodes/node1/drvms', id, 'runtime.json'), 'utf8'),
  ).process;
  const peakKiB = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1];
  report.add({
    name: `the supervisor’s peak memory with ${PEOPLE} people`,
    unit: 'MiB',
    ours: [peakKiB / 1_024],
    wanted: { most: 160 },
  });
} finally {
  await stack.stop();
}
report.end();
