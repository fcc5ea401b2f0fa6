import { duplexPair } from 'node:stream';
import { mock } from 'node:test';
import { afterEach, expect, test } from '@jest/globals';
import { changeSnapshot } from '../disks/snapshots.js';
import { Qmp } from './qmp.js';

afterEach(() => mock.timers.reset());

function monitor() {
  mock.timers.enable({ apis: ['setTimeout'] });
  const [ours, qemu] = duplexPair();
  const asked = new Promise((resolve) => qemu.on('data', (line) => line.includes('drvs:one') && resolve()));
  return {
    qmp: new Qmp(ours),
    asked,
    respond: (id, result) => qemu.write(`${JSON.stringify({ id, return: result })}\n`),
  };
}

test.each([
  ['create', []],
  ['delete', [{ name: 'drvs:one' }]],
])(
  'a snapshot that QEMU takes an hour to %s succeeds, and so does a call behind it',
  async (action, snapshots) => {
    const { qmp, asked, respond } = monitor();
    const deps = {
      disks: [{ number: 1, qmp, run: async () => JSON.stringify([{ snapshots }]) }],
      isOverLimit: async () => false,
      whileFrozen: (work) => work().then(() => []),
    };
    const changed = changeSnapshot(deps, { name: 'one', action });
    await asked;
    const status = qmp.status();
    mock.timers.tick(3_600_000);
    respond(1, {});
    respond(2, { status: 'running' });
    expect(await Promise.all([changed, status])).toEqual([{}, 'running']);
  },
);

test('a call that QEMU does not answer fails a minute after the call before it has ended', async () => {
  const { qmp, respond } = monitor();
  const [first, second] = [qmp.call('stop'), qmp.status()];
  mock.timers.tick(50_000);
  respond(1, {});
  await first;
  mock.timers.tick(59_000);
  expect(qmp.isClosed).toBe(false);
  mock.timers.tick(1_000);
  await expect(second).rejects.toThrow('QEMU does not respond');
});
