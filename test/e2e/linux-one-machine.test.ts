// A linux DRVM over three nodes, used as one machine. The tests share it, and the last one drains a node.
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { describeAsRoot, testWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, startStack, words } from '../support/stack.js';

const SLOW_MS = 900_000;
jest.setTimeout(SLOW_MS);

describeAsRoot('A linux DRVM as one machine', () => {
  let stack: Stack;

  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal', '--nodes', '4');
    await stack.rest('POST', 'tenants', { name: 'fisica' });
    await stack.json(
      ...words(
        'drvm create lab --tenant fisica --dvos linux --nodes node1,node2,node3 --cpu 1.2 --memory 1500Mi',
      ),
    );
  }, SLOW_MS);
  afterAll(() => stack?.stop(), SLOW_MS);

  const until = (what, condition) => eventually(what, condition, SLOW_MS / 3);
  const tasks = () => stack.list('drvms/lab/processes');
  const sh = (script: string) => stack.drvs('run', '--node', 'node1', 'lab', 'sh', '-ec', script);
  const drvs = async (...args) => expect(await stack.drvs(...args)).toMatchObject({ code: 0 });
  const succeeded = (stdout) => ({ code: 0, stdout, stderr: '' });

  test('`on` runs a command on another node as if it were local', async () => {
    const script = `mkdir -p sub; cd sub; export X=x
      echo input | on node2 sh -c 'cat; echo $X $PWD; nodes -c; on node3 nodes -c; echo error >&2; exit 3' || echo $?
      on node9 true || echo $?`;
    expect(await sh(script)).toEqual({
      code: 0,
      stdout: 'input\nx /home/sub\nnode2\nnode3\n3\n125\n',
      stderr: 'error\non: the DRVM has no node named node9\nhint: Its nodes are node1, node2, node3.\n',
    });
  });

  test('`nodes` and `tasks` show the whole DRVM, and `tasks kill` reaches another node', async () => {
    const script = `nodes | awk '{ print $1, $2, $3, $4 }'
      on node3 sh -c 'touch /home/started; exec sleep 10000' & until test -e started; do sleep 0.1; done
      set -- $(tasks | awk '$3 == "node3"'); test task-$2 = $(cat /proc/sys/kernel/hostname)
      tasks kill -USR1 $1; wait $! || echo $?`;
    const nodes = ['node1', 'node2', 'node3'].map((node) => `${node} ready 0.4 1\n`).join('');
    expect(await sh(script)).toEqual(succeeded(`NODE STATE CPUS SLOTS\n${nodes}138\n`));
  });

  test('a task that `on` started is hung up when its caller ends', async () => {
    const script = `on node2 sh -c 'exec 2>/dev/null; trap "touch hung-up; exit" HUP; touch ready; while :; do sleep 0.1; done' &
      until test -e ready; do sleep 0.1; done`;
    expect((await sh(script)).code).toBe(0);
    await until('the task ends', async () => (await tasks()).length === 0);
    expect(await sh('ls hung-up')).toEqual(succeeded('hung-up\n'));
  });

  testWith('parallel')(
    'GNU parallel uses every node',
    async () => {
      // No job ends before all three run.
      const job = 'touch job.{}; until test -e job.1 -a -e job.2 -a -e job.3; do sleep 0.1; done; nodes -c';
      const { code, stdout } = await sh(`parallel '${job}' ::: 1 2 3 | sort`);
      expect({ code, stdout }).toEqual({ code: 0, stdout: 'node1\nnode2\nnode3\n' });
    },
    SLOW_MS,
  );

  testWith('cc', 'openmpi')(
    'an Open MPI job over three nodes finishes with the right result while one is drained and switched off',
    async () => {
      await drvs('cp', join(ROOT, 'test/support/mpi-squares.c'), 'lab:/home/squares.c');
      expect(await sh('mpicc -O2 -o squares squares.c; touch hold')).toEqual(succeeded(''));
      const job = sh('mpirun ./squares 1 1000 hold');
      const mpirun = await until('mpirun starts', async () => (await tasks()).find(({ ppid }) => ppid === 0));
      await until('the ranks run', async () =>
        (await stack.printed('lab', mpirun.pid)).includes('running on 3'),
      );
      const before = await tasks();
      expect(before.map(({ node }) => node).sort()).toEqual(['node1', 'node1', 'node2', 'node3']);

      // node1 has mpirun, a rank and the DRVM's primary.
      await drvs('node', 'drain', 'node1');
      await drvs('node', 'power', 'off', 'node1');
      const after = await tasks();
      expect(after.map(({ pid }) => pid)).toEqual(before.map(({ pid }) => pid));
      expect(after.map(({ node }) => node)).not.toContain('node1');
      expect(await stack.drvs('run', 'lab', 'sh', '-c', 'rm hold; cut -d" " -f1 /etc/drvs/hostfile')).toEqual(
        succeeded('node2\nnode3\nnode4\n'),
      );

      const { code, stdout } = await job;
      const [count, sum] = (stdout.match(/numbers (\d+) sum (\d+)/) ?? []).slice(1).map(BigInt);
      expect({ code, stdout }).toMatchObject({ code: 0, stdout: expect.stringContaining('numbers') });
      expect(sum).toBe(((count - 1n) * count * (2n * count - 1n)) / 6n);
    },
    SLOW_MS,
  );
});
