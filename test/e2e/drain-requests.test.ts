import { afterAll, afterEach, beforeAll, jest, test } from '@jest/globals';
import { duringRequests } from '../support/during-requests.js';
import { scaled } from '../support/lab.js';
import { startLinuxStack } from '../support/linux-stack.js';
import { describeAsRoot } from '../support/requirements.js';
import { type Stack, words } from '../support/stack.js';

jest.setTimeout(900_000);

const ROUNDS = scaled({ ci: 1, lab: 10 });

describeAsRoot('Drains of the primary fail no request', () => {
  let stack: Stack;
  const drvs = (line) => stack.json(...words(line));
  beforeAll(async () => {
    stack = await startLinuxStack(2);
  });
  afterEach(() => drvs('drvm delete lab --yes').then(() => drvs('node uncordon node1')));
  afterAll(() => stack?.stop());

  test.each(scaled({ ci: ['linux'], lab: ['mol', 'linux'] }))('of a %s DRVM', async (dvos) => {
    await drvs(
      `drvm create lab --tenant fisica --dvos ${dvos} --accounts shared --cpu 0.4 --memory 512Mi --nodes node1`,
    );
    for (let round = 0; round < ROUNDS; round++) {
      await duringRequests(stack, 'lab', () => drvs('node drain node1'));
      await duringRequests(stack, 'lab', () => drvs('node restore node1'));
    }
  });
});
