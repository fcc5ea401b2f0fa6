import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, expect, test } from '@jest/globals';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';

const compiler = await cCompiler();
/** node2 is never killed, and is asked everything. */
const AT = { at: 1 };
let drvm: ProcessDrvm;

afterAll(() => drvm?.stop());

/** Until all processes wait, and for 100 ms none has had a turn. */
async function allAreIdle(): Promise<void> {
  const look = async () =>
    (await drvm.call('process.list', {}, AT)).map(({ state, cpuMs }) =>
      state === 'waiting' ? cpuMs : Number.NaN,
    );
  for (;;) {
    const before = await look();
    await pause(100);
    if ((await look()).every((value, at) => value === before[at])) return;
  }
}

async function startPoller(...args: string[]) {
  const command = ['/poll', ...args];
  const { console, pid } = await drvm.call('console.open', { command, user: 'root', node: 'node3' }, AT);
  let [shown, expected] = ['', ''];
  // It ends with the DRVM.
  drvm
    .call('console.attach', { console }, { ...AT, onChunk: (_params, bytes) => (shown += bytes) })
    .catch(() => {});
  const shows = async (text: string) => {
    expected += text;
    while (shown.length < expected.length) await pause(10);
    expect(shown).toBe(expected);
  };
  await shows('>');
  const child = (await drvm.call('process.list', {}, AT)).find(({ ppid }) => ppid === pid)!.pid;
  return { console, pid, child, shows };
}

(compiler === null ? test.skip : test)(
  'poll sleeps until its event, through migrations, a restart of VFS, a move of home and its loss',
  async () => {
    drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 30_000 });
    const body = await moduleOfC(compiler!, ['-O1', join(import.meta.dirname, 'dvos/poll.c')]);
    await drvm.call('file.write', { path: '/poll', mode: 0o755 }, { body });
    // Followers are asked the selects of the first, and are spared those of the second.
    const pollers = [await startPoller(), await startPoller('terminal')] as const;
    const migrate = (to: string) =>
      Promise.all(
        pollers.map(({ pid }) => drvm.call('process.migrate', { pid, to, requestKey: randomUUID() }, AT)),
      );
    const upheavals = [
      () => migrate('node1'),
      async () => {
        const { pid } = await drvm.call(
          'process.start',
          { program: '/bin/service', args: ['restart', 'vfs'] },
          AT,
        );
        await drvm.call('process.wait', { pid }, AT);
      },
      () => drvm.call('home.move', { to: 2, requestKey: 'move' }, AT),
      () => migrate('node2'),
      async () => {
        while ((await drvm.call('container.status', {}, { at: 2 })).followers?.indexes.length !== 1)
          await pause(20);
        await drvm.kill(2);
      },
    ];
    for (const [round, upheaval] of upheavals.entries()) {
      await allAreIdle();
      await upheaval();
      await allAreIdle();
      for (const { child, shows } of pollers) {
        await drvm.call('process.kill', { pid: child, signal: 'USR1' }, AT);
        await shows('pdlcpdlc'.slice(round, round + 4));
      }
      await drvm.call('console.input', { console: pollers[1].console }, { ...AT, body: Buffer.from('\r') });
      await pollers[1].shows('\r\nt');
      await allAreIdle();
      for (const { pid, shows } of pollers) {
        await drvm.call('process.kill', { pid, signal: 'USR1' }, AT);
        await shows('!');
      }
    }
  },
  120_000,
);
