import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import pg from 'pg';
import { postgresBin, startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { describeWith } from '../../../../../test/support/requirements.js';
import { type Config, readConfig } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Restic } from '../repository/restic.js';
import { writeBackup } from '../repository/stored-backup.js';
import { exportControlPlane } from './control-plane.js';
import { restoreControlPlane } from './restore-control-plane.js';

const SLOW_MS = 180_000;

async function query({ databaseUrl }: Config, text: string) {
  const client = new pg.Client(databaseUrl);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}

describeWith('restic')('A backup of the control plane', () => {
  const { signal } = new AbortController();
  let folder: string;
  let postgres: TestPostgres;
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-control-'));
    postgres = await startPostgres();
  }, SLOW_MS);
  afterAll(async () => {
    await postgres?.stop();
    rmSync(folder, { recursive: true });
  });

  it(
    'fills only an empty database, and only from the cluster that is meant',
    async () => {
      const configOf = async (name: string, url: string) =>
        readConfig({
          DATABASE_URL: `${url}?schema=public`,
          DRVS_DATA: join(folder, name),
          DRVS_POSTGRES_BIN: await postgresBin(),
        });
      const source = await configOf('source', await postgres.createDatabase());
      const target = await configOf('target', await postgres.createEmptyDatabase());
      const secrets = await SecretBox.fromFile(source.secretFile);
      mkdirSync(join(source.dataFolder, 'audit-archive'));
      writeFileSync(join(source.dataFolder, 'audit-archive/old'), 'entries');
      const repository = { location: source.backupFolder, password: 'by hand' };
      const restic = new Restic('restic', repository, signal);
      await restic.init();
      const backUpAsNewCluster = () =>
        exportControlPlane(source, secrets, signal, (archive) =>
          writeBackup(
            restic,
            { id: randomUUID(), clusterId: randomUUID(), isScheduled: false, drvm: null },
            archive,
            async () => {},
          ),
        );
      await query(source, `INSERT INTO tenant (id, name) VALUES (gen_random_uuid(), 'fisica')`);
      const { id } = await backUpAsNewCluster();
      await query(source, 'DELETE FROM tenant');
      await backUpAsNewCluster();

      await expect(restoreControlPlane(source, repository, id, signal)).rejects.toThrow(
        'already holds a DRVS',
      );
      await expect(restoreControlPlane(target, repository, undefined, signal)).rejects.toThrow(
        'of 2 clusters',
      );
      await restoreControlPlane(target, repository, id, signal);
      expect(await query(target, 'SELECT name FROM tenant')).toEqual([{ name: 'fisica' }]);
      const policies = 'SELECT tablename, policyname FROM pg_policies ORDER BY 1, 2';
      expect(await query(target, policies)).toEqual(await query(source, policies));
      expect(readFileSync(target.secretFile)).toEqual(readFileSync(source.secretFile));
      expect(readFileSync(join(target.dataFolder, 'audit-archive/old'), 'utf8')).toBe('entries');

      writeFileSync(source.secretFile, randomBytes(32));
      await expect(backUpAsNewCluster()).rejects.toThrow('is not the secret that the API runs with');
    },
    SLOW_MS,
  );
});
