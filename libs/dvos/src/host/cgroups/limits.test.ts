import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { commandInGroup } from './command.js';
import { detectCgroups } from './detect.js';

/** Against the host's real control groups; where it has none that can be used, the tests are skipped. */

const findings = await detectCgroups(`test-${randomBytes(4).toString('hex')}`);
afterAll(async () => {
  if (!findings.tree.isEmpty) await findings.tree.group().remove();
});

const testOf = (controller: 'cpu' | 'memory') =>
  findings.tree.versionOf(controller) === null ? test.skip : test;

/** The first number in the control file of cgroup v1 or v2. */
function kernelValue(group, ...names) {
  const path = group.folders.flatMap((folder) => names.map((name) => join(folder, name))).find(existsSync);
  return Number.parseInt(readFileSync(path, 'utf8'), 10);
}

async function runIn(
  name: string,
  limits: object,
  script: string,
): Promise<{ signal: string | null; cpuMs: number; kills: number }> {
  const group = findings.tree.group(name);
  group.create();
  group.set(limits);
  const [file, ...args] = commandInGroup(group, [process.execPath, '-e', script]);
  const child = spawn(file as string, args, { stdio: ['ignore', 'inherit', 'ignore'], env: {} });
  const signal = await new Promise<string | null>((resolve) =>
    child.once('exit', (_code, name) => resolve(name)),
  );
  const { cpuMs, memoryKills } = group.usage();
  await group.remove();
  expect(group.folders.some((folder) => existsSync(folder))).toBe(false);
  return { signal, cpuMs: cpuMs ?? Number.NaN, kills: memoryKills };
}

testOf('cpu')('a CPU quota holds a process that would take a whole CPU', async () => {
  const began = performance.now();
  const { cpuMs } = await runIn(
    'cpu',
    { cpuMilli: 200 },
    'for (let used = 0; used < 300_000; ) { const { user, system } = process.cpuUsage(); used = user + system; }',
  );
  expect(cpuMs).toBeGreaterThan(200);
  // A fifth of the time that has passed, and some periods of slack. A busy machine only makes it take longer.
  expect(cpuMs).toBeLessThan(0.2 * (performance.now() - began) + 100);
});

testOf('memory')('a memory limit ends the process that goes over it, and the group says so', async () => {
  const script = 'const kept = []; for (let i = 0; i < 512; i++) kept.push(Buffer.alloc(1048576, 1));';
  const { signal, kills } = await runIn('memory', { memoryMiB: 100 }, script);
  expect(signal).toBe('SIGKILL');
  expect(kills).toBeGreaterThan(0);
});

testOf('cpu')('limits can be raised and lowered again', async () => {
  const group = findings.tree.group('changing');
  group.create();
  try {
    for (const [limit, quotaUs] of [
      [50, 1_000],
      [500, 10_000],
      [100, 2_000],
    ] as const) {
      group.set({ cpuMilli: limit, memoryMiB: limit, pids: 10 });
      expect(kernelValue(group, 'cpu.cfs_quota_us', 'cpu.max')).toBe(quotaUs);
      if (findings.tree.versionOf('memory') !== null)
        expect(kernelValue(group, 'memory.limit_in_bytes', 'memory.max')).toBe(limit * 2 ** 20);
    }
  } finally {
    await group.remove();
  }
});

testOf('cpu')('a quota can be lowered just after a group below it, which had more, was removed', async () => {
  const [slice, job] = [findings.tree.group('slice'), findings.tree.group('slice', 'job')];
  job.create();
  try {
    slice.set({ cpuMilli: 2_000 });
    job.set({ cpuMilli: 1_000 });
    await job.remove();
    slice.set({ cpuMilli: 300 });
    expect(kernelValue(slice, 'cpu.cfs_quota_us', 'cpu.max')).toBe(6_000);
  } finally {
    await job.remove();
    await slice.remove();
  }
});

testOf('cpu')('that also holds while a process of the removed group has not been reaped', async () => {
  const [slice, job] = [findings.tree.group('slice'), findings.tree.group('slice', 'job')];
  job.create();
  slice.set({ cpuMilli: 2_000 });
  job.set({ cpuMilli: 1_000 });
  const inJob = commandInGroup(job, ['sh', '-c', 'echo begun; exec sleep 60']);
  const parent = spawn('sh', ['-c', '"$@" & exec sleep 60', 'sh', ...inJob]);
  try {
    await once(parent.stdout, 'data');
    await job.remove();
    slice.set({ cpuMilli: 300 });
    expect(kernelValue(slice, 'cpu.cfs_quota_us', 'cpu.max')).toBe(6_000);
  } finally {
    parent.kill();
    await job.remove();
    await slice.remove();
  }
});

testOf('cpu')('removing a group ends what runs in it', async () => {
  const group = findings.tree.group('removed');
  group.create();
  const [file, ...args] = commandInGroup(group, ['sleep', '60']);
  const child = spawn(file as string, args, { stdio: 'ignore' });
  const ended = new Promise((resolve) => child.once('exit', (_code, signal) => resolve(signal)));
  while (group.pids().length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
  await group.remove();
  expect(await ended).toBe('SIGKILL');
  expect(findings.tree.children()).not.toContain('removed');
});
