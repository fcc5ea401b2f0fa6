import { spawn } from 'node:child_process';
import { DrvsError } from '@drvs/contracts';
import { readStat } from '@drvs/dvos/host';
import { expect, jest, test } from '@jest/globals';
import { until } from '../testing/api-peer.js';
import { ContainerWatch } from './container-watch.js';

/**
 * Watches an idle process.
 * @param polls for each poll, the seconds after which it times out, or null if it succeeds
 * @returns the number of the poll after which the process was killed, or null
 */
async function killedAfter(polls) {
  const child = spawn('sleep', ['600']);
  await until('the process sleeps', () => readStat(child.pid).state === 'S');
  const { promise, resolve } = Promise.withResolvers();
  let [count, nowMs] = [0, 0];
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const link = {
    // A closed link is polled without the usual pause.
    peer: { isClosed: true, onClosed() {}, close() {} },
    async status() {
      if (count === polls.length) resolve(null);
      const seconds = polls[count++];
      if (!seconds) return { state: 'running' };
      nowMs += seconds * 1_000;
      throw new DrvsError('Timeout', 'no response');
    },
  };
  const running = { process: { pid: child.pid, ...readStat(child.pid) }, link, status: { state: 'running' } };
  const watch = new ContainerWatch(
    { place() {}, clearRuntime() {}, folder: { log: '/dev/null' } },
    { log: { warn() {} } },
    { processGroup() {}, slice() {} },
    { adopt: async () => running, openLink: () => link, kill: () => resolve(count), killStrays() {} },
    { onStatus: (status) => status, applySpec() {} },
  );
  watch.begin();
  try {
    return await promise;
  } finally {
    await watch.end();
    clock.mockRestore();
    child.kill();
  }
}

test('an idle container is killed once it has been silent for 45 s', async () => {
  expect(await killedAfter([12, 12, 12, null, 12, 12, 12, 12, 12])).toBe(8);
});

test('a stall of the agent during a poll does not count as silence of the container', async () => {
  expect(await killedAfter([600, null, 60, 60, null])).toBeNull();
});
