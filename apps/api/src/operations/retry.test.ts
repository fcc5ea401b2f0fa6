import { DrvsError } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { retry } from './retry.js';

/** Retries for 100 s. Each attempt fails with its number after the given seconds, or times out before that. */
function failAfter(seconds) {
  let now = 0;
  let attempts = 0;
  const clock = {
    nowMs: () => now,
    sleep: async (ms) => {
      now += ms;
    },
  };
  const limits = { withinMs: 100_000, signal: new AbortController().signal };
  return retry({ pauseMs: 1_000, clock }, limits, async (withinMs) => {
    const neededMs = seconds[attempts++] * 1_000;
    now += Math.min(neededMs, withinMs);
    throw new DrvsError('NodeUnreachable', neededMs > withinMs ? 'timed out' : `cause ${attempts}`);
  });
}

test.each([
  ['the previous cause if the last attempt had too little time to meet it', [45, 45, 45], 'cause 2'],
  ['the timeout if the last attempt hung for longer than the previous one took', [1, 500], 'timed out'],
  ['the timeout of the only attempt', [500], 'timed out'],
  ['the cause of a last attempt that failed in time', [60, 38.5], 'cause 2'],
])('retry reports %s', async (_, seconds, message) => {
  await expect(failAfter(seconds)).rejects.toThrow(message);
});
