import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { cCompiler, compileC, moduleOfC } from '../../../test/support/c-program.js';
import { describeWith } from '../../../test/support/requirements.js';

const SDK = join(import.meta.dirname, '../sdk');
const PROGRAMS = ['descriptors', 'paths'] as const;
/** So often are the checks made by a program that is to be moved: once is over in no time. */
const ROUNDS = { descriptors: 5, paths: 100 };

/**
 * WASI preview 1 to the letter: C programs on the bare system calls, each of which checks a few hundred answers and
 * prints those that are wrong. They run at home, on another node, and while they are moved about.
 */
describeWith('clang')('the system calls of WASI preview 1', () => {
  let compiler: string | null;
  let folder: string;
  let drvm: Drvm;

  beforeAll(async () => {
    compiler = await cCompiler();
    folder = await mkdtemp(join(tmpdir(), 'drvs-wasi-'));
    drvm = await Drvm.start({ nodes: 2 });
    for (const name of [...PROGRAMS, 'startup']) {
      const target = join(folder, `${name}.wasm`);
      await compileC(compiler, join(import.meta.dirname, 'wasi', `${name}.c`), target);
      await drvm.upload(`/bin/${name}`, await readFile(target));
    }
  }, 120_000);

  afterAll(async () => {
    await drvm?.stop();
    if (folder) await rm(folder, { recursive: true, force: true });
  });

  const start = (program: string, node: string, path: string, ...args: string[]) =>
    drvm.call('process.start', {
      program: `/bin/${program}`,
      node,
      args,
      directories: [{ path, as: '/' }],
    });

  async function passes(started: Promise<{ pid: number }>): Promise<void> {
    const { stdout, exit } = await drvm.outputOf((await started).pid);
    expect(stdout).toMatch(/^\d+ checks, 0 failed\n$/);
    expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
  }

  test('a program that opens no files begins with its three streams and nothing else', async () => {
    await passes(drvm.call('process.start', { program: '/bin/startup', node: 'node2' }));
  }, 60_000);

  for (const program of PROGRAMS) {
    for (const [node, path] of [
      ['node1', '/tmp'],
      ['node2', '/tmp'],
      ['node1', '/run'],
    ] as const) {
      test(`${program}: every answer is right on ${node} in ${path}`, async () => {
        await passes(start(program, node, path));
      }, 60_000);
    }

    test(`${program}: every answer is right after a move before each check`, async () => {
      const source = join(import.meta.dirname, 'wasi', `${program}.c`);
      await drvm.upload('/bin/restless', await moduleOfC(compiler, ['-DRESTLESS', `-I${SDK}`, source]));
      await passes(start('restless', 'node1', '/tmp'));
    }, 120_000);

    test(`${program}: every answer is right while the program is moved about`, async () => {
      const { pid } = await start(program, 'node1', '/tmp', String(ROUNDS[program]));
      const output = drvm.outputOf(pid);
      let moves = 0;
      for (const to of ['node2', 'node1', 'node2', 'node1', 'node2']) {
        // It may have ended meanwhile.
        await drvm.call('process.migrate', { pid, to, requestKey: `wasi-${pid}-${moves}` }).then(
          () => moves++,
          () => undefined,
        );
      }
      const { stdout, exit } = await output;
      expect(stdout).toMatch(/^\d+ checks, 0 failed\n$/);
      expect(exit).toEqual({ exitCode: 0, signal: null, reason: null });
      expect(moves).toBeGreaterThan(0);
    }, 60_000);
  }
});
