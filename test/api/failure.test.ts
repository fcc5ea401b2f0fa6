import { setTimeout as sleep } from 'node:timers/promises';
import { NODE_DOWN_AFTER_MS, type NodeFailureView, type NodeView } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { nodeRepository } from '../../apps/api/src/cluster/nodes/node.repository.js';
import { FailureWatch } from '../../apps/api/src/orchestration/failure/failure-watch.js';
import { Witnesses } from '../../apps/api/src/orchestration/failure/witnesses.js';
import type { Database } from '../../apps/api/src/platform/database/database.js';
import { type AgentPeer, containerState } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, type TestCluster, until } from '../support/cluster.js';
import { runningDrvm } from '../support/guests.js';
import { Machine } from '../support/machine.js';

let started: StartedCluster;
let cluster: TestCluster;
let database: Database;
let admin: string;
let tenantId: string;
let agents: AgentPeer[];
let machine: Machine | null;
let watch: FailureWatch;

const WITHIN_MS = 110_000;
const TEST_MS = 240_000;

beforeAll(async () => {
  started = await startCluster();
  ({ cluster, database, tenantId, admin } = started);
  watch = started.api.app.get(FailureWatch, { strict: false });
});

afterAll(() => started?.stop());

beforeEach(async () => {
  machine = null;
  agents = [await cluster.node('n1'), await cluster.node('n2'), await cluster.node('n3')];
});

afterEach(async () => {
  await machine?.remove();
  cluster.stop();
  await cluster.empty('plan', 'operation', 'drvm', 'enrolmentToken', 'node', 'event', 'setting');
});

const mode = (value: string) => cluster.rest(admin, 'PUT', 'failures/settings', { mode: value });
const failure = () => cluster.rest<NodeFailureView>(admin, 'GET', 'nodes/n1/failure');
const node = () => cluster.rest<NodeView>(admin, 'GET', 'nodes/n1');
const kinds = async () =>
  (await database.unrestricted.event.findMany({ where: { node: 'n1' }, orderBy: { id: 'asc' } })).map(
    ({ kind }) => kind,
  );
/**
 * Time goes by in the ledger alone, for nodes that are silent and for what has begun about them; then it is looked. What is
 * waited for so comes after as many looks as ever, and none of the waiting.
 */
async function timePasses(): Promise<void> {
  const silent = agents.filter(({ isConnected }) => !isConnected).map(({ nodeId }) => nodeId);
  await database.unrestricted
    .$executeRaw`UPDATE node SET last_seen_at = last_seen_at - interval '5 seconds' WHERE id = ANY(${silent}::uuid[])`;
  await database.unrestricted
    .$executeRaw`UPDATE node_failure SET looked_at = looked_at - interval '5 seconds'`;
  await watch.now();
}
const inTime = <T>(what: string, look: () => Promise<T | null | false>) =>
  until(
    what,
    async () => {
      await timePasses();
      return look();
    },
    WITHIN_MS,
  );
const reaches = (phase: string) =>
  inTime(`n1 is ${phase}`, async () => {
    const now = await failure();
    return now.phase === phase && now;
  });

/** An operator's request, during which a pass of the watch writes the node's failure record. */
async function duringPass(path: string, body?: object) {
  const { apply } = watch;
  watch.apply = async (...args) => {
    await watch.now();
    return apply.apply(watch, args);
  };
  try {
    return await cluster.rest<NodeFailureView>(admin, 'POST', path, body);
  } finally {
    watch.apply = apply;
  }
}

/** The power of n1 is cut without being asked for, and does not come back. */
async function fencedByItself(): Promise<Machine> {
  const mains = await Machine.behind(agents[0]!);
  mains.boots = false;
  await cluster.rest(admin, 'PATCH', 'nodes/n1/power', { driver: 'command', settings: mains.settings() });
  await mode('automatic');
  return mains;
}

/** A DRVM with its home on n1 and a slice on n2. */
async function spreadDrvm(): Promise<string> {
  const drvm = await database.unrestricted.drvm.create({
    data: { name: 'fisica', tenantId, state: 'running' },
  });
  for (const [index, agent] of agents.slice(0, 2).entries()) {
    await database.unrestricted.slice.create({
      data: {
        drvmId: drvm.id,
        tenantId,
        nodeId: agent.nodeId,
        index,
        cpuMilli: 500,
        memoryMiB: 300,
        diskGiB: 1,
        networkMbps: 0,
        host: '127.0.0.1',
        port: 20_000 + index,
        containerState: 'running',
      },
    });
    agent.containers.set(drvm.id, containerState(drvm.id, 1, 'running'));
  }
  return drvm.id;
}

test.each([
  ['192.0.2.1', [20_999, 22]],
  ['127.0.0.1', [20_999]],
])('witnesses of an agent on %s probe the ports %j', async (host, ports) => {
  const { nodeId } = agents[0]!;
  await database.unrestricted.clusterMember.create({ data: { nodeId, address: `${host}:20999` } });
  const probed = [];
  agents[1]!.witness = async (target) => {
    probed.push(target.port);
    return { ...target, met: 'timed-out' };
  };
  await started.api.app.get(Witnesses, { strict: false }).ask(nodeId, nodeId, new AbortController().signal);
  expect(probed).toEqual(ports);
});

test('nodes stay up while a node is locked, a call to an agent hangs, or requests hold every connection', async () => {
  const [hanging, locked] = agents;
  const id = await runningDrvm(cluster, admin, {
    name: 'lab',
    tenant: 'physics',
    cpu: 1,
    memoryMiB: 512,
    nodes: ['n1'],
  });
  const hang = Promise.withResolvers<void>();
  hanging.before = (method) => (method === 'drvm.update' ? hang.promise : undefined);
  const locker = await database.pool.connect();
  const expectHeardFor = async (durationMs: number) => {
    for (const end = Date.now() + durationMs; Date.now() < end; await sleep(250)) {
      const late = await locker.query('SELECT name FROM node WHERE id <> $1 AND last_seen_at < $2', [
        locked.nodeId,
        new Date(Date.now() - NODE_DOWN_AFTER_MS),
      ]);
      expect(late.rows).toEqual([]);
    }
  };
  let requests = [];
  let marking: Promise<void> | undefined;
  try {
    await database.unrestricted.node.updateMany({ data: { coldSince: null } });
    await locker.query('BEGIN');
    await locker.query('SELECT FROM node WHERE id = $1 FOR UPDATE', [locked.nodeId]);
    // The planner's round finds all nodes newly cold, and waits for the locked one.
    marking = nodeRepository.markLoad(database.unrestricted, 1, 1);
    await database.unrestricted.drvm.update({ where: { id }, data: { outbound: ['internet'] } });
    await expectHeardFor(NODE_DOWN_AFTER_MS + 3_000);
    expect(hanging.calls).toContainEqual({ method: 'drvm.update', drvmId: id });
    requests = Array.from({ length: database.pool.options.max }, () =>
      database.pool.query('SELECT FROM node WHERE id = $1 FOR KEY SHARE', [locked.nodeId]),
    );
    await expectHeardFor(NODE_DOWN_AFTER_MS + 1_000);
  } finally {
    hang.resolve();
    await locker.query('ROLLBACK');
    locker.release();
    await Promise.all([marking, ...requests]);
  }
  await watch.now();
  expect(agents.map(({ isConnected }) => isConnected)).toEqual([true, true, true]);
  const where = { kind: { in: ['node.down', 'node.suspect'] } };
  expect(await database.unrestricted.event.findMany({ where })).toEqual([]);
}, 60_000);

test('other traffic stands in for heartbeats that are stuck behind it', async () => {
  const [agent] = agents;
  await until('the first heartbeat is stored', async () => (await node()).used.memoryMiB === 512);
  agent.beat = () => agent.emit('transfer', {});
  const since = Date.now() + 1_500;
  await until('n1 is heard', async () => Date.parse((await node()).lastSeenAt) > since);
  expect(await node()).toMatchObject({ state: 'up', used: { memoryMiB: 512 } });
});

describe('a node that fell silent', () => {
  test(
    'in manual mode is confirmed by the others and waits; the operator confirms that it is off',
    async () => {
      await spreadDrvm();
      agents[0]!.disconnect();
      const lost = await reaches('confirmed');
      expect(lost.reason).toBe('2 of 2 other nodes could not connect to it');
      expect(lost.evidence.map(({ by }) => by)).toEqual(expect.arrayContaining(['heartbeat', 'n2', 'n3']));
      const told = await database.unrestricted.event.findFirst({ where: { kind: 'drvm.home-lost' } });
      expect(told).toMatchObject({ drvm: 'fisica', tenant: 'physics', node: 'n1' });

      await expect(cluster.rest(admin, 'POST', 'nodes/n1/fence', {})).rejects.toMatchObject({
        code: 'StateConflict',
        hint: expect.stringContaining('drvs node fence n1 --confirmed'),
      });
      await expect(
        cluster.rest(await cluster.token('auditor'), 'POST', 'nodes/n1/fence', { confirmed: true }),
      ).rejects.toMatchObject({ code: 'NotAllowed' });
      const fenced = await duringPass('nodes/n1/fence', { confirmed: true });
      expect(fenced).toMatchObject({ phase: 'fenced' });
      expect(fenced.evidence.at(-1)?.says).toBe('confirmed that it is off');
      // Its files are there: that is told plainly.
      const home = await database.unrestricted.event.findFirst({
        where: { kind: 'drvm.home-lost' },
        orderBy: { id: 'desc' },
      });
      expect(home?.text).toContain('Wait until the node is back, or restore a backup on other nodes');

      await agents[0]!.connect();
      const back = await reaches('held-out');
      expect(back.heldUntil).not.toBeNull();
      expect((await node()).state).toBe('draining');
      await duringPass('nodes/n1/release');
      expect((await failure()).phase).toBe('well');
      expect((await node()).state).toBe('up');
      await expect(cluster.rest(admin, 'POST', 'nodes/n1/release')).rejects.toMatchObject({
        code: 'StateConflict',
      });
    },
    TEST_MS,
  );

  test(
    'that the agent of another node still hears is left alone',
    async () => {
      await spreadDrvm();
      for (const { nodeId } of agents.slice(0, 2))
        await database.unrestricted.clusterMember.create({ data: { nodeId, address: '127.0.0.1:1' } });
      const load = { cpuMilli: 250, memoryMiB: 100, agoMs: 50 };
      agents[1]!.known = [{ node: 'n1', state: 'alive', heardAgoMs: 100, roundTripMs: 0.4, load }];
      await until('n2 has reported it', async () => {
        const { seenBy } = await cluster.rest(admin, 'GET', 'nodes/n1/neighbours');
        return seenBy.length > 0;
      });
      agents[0]!.disconnect();
      await inTime('it is said why', async () => (await failure()).reason.startsWith('n2 reached it'));
      expect(await cluster.rest(admin, 'GET', 'nodes/n1/neighbours')).toMatchObject({
        seenBy: [{ node: 'n2', state: 'alive', roundTripMs: 0.4 }],
        sees: [],
      });
      expect(await cluster.rest(admin, 'GET', 'nodes/n2/neighbours')).toMatchObject({
        sees: [{ node: 'n1', load: { cpu: 0.25, memoryMiB: 100 } }],
      });
      expect((await failure()).phase).toBe('suspect');
      await agents[0]!.connect();
      await reaches('well');
      expect(await kinds()).toContain('node.returned');
    },
    TEST_MS,
  );

  test(
    'while most of the others are silent too is not the one that is taken for lost',
    async () => {
      await spreadDrvm();
      agents[0]!.disconnect();
      agents[1]!.disconnect();
      await inTime('it is said why', async () => (await failure()).reason.includes('cut off'));
      expect((await failure()).phase).toBe('suspect');
    },
    TEST_MS,
  );

  test(
    'in automatic mode has its power cut and read before anything else is done',
    async () => {
      machine = await fencedByItself();
      await spreadDrvm();
      agents[0]!.disconnect();
      const fenced = await inTime('it is fenced', async () => {
        const now = await failure();
        return ['fenced', 'evacuating', 'evacuated'].includes(now.phase) && now;
      });
      expect(await machine.power()).toBe('off');
      expect(await machine.asked()).toEqual(['off n1']);
      expect(fenced.evidence.find(({ by }) => by === 'power driver')?.says).toContain(
        'the status command says off',
      );
      const order = (await kinds()).filter((kind) =>
        ['node.suspect', 'node.lost', 'node.fencing', 'node.fenced'].includes(kind),
      );
      expect([...new Set(order)]).toEqual(['node.suspect', 'node.lost', 'node.fencing', 'node.fenced']);
    },
    TEST_MS,
  );

  test(
    'in automatic mode has what it had made anew elsewhere by a plan, and comes back closed',
    async () => {
      machine = await fencedByItself();
      // A DRVM that is stopped, with its home on n2: what is made anew of it is its place.
      const drvm = await database.unrestricted.drvm.create({
        data: { name: 'quimica', tenantId, state: 'stopped', wantedState: 'stopped' },
      });
      for (const [index, agent] of [agents[1]!, agents[0]!].entries()) {
        await database.unrestricted.slice.create({
          data: {
            drvmId: drvm.id,
            tenantId,
            nodeId: agent.nodeId,
            index,
            cpuMilli: 500,
            memoryMiB: 300,
            diskGiB: 1,
            networkMbps: 0,
            host: '127.0.0.1',
            port: 20_010 + index,
          },
        });
      }
      agents[0]!.disconnect();
      const done = await reaches('evacuated');
      // Elsewhere: on a node of its own, or with what the DRVM has on another.
      const slices = await database.unrestricted.slice.findMany({
        where: { drvmId: drvm.id },
        select: { cpuMilli: true, node: { select: { name: true } } },
      });
      expect(slices.map(({ node: { name } }) => name)).not.toContain('n1');
      expect(slices.reduce((sum, { cpuMilli }) => sum + cpuMilli, 0)).toBe(1_000);
      const operation = await database.unrestricted.operation.findUniqueOrThrow({
        where: { id: done.operation! },
      });
      expect(operation).toMatchObject({ kind: 'plan.apply', state: 'succeeded', requestedBy: 'user/system' });
      // Alerts, heartbeats and power have watches of their own, whose events come at any time.
      expect((await kinds()).findLast((kind) => /^node\.(fenc|evacuat)/.test(kind))).toBe('node.evacuated');

      machine.boots = true;
      await machine.press('on');
      expect((await reaches('held-out')).reason).toBe('it came back after it was fenced');
      expect((await node()).state).toBe('drained');
      // Who asks for it is told why it gets nothing there.
      const asked = { name: 'nueva', tenant: 'physics', cpu: 0.1, memoryMiB: 192, nodes: ['n1'] };
      await expect(cluster.rest(admin, 'POST', 'drvms', asked)).rejects.toMatchObject({
        code: 'InsufficientResources',
        message: expect.stringContaining('cordoned for flapping'),
      });
    },
    TEST_MS,
  );

  test(
    'with nothing on it is fenced by nobody who did not ask, and one that is off on purpose is not missed',
    async () => {
      await mode('automatic');
      await database.unrestricted.node.update({
        where: { id: agents[0]!.nodeId },
        data: { wantedState: 'off' },
      });
      agents[0]!.disconnect();
      for (let looks = 0; looks < 5; looks++) await timePasses();
      expect(await failure()).toMatchObject({ phase: 'well', evidence: [] });
    },
    TEST_MS,
  );
});
