import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findPostgres } from './postgres-programs.js';

describe('the programs of PostgreSQL', () => {
  let cluster: string;
  beforeAll(async () => {
    cluster = await mkdtemp(join(tmpdir(), 'drvs-cluster-'));
  });
  afterAll(() => rm(cluster, { recursive: true, force: true }));

  it('are found, or fetched, in a version that is not too old', async () => {
    const { version } = await findPostgres();
    expect(Number.parseInt(version, 10)).toBeGreaterThanOrEqual(15);
  });

  it('are those of the version that made the cluster, or refused with the way to get them', async () => {
    const { version } = await findPostgres();
    await writeFile(join(cluster, 'PG_VERSION'), `${Number.parseInt(version, 10)}\n`);
    expect(await findPostgres(cluster)).toMatchObject({ version });

    await writeFile(join(cluster, 'PG_VERSION'), '9.6\n');
    const path = process.env.PATH;
    process.env.PATH = '/nowhere'; // Nothing to fetch them with.
    try {
      await expect(findPostgres(cluster)).rejects.toMatchObject({
        code: 'NoPostgres',
        message: `the database in ${cluster} was created by PostgreSQL 9, which is not on this machine`,
        hint: expect.stringContaining('apt install postgresql-9'),
      });
    } finally {
      process.env.PATH = path;
    }
  });
});
