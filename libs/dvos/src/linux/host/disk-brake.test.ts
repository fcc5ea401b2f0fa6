import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { poll } from '@drvs/drvmm-core/async';
import { expect, test } from '@jest/globals';
import { DiskBrake } from './disk-brake.js';

test('a stopped process is still reported after the hold has lapsed, and continues at the release', async () => {
  const child = spawn('sleep', ['600']);
  const task = { wasStarted: true, group: { pids: () => [child.pid] } } as never;
  const reaches = (state: string) =>
    poll(() => readFileSync(`/proc/${child.pid}/stat`, 'utf8').includes(`) ${state} `), {
      timeoutMs: 10_000,
      intervalMs: 10,
    });
  try {
    const brake = new DiskBrake(() => [task]);
    brake.set(0);
    brake.set(1);
    expect(await reaches('T')).toBe(true);
    await delay(3_300);
    brake.set(1);
    expect(brake.hasStopped(task)).toBe(true);
    brake.set(undefined);
    expect([await reaches('S'), brake.hasStopped(task)]).toEqual([true, false]);
  } finally {
    child.kill('SIGKILL');
  }
}, 30_000);
