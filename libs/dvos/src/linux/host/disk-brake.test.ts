import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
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

test('a process that is spared as `rm` is stopped when its task writes on, but only after the grace', async () => {
  // tmpfs does not feed the counters.
  const folder = mkdtempSync('/var/tmp/drvs-brake-');
  const script = `printf rm >/proc/$$/comm; read go
    while :; do head -c 4M /dev/zero >file; rm file; echo; sleep 0.01; done`;
  const child = spawn('sh', ['-c', script], { cwd: folder });
  let writtenMiB = 0;
  child.stdout.on('data', (lines) => {
    writtenMiB += 4 * lines.length;
  });
  const task = { wasStarted: true, group: { pids: () => [child.pid] } } as never;
  const brake = new DiskBrake(() => [task]);
  const holds = (): boolean => {
    brake.set(0, undefined, 100 * 2 ** 20);
    return brake.hasStopped(task);
  };
  try {
    holds();
    child.stdin.write('\n');
    expect(await poll(holds, { timeoutMs: 25_000, intervalMs: 10 })).toBe(true);
    expect(writtenMiB).toBeGreaterThan(150);
  } finally {
    child.kill('SIGKILL');
    brake.set(undefined);
    rmSync(folder, { recursive: true, maxRetries: 5 });
  }
}, 30_000);

test.each([
  ['is ended when the pool has no room for it', 2_000, 64, 'SIGKILL'],
  ['completes while the pool has room', 150, 1_000, 0],
])(
  'a write that SIGSTOP cannot interrupt %s',
  async (_name, sizeMiB, roomMiB, end) => {
    const folder = mkdtempSync('/var/tmp/drvs-brake-');
    const script = `fs.readSync(0, Buffer.alloc(1)); fs.writeSync(fs.openSync('file', 'w'), Buffer.alloc(${sizeMiB} * 2 ** 20))`;
    const child = spawn(process.execPath, ['-e', script], { cwd: folder });
    const writtenMiB = () => (statSync(`${folder}/file`, { throwIfNoEntry: false })?.size ?? 0) / 2 ** 20;
    const task = { wasStarted: true, group: { pids: () => [child.pid] } } as never;
    const brake = new DiskBrake(() => [task]);
    const exit = once(child, 'exit');
    const hold = (): boolean => {
      brake.set(0);
      brake.setRoom(roomMiB * 2 ** 20);
      return child.signalCode !== null || writtenMiB() === sizeMiB;
    };
    try {
      hold();
      child.stdin.write('\n');
      await poll(hold, { timeoutMs: 50_000, intervalMs: 10 });
      brake.set(undefined);
      const [code, signal] = await exit;
      expect([signal ?? code, writtenMiB() < sizeMiB]).toEqual([end, end === 'SIGKILL']);
    } finally {
      child.kill('SIGKILL');
      rmSync(folder, { recursive: true, maxRetries: 5 });
    }
  },
  60_000,
);
