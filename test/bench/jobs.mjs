// The job queue against Debian's Slurm on loopback, each with two CPUs. Needs root, and the packages of the lab's `slurm`.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { arrayOf, NOW } from './support/job-scripts.mjs';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const CLUSTER = join(import.meta.dirname, '../slurm/cluster.sh');
/** Each script prints milliseconds, a line for each round. */
const LATENCY = `for round in 1 2 3 4 5 6 7; do
  sleep 1.$round; began=$(now); sbatch -Q -o began --wrap 'date +%s%3N'; settle; echo $(($(cat began) - began))
done`;
const STEP_ROUNDS = 7;
/** Microseconds for each step, as the mean of ten. */
const STEPS = `sbatch -Q -n 2 -o steps --wrap 'for round in $(seq ${STEP_ROUNDS}); do
    began=$(date +%s%6N); for _ in $(seq 10); do srun true || exit; done; echo $((($(date +%s%6N) - began) / 10))
  done'; settle; cat steps`;
const queueOf = (jobs) => `began=$(now)
  for _ in $(seq ${jobs / 100}); do sbatch -Q -a 1-100 -t 60 --wrap 'sleep 3000'; done
  [ $(squeue -hr | wc -l) = ${jobs} ] || exit 1
  echo $(($(now) - began)); scancel --me; settle`;

const numbersIn = (text) => String(text).trim().split('\n').map(Number);
requirePrograms({
  slurmctld: 'slurmctld',
  slurmd: 'slurmd',
  slurmdbd: 'slurmdbd',
  sbatch: 'slurm-client',
  mariadbd: 'mariadb-server',
});
const report = new Report();
const stack = await startStack(1);
const ours = async (script) => numbersIn(await stack.drvs('run', 'lab', 'bash', '-c', `${NOW}; ${script}`));
try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  await stack.drvs(
    ...'drvm create lab --tenant bench --dvos linux --accounts shared --cpu 2 --memory 1200Mi'.split(' '),
  );
  const both = `${LATENCY}; ${STEPS}; ${arrayOf(300)}`;
  const env = { ...process.env, SCHEDULER_PARAMETERS: 'batch_sched_delay=0,sched_min_interval=0' };
  const [own, slurms] = [
    await ours(both),
    numbersIn(execFileSync(CLUSTER, ['2', 'bash', '-c', `${NOW}; ${both}`], { env })),
  ];
  const peer = 'Slurm';
  report.add({
    name: 'an array of 300 trivial jobs',
    unit: 'jobs/s',
    ours: [300_000 / own.pop()],
    peer,
    peers: [300_000 / slurms.pop()],
    wanted: { least: 3 },
  });
  const stepMsOf = (figures) => figures.splice(-STEP_ROUNDS).map((microseconds) => microseconds / 1_000);
  report.add({
    name: '`srun true` with two tasks',
    unit: 'ms',
    ours: stepMsOf(own),
    peer,
    peers: stepMsOf(slurms),
    wanted: { most: 1 },
  });
  report.add({
    name: 'a job’s submission to its start',
    unit: 'ms',
    ours: own,
    peer,
    peers: slurms,
    wanted: { most: 1 },
  });
  const peers = await ours(queueOf(10_000));
  report.add({
    name: 'submit and list 100,000 jobs',
    unit: 'ms',
    ours: await ours(queueOf(100_000)),
    peer: '10,000 jobs',
    peers,
    wanted: { most: 12 },
  });
  const { id } = await stack.rest('GET', '/drvms/lab');
  const { pid } = JSON.parse(
    readFileSync(join(stack.folder, 'data/nodes/node1/drvms', id, 'runtime.json'), 'utf8'),
  ).process;
  const peakKiB = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1];
  report.add({
    name: 'the supervisor’s peak memory with 100,000 jobs',
    unit: 'MiB',
    ours: [peakKiB / 1_024],
    wanted: { most: 160 },
  });
} finally {
  await stack.stop();
}
report.end();
