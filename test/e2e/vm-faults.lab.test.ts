import { setTimeout as delay } from 'node:timers/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { supervisorPidOf } from '../support/linux-stack.js';
import { untilHolds, words } from '../support/stack.js';
import {
  create,
  describeOnNodes,
  drvs,
  guests,
  instance,
  jails,
  SLOW_MS,
  sh,
  show,
  stack,
  startWriter,
  until,
  untilRunning,
} from './vm/site.js';

jest.setTimeout(SLOW_MS);

const nodeOf = async () => (await guests())[0].node;
const killSupervisor = async (node) =>
  process.kill(supervisorPidOf(stack, node, (await show()).id), 'SIGKILL');

/** The API may not have noticed the failure yet. Only a move shows that the target has joined again. */
async function moveOnceJoined(to) {
  const move = await until('the target responds', async () => {
    const result = await stack.drvs(...words(`migrate lab 1 --to ${to}`));
    return !result.stderr.includes(`${to} is not responding`) && result;
  });
  expect(move).toEqual({ ...move, code: 0 });
}

describeOnNodes('A guest', 3, () => {
  beforeAll(async () => {
    await create('--cpu 1 --memory 512Mi --nodes node1');
    await drvs('drvm resize lab nodes=3 cpu=9 memory=1536Mi');
    await drvs('migrate lab 1 --to node2');
  });

  test('that writes without a pause moves with its memory intact', async () => {
    const finish = await startWriter(80, 0);
    for (const node of ['node3', 'node2']) await drvs(`migrate lab 1 --to ${node}`);
    await finish();
  });

  test.each([
    ['target', 0],
    ['target', 700],
    ['primary', 0],
    ['primary', 700],
    ['primary', 1_500],
    ['primary', 2_500],
  ])('runs in one place when the %s fails %i ms into its move', async (which, ms) => {
    const finish = await startWriter(40, which === 'target' ? 0 : 0.2);
    const to = (await nodeOf()) === 'node2' ? 'node3' : 'node2';
    let ended = null;
    const move = stack.drvs(...words(`migrate lab 1 --to ${to}`)).then((result) => (ended = result));
    await until('it moves', async () => ended || (await guests())[0].state === 'migrating');
    expect(ended).toBeNull();
    await delay(ms);
    await killSupervisor(which === 'target' ? to : 'node1');
    await move;
    if (which === 'target') await moveOnceJoined(to);
    await untilRunning();
    await finish();
    // A slice that was away is cleaned up at the first periodic check after its return.
    await untilHolds('one QEMU is left', async () =>
      expect(Object.keys(await jails())).toEqual([(await instance()).qemu.name]),
    );
  });

  test('on a silent node boots elsewhere only after that is fenced', async () => {
    await sh('echo kept >file; sync');
    const [node, { qemu }] = [await nodeOf(), await instance()];
    process.kill((await stack.parts()).find(({ name }) => name === node).pid, 'SIGSTOP');
    await killSupervisor(node);
    await until('it is down', async () => (await stack.rest('GET', `nodes/${node}`)).body.state === 'down');
    expect(await guests()).toMatchObject([{ node, state: 'unreachable' }]);
    expect(Object.keys(await jails())).toEqual([qemu.name]);
    await drvs(`node fence ${node} --yes`);
    await until('it runs', async () => (await guests())[0].state === 'running');
    expect(await nodeOf()).not.toBe(node);
    expect(await sh('cat file')).toBe('kept\n');
  });
});
