import { DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { awaitDisconnected } from './outbound.js';

/** Checks the move of a guest without an agent, whose node fails every call with that error. */
function checkMove(error, network = { outbound: ['192.0.2.0/24'] }) {
  const guests = {
    deps: { spec: () => ({ network }) },
    running: [{ name: 'guest1', record: { number: 1 }, instance: { qemu: { index: 0 }, startedAt: 0 } }],
    slices: { nameOf: () => 'node1', call: () => Promise.reject(error) },
  };
  return awaitDisconnected(guests, { pid: 1, to: 'node2' });
}

const NO_CONNTRACK = new DrvsError('StateConflict', 'this node has no usable conntrack', {
  hint: 'Install it.',
});

test('a guest whose connections cannot be listed stays, with the cause and the remedy', async () => {
  await expect(checkMove(NO_CONNTRACK)).rejects.toMatchObject({
    code: 'MigrationFailed',
    message: expect.stringMatching(/^guest1 cannot move to node2: node1 cannot .*no usable conntrack$/),
    hint: 'Install it.',
  });
});

test('a guest without outbound access moves without that list', async () => {
  await expect(checkMove(NO_CONNTRACK, { outbound: [] })).resolves.toBeUndefined();
});
