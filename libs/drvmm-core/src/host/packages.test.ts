import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../test/support/requirements.js';
import { installOnce, isComplete } from './packages.js';

let folder: string;
let target: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-programs-'));
  target = join(folder, 'drvs/programs/tool');
});
afterEach(() => rmSync(folder, { recursive: true }));

test('an installation that fails is removed, and the next one runs once for all who ask', async () => {
  let runs = 0;
  const install = async () => {
    mkdirSync(target);
    if (++runs === 1) throw new Error('no network');
  };
  await expect(installOnce(target, install)).rejects.toThrow('no network');
  await Promise.all([installOnce(target, install), installOnce(target, install)]);
  expect([runs, isComplete(target)]).toEqual([2, true]);
});

describeAsRoot('an installation in another network namespace', () => {
  test('is waited for, and not repeated', async () => {
    mkdirSync(target, { recursive: true });
    const lock = join(target, '../.tool.lock');
    const script = 'touch tool; echo; read _; touch .complete';
    const other = spawn('unshare', ['--net', 'flock', lock, 'sh', '-c', script], { cwd: target });
    await once(other.stdout, 'data');
    const installing = installOnce(target, () => Promise.reject(new Error('repeated')));
    const waiter = new RegExp(`-> FLOCK .*:${statSync(lock).ino} `);
    try {
      while (!waiter.test(readFileSync('/proc/locks', 'utf8'))) await Promise.race([installing, sleep(10)]);
    } finally {
      other.stdin.end();
    }
    await installing;
    expect(readdirSync(target).sort()).toEqual(['.complete', 'tool']);
  });
});
