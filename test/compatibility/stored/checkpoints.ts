// Checkpoints of `linux` tasks, with the snapshots that their restores are compared with.
import { chmod, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { putFile, succeed } from '../../support/drvm-files.js';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { eventually, untilRunning } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** One connection, which waits within a transaction. */
const DATABASE = `exec /usr/bin/python3 -uc '
import os, sqlite3, time
db = sqlite3.connect("/tmp/results.db")
db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE t (n); INSERT INTO t VALUES (1)")
db.execute("INSERT INTO t VALUES (2)")
print("ready")
while not os.path.exists("/home/commit"): time.sleep(0.2)
db.execute("INSERT INTO t VALUES (3)")
db.commit()
db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
print(*db.execute("SELECT group_concat(n) FROM t").fetchone(), *db.execute("PRAGMA integrity_check").fetchone())'`;
/** Prints one random number twice, unless it is started again. */
const WAITER = 'x=$(date +%N); echo $x; until [ -e /home/stop ]; do sleep 0.2; done; echo $x';

/** Starts a task in the new DRVM `crashed`, and kills that and the last node once the task has a checkpoint. @returns its pid */
export async function crashAfterCheckpoint(site: StoredSite): Promise<number> {
  const node = site.nodes.at(-1);
  await site.drvs(
    `drvm create crashed --tenant physics --dvos linux --cpu 1 --memory 400Mi --disk 1Gi --nodes ${node}`,
  );
  const pid = await site.start('crashed', WAITER, { checkpointEverySeconds: 3 });
  const { id } = await site.show('crashed');
  const tasks = join(site.stack.data, 'pool/drvms', id, 'state/tasks.jsonl');
  await eventually('a checkpoint is stored', async () =>
    (await readFile(tasks, 'utf8'))
      .trim()
      .split('\n')
      .some((line) => JSON.parse(line).checkpoints?.last),
  );
  // Without its agent, `down` cannot suspend the DRVM.
  await site.end('supervisor');
  await site.end(node);
  process.kill(supervisorPidOf(site.stack, node, id), 'SIGKILL');
  const rows = join(site.stack.data, 'pool/drvms', id, 'home/rows');
  await writeFile(rows, '');
  await chmod(rows, 0o666);
  return pid;
}

/** It is held first, since a file has changed after its checkpoint. */
export async function expectCheckpointResumed(site: StoredSite, pid: number): Promise<void> {
  await untilRunning(site.stack, 'crashed');
  await eventually('it is held', async () => (await site.stack.printed('crashed', pid)).includes('is held'));
  expect(await site.stack.printed('crashed', pid)).toContain('/home/rows has changed since its checkpoint');
  await site.drvs(`kill crashed ${pid} CONT`);
  // The init of 0.2.0 does not say where its output continues.
  const notice = site.version === '0.2.0' ? 'may appear twice' : 'repeats the work of a lost run';
  expect(await site.finish('crashed', pid)).toMatch(
    new RegExp(`^(\\d+\n)drvs: .* is held .*\ndrvs: .*${notice}.*\n\\1$`),
  );
  expect((await site.stack.drvs('logs', 'crashed', String(pid))).stdout).toMatch(/^(\d+\n)\1$/);
}

/** Only for the lab, and as the last group. */
export function checkpointTests(site: StoredSite) {
  const { drvs } = site;
  let counter: Awaited<ReturnType<typeof site.startCounter>>;
  let database: number;
  let checkpointed: number;

  beforeAll(async () => {
    await drvs(
      'drvm create asleep --tenant physics --dvos linux --cpu 2 --memory 800Mi --disk 2Gi --nodes node1,node2',
    );
    database = await site.start('asleep', DATABASE, { node: 'node2' });
    counter = await site.startCounter('asleep', 'counted', { node: 'node1' });
    await succeed(site.stack, 'drvms/asleep/suspend');
    checkpointed = await crashAfterCheckpoint(site);
  });

  test('its periodic checkpoint resumes', () => expectCheckpointResumed(site, checkpointed));

  test('its suspended task with an open SQLite database in /tmp resumes with a warning, stays in place, and commits its transaction', async () => {
    expect(await site.show('asleep')).toMatchObject({ suspended: true });
    const { code, stderr } = await site.stack.drvs('drvm', 'resume', 'asleep');
    expect(code).toBe(0);
    expect(stderr.match(/warning: .*/g)).toEqual([
      expect.stringContaining('python3 has /tmp/results.db open'),
    ]);
    const refused = await site.stack.drvs('migrate', 'asleep', String(database), '--to', 'node1');
    expect(refused.stderr).toContain('may not recognize that file under a new device number');
    await putFile(site.stack, 'asleep', '/home/commit', '');
    const exit = await site.rest('GET', `drvms/asleep/processes/${database}/wait?timeoutSeconds=120`);
    expect(await site.stack.printed('asleep', database)).toBe('ready\n1,2,3 ok\n');
    expect(exit).toMatchObject({ exitCode: 0 });
  });

  test('its other suspended task moves, and is suspended again', async () => {
    await drvs(`migrate asleep ${counter.pid} --to node2`);
    await drvs('drvm suspend asleep');
    await drvs('drvm resume asleep');
    await site.finishCounters([counter]);
  });
}
