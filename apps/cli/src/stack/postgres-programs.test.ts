import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findPostgres, usableProgramsBelow } from './postgres-programs.js';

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

    await writeFile(join(cluster, 'PG_VERSION'), '99\n');
    const path = process.env.PATH;
    process.env.PATH = '/nowhere'; // Nothing to fetch them with.
    try {
      await expect(findPostgres(cluster)).rejects.toMatchObject({
        code: 'NoPostgres',
        message: `the database in ${cluster} was created by PostgreSQL 99, which is not on this machine`,
        hint: expect.stringContaining('apt install postgresql-99'),
      });
    } finally {
      process.env.PATH = path;
    }
  });

  it('are refused for a cluster that is too old for the API', async () => {
    await writeFile(join(cluster, 'PG_VERSION'), '14\n');
    await expect(findPostgres(cluster)).rejects.toMatchObject({
      message: `the database in ${cluster} was created by PostgreSQL 14, and DRVS needs 15 or newer`,
      hint: expect.stringContaining('down --purge'),
    });
  });

  it('are refused and removed when the fetched packages are too old', async () => {
    const fetched = join(cluster, 'fetched');
    const bin = join(fetched, 'usr/lib/postgresql/14/bin');
    await mkdir(bin, { recursive: true });
    await writeFile(join(bin, 'postgres'), '#!/bin/sh\necho "postgres (PostgreSQL) 14.13"\n', {
      mode: 0o755,
    });
    await expect(usableProgramsBelow(fetched)).rejects.toThrow('its PostgreSQL 14.13 is too old');
    expect(existsSync(fetched)).toBe(false);
  });
});
