import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { beforeAll, describe, expect, jest, test } from '@jest/globals';
import { describeAsRoot, testWith } from '../support/requirements.js';
import { busyboxSif } from '../support/sif.js';
import { ROOT } from '../support/stack.js';
import {
  bash,
  completed,
  control,
  gate,
  home,
  open,
  setUpQueue,
  submit,
  untilJob,
  untilPrinted,
} from './jobs/queue.js';
import { SLOW_MS, setUpStack, stack, tasks, until } from './linux-cluster/lab.js';

jest.setTimeout(SLOW_MS);

const SLICE_MIB = 768;
const NODE_MIB = 1_024;

/** @returns a function that repairs it */
function damagePages() {
  const path = stored('*/pages-*.img').at(-1);
  const pages = readFileSync(path);
  writeFileSync(path, pages.with(0, pages[0] ^ 1));
  return () => writeFileSync(path, pages);
}

const stored = (pattern) => globSync(`${home}/../state/checkpoints/${pattern}`);

/** The job fills both slices, so it fits nowhere while one is away. */
async function whileSaved(id, work) {
  await stack.json('node', 'drain', 'node2', '--then', 'save');
  await untilJob(id, { state: 'PENDING', reason: 'JobSaved' });
  expect(await tasks()).toEqual([]);
  await work().finally(() => stack.json('node', 'restore', 'node2'));
}

describeAsRoot('On a full cluster of two nodes', () => {
  const nodes = ['node1', 'node2'];
  setUpStack(nodes.length);
  beforeAll(async () => {
    for (const node of nodes) {
      const { capacity } = (await stack.rest('GET', `nodes/${node}`)).body;
      await stack.json(
        'node',
        'inventory',
        node,
        'set',
        'cpu.ratio=12',
        `memory.reserved=${capacity.memoryMiB - NODE_MIB}Mi`,
      );
    }
  }, SLOW_MS);
  describe('with a DRVM that has nowhere else to run', () => {
    setUpQueue({ nodes: ['node1'], cpu: 2, memoryMiB: SLICE_MIB });

    test('a drain suspends it, and its job waits while its checkpoint is damaged', async () => {
      const id = await submit('--open-mode=append', `echo once; ${gate('back')}`);
      await untilPrinted(id, 'once');
      await stack.json('node', 'cordon', 'node2');
      await stack.json('node', 'drain', 'node1', '--suspend');
      await stack.json('node', 'uncordon', 'node2');
      for (const power of ['off', 'on']) await stack.json('node', 'power', power, 'node1');
      const repair = damagePages();
      await stack.json('node', 'restore', 'node1');
      expect((await stack.drvs('ps', 'lab')).stdout).toContain('damaged');
      repair();
      open('back');
      expect(await completed(id)).toBe('once\n');
    });
  });
  describe('with one queue', () => {
    setUpQueue({ nodes, cpu: 4, memoryMiB: 2 * SLICE_MIB });

    testWith('openmpi')(
      'an MPI job is saved, outlasts a stop of its DRVM, and gives the right sum',
      async () => {
        cpSync(`${ROOT}/test/support/mpi-squares.c`, `${home}/ring.c`);
        const id = await submit(
          '-N 2 -n 4 --mem=500',
          'mpicc -o ring ring.c; touch ring.on; srun --mpi=pmix ./ring 1 1000 ring.on',
        );
        await untilPrinted(id, 'running on 4 ranks');
        await whileSaved(id, async () => {
          await stack.json('drvm', 'stop', 'lab');
          await stack.json('drvm', 'start', 'lab');
          rmSync(`${home}/ring.on`);
        });
        const [n, sum] = /numbers (\d+) sum (\d+)/
          .exec(await completed(id))
          .slice(1)
          .map(BigInt);
        expect(sum).toBe(BigInt.asUintN(64, ((n - 1n) * n * (2n * n - 1n)) / 6n));
        await untilJob(id, { restarts: 0 });
      },
      SLOW_MS,
    );

    test('a job is not saved while a login is connected to it, and gets a signal after its save', async () => {
      const serve = `python3 -uc "import socket; s = socket.create_server(('', 8786)); print('up'); c, _ = s.accept(); print('joined'); c.recv(1)"`;
      const id = await submit(
        '-N 2 -c 2 --mem=500',
        `trap 'echo caught; exit 0' USR1; ${serve}; ${gate('never')}`,
      );
      await untilPrinted(id, 'up');
      const { pids } = await untilJob(id, { state: 'RUNNING' });
      const client = bash(`exec 3<>/dev/tcp/task-${pids[0]}/8786; ${gate('leave')}`);
      await untilPrinted(id, 'joined');
      const { stderr } = await stack.drvs('node', 'drain', 'node2', '--then', 'save');
      open('leave');
      await client;
      expect(stderr).toContain('it has a TCP connection to task');
      await whileSaved(id, () => bash(`scancel -b -s USR1 ${id}`));
      expect(await completed(id)).toBe('up\njoined\ncaught\n');
    });

    test('a job with steps, a container and scratch is held while its checkpoint is damaged, and then continues', async () => {
      writeFileSync(`${home}/one.sif`, busyboxSif('one'));
      const keepsNote = `sh -c 'echo kept >$TMPDIR/note; echo ready; ${gate('saved')}; cat $TMPDIR/note'`;
      const id = await submit(
        '-N 2 -c 2 --mem=500 --tmp=20M',
        `srun -c 2 ${keepsNote} & apptainer exec one.sif ${keepsNote} &
      until [ $(grep -c ready slurm-$SLURM_JOB_ID.out) = 3 ]; do sleep 0.2; done; srun -c 2 true && wait && echo done`,
      );
      await untilPrinted(id, 'ready\n'.repeat(3));
      await stack.json('drvm', 'suspend', 'lab');
      await stack.json('drvm', 'resume', 'lab');
      let repair: () => void;
      await whileSaved(id, async () => {
        const { stdout } = await bash(`squeue -h -o %t,%r; sacct -XnP -j ${id} -o state,reason`);
        expect(stdout).toBe('PD,JobSaved\nPENDING|JobSaved\n');
        repair = damagePages();
      });
      expect((await untilJob(id, { reason: 'JobHeldUser' })).detail).toContain('damaged');
      repair();
      const [disk] = stored('../../scratch/*.img');
      const scratch = readFileSync(disk);
      writeFileSync(disk, scratch.with(scratch.indexOf('kept\n'), 0));
      await control(id, 'release');
      expect((await untilJob(id, { reason: 'JobHeldUser' })).detail).toMatch(/scratch disk.*damaged/);
      writeFileSync(disk, scratch);
      open('saved');
      await control(id, 'release');
      expect(await completed(id)).toBe(`${'ready\n'.repeat(3)}${'kept\n'.repeat(3)}done\n`);
      await until('its checkpoints are removed', async () => stored('*').length === 0);
    });
  });
});
