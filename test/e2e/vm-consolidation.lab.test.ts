import { beforeAll, expect, jest, test } from '@jest/globals';
import { startTask } from '../support/linux-stack.js';
import { pressKeys, writeCounterDisk } from './vm/counter.js';
import { create, describeOnNodes, drvs, guests, local, SLOW_MS, stack, until } from './vm/site.js';

jest.setTimeout(SLOW_MS);

const NAMES = ['a', 'b', 'c', 'd'];
const nodesIn = async (state) => (await stack.list('nodes')).filter((node) => node.state === state).length;
const places = async () =>
  new Set(await Promise.all(NAMES.map(async (name) => (await guests(name))[0].node)));

async function apply(kind) {
  const { steps, rejected, id } = await drvs(`plan ${kind}`);
  if (steps.length === 0) throw new Error(`${kind} has no steps: ${JSON.stringify(rejected)}`);
  await drvs(`plan apply ${id}`);
}

describeOnNodes('Guests', 4, () => {
  beforeAll(async () => {
    // The agent and the supervisors take a fifth of such a small node.
    await drvs(
      'policy set hotUtilisation=0.6 balance.gainMin=0.05 hotHoldSeconds=0 coldHoldSeconds=0 coolDownSeconds=0 movesPerHourPerNode=20',
    );
    await drvs(`image import counter ${writeCounterDisk(local('counter'))} --tenant fisica`);
    for (const [nth, name] of NAMES.entries()) {
      await create(
        `--cpu 0.25 --memory 512Mi --image counter --shutdown-timeout 1s --nodes node${nth + 1}`,
        name,
      );
      await pressKeys(stack, name, '+');
    }
    await drvs(
      'drvm create sleepy --tenant fisica --dvos linux --accounts shared --cpu 0.4 --memory 256Mi --nodes node1',
    );
    await startTask(stack, 'sleepy', ['sleep', '9999']);
  });

  test('that are idle, like a sleeping task, are not balanced but consolidated', async () => {
    expect((await drvs('plan balance')).steps).toEqual([]);
    await until(
      'nodes are off',
      async () => (await nodesIn('off')) >= 2 || void (await apply('consolidate')),
    );
    console.log('idle:', await places());
    expect((await places()).size).toBeLessThanOrEqual(2);
    for (const name of NAMES) expect(await pressKeys(stack, name)).toEqual({ disk: 1, memory: 1 });
  });

  test('that are busy bring the nodes back, and spread', async () => {
    for (const name of NAMES) await pressKeys(stack, name, 'b');
    await until('they have spread', async () => {
      if ((await places()).size >= 3) return true;
      await apply('power').catch((first) =>
        apply('balance').catch((second) => Promise.reject(new Error(`${first} ${second}`))),
      );
    });
    console.log('busy:', await places());
    expect(await nodesIn('up')).toBeGreaterThanOrEqual(3);
  });
});
