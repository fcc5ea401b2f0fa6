import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { environmentOf } from '../../support/installed-programs.js';
import { labDescribe, labTestWith, scaled } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { ROOT } from '../../support/stack.js';
import { stackSql } from '../../support/stack-sql.js';
import { exitOf, primaryNode, SLOW_MS, stack, start, tasks, until } from '../linux-cluster/lab.js';
import {
  bash,
  completed,
  gate,
  home,
  open,
  outputOf,
  submit,
  untilEmpty,
  untilJob,
  untilPrinted,
} from './queue.js';

jest.setTimeout(SLOW_MS);

/**
 * As just after a submission or a move of the primary, no heartbeat has reported the jobs. A new slice also stays empty
 * for long enough that the scheduler sees it.
 */
const HIDE_JOBS = `
  CREATE FUNCTION hide_jobs() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    NEW.active_jobs = 0;
    IF NEW.container_state = 'running' AND OLD.container_state IS DISTINCT FROM 'running' THEN PERFORM pg_sleep(1.5); END IF;
    RETURN NEW;
  END $$;
  CREATE TRIGGER hide BEFORE UPDATE ON slice FOR EACH ROW EXECUTE FUNCTION hide_jobs()`;

async function drain(node) {
  await stack.json('node', 'drain', node);
  expect((await tasks()).filter((task) => task.node === node)).toEqual([]);
  await stack.json('node', 'restore', node, '--mode', 'stay');
}

/** Runs one of test/slurm/workflows, whose jobs each create `began-N` and wait for `go`. */
async function sumSquares(name, command) {
  await bash(`mkdir ${name}`);
  const folder = `${home}/${name}`;
  cpSync(`${ROOT}/test/slurm/workflows`, folder, { recursive: true });
  const { pid } = await start(`cd ${name}; export PYTHONPATH=$PWD; ${command} 2>errors || cat errors`);
  await until('two jobs work', async () => {
    if (globSync(`${folder}/began-*`).length >= 2) return true;
    throw new Error(await stack.printed('lab', pid));
  });
  await drain((await tasks()).find(({ job }) => job).node);
  writeFileSync(`${folder}/go`, '');
  await exitOf(pid);
  expect(await stack.printed('lab', pid)).toBe('140\n');
  await untilEmpty();
  expect((await bash(`cat ${name}/began-*`)).stdout).toBe('once\n'.repeat(8));
}

/** A conda environment as a folder of the site. The checkout's own may be private. */
async function withEnvironment(name, work) {
  const folder = mkdtempSync('/opt/drvs-test-');
  try {
    execFileSync('cp', ['-a', `${environmentOf(name)}/.`, folder]);
    execFileSync('sh', [
      '-c',
      'grep -lI "^#!$0" "$1"/bin/* | xargs sed -i "1s|$0|$1|"',
      environmentOf(name),
      folder,
    ]);
    chmodSync(folder, 0o755);
    await stack.json('folder', 'add', folder, '--tenant', 'fisica');
    await until(
      'tasks see it',
      async () =>
        (await bash(`for node in $(nodes -q); do on $node test -e ${folder}/bin || exit; done`)).code === 0,
    );
    await work(`PATH=${folder}/bin:$PATH python`);
  } finally {
    await stack.rest('PATCH', 'tenants/fisica/site-access', { folders: [] });
    rmSync(folder, { recursive: true });
  }
}

export function drainTests() {
  test('a full queue passes through a drain of the primary’s node, and every job runs once', async () => {
    await stackSql(stack, HIDE_JOBS);
    const wide = await submit(
      '-N 3 --mem=400',
      `srun --mem=100 sh -c 'echo before; ${gate('drained')}'; srun echo after`,
    );
    const array = await submit('-a 1-9 --mem=400 --open-mode=append', `echo once; ${gate('drained')}`);
    await untilPrinted(wide, 'before\n'.repeat(3));
    await untilJob(`${array}_4`, { reason: 'Resources' });
    try {
      for (let round = 0; round < scaled({ ci: 1, lab: 3 }); round++) await drain(await primaryNode());
    } finally {
      open('drained');
      await stackSql(stack, 'DROP FUNCTION hide_jobs CASCADE');
    }
    expect(await completed(wide)).toBe('before\n'.repeat(3) + 'after\n'.repeat(3));
    await untilEmpty();
    for (let index = 1; index <= 9; index++) expect(outputOf(`${array}_${index}`)).toBe('once\n');
  });

  labTestWith('submitit')(
    'submitit finishes through a drain',
    () => withEnvironment('submitit', (python) => sumSquares('submitit-run', `${python} with_submitit.py`)),
    SLOW_MS,
  );

  // One job, because this executor polls each of its jobs only twice a minute.
  labTestWith('snakemake')(
    'Snakemake finishes with --slurm, without and with an account',
    async () => {
      const { stdout } = await bash(`mkdir snakemake-slurm; cd snakemake-slurm
        printf 'rule:\\n  output: "account"\\n  shell: "printenv SLURM_JOB_ACCOUNT >{output} || touch {output}"\\n' >Snakefile
        snakemake -j 1 --slurm --default-resources mem_mb=300 && rm account &&
        SBATCH_ACCOUNT=optics snakemake -j 1 --slurm --default-resources slurm_account=optics mem_mb=300 && rm account &&
        snakemake -j 1 --slurm --default-resources slurm_account=optics mem_mb=300; cat account`);
      expect(stdout).toMatch(/(^|\n)optics\n$/);
    },
    SLOW_MS,
  );

  labDescribe('through a drain', () => {
    testWith('workflow-tools')(
      'dask-jobqueue and Parsl finish',
      () =>
        withEnvironment('workflow-tools', async (python) => {
          for (const tool of ['dask', 'parsl']) await sumSquares(`${tool}-run`, `${python} with_${tool}.py`);
        }),
      SLOW_MS,
    );

    testWith('snakemake')(
      'Snakemake finishes',
      () => sumSquares('snakemake-run', '{ snakemake -j 3 --cluster "sbatch --mem=200" >&2 && cat sum; }'),
      SLOW_MS,
    );

    testWith('toil')(
      'Toil finishes',
      () =>
        sumSquares(
          'toil-run',
          '/usr/bin/python3 with_toil.py store --batchSystem slurm --workDir $PWD --disableCaching',
        ),
      SLOW_MS,
    );

    testWith('openmpi')(
      'an MPI job finishes',
      async () => {
        cpSync(`${ROOT}/test/support/mpi-squares.c`, `${home}/ring.c`);
        const id = await submit('-N 3', `mpicc -o ring ring.c; touch ring.on; srun ./ring 1 1000 ring.on`);
        await untilPrinted(id, 'running on 3 ranks');
        for (const { node } of (await tasks()).slice(0, 2)) await drain(node);
        rmSync(`${home}/ring.on`);
        const [n, sum] = /numbers (\d+) sum (\d+)/
          .exec(await completed(id))
          .slice(1)
          .map(BigInt);
        expect(sum).toBe(BigInt.asUintN(64, ((n - 1n) * n * (2n * n - 1n)) / 6n));
      },
      SLOW_MS,
    );
  });
}
