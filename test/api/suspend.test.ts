import {
  type DrvmView,
  DrvsError,
  type NodeView,
  type OperationView,
  type Page,
  type Problem,
} from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

let site: StartedCluster;
let nodes: AgentPeer[];

beforeAll(async () => {
  site = await startCluster();
});

beforeEach(async () => {
  nodes = [await site.cluster.node('node1'), await site.cluster.node('node2')];
  for (const node of nodes) node.containerCall = () => [];
  await create('lab');
});

afterEach(async () => {
  const isSound = await site.cluster.ledgerAddsUp();
  site.cluster.stop();
  await site.cluster.empty('operation', 'drvm', 'enrolmentToken', 'node');
  expect(isSound).toBe(true);
});

afterAll(() => site?.stop());

const ended = async (id: string) =>
  (await site.api.admin.get<OperationView>(`/operations/${id}/wait?timeoutSeconds=120`)).expect(200);
const command = async (verb: string, name = 'lab') =>
  ended((await site.api.admin.post<OperationView>(`/drvms/${name}/${verb}`)).expect(202).id);
const refusal = async (verb: string, status = 409, name = 'lab') =>
  (await site.api.admin.post<Problem>(`/drvms/${name}/${verb}`)).expect(status);
const show = async () => (await site.api.admin.get<DrvmView>('/drvms/lab')).expect(200);
const allocated = async () =>
  (await site.api.admin.get<Page<NodeView>>('/nodes')).expect(200).items.map((node) => node.allocated.cpu);
const stopsInSpec = async () => nodes[0]!.specs.get((await show()).id)!.stops;

async function create(name: string, more = {}): Promise<void> {
  const request = { name, tenant: 'physics', cpu: 4, memoryMiB: 1024, nodes: 2, ...more };
  const { operation } = (await site.api.admin.post<{ operation: OperationView }>('/drvms', request)).expect(
    202,
  );
  expect(await ended(operation.id)).toMatchObject({ state: 'succeeded' });
}

test('a suspended DRVM is stopped and holds no CPU, and resumes with its image', async () => {
  expect((await refusal('resume')).detail).toBe('lab is not suspended');
  expect(await command('suspend')).toMatchObject({
    kind: 'drvm.suspend',
    state: 'succeeded',
    result: { processes: 2, bytes: 4_096 },
  });
  const { nodes: slices, ...view } = await show();
  const asked = nodes.filter(({ calls }) => calls.some(({ method }) => method === 'drvm.suspend'));
  expect(asked.map(({ name }) => name)).toEqual([slices.find(({ isHome }) => isHome)!.node]);
  expect(view).toMatchObject({ state: 'stopped', suspended: true });
  expect(await allocated()).toEqual([0, 0]);
  expect((await refusal('suspend')).detail).toBe('lab is suspended already');
  expect((await site.api.admin.get<Problem>('/drvms/lab/processes')).expect(409).detail).toBe(
    'lab is suspended',
  );

  expect(await command('resume')).toMatchObject({ kind: 'drvm.start', state: 'succeeded' });
  expect(await show()).toMatchObject({ state: 'running', suspended: false });
  expect(await allocated()).toEqual([2, 2]);
  expect(await stopsInSpec()).toBeUndefined();
});

test('stopping a suspended DRVM has its containers discard the image', async () => {
  await command('suspend');
  expect(await command('stop')).toMatchObject({ state: 'succeeded' });
  expect(await show()).toMatchObject({ state: 'stopped', suspended: false });
  await command('start');
  expect(await stopsInSpec()).toBe(1);
});

test('it does not start without the node that has its image', async () => {
  await command('suspend');
  const { node: name } = (await show()).nodes.find(({ isHome }) => isHome)!;
  const setState = (wantedState: 'off' | 'active') =>
    site.database.unrestricted.node.update({ where: { name }, data: { wantedState } });
  await setState('off');
  for (const verb of ['resume', 'start'])
    expect((await refusal(verb)).detail).toBe(`the programs of lab are saved on ${name}, which is not up`);
  expect(await show()).toMatchObject({ state: 'stopped', suspended: true });
  await setState('active');
  expect(await command('resume')).toMatchObject({ state: 'succeeded' });
});

test('a DRVM that cannot be saved keeps running', async () => {
  for (const node of nodes) {
    node.before = (method) => {
      if (method === 'drvm.suspend') throw new DrvsError('InsufficientResources', 'the disk is full');
    };
  }
  expect(await command('suspend')).toMatchObject({
    state: 'failed',
    error: { code: 'InsufficientResources' },
  });
  expect(await show()).toMatchObject({ state: 'running', suspended: false });
  expect(nodes.flatMap(({ calls }) => calls.filter(({ method }) => method === 'drvm.stop'))).toEqual([]);
  expect(await allocated()).toEqual([2, 2]);
});

test('it stays suspended while the cluster, or its own memory, has no room for it', async () => {
  await command('suspend');
  await create('other', { cpu: 6 });
  expect((await refusal('resume', 422)).code).toBe('InsufficientResources');
  await ended((await site.api.admin.delete<OperationView>('/drvms/other')).expect(202).id);

  const message = 'lab cannot resume: no node has room for process 7';
  for (const node of nodes) node.resumeRefusal = { code: 'InsufficientResources', message };
  expect((await command('resume')).error).toMatchObject({ code: 'InsufficientResources', message });
  expect(await show()).toMatchObject({ state: 'stopped', suspended: true });
  expect(await allocated()).toEqual([0, 0]);

  for (const node of nodes) node.resumeRefusal = undefined;
  expect(await command('resume')).toMatchObject({ state: 'succeeded' });
  expect(await stopsInSpec()).toBeUndefined();
});

test('a batch DRVM is refused', async () => {
  await create('jobs', { dvos: 'batch', cpu: 0.5, nodes: 1 });
  expect((await refusal('suspend', 409, 'jobs')).detail).toBe('a batch DRVM does not support suspension');
});

test('a lease suspends a DRVM that is idle', async () => {
  const lease = { forSeconds: 7_200, idleAction: 'suspend', idleAfterSeconds: 60 };
  (await site.api.admin.send('PUT', '/drvms/lab/lease', lease)).expect(200);
  const loop = site.api.app.get(LeaseLoop);
  await until('it is suspended', async () => {
    await loop.look();
    await site.database.unrestricted.lease.updateMany({
      where: { idleSince: { not: null }, idleActedAt: null },
      data: { idleSince: new Date(Date.now() - 120_000) },
    });
    return (await show()).suspended;
  });
  expect(await allocated()).toEqual([0, 0]);
});
