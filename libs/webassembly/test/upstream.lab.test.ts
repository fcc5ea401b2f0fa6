import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MigrationMode } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Drvm } from '../../../test/conformance/drvm.js';
import { describeWith } from '../../../test/support/requirements.js';

const run = promisify(execFile);
const FOLDER = join(import.meta.dirname, '../../../.cache/upstream');
const NODES = ['node1', 'node2'];
const UNMOVED = ['in peace', false] as const;
const MOVED = ['while its processes are moved about', true] as const;

/**
 * Programs of others, compiled from their unchanged sources, pass the tests that their authors have written for them: once in
 * peace, and once while each of their processes is moved from node to node all the time, in each of the modes. One
 * of the nodes has several vCPUs.
 */
describeWith('clang', 'debian-sources')('programs from elsewhere', () => {
  let drvm: Drvm | null = null;
  let moves = 0;
  /** Of a program's sources. */
  const sources = (name: string): string =>
    join(FOLDER, 'sources', readdirSync(join(FOLDER, 'sources')).find((each) => each.startsWith(name))!);

  beforeAll(async () => {
    await run(join(import.meta.dirname, 'upstream/build.sh'), [FOLDER]);
    drvm = await Drvm.start({ nodes: NODES.length, lostAfterMs: 30_000 });
    await drvm.limit(1, { cpuMilli: 2000 });
    for (const name of ['bzip2', 'jq', 'jimsh', 'sqlite3'])
      await drvm.upload(`/bin/${name}`, await readFile(join(FOLDER, `${name}.wasm`)));
  }, 300_000);

  afterAll(async () => {
    await drvm?.stop();
  });

  const upload = async (from: string, to: string, names: readonly string[]): Promise<void> => {
    for (const name of names) await drvm!.upload(`${to}/${name}`, await readFile(join(from, name)));
  };

  /** What a script prints; with `isMoved`, all that runs meanwhile is sent to the other node again and again. */
  async function shell(script: string, isMoved: boolean): Promise<string> {
    const system = drvm!;
    const { pid } = await system.call('process.start', { program: '/bin/sh', args: ['-c', script] });
    const ended = system.outputOf(pid);
    let isOver = false;
    ended.finally(() => {
      isOver = true;
    });
    while (isMoved && !isOver) {
      // They are to get on, too.
      await new Promise((resolve) => setTimeout(resolve, 50));
      for (const each of await system.call('process.list', {})) {
        const to = NODES[(NODES.indexOf(each.node) + 1) % NODES.length]!;
        // Post-copy compiles the program once more: now and then is enough.
        const mode = MigrationMode.options[moves % 7] ?? 'pre-copy';
        await system
          .call('process.migrate', { pid: each.pid, to, mode, requestKey: `move-${each.pid}-${moves}` })
          .then(
            () => moves++,
            // It has ended, or begun another program.
            () => undefined,
          );
      }
    }
    const { stdout, stderr, exit } = await ended;
    return `${stdout}${stderr}exit ${exit?.exitCode}`;
  }

  const passes = (name: string, check: () => Promise<void>): void => test(name, check, 120_000);

  for (const [how, isMoved] of [UNMOVED, MOVED]) {
    passes(`bzip2 makes and unpacks its samples as its makefile asks, ${how}`, async () => {
      const from = sources('bzip2');
      const samples = [1, 2, 3].flatMap((n) => [`sample${n}.ref`, `sample${n}.bz2`]);
      await upload(from, '/home/bzip2', samples);
      const makefile = await readFile(join(from, 'Makefile'), 'utf8');
      const lines = /\ntest: bzip2\n((?:\t.*\n)+)/.exec(makefile)![1]!.split('\n');
      const commands = lines
        .map((line) => line.trim().replace('./', ''))
        .filter((line) => /^(bzip2|cmp)/.test(line));
      expect(commands).toHaveLength(12);
      expect(await shell(`set -e; cd /home/bzip2; ${commands.join('; ')}`, isMoved)).toBe('exit 0');
    });

    passes(`jq passes tests of its suite, ${how}`, async () => {
      const tests = await readFile(join(sources('jq'), 'tests/jq.test'), 'utf8');
      // It compiles its whole library for each: a few tell enough.
      await drvm!.upload('/home/some.test', Buffer.from(`${tests.split('\n\n').slice(0, 9).join('\n\n')}\n`));
      expect(await shell('jq --run-tests /home/some.test | tail -n 1', isMoved)).toMatch(
        /^(\d+) of \1 tests passed \(0 malformed\)\nexit 0$/,
      );
    });

    passes(`jimsh says of its tests what it says on this machine, ${how}`, async () => {
      const from = sources('jimtcl');
      await upload(from, '/home/jim', ['tcltest.tcl']);
      // Sorting jumps out of its comparisons by longjmp; `exec` makes processes and pipes.
      const tests = ['list', 'lsort', 'exec'].map((name) => `${name}.test`);
      await upload(join(from, 'tests'), '/home/jim/tests', ['testing.tcl', ...tests]);
      for (const name of tests) {
        const native = await run(join(FOLDER, 'jimsh'), [name], { cwd: join(from, 'tests') }).catch(
          (failed) => failed,
        );
        const output = await shell(`cd /home/jim/tests; jimsh ${name}`, isMoved);
        expect(output).toBe(`${native.stdout}${native.stderr}exit ${native.code ?? 0}`);
      }
    });
  }

  passes('sqlite3 is moved while it writes, and the database is whole and complete', async () => {
    const rows = 5_000;
    const sql = [
      'CREATE TABLE r(n INTEGER PRIMARY KEY, text)',
      `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${rows})
        INSERT INTO r SELECT n, printf('%0100d', n) FROM c`,
      'CREATE INDEX t ON r(text)',
    ];
    expect(await shell(`sqlite3 /home/r.db "${sql.join('; ')}"`, true)).toBe('exit 0');
    const check = 'PRAGMA integrity_check; SELECT count(*), sum(n), sum(text) FROM r';
    const sum = (rows * (rows + 1)) / 2;
    expect(await shell(`sqlite3 /home/r.db "${check}"`, false)).toBe(`ok\n${rows}|${sum}|${sum}\nexit 0`);
  });

  passes(
    'processes on two nodes write one database of SQLite, and none of their changes is lost',
    async () => {
      const WRITERS = 3;
      const CHANGES = 80;
      const change = 'BEGIN IMMEDIATE; UPDATE c SET n = n + 1; INSERT INTO r SELECT n FROM c; COMMIT;\n';
      const sql = `.timeout 100000\nPRAGMA synchronous = OFF;\n${change.repeat(CHANGES)}`;
      await drvm!.upload('/home/changes.sql', Buffer.from(sql));
      const made = 'CREATE TABLE c(n); INSERT INTO c VALUES (0); CREATE TABLE r(n UNIQUE)';
      expect(await shell(`sqlite3 /home/c.db "${made}"`, false)).toBe('exit 0');
      const writers = Array.from(
        { length: WRITERS },
        (_, i) => `on node${(i % 2) + 1} sqlite3 /home/c.db < /home/changes.sql &`,
      );
      const before = moves;
      expect(await shell(`${writers.join(' ')} wait`, true)).toBe('exit 0');
      expect(moves).toBeGreaterThan(before);
      const check = 'PRAGMA integrity_check; SELECT n FROM c; SELECT count(*), max(n) FROM r';
      const all = WRITERS * CHANGES;
      expect(await shell(`sqlite3 /home/c.db "${check}"`, false)).toBe(`ok\n${all}\n${all}|${all}\nexit 0`);
    },
  );
});
