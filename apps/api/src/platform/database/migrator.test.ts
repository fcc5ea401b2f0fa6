import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';
import { causeOfStoredReason } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import pg from 'pg';
import { recordedFile } from '../../../../../test/compatibility/release.js';
import { postgresBin, startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { isReadOff } from '../../cluster/power/power-state.js';
import { migrate } from './migrator.js';

let postgres: TestPostgres;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres.stop());

async function folderOf(migrations: Record<string, string>): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'drvs-migrations-'));
  for (const [name, sql] of Object.entries(migrations)) {
    await mkdir(join(folder, name));
    await writeFile(join(folder, name, 'migration.sql'), sql);
  }
  return folder;
}

describe('the migrator', () => {
  it('applies what is missing once, also when several processes start at the same moment', async () => {
    const url = await postgres.createEmptyDatabase();
    const applied = await Promise.all([migrate(url), migrate(url), migrate(url)]);
    expect(applied.map((names) => names.length).sort()).toEqual([0, 0, expect.any(Number)]);
    expect(applied.flat().length).toBeGreaterThan(0);
    expect(await migrate(url)).toEqual([]);
  });

  it('leaves the database as it was when a migration fails half way', async () => {
    const url = await postgres.createEmptyDatabase();
    const folder = await folderOf({
      '1_a': 'CREATE TABLE a (x int)',
      '2_b': 'CREATE TABLE b (x int); SELECT 1/0',
    });
    await expect(migrate(url, folder)).rejects.toMatchObject({ code: 'StateConflict' });
    const client = new pg.Client({ connectionString: url });
    await client.connect();
    const tables = await client.query(`SELECT to_regclass('a') AS a, to_regclass('b') AS b`);
    expect(tables.rows[0]).toEqual({ a: 'a', b: null });
    await client.end();
    await rm(folder, { recursive: true });
  });

  it('refuses a database whose migrations it does not know or that were edited', async () => {
    const url = await postgres.createEmptyDatabase();
    const first = await folderOf({ '1_a': 'CREATE TABLE a (x int)' });
    const edited = await folderOf({ '1_a': 'CREATE TABLE a (y int)' });
    const other = await folderOf({ '1_z': 'SELECT 1' });
    await migrate(url, first);
    await expect(migrate(url, edited)).rejects.toThrow('edited');
    await expect(migrate(url, other)).rejects.toThrow('does not know');
    for (const folder of [first, edited, other]) await rm(folder, { recursive: true });
  });
});

describe('the recorded database of 0.5.0', () => {
  /** Reasons as 0.5.0 words them. The recording has no run that failed and no node that is off, so the test adds them. */
  const CAUSES = {
    'out of memory: it reached the limit that it had asked for': 'out-of-memory',
    'the DRVM was stopped': 'drvm-stopped',
    'it was stopped': 'application-stopped',
    'node lost': 'node-lost',
    'migration failed: on node1, out of memory': 'migration-failed',
    'checkpoint failed: the DRVM was stopped': 'checkpoint-failed',
    'suspension failed: the pool is full': 'suspension-failed',
    'the DRVM’s home container was restarted': 'primary-lost',
    'it was only just starting when the home of the DRVM was lost': 'primary-lost',
    'what a server of the DRVM knew of it was damaged when that was started again': 'primary-lost',
    'its borrowed memory was taken back': null,
  };
  const POWER = [
    { name: 'node1', state: 'off', reason: 'its driver reports that it is off' },
    { name: 'node2', state: 'off', reason: 'its power was cut after it was lost' },
    { name: 'node3', state: 'on', reason: '' },
  ];
  let client: pg.Client;
  const rowsOf = async (sql: string, ...values: unknown[]) => (await client.query(sql, values)).rows;
  const texts = async () => [
    await rowsOf('SELECT name, error FROM operation_step ORDER BY operation_id, position'),
    await rowsOf('SELECT name, detail FROM drvm ORDER BY id'),
    await rowsOf('SELECT state, reason FROM run ORDER BY drvm_id, number'),
  ];
  let textsBefore: unknown;

  beforeAll(async () => {
    const url = await postgres.createEmptyDatabase();
    const dump = execFileSync('tar', ['--extract', '--to-stdout', 'database.sql'], {
      input: zstdDecompressSync(await readFile(recordedFile('0.5.0-jobs.tar.zst'))),
      maxBuffer: 2 ** 26,
    });
    const psql = join(await postgresBin(), 'psql');
    execFileSync(psql, ['--no-psqlrc', '--quiet', '--set=ON_ERROR_STOP=1', url], { input: dump });
    client = new pg.Client({ connectionString: url });
    await client.connect();
    await rowsOf(
      `INSERT INTO run (drvm_id, number, pid, command, started_by, started_at, state, reason)
       SELECT drvm_id, 100 + nth, 100 + nth, command, started_by, started_at, state, added
       FROM run, unnest($1::text[]) WITH ORDINALITY AS a (added, nth) WHERE number = 1`,
      Object.keys(CAUSES),
    );
    await rowsOf(
      `INSERT INTO node_power (node_id, state, reason, since) SELECT node.id, p.state, p.reason, node.created_at
       FROM node JOIN json_to_recordset($1) AS p (name text, state text, reason text) USING (name)`,
      JSON.stringify(POWER),
    );
    textsBefore = await texts();
    await migrate(url);
  }, 60_000);
  afterAll(() => client?.end());

  it('gives each run the cause that its reason stands for, as a stored task gets it', async () => {
    const runs = await rowsOf('SELECT reason, cause FROM run');
    expect(Object.fromEntries(runs.map(({ reason, cause }) => [reason, cause]))).toEqual({
      ...CAUSES,
      null: null,
    });
    for (const { reason, cause } of runs) expect(causeOfStoredReason(reason) ?? null).toBe(cause);
  });

  it('counts only a node that its driver had reported as off as fenced by that', async () => {
    const rows = await rowsOf(
      'SELECT p.state, p.since, p.read_off_at AS "readOffAt" FROM node_power p JOIN node ON id = node_id ORDER BY name',
    );
    expect(rows.map(isReadOff)).toEqual([true, false, false]);
  });

  it('keeps the English texts of steps, DRVMs and runs', async () => {
    expect(await texts()).toEqual(textsBefore);
  });
});
