import { expect, test } from '@jest/globals';
import type { GuestProcess, ProcessHost } from './process.js';
import { Scheduler } from './scheduler.js';

/** A program that computes for ever, as far as the scheduler sees it. */
const computing = (weight: number) => ({
  turns: 0,
  weight,
  creditMs: 0,
  isQueued: false,
  isLive: true,
  canRun: true,
  ending: null as object | null,
  thread: null,
  charge() {},
});

test('turns are shared by weight, and nobody waits for ever', async () => {
  const processes = [1, 1, 1 / 4, 3.5].map(computing);
  let left = 5_750;
  const processor = {
    endedAt: 0,
    sliceMs: 2,
    taken() {},
    run(process: (typeof processes)[number]) {
      process.turns++;
      if (--left === 0) for (const each of processes) each.canRun = false;
      return 2;
    },
  };
  const scheduler = new Scheduler({ processor } as unknown as ProcessHost, () => {});
  for (const process of processes) scheduler.admit(process as unknown as GuestProcess);
  while (left > 0) await new Promise((resolve) => setImmediate(resolve));
  scheduler.close();
  const turns = processes.map((process) => process.turns);
  expect(turns.reduce((sum, each) => sum + each)).toBe(5_750);
  for (const [index, expected] of [1_000, 1_000, 250, 3_500].entries())
    expect(Math.abs(turns[index]! - expected)).toBeLessThan(5);
});
