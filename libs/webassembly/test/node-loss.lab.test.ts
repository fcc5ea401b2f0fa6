import type { MigrationMode } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { underNode, unlessGone, walker } from './programs.js';

/** A process of 24 MiB: its migration takes long enough to be hit in the middle. */
const WALK = { mib: 24, lines: 100, rounds: 20_000 };
const LARGE = walker({ ...WALK, sleepMs: 15 });

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe('when containers are killed', () => {
  let drvm: ProcessDrvm;
  let expected: string;

  beforeAll(async () => {
    expected = await underNode(walker(WALK));
    drvm = await startDrvm({ nodes: 3, lostAfterMs: 30_000 });
    await drvm.call('file.write', { path: '/bin/large', parents: true, mode: 0o755 }, { body: LARGE });
  }, 60_000);

  afterAll(async () => drvm?.stop());

  test('a program that was started so begins again when its node is lost, under its pid', async () => {
    const { pid } = await drvm.call('process.start', { program: '/bin/large', node: 'node2', restart: true });
    while ((await outputOf(pid)) === '') await pause(20);
    await drvm.kill(1);
    const firstLine = expected.slice(0, 9);
    while ((await outputOf(pid)).lastIndexOf(firstLine) === 0) await pause(20);
    expect(await finish(pid)).toMatchObject({ exitCode: 0 });
    const output = await outputOf(pid);
    // What it had said before stays, and then it says everything.
    expect(output.endsWith(expected)).toBe(true);
    expect(output.length).toBeGreaterThan(expected.length);
    await bringBack(1);
  });

  const startLarge = async (node: string): Promise<number> => {
    const { pid } = await drvm.call('process.start', { program: '/bin/large', node });
    while ((await outputOf(pid)) === '') await pause(20);
    return pid;
  };

  const outputOf = async (pid: number): Promise<string> => {
    const parts: Buffer[] = [];
    await drvm.call('process.output', { pid }, { onChunk: (_params, body) => parts.push(body) });
    return Buffer.concat(parts).toString();
  };

  /** Lets the process end, if it still lives. */
  const finish = async (pid: number) => {
    await drvm.call('process.kill', { pid, signal: 'USR1' }).catch(unlessGone);
    return drvm.call('process.wait', { pid });
  };

  const isUp = async (at: number) => (await drvm.call('container.status', {}, { at })).state === 'running';

  const bringBack = async (index: number): Promise<void> => {
    await drvm.startContainer(index);
    for (const at of [index, 0, 1, 2]) while (!(await isUp(at))) await pause(20);
  };

  /** It ran to its end with all its output, or was told dead with its node and said nothing that it should not. */
  const expectWholeOrTold = async (pid: number): Promise<'whole' | 'told'> => {
    const exit = await finish(pid);
    const output = await outputOf(pid);
    expect((await drvm.call('process.list', {})).some((row) => row.pid === pid)).toBe(false);
    if (exit.exitCode === 0) {
      expect(output).toBe(expected);
      return 'whole';
    }
    expect(exit).toMatchObject({ exitCode: 137, reason: expect.stringMatching(/node lost/) });
    expect(expected.startsWith(output)).toBe(true);
    return 'told';
  };

  /** Kills container `index` `ms` after the start of a migration from node2 to node3. */
  const killDuring = async (index: number, ms: number, mode: MigrationMode) => {
    const pid = await startLarge('node2');
    const moving = drvm
      .call('process.migrate', { pid, to: 'node3', mode, requestKey: `kill-${index}-${ms}` })
      .then(
        () => 'moved' as const,
        (error: { code: string }) => error.code,
      );
    await pause(ms);
    await drvm.kill(index);
    try {
      return { migration: await moving, end: await expectWholeOrTold(pid) };
    } finally {
      await bringBack(index);
    }
  };

  const MOMENTS: [number, MigrationMode][] = [
    [5, 'pre-copy'],
    [60, 'pre-copy'],
    [200, 'pre-copy'],
    [90, 'post-copy'],
  ];

  test.each(MOMENTS)(
    'the target dies %i ms into a migration by %s: the process goes on at the source, unless it had arrived',
    async (ms, mode) => {
      const { migration, end } = await killDuring(2, ms, mode);
      // Refused at once when the loss was known already.
      if (migration !== 'moved') expect(['MigrationFailed', 'NodeUnreachable']).toContain(migration);
      if (end === 'told') expect(['moved', 'MigrationFailed']).toContain(migration);
    },
    60_000,
  );

  test.each(MOMENTS)(
    'the source dies %i ms into a migration by %s: the process is at the target, or told dead',
    async (ms, mode) => {
      const { migration, end } = await killDuring(1, ms, mode);
      if (migration === 'moved') expect(end).toBe('whole');
      else expect(end).toBe('told');
    },
    60_000,
  );

  test('a node dies: its processes end with the reason, those of other nodes go on', async () => {
    const lost = await startLarge('node3');
    const kept = await startLarge('node2');
    await drvm.kill(2);
    expect(await drvm.call('process.wait', { pid: lost })).toEqual({
      exitCode: 137,
      signal: 'SIGKILL',
      reason: expect.stringMatching(/node lost: node3/),
    });
    expect(await finish(kept)).toMatchObject({ exitCode: 0 });
    expect(await outputOf(kept)).toBe(expected);
    await expect(drvm.call('process.start', { program: '/bin/large', node: 'node3' })).rejects.toMatchObject({
      code: 'ContainerUnreachable',
    });
    await bringBack(2);
    const again = await startLarge('node3');
    expect(await finish(again)).toMatchObject({ exitCode: 0 });
  }, 60_000);

  test('a start on a named node waits for it while it stalls', async () => {
    drvm.signal(1, 'SIGSTOP');
    const [pid] = await Promise.all([
      startLarge('node2'),
      // Longer than placement waits for a node that it can do without.
      pause(2_500).then(() => drvm.signal(1, 'SIGCONT')),
    ]);
    expect(await finish(pid)).toMatchObject({ exitCode: 0 });
  });

  test('the primary dies: a program that was started with restart begins again under its pid', async () => {
    const script =
      'echo once >> /starts; sync; echo ready; until [ -e /end ]; do sleep 0.05; done; cat /starts';
    const { pid } = await drvm.call('process.start', {
      program: '/bin/sh',
      args: ['-c', script],
      env: { PATH: '/bin' },
      node: 'node2',
      restart: true,
    });
    while ((await outputOf(pid)) === '') await pause(20);
    await drvm.kill(0);
    await bringBack(0);
    await drvm.call('file.write', { path: '/end' });
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
    expect(await outputOf(pid)).toMatch(/ready\nonce\nonce\n$/);
  }, 60_000);

  test('home dies: all processes are told dead, files, output and pids are not forgotten', async () => {
    const pid = await startLarge('node2');
    await drvm.kill(0);
    await bringBack(0);
    expect(await drvm.call('process.wait', { pid })).toMatchObject({
      exitCode: 137,
      reason: expect.stringMatching(/restarted/),
    });
    expect(expected.startsWith(await outputOf(pid))).toBe(true);
    while ((await drvm.call('container.status', {}, { at: 1 })).processes > 0) await pause(20);
    const next = await startLarge('node2');
    expect(next).toBeGreaterThan(pid);
    expect(await finish(next)).toMatchObject({ exitCode: 0 });
    expect(await outputOf(next)).toBe(expected);
    expect(drvm.events.some(({ kind }) => kind === 'system.restarted')).toBe(true);
  }, 60_000);
});
