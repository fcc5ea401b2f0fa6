import { existsSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, jest, test } from '@jest/globals';
import { describeAsRoot } from '../support/requirements.js';
import { signalSupervisor, startCounters } from './linux-cluster/failover.js';
import {
  drvm,
  exitOf,
  primaryNode,
  SLOW_MS,
  setUpLab,
  setUpStack,
  spawn,
  stack,
  start,
  tasks,
  until,
  untilWhole,
} from './linux-cluster/lab.js';

jest.setTimeout(SLOW_MS);

/** It would otherwise restart the supervisor. */
async function stopAgent(node) {
  const { pid } = (await stack.parts()).find(({ name }) => name === node);
  process.kill(pid, 'SIGSTOP');
  return pid;
}

describeAsRoot('A linux DRVM on three nodes', () => {
  setUpStack();
  setUpLab();

  test('keeps the tasks of a node that is cut off for a while', async () => {
    const finish = await startCounters(['node2'], 'returned');
    const agent = await stopAgent('node2');
    await signalSupervisor('node2', 'SIGSTOP');
    await until('the primary misses it', async () =>
      (await tasks())[0].command.includes('waiting for node2'),
    );
    await signalSupervisor('node2', 'SIGCONT');
    process.kill(agent, 'SIGCONT');
    await finish();
    await untilWhole();
  });

  async function beginMove() {
    const [{ pid }] = await tasks();
    await stack.rest('POST', `drvms/lab/processes/${pid}/migrate`, { to: 'node3' });
    await until('it moves', async () =>
      (await tasks()).some(({ state, node }) => state === 'migrating' || node === 'node3'),
    );
  }

  test.each([0, 150, 300, 600])('keeps a task whose primary fails %i ms into its move', async (ms) => {
    const finish = await startCounters(['node2'], `moved-${ms}`);
    await beginMove();
    await delay(ms);
    await signalSupervisor('node1', 'SIGKILL');
    await finish();
    await untilWhole();
  });

  test('keeps a task whose node is cut off during its move', async () => {
    const finish = await startCounters(['node2'], 'cut');
    const [{ pid }] = await tasks();
    await beginMove();
    const agent = await stopAgent('node2');
    await signalSupervisor('node2', 'SIGSTOP');
    await until('the move has ended', async () => (await tasks())[0]?.state !== 'migrating');
    expect(await tasks()).toMatchObject([{ pid }]);
    await signalSupervisor('node2', 'SIGCONT');
    process.kill(agent, 'SIGCONT');
    await finish();
    await untilWhole();
  });

  test('loses only the tasks of the primary’s node with that node', async () => {
    const home = `${stack.data}/pool/drvms/${(await drvm()).id}/home`;
    const finish = await startCounters(['node2', 'node3'], 'fenced');
    const own = await start('sleep 3000', { node: 'node1' });
    const loud = await start('until [ -e away ]; do sleep 0.1; done; seq 150000; touch printed', {
      node: 'node2',
    });
    const cat = spawn(['run', '-i', '--node', 'node3', 'lab', 'cat']);
    cat.child.stdin.write('before\n');
    await until('it echoes', async () => cat.stdout !== '');

    await stopAgent('node1');
    await signalSupervisor('node1', 'SIGKILL');
    writeFileSync(`${home}/away`, '');
    await until('a task prints more than a pipe holds, without a primary', async () =>
      existsSync(`${home}/printed`),
    );
    await until('node1 is down', async () => (await stack.rest('GET', 'nodes/node1')).body.state === 'down');
    await stack.json('node', 'fence', 'node1', '--yes');

    expect(await exitOf(own.pid)).toMatchObject({ reason: expect.stringContaining('node lost') });
    expect(await primaryNode()).not.toBe('node1');
    await finish();
    expect(await exitOf(loud.pid)).toMatchObject({ exitCode: 0 });
    const numbers = Array.from({ length: 150_000 }, (_, at) => `${at + 1}\n`).join('');
    expect((await stack.printed('lab', loud.pid)) === numbers).toBe(true);
    cat.child.stdin.end('after\n');
    expect({ code: await cat.code, stdout: cat.stdout }).toMatchObject({
      code: 0,
      stdout: 'before\nafter\n',
    });
  });
});
