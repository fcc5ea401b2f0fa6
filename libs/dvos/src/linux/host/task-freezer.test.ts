import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from '@jest/globals';
import { freeze, thaw } from './task-freezer.js';

/** Version 1, and version 2 beside it or alone. */
const HIERARCHIES = ['freezer', 'unified', '']
  .map((name) => join('/sys/fs/cgroup', name))
  .filter((folder) => existsSync(join(folder, 'cgroup.procs')));
const WAIT_FOR_INPUT = `
import ctypes, select
poller = select.epoll()
poller.register(0, select.EPOLLIN)
print(ctypes.CDLL(None).epoll_wait(poller.fileno(), ctypes.create_string_buffer(16), 1, 900000))`;
const canFreeze = process.getuid?.() === 0 && process.arch === 'x64' && existsSync('/usr/bin/python3');

(canFreeze ? describe : describe.skip)('a frozen task', () => {
  test.each(HIERARCHIES)(
    'goes on waiting after its thaw, in %s',
    async (hierarchy) => {
      const folder = join(hierarchy, `drvs-freezer-test-${process.pid}`);
      mkdirSync(folder);
      const child = spawn('/usr/bin/python3', ['-c', WAIT_FOR_INPUT]);
      const [closed, output] = [once(child, 'close'), text(child.stdout)];
      try {
        writeFileSync(join(folder, 'cgroup.procs'), String(child.pid));
        while (!readFileSync(`/proc/${child.pid}/syscall`, 'utf8').startsWith('232 ')) await sleep(10);
        for (let round = 0; round < 2; round++) {
          await freeze(1, [folder]);
          await thaw([folder]);
        }
        await thaw([folder]);
      } finally {
        child.stdin.end('x');
        await closed;
        rmdirSync(folder);
      }
      expect(await output).toBe('1\n');
    },
    120_000,
  );
});
