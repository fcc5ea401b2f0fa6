import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { operate, putFile, succeed } from '../support/drvm-files.js';
import { cgroupFile, scopeOf, tracesOf } from '../support/linux-host.js';
import { signalTask, startLinuxStack, startTask, supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, words } from '../support/stack.js';

const SLOW_MS = 400_000;
const MIB = 1_048_576;
jest.setTimeout(SLOW_MS);

describeAsRoot('The isolation of a linux DRVM', () => {
  describeWith('cc')('on one node', () => {
    let stack: Stack;
    let scope: string;
    let shared: string;
    const ids: Record<string, string> = {};
    let neighbour: number;

    const soon = <T>(what: string, condition: () => Promise<T | null | undefined | false>) =>
      eventually(what, condition, SLOW_MS / 2);
    const get = async (path: string) => (await stack.rest('GET', path)).body;
    const start = async (script: string, drvm = 'lab') =>
      (await startTask(stack, drvm, ['bash', '-c', script])).pid;
    const read = async (drvm: string, pid: number, follow: boolean) => {
      const response = await fetch(
        `${stack.url}/api/v1/drvms/${drvm}/processes/${pid}/output?follow=${follow}`,
        {
          headers: { authorization: `Bearer ${stack.token}` },
        },
      );
      const lines = (await response.text())
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line));
      return {
        output: lines.map(({ base64 }) => Buffer.from(base64 ?? '', 'base64').toString()).join(''),
        ...lines.at(-1)?.exit,
      };
    };
    const ending = (pid: number, drvm = 'lab') => read(drvm, pid, true);
    const printed = async (pid: number) => (await read('lab', pid, false)).output;
    const shell = async (script: string, drvm = 'lab') =>
      (await ending(await start(script, drvm), drvm)).output;
    const prints = (pid: number, text: string) =>
      soon(`task ${pid} prints ${text}`, async () => (await printed(pid)).includes(text));
    const signal = (pid: number, name: string) => signalTask(stack, 'lab', pid, name);
    const alive = async () =>
      (await stack.list('drvms/lab/processes'))
        .filter(({ exitCode }) => exitCode === null)
        .map(({ pid }) => pid);
    const tasksFolder = () => join('/run/drvs', scope, ids.lab, 'tasks');
    const initOf = (pid: number) =>
      Number(readFileSync(join(tasksFolder(), String(pid), 'init.pid'), 'utf8'));
    const agentFolder = () => join(stack.data, 'nodes/node1');
    const supervisorPid = () => supervisorPidOf(stack, 'node1', ids.lab);
    const limitsOf = (pid: number) => {
      const number = (...file) => Number(readFileSync(cgroupFile(initOf(pid), ...file), 'utf8'));
      return {
        memoryMiB: number('memory', 'memory.limit_in_bytes', 'memory.max') / MIB,
        pids: number('pids', 'pids.max'),
      };
    };
    /** It begins only once the kernel is known to limit it. */
    const startLimited = async (args: string) => {
      const pid = await start(`exec ./guest ${args}`);
      await prints(pid, 'ready');
      const { memoryMiB, pids } = limitsOf(pid);
      expect(memoryMiB).toBeLessThanOrEqual(512);
      expect(pids).toBeLessThanOrEqual(512);
      await signal(pid, 'SIGUSR1');
      return pid;
    };
    const isRunning = (drvm: string) =>
      soon(`${drvm} runs`, async () => (await shell('echo up', drvm)) === 'up\n');

    beforeAll(async () => {
      shared = mkdtempSync(join(tmpdir(), 'drvs-devices-'));
      chmodSync(shared, 0o755);
      mkdirSync(join(shared, 'climate'));
      writeFileSync(join(shared, 'climate/1990.csv'), '14.2\n');
      execFileSync('chmod', ['-R', 'a+rX', shared]);
      execFileSync('mknod', ['-m', '600', join(shared, 'zeros'), 'c', '1', '5']);
      const DRVS_DEVICES = `climate=${shared}/climate zeros=${shared}/zeros`;
      stack = await startLinuxStack(1, { DRVS_DEVICES });
      scope = scopeOf('node1', agentFolder());
      for (const [name, cpu] of Object.entries({ lab: 1, other: 1 })) {
        await succeed(stack, 'drvms', {
          name,
          tenant: 'fisica',
          dvos: 'linux',
          accounts: 'shared',
          cpu,
          memoryMiB: 416,
        });
        ids[name] = (await get(`drvms/${name}`)).id;
      }
      await putFile(
        stack,
        'lab',
        '/home/guest.c',
        readFileSync(join(ROOT, 'test/e2e/programs/linux-guest.c')),
      );
      expect(await ending(await start('cc -O0 -o guest guest.c'))).toMatchObject({ exitCode: 0 });
    }, SLOW_MS);

    afterAll(async () => {
      await stack?.stop();
      rmSync(shared, { recursive: true, force: true });
    }, SLOW_MS);

    it('runs a task as an unprivileged user, in namespaces of its own', async () => {
      const pid = await start(
        "id -un; hostname; grep -E '^(CapPrm|CapBnd|NoNewPrivs|Seccomp):' /proc/self/status; echo ready; exec sleep 9999",
      );
      await prints(pid, 'ready');
      expect((await printed(pid)).split(/\s+/).join(' ')).toBe(
        `user task-${pid} CapPrm: ${'0'.repeat(16)} CapBnd: ${'0'.repeat(16)} NoNewPrivs: 1 Seccomp: 2 ready `,
      );
      const init = initOf(pid);
      for (const name of words('user pid mnt ipc uts net time')) {
        expect(statSync(`/proc/${init}/ns/${name}`).ino).not.toBe(statSync(`/proc/self/ns/${name}`).ino);
      }
      expect(Number(/^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${init}/status`, 'utf8'))[1])).toBeGreaterThan(
        2 ** 28,
      );
      await signal(pid, 'SIGKILL');
      await ending(pid);
    });

    it('refuses the system calls that widen the attack surface', async () => {
      const { EPERM, ENOSYS, EAFNOSUPPORT } = constants.errno;
      const results = (await shell('./guest calls')).trim().split('\n').map(words);
      expect(Object.fromEntries(results.map(([call, errno]) => [call, Number(errno)]))).toEqual({
        ...Object.fromEntries(
          words('clone unshare mount bpf keyctl perf_event_open userfaultfd').map((call) => [call, EPERM]),
        ),
        clone3: ENOSYS,
        io_uring_setup: ENOSYS,
        socket: EAFNOSUPPORT,
      });
    });

    it('shows no file of the host or of another DRVM, and no service of the node', async () => {
      const key = join(agentFolder(), 'drvms', ids.lab, 'key.pem');
      const hidden = [
        key,
        shared,
        join(stack.data, 'pool'),
        '/run/drvs',
        '/etc/shadow',
        '/sys/fs',
        '/home/../state',
      ];
      expect(existsSync(key)).toBe(true);
      const script = `
        for path in ${hidden.join(' ')} /home/guest.c; do [ -e $path ] && echo "sees $path"; done
        for path in / /usr /etc /etc/drvs /.drvs/bin /.drvs/link /dev/host /tmp /dev/shm /home; do
          touch $path/new 2>/dev/null && echo "writes $path"
        done
        (: < /dev/tcp/127.0.0.1/${new URL(stack.url).port}) 2>/dev/null && echo reaches the API
        grep -l 'drvs-folde[r]' /proc/[0-9]*/cmdline`;
      const writes = 'writes /tmp\nwrites /dev/shm\nwrites /home\n';
      expect(await shell(script)).toBe(`sees /home/guest.c\n${writes}`);
      expect(await shell(script, 'other')).toBe(writes);
    });

    it("counts the tasks' memory and CPU time, and refuses to shrink below that memory", async () => {
      neighbour = await startLimited('hold 160');
      await prints(neighbour, 'held');
      await soon('the task and its slice report it', async () => {
        const task = (await stack.list('drvms/lab/processes')).find(({ pid }) => pid === neighbour);
        const node = await get('nodes/node1');
        return task.memoryBytes > 160 * MIB && task.cpuMs > 0 && node.used.memoryMiB > 2 * 40 + 160;
      });
      const shrunk = await stack.drvs(...words('drvm resize lab memory=288Mi'));
      expect([shrunk.code === 0, shrunk.stderr]).toEqual([
        false,
        expect.stringMatching(/in use|use \d+ MiB/),
      ]);
      expect(await alive()).toEqual([neighbour]);
    });

    it('ends the task that runs out of memory, though its neighbour is larger', async () => {
      const before = supervisorPid();
      const hog = await startLimited('hold 200');
      expect(await ending(hog)).toMatchObject({ exitCode: 137, reason: expect.stringMatching(/memory/) });
      expect(await shell('head -c 300M /dev/zero 2>&1 > /dev/shm/big')).toMatch(/No space left/);
      expect([await alive(), supervisorPid()]).toEqual([[neighbour], before]);
    });

    it('ends an older task that grows, though a newer neighbour is larger', async () => {
      const grower = await start('exec ./guest hold 200');
      await prints(grower, 'ready');
      await signal(neighbour, 'SIGKILL');
      await ending(neighbour);
      await soon('its memory is free', async () => !existsSync(join(tasksFolder(), String(neighbour))));
      neighbour = await startLimited('hold 160');
      await prints(neighbour, 'held');
      await soon('the agent has measured it', async () =>
        (await stack.list('drvms/lab/processes')).some(
          ({ pid, memoryBytes }) => pid === neighbour && memoryBytes > 160 * MIB,
        ),
      );
      await signal(grower, 'SIGUSR1');
      expect(await ending(grower)).toMatchObject({ exitCode: 137, reason: expect.stringMatching(/memory/) });
      expect(await alive()).toEqual([neighbour]);
    });

    it('gives running tasks the memory of a resize', async () => {
      await stack.json(...words('drvm resize lab memory=640Mi'));
      expect(limitsOf(neighbour).memoryMiB).toBe(480);
      const hog = await startLimited('hold 200');
      await prints(hog, 'held');
      await signal(hog, 'SIGKILL');
      await ending(hog);
    });

    it('stops a fork bomb at its own limit', async () => {
      const before = supervisorPid();
      const bomb = await startLimited('bomb');
      await prints(bomb, 'refused');
      expect(await shell('echo forks | cat')).toBe('forks\n');
      await signal(bomb, 'SIGKILL');
      await ending(bomb);
      expect([await alive(), supervisorPid()]).toEqual([[neighbour], before]);
    });

    it('shows attached devices, and ends only the tasks that hold one when it is detached', async () => {
      for (const device of ['folder:climate', 'character:zeros'])
        await stack.json('drvm', 'attach', 'lab', `node1/${device}`);
      const script =
        'cd /dev/host/node1 && cat climate/1990.csv && head -c 3 zeros | wc -c && ! touch climate/new 2>/dev/null && echo read-only';
      await soon('both appear', async () => (await shell(script)) === '14.2\n3\nread-only\n');
      expect(await shell('ls /dev/host', 'other')).toBe('');
      const holder = await start('exec 3< /dev/host/node1/zeros; echo ready; exec sleep 9999');
      const reader = await start('exec 3< /dev/host/node1/climate/1990.csv; echo ready; exec sleep 9999');
      const watcher = await start('echo ready; while [ -n "$(ls /dev/host/node1)" ]; do sleep 0.2; done');
      await Promise.all([holder, reader, watcher].map((pid) => prints(pid, 'ready')));
      const { pid: saved } = await startTask(stack, 'lab', ['sleep', '9999'], { checkpointEverySeconds: 1 });
      const pinned = await soon(
        'it is pinned',
        async () => (await get(`drvms/lab/processes/${saved}`)).pinned,
      );
      expect(pinned).toContain('/dev/host/node1/climate');
      await signal(saved, 'SIGKILL');
      await ending(saved);
      for (const device of ['folder:climate', 'character:zeros'])
        await stack.json('drvm', 'detach', 'lab', `node1/${device}`);
      const endings = await Promise.all([holder, reader, watcher].map((pid) => ending(pid)));
      expect(endings.map(({ exitCode }) => exitCode)).toEqual([137, 137, 0]);
      await soon('the host has its device back', async () => statSync(join(shared, 'zeros')).uid === 0);
      expect(await alive()).toEqual([neighbour]);
    });

    it('keeps its tasks when the agent crashes in the middle of a start', async () => {
      const { pid: agent } = (await stack.parts()).find(({ name }) => name === 'node1');
      const before = [initOf(neighbour), supervisorPid()];
      const known = new Set(readdirSync(tasksFolder()));
      const crashed = Promise.withResolvers();
      const watcher = watch(tasksFolder(), (_, name) => {
        if (known.has(name)) return;
        watcher.close();
        crashed.resolve(process.kill(agent, 'SIGKILL'));
      });
      await Promise.all([crashed.promise, start('echo once >> starts').catch(() => null)]);
      await isRunning('lab');
      await soon('only the neighbour is left', async () => {
        const left = [await alive(), readdirSync(tasksFolder())];
        return left.every((pids) => pids.join() === String(neighbour));
      });
      expect(await shell('cat starts')).toBe('once\n');
      expect([initOf(neighbour), supervisorPid()]).toEqual(before);
      expect(limitsOf(neighbour).memoryMiB).toBe(480);
    });

    it('kills the tasks of a supervisor that dies', async () => {
      const group = cgroupFile(initOf(neighbour), 'pids', '');
      process.kill(supervisorPid(), 'SIGKILL');
      await soon('the task is gone', async () => !existsSync(group));
      await isRunning('lab');
      expect(await ending(neighbour)).toMatchObject({ exitCode: 137 });
    });

    it('leaves nothing on the host after a stop or a delete', async () => {
      for (const drvm of ['lab', 'other']) {
        await start('setsid sleep 9999 & sleep 9999', drvm);
        expect(tracesOf(scope, ids[drvm])).not.toEqual([]);
      }
      await succeed(stack, 'drvms/lab/stop');
      expect(tracesOf(scope, ids.lab)).toEqual([]);
      await succeed(stack, 'drvms/lab/start');
      expect(await operate(stack, 'DELETE', 'drvms/other')).toMatchObject({ state: 'succeeded' });
      expect(tracesOf(scope, ids.other)).toEqual([]);
      await isRunning('lab');
      expect(await shell('cat starts')).toBe('once\n');
    });

    it('leaves nothing after `drvs down`, also when the agent was killed', async () => {
      await start('sleep 9999');
      const { pid: agent } = (await stack.parts()).find(({ name }) => name === 'node1');
      process.kill(agent, 'SIGKILL');
      expect(await stack.drvs('down', '--data', stack.data)).toMatchObject({ code: 0 });
      expect(tracesOf(scope)).toEqual([]);
    });
  });
});
