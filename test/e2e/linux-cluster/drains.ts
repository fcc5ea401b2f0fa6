// Nodes are drained under the running programs of a linux DRVM.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { labTestWith } from '../../support/lab.js';
import { ROOT, words } from '../../support/stack.js';
import {
  drvm,
  exitOf,
  otherNodes,
  primaryNode,
  prints,
  SLOW_MS,
  sh,
  spawn,
  stack,
  start,
  succeeded,
  tasks,
  until,
  untilNoTasks,
} from './lab.js';

jest.setTimeout(SLOW_MS);

export function drainTests() {
  labTestWith('cc', 'openmpi')(
    'an Open MPI job over three nodes finishes with the right result while one is drained and switched off',
    async () => {
      await untilNoTasks();
      await putFile(stack, 'lab', '/home/squares.c', readFileSync(join(ROOT, 'test/support/mpi-squares.c')));
      expect(await sh('mpicc -O2 -o squares squares.c; touch hold')).toEqual(succeeded(''));
      const job = sh('mpirun ./squares 1 1000 hold');
      const mpirun = await until('mpirun starts', async () => (await tasks()).find(({ ppid }) => ppid === 0));
      await prints(mpirun.pid, 'running on 3');
      const before = await tasks();
      expect(before.map(({ node }) => node).sort()).toEqual(['node1', 'node1', 'node2', 'node3']);

      // node1 has mpirun, a rank and the DRVM's primary.
      await stack.json(...words('node drain node1'));
      expect(await stack.drvs(...words('node power off node1'))).toMatchObject({ code: 0 });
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

  test('drains the primary’s node under an attached program and a console, which lose and repeat nothing', async () => {
    await untilNoTasks();
    // So that one node can take two slices.
    await stack.json(...words('drvm resize lab cpu=0.66'));
    const former = await primaryNode();
    const [one, other] = await otherNodes();
    const counter = 'i=0; until [ -e done ]; do i=$((i + 1)); echo $i; sleep 0.05; done; echo end';
    const cat = spawn(words(`run -i --node ${one} lab cat`));
    const counting = spawn([...words(`console lab --node ${other} sh -c`), counter]);
    let sent = '';
    const feeding = setInterval(() => {
      const line = `${sent.length}\n`;
      sent += line;
      cat.child.stdin.write(line);
    }, 50);
    try {
      await until('both run', async () => cat.stdout !== '' && counting.stdout !== '');
      await stack.json('node', 'drain', former);
    } finally {
      clearInterval(feeding);
    }
    expect((await drvm()).nodes.map(({ node }) => node)).not.toContain(former);
    cat.child.stdin.end();
    expect({ code: await cat.code, stdout: cat.stdout }).toEqual({ code: 0, stdout: sent });
    await start('touch done');
    expect(await counting.code).toBe(0);
    const lines = counting.stdout.trim().split('\n');
    expect(lines).toEqual(lines.map((_, at) => (at === lines.length - 1 ? 'end' : String(at + 1))));
    expect(await exitOf(1)).toMatchObject({ exitCode: 3 });
    expect(await stack.printed('lab', 1)).toContain('a ñ fast');
  });
}
