import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { cCompiler, compileC } from '../../../test/support/c-program.js';
import { describeWith } from '../../../test/support/requirements.js';
import { type ProcessDrvm, startDrvm } from '../bench/support/drvm.mjs';

/** Of writing and reading, before and after each disturbance. */
const ROUNDS = 15;
const compiler = await cCompiler();

describeWith('clang')('what a process has heard of, it reads', () => {
  let drvm: ProcessDrvm;

  beforeAll(async () => {
    drvm = await startDrvm({ nodes: 3, replicas: 2, lostAfterMs: 30_000 });
    const folder = await mkdtemp(join(tmpdir(), 'drvs-coherence-'));
    const target = join(folder, 'coherence.wasm');
    await compileC(compiler!, join(import.meta.dirname, 'dvos/coherence.c'), target);
    await drvm.call('file.write', { path: '/coherence', mode: 0o755 }, { body: await readFile(target) });
    await rm(folder, { recursive: true });
  }, 120_000);

  afterAll(async () => drvm?.stop());

  async function followerOf(home: number): Promise<number> {
    for (; ; await sleep(50)) {
      const [follower] = (await drvm.call('container.status', {}, { at: home })).followers!.indexes;
      if (follower !== undefined) return follower;
    }
  }

  /** Runs dvos/coherence.c with its writer and its reader on these nodes. */
  async function holdsThrough(writer: number, at: number, ...disturbances: (() => Promise<unknown>)[]) {
    const params = { program: '/coherence', args: [String(at)], node: `node${writer + 1}` };
    const { pid } = await drvm.call('process.start', params, { at });
    const output = () => drvm.call('process.output', { pid }, { at });
    const stop = () => drvm.call('file.write', { path: '/stop' }, { at });
    for (const disturb of [...disturbances, stop]) {
      const enough = (await output()).nextOffset + ROUNDS;
      for (let seen = await output(); seen.nextOffset < enough; seen = await output()) {
        expect(seen.exit).toBeNull();
        await sleep(20);
      }
      await disturb();
    }
    expect(await drvm.call('process.wait', { pid }, { at })).toMatchObject({ exitCode: 0 });
    await drvm.call('file.remove', { path: '/stop' }, { at });
  }

  test('on a follower, of a writer at home, also when it stands still beyond its lease', async () => {
    const follower = await followerOf(0);
    await holdsThrough(0, follower, async () => {
      drvm.signal(follower, 'SIGSTOP');
      await sleep(700);
      drvm.signal(follower, 'SIGCONT');
    });
  }, 120_000);

  test('and nobody hears of a writer at home before the follower has its write', async () => {
    await followerOf(0);
    const { pid } = await drvm.call('process.start', { program: '/coherence', node: 'node1' });
    while (!(await drvm.call('process.list', {})).some(({ state }) => state === 'stopped')) await sleep(20);
    // Without a majority, home cannot strike its follower off.
    for (const index of [1, 2]) drvm.signal(index, 'SIGSTOP');
    const continued = drvm.call('process.kill', { pid, signal: 'CONT' });
    await sleep(500);
    const { processes } = await drvm.call('container.status', {});
    for (const index of [1, 2]) drvm.signal(index, 'SIGCONT');
    await continued;
    expect(processes).toBe(1);
    expect(await drvm.call('process.wait', { pid })).toMatchObject({ exitCode: 0 });
  }, 120_000);

  test('while home moves to the reader and away again, and is lost', async () => {
    const move = (to: number) => () => drvm.call('home.move', { to, requestKey: `to-${to}` });
    await holdsThrough(1, 2, move(2), move(0), async () => {
      await followerOf(0);
      await drvm.kill(0);
    });
  }, 120_000);
});
