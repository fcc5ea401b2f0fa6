import { setTimeout as delay } from 'node:timers/promises';
import {
  type ClusterPlanView,
  type DrvmView,
  DrvsError,
  type NodeView,
  type OperationView,
  type Page,
  type Problem,
} from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { Machine } from '../support/machine.js';

const RUNNING = {
  ...{ pid: 7, ppid: 0, node: 'node1', state: 'running', command: 'work', endpoint: 7 },
  ...{ cpuMs: 0, memoryBytes: 0, startedAt: '2026-01-01T00:00:00Z', exitCode: null, signal: null },
};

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
  await site.cluster.empty('plan', 'operation', 'drvm', 'enrolmentToken', 'node', 'event');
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

test('a resume fails when the programs turn out to be lost, and the DRVM runs', async () => {
  await command('suspend');
  for (const node of nodes) node.resumeLoss = 'the image is damaged';
  expect((await command('resume')).error).toMatchObject({
    code: 'ProcessesLost',
    message: 'lab runs, but its programs could not be resumed: the image is damaged',
  });
  expect(await show()).toMatchObject({ state: 'running', suspended: false });
});

test('it is no longer shown as suspended once a drain or a backup has found its image damaged', async () => {
  await command('suspend');
  const event = { kind: 'system.resume-failed', pid: null, node: 'node1', text: 'the image is damaged' };
  const { id: drvmId } = await show();
  nodes[0]!.emit('container.event', { ...event, drvmId, at: new Date().toISOString(), isImageLost: true });
  await until('it is stopped', async () => !(await show()).suspended);
  expect((await refusal('resume')).detail).toBe('lab is not suspended');
});

test('a resume that fails does not stop programs that it cannot save again', async () => {
  await command('suspend');
  for (const node of nodes) {
    node.containerCall = () => [RUNNING];
    node.before = (method) => {
      const isOther = node.specs.values().next().value!.index !== 0;
      if (method === 'drvm.suspend' || (method === 'drvm.start' && isOther))
        throw new DrvsError('InsufficientResources', 'the disk is full');
    };
    node.calls.length = 0;
  }
  expect((await command('resume')).error).toMatchObject({ code: 'InsufficientResources' });
  expect(nodes.flatMap(({ calls }) => calls.filter(({ method }) => method === 'drvm.stop'))).toEqual([]);
  expect(await site.database.unrestricted.drvm.findFirst()).toMatchObject({
    wantedState: 'running',
    suspendedAt: null,
  });
});

test('a resize during which the primary restarts does not succeed', async () => {
  for (const node of nodes) {
    node.containerCall = () => [RUNNING];
    node.before = (method) => {
      if (method === 'drvm.update') for (const each of nodes) each.incarnation = 'next';
    };
  }
  const resize = async (cpu: number) =>
    ended((await site.api.admin.send<OperationView>('PATCH', '/drvms/lab', { cpu })).expect(202).id);
  expect(await resize(3)).toMatchObject({
    state: 'failed',
    error: {
      code: 'ProcessesLost',
      message: expect.stringMatching(/^the primary of lab on node\d was lost/),
    },
  });
  expect(await allocated()).toEqual([1.5, 1.5]);
  expect(await resize(2)).toMatchObject({ state: 'succeeded' });
});

describe('with replicas', () => {
  let primary: AgentPeer;
  let id: string;
  let machine: Machine | undefined;

  beforeEach(async () => {
    nodes.push(await site.cluster.node('node3'));
    await create('safe', { cpu: 1.5, nodes: 3, replicas: 2 });
    await command('suspend', 'safe');
    const view = (await site.api.admin.get<DrvmView>('/drvms/safe')).expect(200);
    id = view.id;
    primary = nodes.find(({ name }) => name === view.nodes.find(({ isHome }) => isHome)!.node)!;
  });
  afterEach(() => machine?.remove());

  test('no replica starts before the primary', async () => {
    const early: string[] = [];
    for (const node of nodes) {
      node.before = async (method) => {
        if (method !== 'drvm.start') return;
        if (node === primary) await delay(300);
        else if (primary.containers.get(id)!.state !== 'running') early.push(node.name);
      };
    }
    expect(await command('resume', 'safe')).toMatchObject({ state: 'succeeded' });
    expect(early).toEqual([]);
  });

  test('it starts without a node that has only just failed', async () => {
    nodes.find((node) => node !== primary)!.disconnect();
    expect(await command('resume', 'safe')).toMatchObject({ state: 'succeeded' });
  });

  test('a start that left out a node includes it when it comes back with the primary', async () => {
    await command('stop', 'safe');
    const others = nodes.filter((node) => node !== primary);
    const runsOn = (node: AgentPeer) => node.containers.get(id)!.state === 'running';
    for (const node of others)
      node.statusOf = () => (runsOn(primary) ? {} : { state: 'starting', detail: 'no primary' });
    await site.cluster.lose(primary);
    const start = command('start', 'safe');
    await until('the other containers are started', () => others.every(runsOn));
    await primary.connect();
    expect(await start).toMatchObject({
      state: 'succeeded',
      result: { nodes: expect.arrayContaining([primary.name]) },
    });
  });

  test('the evacuation of a node that was switched off by force keeps the image there, until it is discarded', async () => {
    const { admin } = site.api;
    await ended((await admin.delete<OperationView>('/drvms/lab')).expect(202).id);
    await create('plain', { cpu: 1, nodes: [nodes.find((node) => node !== primary)!.name, primary.name] });
    const other = (await admin.get<DrvmView>('/drvms/plain')).expect(200);
    await site.database.unrestricted.drvm.update({
      where: { id: other.id },
      data: { homeIndex: other.nodes.find(({ node }) => node !== primary.name)!.index },
    });
    await command('stop', 'plain');
    machine = await Machine.behind(primary);
    primary.shutdown = () => machine!.press('off');
    const power = `/nodes/${primary.name}/power`;
    (await admin.send('PATCH', power, { driver: 'command', settings: machine.settings() })).expect(200);
    const off = (await admin.post<OperationView>(power, { power: 'off', force: primary.name })).expect(202);
    expect(await ended(off.id)).toMatchObject({ state: 'succeeded' });

    const plan = (
      await admin.post<ClusterPlanView>('/plans', { kind: 'evacuate', node: primary.name })
    ).expect(201);
    expect(plan.rejected).toMatchObject([{ what: `safe@${primary.name}`, rule: 'suspended-primary' }]);
    await ended((await admin.post<OperationView>(`/plans/${plan.id}/apply`)).expect(202).id);
    const left = await site.database.unrestricted.slice.findMany({ where: { nodeId: primary.nodeId } });
    expect(left.map(({ drvmId }) => drvmId)).toEqual([id]);
    const event = await site.database.unrestricted.event.findFirst({ where: { kind: 'drvm.home-lost' } });
    const hint = 'drvs drvm start safe --discard-programs';
    expect(event).toMatchObject({ drvm: 'safe', text: expect.stringContaining(hint) });
    expect((await refusal('resume', 409, 'safe')).hint).toContain(hint);

    const start = (await admin.post<OperationView>('/drvms/safe/start', { discardPrograms: true })).expect(
      202,
    );
    await until('the replicas are told', () =>
      nodes.every((node) => node === primary || node.specs.get(id)!.discardedAtStop === 1),
    );
    expect(await ended(start.id)).toMatchObject({ state: 'succeeded' });
  });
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
    await loop.check();
    await site.database.unrestricted.lease.updateMany({
      where: { idleSince: { not: null }, idleActedAt: null },
      data: { idleSince: new Date(Date.now() - 120_000) },
    });
    return (await show()).suspended;
  });
  expect(await allocated()).toEqual([0, 0]);
});
