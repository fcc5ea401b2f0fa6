import type { AllocationView, DrvmView, NodeView, Page, Problem } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { addNode, holdOperations, startApi, type TestApi } from '../../../../../test/support/api.js';
import { TestCluster } from '../../../../../test/support/cluster.js';
import { expectInventoryOfSlices } from '../../../../../test/support/ledger.js';
import { startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';
import { Database } from '../../platform/database/database.js';

let postgres: TestPostgres;
let api: TestApi;
beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  await holdOperations(api);
});
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

async function fresh(nodes: number): Promise<void> {
  await new TestCluster(api).empty('operation', 'drvm', 'node', 'event', 'tenant');
  for (let n = 1; n <= nodes; n++) await addNode(api, `node${n}`);
  (await api.admin.post('/tenants', { name: 'fisica' })).expect(201);
}

describe('fifty creations at once for the last free resources', () => {
  it('succeed exactly as often as they fit, and the others learn what is short', async () => {
    await fresh(3);
    // Three nodes of 1 vCPU hold twelve DRVMs of a quarter each.
    const responses = await Promise.all(
      Array.from({ length: 50 }, (_, n) =>
        api.admin.post<Problem>('/drvms', {
          name: `d${n}`,
          tenant: 'fisica',
          cpu: 0.25,
          memoryMiB: 200,
          diskGiB: 0,
        }),
      ),
    );
    const count = (status: number) => responses.filter((response) => response.status === status).length;
    expect([count(202), count(422)]).toEqual([12, 38]);
    for (const { body } of responses.filter(({ status }) => status === 422)) {
      expect(body.code).toBe('InsufficientResources');
      expect(body.detail).toContain('none of 3 nodes qualifies');
    }
    const nodes = (await api.admin.get<Page<NodeView>>('/nodes')).expect(200).items;
    expect(nodes.map((node) => node.allocated.cpu)).toEqual([1, 1, 1]);
    await ledgerAddsUp();
  });

  it('holds for DRVMs over several nodes, for exclusive ones, and for competing tenants', async () => {
    await fresh(4);
    for (const name of ['t0', 't1', 't2', 't3']) (await api.admin.post('/tenants', { name })).expect(201);
    const responses = await Promise.all(
      Array.from({ length: 40 }, (_, n) =>
        api.admin.post<Problem>('/drvms', {
          name: `d${n}`,
          tenant: `t${n % 4}`,
          cpu: 1,
          memoryMiB: 600,
          nodes: n % 4 === 0 ? 1 : 2,
          exclusive: n % 5 === 0,
        }),
      ),
    );
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([202, 422]));
    await ledgerAddsUp();
    const allocations = (await api.admin.get<Page<AllocationView>>('/allocations?limit=500')).expect(
      200,
    ).items;
    for (const { node } of allocations.filter(({ exclusive }) => exclusive)) {
      expect(allocations.filter((other) => other.node === node)).toHaveLength(1);
    }
    const drvms = (await api.admin.get<Page<DrvmView>>('/drvms?limit=500')).expect(200).items;
    expect(drvms).toHaveLength(responses.filter(({ status }) => status === 202).length);
  });

  it('stands together with deletions that take the same locks in another order', async () => {
    await fresh(3);
    const { unrestricted } = api.app.get(Database);
    const database = api.app.get(Database);
    const make = (n: number) =>
      api.admin.post<Problem>('/drvms', {
        name: `d${n}`,
        tenant: 'fisica',
        cpu: 0.3,
        memoryMiB: 600,
        nodes: 3,
      });
    const remove = async () => {
      const drvm = await unrestricted.drvm.findFirst({
        orderBy: { name: 'desc' },
        include: { slices: true },
      });
      if (!drvm) return;
      await database.system(async (tx) => {
        for (const { id } of drvm.slices.sort((a, b) => (a.nodeId < b.nodeId ? 1 : -1)))
          await tx.slice.deleteMany({ where: { id } });
        await tx.drvm.deleteMany({ where: { id: drvm.id } });
      });
    };
    const responses = await Promise.all(
      Array.from({ length: 24 }, (_, n) => (n % 3 === 2 ? remove() : make(n))),
    );
    const statuses = responses.flatMap((response) => (response ? [response.status] : []));
    expect(statuses.every((status) => status === 202 || status === 422)).toBe(true);
    await ledgerAddsUp();
  });

  it('respects the quota of the tenant in the same transaction', async () => {
    await fresh(3);
    (await api.admin.patch('/tenants/fisica', { quota: { cpu: 1 } })).expect(200);
    const responses = await Promise.all(
      Array.from({ length: 12 }, (_, n) =>
        api.admin.post<Problem>('/drvms', {
          name: `d${n}`,
          tenant: 'fisica',
          cpu: 0.25,
          memoryMiB: 200,
          diskGiB: 0,
        }),
      ),
    );
    expect(responses.filter(({ status }) => status === 202)).toHaveLength(4);
    const refused = responses.find(({ status }) => status === 422)?.body;
    expect(refused?.code).toBe('QuotaExceeded');
    expect(refused?.detail).toBe(
      'the quota of fisica is insufficient: 0.25 vCPU requested, 1 vCPU of 1 vCPU allocated',
    );
  });
});

const ledgerAddsUp = () =>
  expectInventoryOfSlices((text) => api.app.get(Database).unrestricted.$queryRawUnsafe(text));
