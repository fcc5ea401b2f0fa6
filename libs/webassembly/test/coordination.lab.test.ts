import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { cCompiler, moduleOfC } from '../../../test/support/c-program.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';

const compiler = await cCompiler();
/** node2 is never killed, and is asked everything. */
const AT = { at: 1 };
let drvm: ProcessDrvm;

beforeAll(async () => {
  drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 30_000 });
}, 60_000);

afterAll(() => drvm?.stop());

async function start(role: string, node: string, restart = false): Promise<number> {
  return (await drvm.call('process.start', { program: '/coordination', args: [role], node, restart }, AT))
    .pid;
}

async function outputOf(pid: number, follow = false): Promise<string> {
  let text = '';
  await drvm.call('process.output', { pid, follow }, { ...AT, onChunk: (_params, body) => (text += body) });
  expect(text).not.toContain('not so');
  return text;
}

/** Waits until the process has printed more than `length` characters. */
async function prints(pid: number, length = 0): Promise<number> {
  while ((await outputOf(pid)).length <= length) await pause(20);
  return pid;
}

async function isProtected(home: number): Promise<void> {
  while ((await drvm.call('container.status', {}, { at: home })).followers?.indexes.length !== 1)
    await pause(20);
}

const migrate = (pid: number, to: string) =>
  drvm.call('process.migrate', { pid, to, requestKey: randomUUID() }, AT);

(compiler === null ? test.skip : test)(
  'locks, groups and shared memory go through migrations, a restart of DS, a move of home and its loss',
  async () => {
    await isProtected(0);
    const body = await moduleOfC(compiler!, ['-O1', join(import.meta.dirname, 'dvos/coordination.c')]);
    await drvm.call('file.write', { path: '/coordination', mode: 0o755 }, { body });
    const [waiters, counters]: [number[], number[]] = [[], []];
    for (const node of ['node3', 'node1', 'node2']) {
      waiters.push(await prints(await start('waiter', node)));
      counters.push(await prints(await start('counter', node)));
    }
    // It begins again when its node is lost, under the same endpoint: what its former life held must be free.
    const holder = await prints(await start('holder', 'node1', true));
    const allGoOn = async () => {
      for (const pid of counters) await prints(pid, (await outputOf(pid)).length + 1);
    };

    await migrate(holder, 'node3');
    await migrate(waiters[0]!, 'node2');
    await migrate(counters[0]!, 'node1');
    await allGoOn();
    await outputOf(await start('restart', 'node2'), true);
    while (!drvm.events.some(({ kind }) => kind === 'server.restarted')) await pause(20);
    await allGoOn();
    await isProtected(0);
    await drvm.call('home.move', { to: 2, requestKey: randomUUID() }, AT);
    await allGoOn();
    await isProtected(2);
    for (const pid of waiters) expect(await outputOf(pid)).toBe('ready\n');

    await drvm.kill(2);
    for (const [place, pid] of waiters.entries())
      expect(await outputOf(pid, true)).toBe(`ready\nplace ${place + 1}\n`);
    await allGoOn();
    await start('enough', 'node2');
    for (const pid of counters)
      expect(await drvm.call('process.wait', { pid }, AT)).toMatchObject({ exitCode: 0 });
  },
  180_000,
);
