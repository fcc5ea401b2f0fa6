import { duplexPair } from 'node:stream';
import { afterEach, expect, jest, test } from '@jest/globals';
import { changeSnapshot } from '../disks/snapshots.js';
import { Qmp } from './qmp.js';

afterEach(() => jest.useRealTimers());

function monitor() {
  jest.useFakeTimers({ doNotFake: ['setImmediate', 'queueMicrotask', 'nextTick'] });
  const [ours, qemu] = duplexPair();
  qemu.resume();
  return {
    qmp: new Qmp(ours),
    respond: (id, result) => qemu.write(`${JSON.stringify({ id, return: result })}\n`),
  };
}

test.each([
  ['create', []],
  ['delete', [{ name: 'drvs:one' }]],
])(
  'a snapshot that QEMU takes an hour to %s succeeds, and so does a call behind it',
  async (action, snapshots) => {
    const { qmp, respond } = monitor();
    const deps = {
      disks: [{ number: 1, qmp, run: async () => JSON.stringify([{ snapshots }]) }],
      isOverLimit: async () => false,
      whileFrozen: (work) => work().then(() => []),
    };
    const changed = changeSnapshot(deps, { name: 'one', action });
    await new Promise(setImmediate);
    const status = qmp.status();
    jest.advanceTimersByTime(3_600_000);
    respond(1, {});
    respond(2, { status: 'running' });
    expect(await Promise.all([changed, status])).toEqual([{}, 'running']);
  },
);

test('a call that QEMU does not answer fails a minute after the call before it has ended', async () => {
  const { qmp, respond } = monitor();
  const [first, second] = [qmp.call('stop'), qmp.status()];
  jest.advanceTimersByTime(50_000);
  respond(1, {});
  await first;
  jest.advanceTimersByTime(59_000);
  expect(qmp.isClosed).toBe(false);
  jest.advanceTimersByTime(1_000);
  await expect(second).rejects.toThrow('QEMU does not respond');
});
