import { existsSync } from 'node:fs';
import { readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, expect, jest, test } from '@jest/globals';
import { poolHangs } from '../../libs/dvos/src/host/pool/pool-command.js';
import { CriuSupport } from '../../libs/dvos/src/linux/host/checkpoint/criu-support.js';
import { labTest } from '../support/lab.js';
import { describeAsRoot } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

describeAsRoot('a suspension of a linux DRVM that fails after its tasks have ended', () => {
  let drvm: AgentDrvm;
  afterAll(() => drvm?.stop());

  const start = async (...args) =>
    (await drvm.call('process.start', { program: 'flock', args: ['lock', ...args] })).pid;

  test('gives a task its file lock back before another can take it', async () => {
    drvm = await AgentDrvm.linux(1);
    // The holder is large enough to be streamed, so its node takes it back from the pool.
    const script = "import time; x = b'x' * (64 << 20); open('state', 'w').write('held'); time.sleep(3000)";
    const holder = await start('/usr/bin/python3', '-c', script);
    await drvm.until(async () => (await drvm.read('/home/state').catch(() => '')).length > 0);
    // Tasks are restored four at a time, and the largest last.
    const waiters = await Promise.all([1, 2, 3, 4].map(() => start('cat', 'state')));
    await drvm.until(async () => {
      const [largest] = (await drvm.call('process.list', {})).sort((a, b) => b.memoryBytes - a.memoryBytes);
      return largest.pid === holder && largest.memoryBytes > 0;
    });
    // The next append fails, which is the one that records the checkpoints. The rewrite after it replaces the link.
    const journal = join(drvm.pool, 'drvms', drvm.id, 'state/tasks.jsonl');
    await rm(journal);
    await symlink('missing/file', journal);

    await expect(drvm.call('system.suspend', { timeoutMs: SLOW_MS })).rejects.toThrow('cannot be suspended');

    await drvm.upload('/home/state', Buffer.from('free'));
    await drvm.call('process.kill', { pid: holder, signal: 'KILL' });
    for (const pid of waiters)
      expect(await drvm.outputOf(pid)).toMatchObject({ stdout: 'free', exit: { exitCode: 0, reason: null } });
  });
});

describeAsRoot('a suspended task whose programs and scripts in /home change', () => {
  let drvm: AgentDrvm;
  afterAll(() => drvm?.stop());

  test('continues with the old ones, also after a second suspension', async () => {
    drvm = await AgentDrvm.linux(1);
    const names = ['rebuilt', 'overwritten', 'removed', 'kept'];
    const scripts = ['edited', 'appended.sh'];
    const script = `for name in ${names.join(' ')}; do cp /bin/sh $name; ./$name -c '
      : >$0.runs; until [ -e go ]; do sleep 0.2; done; echo $0 $(readlink /proc/$$/exe | grep -c deleted)' $name & done
      for name in ${scripts.join(' ')}; do echo ': >$0.runs; until [ -e go ]; do sleep 0.2; done
        echo $0 old' >$name; bash $name & done; wait`;
    const { pid } = await drvm.call('process.start', { program: 'sh', args: ['-c', script] });
    const home = join(drvm.pool, 'drvms', drvm.id, 'home');
    await drvm.until(async () => [...names, ...scripts].every((name) => existsSync(`${home}/${name}.runs`)));

    await drvm.call('system.suspend', { timeoutMs: SLOW_MS });
    for (const name of ['rebuilt', 'removed', 'edited']) await rm(`${home}/${name}`);
    for (const name of ['rebuilt', 'overwritten', 'edited']) await writeFile(`${home}/${name}`, 'new');
    await writeFile(`${home}/appended.sh`, 'echo $0 new\n', { flag: 'a' });
    const resume = async () => {
      await drvm.restart();
      await drvm.until(async () => (await drvm.call('process.list', {}))[0].state === 'running');
    };
    await resume();
    await drvm.call('system.suspend', { timeoutMs: SLOW_MS });
    await resume();
    await writeFile(`${home}/go`, '');

    const { stdout } = await drvm.outputOf(pid);
    expect(stdout.trim().split('\n').sort()).toEqual([
      'appended.sh new',
      'appended.sh old',
      'edited old',
      'kept 0',
      'overwritten 1',
      'rebuilt 1',
      'removed 1',
    ]);
    expect(String(await drvm.read('/home/rebuilt'))).toBe('new');
    expect((await readdir(home)).filter((name) => name.startsWith('.drvs'))).toEqual([]);
  });
});

describeAsRoot('a node in Compose that is recreated', () => {
  let drvm: AgentDrvm;
  afterEach(() => drvm?.stop());

  async function keepsTasks(nodes: number) {
    drvm = await AgentDrvm.linux(nodes);
    const script =
      'read id </proc/sys/kernel/random/uuid; echo $id; : >$0; until [ -e go ]; do sleep 0.2; done; echo $id';
    const home = join(drvm.pool, 'drvms', drvm.id, 'home');
    const pids = [];
    for (const node of ['node1', 'node2'].slice(0, nodes)) {
      pids.push((await drvm.call('process.start', { program: 'sh', args: ['-c', script, node], node })).pid);
      await drvm.until(async () => existsSync(`${home}/${node}`));
    }
    await drvm.recreate(nodes - 1);
    const runs = (tasks) => tasks.filter(({ state }) => state === 'running').length === nodes;
    await drvm.until(() => drvm.call('process.list', {}).then(runs, () => false));
    await writeFile(`${home}/go`, '');
    for (const pid of pids)
      expect(await drvm.outputOf(pid)).toMatchObject({
        stdout: expect.stringMatching(/^(.+\n)\1$/),
        exit: { exitCode: 0 },
      });
  }

  test('keeps its tasks', () => keepsTasks(1));
  labTest('keeps those of a DRVM whose primary is on another node', () => keepsTasks(2));
});

describeAsRoot('a node’s first trial of CRIU', () => {
  test('that meets a pool that hangs names the pool, and is made again at once', async () => {
    const [support, { signal }] = [new CriuSupport(() => undefined), new AbortController()];
    const outage = poolHangs('/srv/pool');
    await expect(support.require(() => Promise.reject(outage), signal)).rejects.toBe(outage);
    expect(support.notes).toEqual([]);
    await expect(support.require(async () => undefined, signal)).resolves.toBeDefined();
  });
});
