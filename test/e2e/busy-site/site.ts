// A full site. The DRVM `lab` has 90 % of the memory of two nodes, its queue is full, and five people work in it:
// ana runs MPI, beto a container, carla an array that mostly waits, dario a notebook, and ana and eva have SSH shells.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect } from '@jest/globals';
import { busyboxSif } from '../../support/sif.js';
import { eventually, ROOT } from '../../support/stack.js';
import { enter } from '../interactive/applications.js';
import { addPerson, begin, folder, rest, run, SLOW_MS, setUpSite, stack } from '../interactive/site.js';
import { outputOf, submit } from '../people/lab.js';

export const NODES = ['node1', 'node2'];
const SLICE_MIB = 1_152;
const NODE_MIB = SLICE_MIB / 0.9;
const ARRAY = [1, 2, 3, 4];
/** The jobs run while this file exists. */
const HOLD = '/home/shared/hold';
const LOCAL_MPI = 'mpicc -o mpi-squares mpi-squares.c; PATH=$PWD:$PATH';

export const jobs = {};
let shells = [];
let notebook: Awaited<ReturnType<Awaited<ReturnType<typeof enter>>['socket']>>;
let turn = 0;

const until = (what, condition) => eventually(what, condition, SLOW_MS);
const show = (id) => rest('GET', `drvms/lab/jobs/${id}`);
const owned = () => [
  ['ana', jobs.mpi],
  ['beto', jobs.container],
  ...ARRAY.map((index) => ['carla', `${jobs.array}_${index}`]),
];

async function untilRunning(user, id) {
  await until(
    `job ${id} runs`,
    async () => (await show(id)).endedAt || /running/.test(await outputOf(user, id)),
  );
  expect([await outputOf(user, id), (await show(id)).state]).toEqual([
    expect.stringContaining('running'),
    'RUNNING',
  ]);
}

export async function addColleagues() {
  for (const name of ['carla', 'dario', 'eva']) await addPerson(name);
}

/**
 * @param start starts other nodes than local ones
 * @param mpi shell commands that put `mpi-squares` on the path
 * @param pollSeconds how often the container job starts programs to look for HOLD
 * @param prepare adds carla, dario and eva, before any work starts
 * @param options more options of sbatch, for the jobs `mpi` and `container`
 */
export function setUpBusySite({
  start,
  cpus = 8,
  mpi = LOCAL_MPI,
  pollSeconds = 1,
  prepare = addColleagues,
  options,
} = {}) {
  setUpSite(
    `drvm create lab --tenant fisica --dvos linux --accounts personal --cpu ${cpus} --memory ${2 * SLICE_MIB}Mi --disk 2Gi --nodes ${NODES}`,
    start,
  );
  beforeAll(async () => {
    await prepare();
    for (const node of NODES) {
      const { capacity } = await rest('GET', `nodes/${node}`);
      await stack.json(
        'node',
        'inventory',
        node,
        'set',
        `memory.reserved=${capacity.memoryMiB - NODE_MIB}Mi`,
      );
    }
    await uploadPrograms();
    await occupy(mpi, pollSeconds, options);
  }, SLOW_MS);
}

/** Opens the sessions and fills the queue. */
export async function occupy(mpi = LOCAL_MPI, pollSeconds = 1, options = { mpi: '', container: '' }) {
  await run(`ssh lab@drvs touch ${HOLD}`);
  await openSessions();
  await fillQueue(mpi, pollSeconds, options);
}

async function uploadPrograms() {
  writeFileSync(join(folder, 'tool.sif'), busyboxSif('one'));
  await run(`ssh lab@drvs 'cat >mpi-squares.c' <${ROOT}/test/support/mpi-squares.c`);
  await run(`ssh lab@drvs 'cat >tool.sif' <tool.sif`, 'beto');
  await run(`ssh lab@drvs 'cat >chain.py' <${import.meta.dirname}/chain.py`, 'carla');
  await run(
    `ssh lab@drvs 'mkdir -p .local/bin; cd .local/bin; cat >jupyter-lab; chmod +x *' <${ROOT}/test/e2e/interactive/server.py`,
    'dario',
  );
}

export async function closeSessions() {
  notebook.destroy();
  await Promise.all(shells.splice(0).map((shell) => shell.stop()));
}

export async function openSessions() {
  notebook = await (await enter('jupyterlab', 'dario')).socket();
  // `expectSessions` notices a reset.
  notebook.on('error', () => {});
  shells = ['ana', 'eva'].map((user) => begin('ssh -tt lab@drvs', user));
  for (const shell of shells) shell.type('kept=here\n');
  await expectSessions();
}

async function fillQueue(mpi, pollSeconds, more) {
  const queue = (user, options, commands) =>
    submit(user, `--open-mode=append ${options}`, `echo started\n${commands}`);
  jobs.mpi = await queue(
    'ana',
    `-N 2 --mem=250 ${more.mpi}`,
    `${mpi}; srun --mpi=pmix mpi-squares 1 1000 ${HOLD}`,
  );
  await untilRunning('ana', jobs.mpi);
  const inside = `seq 1000 >/tmp/inner; exec 3>/out/log; echo before >&3; echo running
    while ls /home/shared | grep -q hold; do sleep ${pollSeconds}; done
    wc -l </tmp/inner; echo after >&3; cat /in/word /word; touch /in/new 2>/dev/null || echo read-only`;
  jobs.container = await queue(
    'beto',
    `--mem=600 --tmp=100 ${more.container}`,
    `seq 500 >/tmp/outer; mkdir -p 'my input' results; echo folder >'my input/word'; echo file >word
    cat >inside <<'END'\n${inside}\nEND
    apptainer exec -B 'my input:/in:ro,results:/out,word:/word' tool.sif sh inside; wc -l </tmp/outer; cat results/log`,
  );
  await untilRunning('beto', jobs.container);
  jobs.array = await queue('carla', `-a ${ARRAY} --mem=300`, `python3 chain.py $SLURM_ARRAY_TASK_ID ${HOLD}`);
  for (const index of [1, 2]) await untilRunning('carla', `${jobs.array}_${index}`);
  expect(await show(`${jobs.array}_3`)).toMatchObject({ state: 'PENDING' });
}

/** The shells have their variables, and the notebook's connection is the same. */
export async function expectSessions() {
  turn++;
  for (const shell of shells) {
    shell.type(`echo $kept-${turn}\n`);
    await shell.shows(`here-${turn}`);
  }
  const frame = Buffer.of(0x81, 1, turn % 128);
  expect(notebook.readyState).toBe('open');
  notebook.write(frame);
  expect(await once(notebook, 'data')).toEqual([frame]);
}

/** No waiting job has taken the place of one that was running. */
export async function expectSameJobsRun() {
  const states = await Promise.all(owned().map(async ([, id]) => (await show(id)).state));
  expect(states).toEqual([...Array(4).fill('RUNNING'), 'PENDING', 'PENDING']);
}

/**
 * Lets all jobs finish. Each must have the right result.
 * @param expectRuns checks a job's record and output, and returns the output of its last run
 */
export async function expectResults(expectRuns = expectOneRun) {
  await run(`ssh lab@drvs rm ${HOLD}`);
  const outputs = [];
  for (const [user, id] of owned()) {
    await until(`job ${id} ends`, async () => (await show(id)).endedAt);
    const job = { ...(await show(id)), output: await outputOf(user, id) };
    outputs.push(expectRuns(job));
  }
  const [mpi, container, ...chains] = outputs;
  const n = BigInt(/numbers (\d+)/.exec(mpi)[1]);
  const squares = BigInt.asUintN(64, ((n - 1n) * n * (2n * n - 1n)) / 6n);
  expect(mpi.replace(/ seconds.*/, '')).toBe(`started\nrunning on 2 ranks\nnumbers ${n} sum ${squares}\n`);
  expect(container).toBe('started\nrunning\n1000\nfolder\nfile\nread-only\n500\nbefore\nafter\n');
  for (const [at, output] of chains.entries()) {
    const rounds = Number(/^\d+/m.exec(output));
    expect(output).toBe(`started\nrunning\n${rounds} ${chainOf(String(ARRAY[at]), rounds)}\n`);
  }
}

function expectOneRun(job) {
  expect(job).toEqual({ ...job, state: 'COMPLETED', restarts: 0 });
  return job.output;
}

function chainOf(seed, rounds) {
  let digest = seed;
  for (let round = 0; round < rounds; round++) digest = createHash('sha256').update(digest).digest();
  const table = createHash('shake128', { outputLength: 16 << 20 })
    .update(seed)
    .digest();
  return createHash('sha256').update(digest).update(table).digest('hex');
}
