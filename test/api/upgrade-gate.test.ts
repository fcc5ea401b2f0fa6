import { cp, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import pg from 'pg';
import { migrate } from '../../apps/api/src/platform/database/migrator.js';
import { upgradeDatabase } from '../../apps/api/src/platform/database/upgrade-gate.js';
import { startApi } from '../support/api.js';
import { TestCluster, until } from '../support/cluster.js';
import { runningDrvm } from '../support/guests.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

const MIGRATIONS = join(import.meta.dirname, '../../prisma/migrations');
/** These sort after the last migration of 0.1.0 and of 0.5.0. */
const [AFTER_RELEASE_1, AFTER_RELEASE_5] = ['20261226', '20270108'];
const RUNNING_DRVM = `
  INSERT INTO tenant (name) VALUES ('physics');
  INSERT INTO drvm (tenant_id, name) SELECT id, 'lab' FROM tenant;
  INSERT INTO inventory (node_id, class, total, reserved)
    SELECT node.id, class, 1000, 0 FROM node, unnest(enum_range((NULL::inventory).class)) AS class;
  INSERT INTO slice (drvm_id, tenant_id, node_id, slice_index, cpu_milli, memory_mib, disk_gib, network_mbps, container_state)
    SELECT drvm.id, tenant_id, node.id, right(node.name, 1)::int - 1, 100, 200, 1, 0, 'running' FROM drvm, node`;
let postgres: TestPostgres;

beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.stop());

describe('an API of 0.6.0 with a database of an earlier release', () => {
  async function query(url: string, sql: string) {
    const client = new pg.Client({ connectionString: url });
    await client.connect();
    return (await client.query(sql).finally(() => client.end())).rows;
  }

  /** Has the migrations whose names sort before `until`, and the DRVM physics/lab on node1 and node2. */
  async function databaseBefore(until: string, agentVersion: string): Promise<string> {
    const url = await postgres.createEmptyDatabase();
    const folder = await mkdtemp(join(tmpdir(), 'drvs-migrations-'));
    for (const name of (await readdir(MIGRATIONS)).filter((each) => each < until))
      await cp(join(MIGRATIONS, name), join(folder, name), { recursive: true });
    await migrate(url, folder).finally(() => rm(folder, { recursive: true }));
    await query(
      url,
      `INSERT INTO node (name, credential_hash, inventory, agent_version)
       SELECT name, name, '{}', '${agentVersion}' FROM unnest(ARRAY['node1', 'node2']) AS name; ${RUNNING_DRVM}`,
    );
    return url;
  }

  const start = (databaseUrl: string, stoppedNodes: string[] = []) =>
    upgradeDatabase({ databaseUrl, version: '0.6.0', stoppedNodes });
  const migrations = (url: string) => query(url, 'SELECT migration_name FROM _prisma_migrations ORDER BY 1');

  test('names the containers that are too old and changes nothing, until their DRVM is stopped', async () => {
    const url = await databaseBefore(AFTER_RELEASE_5, '0.5.0');
    await query(url, `UPDATE slice SET container_version = (ARRAY['0.5.0', '0.4.0'])[slice_index + 1]`);
    const before = await migrations(url);
    await expect(start(url)).rejects.toMatchObject({
      message: 'these DRVMs run containers that are too old for 0.6.0: physics/lab (node2: 0.4.0)',
      hint: expect.stringContaining('stop these DRVMs, or upgrade all their containers to 0.5.0 first'),
    });
    expect(await migrations(url)).toEqual(before);

    await query(url, `UPDATE slice SET container_state = 'stopped' WHERE slice_index = 1`);
    expect(await start(url)).not.toEqual([]);
  });

  test('takes the agents’ versions in a database of 0.1.0, and passes over the nodes that are declared stopped', async () => {
    const url = await databaseBefore(AFTER_RELEASE_1, '0.1.0');
    await expect(start(url)).rejects.toThrow('physics/lab (node1: 0.1.0, node2: 0.1.0)');
    await expect(start(url, ['node1'])).rejects.toThrow('physics/lab (node2: 0.1.0)');
    expect(await start(url, ['node1', 'node2'])).not.toEqual([]);
  });

  test('upgrades a database that was loaded from a dump', async () => {
    const url = await databaseBefore(AFTER_RELEASE_5, '0.4.0');
    await query(url, 'UPDATE restore_marker SET table_oid = 1');
    expect(await start(url)).not.toEqual([]);
  });
});

test('the upgrade of the nodes names the containers that are too old, and does not begin', async () => {
  const api = await startApi(await postgres.createDatabase(), { version: '0.6.0' });
  const cluster = new TestCluster(api);
  await cluster.tenant('physics');
  const [admin, node] = [await cluster.token('supra-admin'), await cluster.node('node1', '0.5.0')];
  try {
    const id = await runningDrvm(cluster, admin, {
      name: 'lab',
      tenant: 'physics',
      cpu: 1,
      memoryMiB: 512,
      nodes: 1,
    });
    node.containers.get(id).version = '0.4.0';
    const { slice, operation } = cluster.database.unrestricted;
    await until('it is reported', () => slice.count({ where: { containerVersion: '0.4.0' } }));
    for (const path of ['upgrade/plan', 'upgrade'])
      await expect(cluster.rest(admin, 'POST', path, {})).rejects.toThrow(
        'too old for 0.6.0: physics/lab (node1: 0.4.0)',
      );
    expect(await operation.count({ where: { kind: 'node.maintain' } })).toBe(0);
  } finally {
    node.disconnect();
    await api.stop();
  }
});
