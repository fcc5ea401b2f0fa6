import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';
import { expectScribed, scribe, scribedLike, unlessGone } from './programs.js';

/** Copied in the first round: long enough for a kill to hit it. */
const DATA = Buffer.from(Array.from({ length: 4 * 1_048_576 }, (_, at) => (at * 31 + (at >> 9)) % 251));
const SHARE = 1_048_576;
const SCRIBE = scribe({ path: 'out/lines', sleepMs: 10 });

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function until(what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!(await isSo())) {
    if (performance.now() > deadline) throw new Error(`not in time: ${what}`);
    await pause(20);
  }
}

describe('containers are killed or stopped while home moves', () => {
  let drvm: ProcessDrvm;
  let moves = 0;

  beforeAll(async () => {
    // A container that only waits for a processor is not taken for lost. One that is killed is missed at once.
    drvm = await startDrvm({ nodes: 3, lostAfterMs: 30_000 });
    // It is there before any kill: what a program has created in the last moments before one may be lost.
    await drvm.call('file.write', { path: '/out/lines', parents: true, mode: 0o644 });
    for (let offset = 0; offset < DATA.length; offset += SHARE) {
      await drvm.call(
        'file.write',
        { path: '/data', offset, mode: 0o644 },
        { body: DATA.subarray(offset, offset + SHARE) },
      );
    }
    await drvm.call('file.write', { path: '/bin/scribe', parents: true, mode: 0o755 }, { body: SCRIBE });
  }, 60_000);

  afterAll(async () => drvm?.stop());

  const fileAt = async (path: string, at: number): Promise<Buffer> => {
    const parts: Buffer[] = [];
    for (let offset = 0, eof = false; !eof; offset += SHARE) {
      const onBody = (body: Buffer) => parts.push(body);
      ({ eof } = await drvm.call('file.read', { path, offset, length: SHARE }, { at, onBody }));
    }
    return Buffer.concat(parts);
  };

  /** What an agent does: containers that have ended are started again. All know the same home then. */
  const settled = async (): Promise<{ index: number; epoch: number }> => {
    let home = { index: -1, epoch: -1 };
    await until('all containers know the same home and are whole', async () => {
      for (const index of [0, 1, 2]) if (!drvm.isAlive(index)) await drvm.startContainer(index);
      try {
        const states = await Promise.all([0, 1, 2].map((at) => drvm.call('container.status', {}, { at })));
        home = states[0]!.home;
        return states.every(
          ({ state, home: { index, epoch } }) =>
            state === 'running' && index === home.index && epoch === home.epoch,
        );
      } catch {
        return false;
      }
    });
    return home;
  };

  const startScribe = async (node: string): Promise<number> => {
    const { pid } = await drvm.call('process.start', { program: '/bin/scribe', node });
    await until('it writes', async () => (await drvm.call('process.output', { pid })).nextOffset > 70);
    return pid;
  };

  const outputOf = async (pid: number): Promise<string> => {
    const parts: Buffer[] = [];
    await drvm.call('process.output', { pid }, { at: 1, onChunk: (_params, body) => parts.push(body) });
    return Buffer.concat(parts).toString();
  };

  /** It ran to its end with all its output, or was told dead and said nothing that it should not have. */
  const expectWholeOrTold = async (pid: number): Promise<'whole' | 'told'> => {
    await drvm.call('process.kill', { pid, signal: 'USR1' }, { at: 2 }).catch(unlessGone);
    const exit = await drvm.call('process.wait', { pid }, { at: 2 });
    const output = await outputOf(pid);
    const lines = (await fileAt('/out/lines', 1)).toString();
    if (exit.exitCode === 0) {
      expectScribed(output, lines);
      return 'whole';
    }
    expect(exit).toMatchObject({ exitCode: 137, reason: expect.stringMatching(/node lost|restarted/) });
    for (const text of [output, lines]) expect(text).toBe(scribedLike(text));
    return 'told';
  };

  test.each(
    ['source', 'target'].flatMap((victim) =>
      [0, 20, 60, 120, 240].map((ms): [string, number] => [victim, ms]),
    ),
  )(
    'the %s is killed %i ms into a move: one home is left, with all files; programs are whole or told dead',
    async (victim, ms) => {
      const before = await settled();
      const to = (before.index + 1) % 3;
      const bystander = 3 - before.index - to;
      const pid = await startScribe(`node${bystander + 1}`);
      const moving = drvm.call('home.move', { to, requestKey: `loss-${++moves}` }, { at: bystander }).then(
        () => 'moved' as const,
        (error: { code: string }) => error.code,
      );
      await pause(ms);
      await drvm.kill(victim === 'source' ? before.index : to);
      const after = await settled();
      if (after.epoch === before.epoch) expect(after.index).toBe(before.index);
      else expect(after).toEqual({ index: to, epoch: before.epoch + 1 });
      expect((await fileAt('/data', after.index)).equals(DATA)).toBe(true);
      const end = await expectWholeOrTold(pid);
      const answer = await moving;
      if (answer === 'moved') expect(after.index).toBe(to);
      // A target that dies before it is home takes nothing along.
      if (victim === 'target' && after.index === before.index) expect(end).toBe('whole');
    },
    90_000,
  );

  /** The container that dies right after the step, and where home is then. */
  test.each([
    ['source', 'received', 'source'],
    ['source', 'copied', 'source'],
    ['source', 'frozen', 'source'],
    ['source', 'installed', 'source'],
    ['source', 'decided', 'target'],
    ['source', 'left', 'target'],
    ['target', 'prepared', 'source'],
    ['target', 'became', 'target'],
  ])(
    'the %s dies right after the step %s: home is at the %s',
    async (victim, step, where) => {
      const before = await settled();
      const to = (before.index + 1) % 3;
      const pid = await startScribe(`node${4 - before.index - to}`);
      drvm.dieAt(victim === 'source' ? before.index : to, step);
      const moving = drvm.call(
        'home.move',
        { to, requestKey: `step-${++moves}` },
        { at: 3 - before.index - to },
      );
      await moving.catch(() => undefined);
      const after = await settled();
      expect(after).toEqual(where === 'source' ? before : { index: to, epoch: before.epoch + 1 });
      expect((await fileAt('/data', after.index)).equals(DATA)).toBe(true);
      await expectWholeOrTold(pid);
    },
    90_000,
  );
});

test('a target that stands still does not get home: all goes on where it was', async () => {
  // The move fails when this has passed.
  const drvm = await startDrvm({ nodes: 2, lostAfterMs: 6_000 });
  try {
    const statuses = () => Promise.all([0, 1].map((at) => drvm.call('container.status', {}, { at })));
    await drvm.call('file.write', { path: '/out/scribe', parents: true, mode: 0o755 }, { body: SCRIBE });
    const { pid } = await drvm.call('process.start', { program: '/out/scribe', node: 'node1' });
    await until('it writes', async () => (await drvm.call('process.output', { pid })).nextOffset > 70);
    const before = (await statuses()).map(({ home }) => home);
    drvm.signal(1, 'SIGSTOP');
    await expect(drvm.call('home.move', { to: 1, requestKey: 'still' })).rejects.toThrow(
      /the primary stays on/,
    );
    drvm.signal(1, 'SIGCONT');
    await until('both are linked', async () => (await statuses()).every(({ state }) => state === 'running'));
    await drvm.call('process.kill', { pid, signal: 'USR1' });
    let [output, file] = ['', ''];
    const { exit } = await drvm.call(
      'process.output',
      { pid, follow: true },
      { onChunk: (_params, body) => (output += body) },
    );
    expect(exit).toMatchObject({ exitCode: 0 });
    await drvm.call('file.read', { path: '/out/lines' }, { at: 1, onBody: (body) => (file += body) });
    expectScribed(output, file);
    expect((await statuses()).map(({ home }) => home)).toEqual(before);
  } finally {
    await drvm.stop();
  }
}, 90_000);
