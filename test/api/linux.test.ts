import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, msg, NODE_DOWN_AFTER_MS, textFields } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { NodeReports } from '../../apps/api/src/drvms/agent-channel/node-reports.js';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import { PoolFiles } from '../../apps/api/src/drvms/pool/pool-files.js';
import { PrimaryService } from '../../apps/api/src/drvms/processes/primary.service.js';
import { checkPoolCapacity } from '../../apps/api/src/monitoring/diagnosis/pool-check.js';
import { FailureWatch } from '../../apps/api/src/orchestration/failure/failure-watch.js';
import { SilentPrimaries } from '../../apps/api/src/orchestration/failure/silent-primaries.js';
import { UnparkLoop } from '../../apps/api/src/orchestration/plans/unpark-loop.js';
import { type Database } from '../../apps/api/src/platform/database/database.js';
import { type StartedCluster, startCluster, type TestCluster, until } from '../support/cluster.js';
import { labTest } from '../support/lab.js';
import { testWith } from '../support/requirements.js';
import { spanishOf } from '../support/spanish.js';

const TEST_MS = 240_000;
const MIB = 1 << 20;

let started: StartedCluster;
let cluster: TestCluster;
let db: Database['unrestricted'];
let member: string;
/** The tasks of the one DRVM that a test has. */
let tasks = [];
let homeBytes = 0;
/** What the job queue was asked to save or requeue. */
let disturbed = [];
/** Whether the queue finds room for every task. */
let hasRoom = false;
let duringMove: (() => Promise<void>) | undefined;

beforeAll(async () => {
  started = await startCluster();
  ({ cluster } = started);
  db = started.database.unrestricted;
  member = await cluster.token('tenant-admin', started.tenantId);
}, TEST_MS);

afterAll(() => started?.stop());

afterEach(async () => {
  cluster.stop();
  tasks = [];
  duringMove = undefined;
  disturbed = [];
  hasRoom = false;
  await cluster.empty('plan', 'operation', 'drvm', 'template', 'enrolmentToken', 'node', 'event');
});

const rest = (method, path, body, token = started.admin) => cluster.rest(token, method, path, body);

/** A job queue whose other slices have no room, unless `hasRoom` is set. */
const FULL_QUEUE = {
  'job.saved': () => tasks.flatMap(({ job, detail }) => (detail ? { job, state: 'held', detail } : [])),
  'job.planDrain'({ node, saves, targets, isForced }) {
    const here = tasks.filter((each) => each.node === node);
    if (isForced || hasRoom)
      return { moves: here.map(({ pid }) => ({ pid, to: targets.toSorted().at(-1) })), saves: [], waits: [] };
    tasks = tasks.filter(({ isEnding }) => !isEnding);
    const saved = here.filter(({ job }) => job && saves);
    const small = here.filter(({ isSmall }) => isSmall);
    return {
      moves: small.map(({ pid }) => ({ pid, to: targets[0] })),
      saves: saved.map(({ job, pid }) => ({ job, name: 'train', user: 'ana', pids: [pid], bytes: MIB })),
      waits: here
        .filter((each) => ![...saved, ...small].includes(each))
        .map(({ pid }) => ({ pid, reason: 'no room' })),
    };
  },
  'job.resumeInPlace'({ jobs }) {
    for (const each of tasks) if (jobs.includes(each.job)) each.node = 'n1';
    return jobs;
  },
  'job.save'({ job }) {
    const saved = tasks.find((each) => each.job === job);
    // Unlike a refusal by CRIU, this does not pin the task.
    if (saved.saveError) throw new DrvsError('StateConflict', saved.saveError);
    saved.pinned = saved.refusal;
    if (saved.refusal) throw new DrvsError('StateConflict', saved.refusal);
    disturbed.push(job);
    saved.node = '';
    return { bytes: MIB };
  },
  'job.previewRequeue': ({ node }) =>
    tasks.flatMap((each) => (each.job && each.node === node ? each.pid : [])),
  'job.endTasksOn'({ pids }) {
    tasks = tasks.filter(({ pid }) => !pids.includes(pid));
    disturbed.push(...pids.map((pid) => `pid ${pid}`));
    return {};
  },
  'job.requeueOn'({ node }) {
    const ended = tasks.filter((each) => each.job && each.node === node);
    tasks = tasks.filter((each) => !ended.includes(each));
    disturbed.push(...ended.map(({ job }) => job));
    return disturbed;
  },
};

async function containerCall(agent, drvmId, method, params) {
  // 0.5.0 ignores a parameter that it does not know.
  const known = agent.version === '0.5.0' ? { ...params, isForced: undefined } : params;
  if (method in FULL_QUEUE) return FULL_QUEUE[method](known);
  if (method === 'process.list') return tasks;
  if (method.startsWith('archive.')) return { files: 0, bytes: 0, pieces: [] };
  if (method === 'job.export') return { jobs: 0, lost: [] };
  if (method === 'pool.usage') return { usedBytes: homeBytes };
  if (method === 'home.move') {
    const homeEpoch = agent.specs.get(drvmId).homeEpoch + 1;
    return { home: params.to, homeEpoch, bytes: 0, files: 0, pauseMs: 0, totalMs: 0, rounds: 1 };
  }
  if (method === 'process.migrate') await duringMove?.();
  if (method !== 'process.migrate') throw new DrvsError('NotFound', `no ${method} here`);
  const task = tasks.find(({ pid }) => pid === params.pid);
  const from = task.node;
  if (task.refusal) {
    task.pinned = task.refusal;
    throw new DrvsError('MigrationFailed', `process ${task.pid} was not migrated: ${task.refusal}`);
  }
  task.moves = (task.moves ?? 0) + 1;
  task.node = params.to;
  return { pid: task.pid, from, to: task.node, bytes: task.memoryBytes, pauseMs: 1, totalMs: 1, rounds: 1 };
}

async function node(name, traits = ['dvos:linux', 'pool:a'], notes = [], more = {}) {
  const agent = await cluster.node(name);
  const plain = agent.inventory();
  agent.inventory = () => ({
    ...plain,
    ...more,
    traits: [...traits, 'reported'],
    enforcement: { ...plain.enforcement, notes },
  });
  agent.containerCall = (...call) => containerCall(agent, ...call);
  agent.emit('inventory', agent.inventory());
  await until(`the traits of ${name}`, () =>
    db.node.count({ where: { name, foundTraits: { has: 'reported' } } }),
  );
  return agent;
}

const nodes = (...names) => Promise.all(names.map((name) => node(name)));

const ended = ({ id }) =>
  until(
    'the operation ends',
    async () => {
      const operation = await rest('GET', `operations/${id}`);
      return !['queued', 'running'].includes(operation.state) && operation;
    },
    TEST_MS,
  );
const succeeds = async (operation) =>
  expect(await ended(await operation)).toMatchObject({ state: 'succeeded', error: null });

const asked = (more) => ({
  name: 'lab',
  tenant: 'physics',
  dvos: 'linux',
  accounts: 'shared',
  cpu: 1,
  memoryMiB: 2048,
  diskGiB: 4,
  ...more,
});

async function create(more, token) {
  const { drvm, operation } = await rest('POST', 'drvms', asked(more), token);
  await succeeds(operation);
  return drvm.id;
}

const task = (pid, node, more) => ({
  pid,
  ppid: 0,
  node,
  state: 'waiting',
  cpuMs: 0,
  memoryBytes: 64 * MIB,
  command: 'python3 train.py',
  endpoint: 0,
  startedAt: new Date().toISOString(),
  exitCode: null,
  signal: null,
  ...more,
});

const placesOf = async (name = 'lab') =>
  (await rest('GET', `drvms/${name}`)).nodes.map(({ node, isHome }) => (isHome ? `${node}*` : node)).sort();
const peersOf = (spec) => spec.peers.map(({ nodeName }) => nodeName);
const apply = async (body) => rest('POST', `plans/${(await rest('POST', 'plans', body)).id}/apply`);
const fence = (name) => rest('POST', `nodes/${name}/fence`, { confirmed: true });

describe('the spec of a linux DRVM', () => {
  test(
    'has host ids outside the ranges of the directory',
    async () => {
      const [agent] = await nodes('n1');
      await expect(rest('PUT', 'settings/site.reservedIds', { value: '9-1' })).rejects.toThrow('ends before');
      const first = 2 ** 28 + 77 * 65_536;
      await rest('PUT', 'settings/site.reservedIds', {
        value: `1000-${first - 1}, ${first + 65_536}-2000200000`,
      });
      const id = await create().finally(() => rest('DELETE', 'settings/site.reservedIds'));
      expect(agent.specs.get(id).linux.number).toBe(77);
    },
    TEST_MS,
  );

  test(
    'refuses a snapshot with the cause',
    async () => {
      await nodes('n1');
      await create();
      await expect(rest('POST', 'drvms/lab/snapshots', {})).rejects.toThrow(
        'a linux DRVM does not support snapshots',
      );
    },
    TEST_MS,
  );

  test(
    'has a number that no other DRVM has',
    async () => {
      const [agent] = await nodes('n1');
      const size = { cpu: 0.1, memoryMiB: 256 };
      const ids = await Promise.all(['a', 'b', 'c'].map((name) => create({ name, ...size })));
      const numbers = ids.map((id) => agent.specs.get(id).linux.number);
      expect(new Set(numbers).size).toBe(3);
      await expect(
        db.drvm.update({ where: { id: ids[0] }, data: { linuxNumber: numbers[1] } }),
      ).rejects.toThrow(/unique/i);
      expect(agent.specs.get(await create({ name: 'wasm', dvos: 'mol', ...size })).linux).toBeUndefined();
    },
    TEST_MS,
  );

  test(
    'limits /home to the disk of all slices, and never to less while they change',
    async () => {
      const agents = await nodes('n1', 'n2', 'n3');
      const id = await create({ nodes: ['n1', 'n2'] });
      const limits = [];
      for (const agent of agents)
        agent.before = (_method, _id, spec) => void (spec.linux && limits.push(spec.linux.homeGiB));
      const allHave = (homeGiB) =>
        until(`a limit of ${homeGiB} GiB`, () =>
          agents.every(({ specs }) => (specs.get(id)?.linux.homeGiB ?? homeGiB) === homeGiB),
        );
      await allHave(4);
      await succeeds(rest('PATCH', 'drvms/lab', { nodes: { add: ['n3'], remove: ['n2'] } }));
      await allHave(4);
      await succeeds(rest('PATCH', 'drvms/lab', { diskGiB: 5 }));
      await allHave(5);
      expect(Math.min(...limits)).toBe(4);
    },
    TEST_MS,
  );

  test(
    'keeps its number, primary and pool through an adoption',
    async () => {
      const agents = [...(await nodes('n1', 'n2'))];
      const id = await create({ nodes: ['n2', 'n1'] });
      const { number } = agents[0].specs.get(id).linux;
      for (const agent of agents) {
        agent.describe = () => {
          const spec = agent.specs.get(id);
          return {
            spec,
            index: spec.index,
            wanted: 'running',
            home: { index: 0, epoch: 0 },
            hasFiles: false,
            folder: '/',
          };
        };
      }
      await cluster.empty('operation', 'drvm');
      await until(
        'both copies are quarantined',
        async () => (await db.quarantinedCopy.count({ where: { linuxNumber: number } })) === 2,
      );

      const rival = await db.drvm.create({
        data: { name: 'rival', tenantId: started.tenantId, dvos: 'linux', linuxNumber: number },
      });
      await expect(rest('POST', 'quarantine/lab/adopt', {})).rejects.toThrow(
        'physics~rival has the same host uids as lab',
      );
      await db.drvm.delete({ where: { id: rival.id } });

      await rest('POST', 'quarantine/lab/adopt', {});
      expect(await db.drvm.findUnique({ where: { id } })).toMatchObject({
        linuxNumber: number,
        request: { nodeGroup: ['arch=x64', 'pool:a'] },
      });
      expect(await placesOf()).toEqual(['n1', 'n2*']);
    },
    TEST_MS,
  );
});

test(
  'a DRVM with the host image is never on both containerized and other nodes',
  async () => {
    await node('plain');
    for (const name of ['box1', 'box2']) await node(name, ['dvos:linux', 'pool:a', 'containerized']);
    await expect(create({ nodes: ['plain', 'box1'] })).rejects.toThrow('host image');
    await create({ name: 'boxed', nodes: ['box1'], memoryMiB: 512 });
    await create({ nodes: ['plain'], memoryMiB: 512 });
    await expect(rest('PATCH', 'drvms/lab', { nodes: { add: ['box1'] } })).rejects.toThrow('containerized');
    const targetsOf = async (name) =>
      (await rest('POST', `nodes/${name}/drain-preview`, {})).drvms.flatMap(({ to }) => to);
    expect([await targetsOf('plain'), await targetsOf('box1')]).toEqual([[], ['box2']]);
  },
  TEST_MS,
);

describe('an adoption keeps the slice that is no peer', () => {
  /** Leaves the DRVM on `n2` alone, and then sets the database back to an earlier spec of that node. */
  async function quarantine(dvos, cause, release, isInDump = true) {
    const [first, second] = await Promise.all(
      ['n1', 'n2'].map((name) => node(name, [`dvos:${dvos}`, 'pool:a'])),
    );
    const id = await create({ dvos, cpu: 2, memoryMiB: 6000, nodes: ['n2', 'n1'] });
    if (cause === 'parked') await succeeds(rest('POST', 'nodes/n1/drain'));
    else await cluster.lose(first).then(() => fence('n1'));
    await until('n2 has its last spec', async () => {
      const { specGeneration } = await db.slice.findFirst({ where: { nodeId: second.nodeId } });
      const { generation, peers } = second.specs.get(id);
      return peers.length === 1 && generation === Number(specGeneration);
    });
    const spec = structuredClone(second.specs.get(id));
    spec.definition.exclusive = true;
    if (release === '0.5.0') delete spec.definition.parked;
    second.describe = () => ({
      spec,
      index: 0,
      wanted: 'running',
      home: { index: 0, epoch: 0 },
      hasFiles: false,
      folder: '/',
    });
    await db.$transaction(async (tx) => {
      if (!isInDump) await tx.slice.deleteMany({ where: { nodeId: first.nodeId } });
      await tx.slice.updateMany({
        where: { nodeId: second.nodeId },
        data: { specGeneration: spec.generation - 1 },
      });
    });
    await until('it is quarantined', () => db.quarantinedCopy.count({ where: { reason: 'newer' } }));
    return spec;
  }
  const memoryOf = async () => (await db.slice.aggregate({ _sum: { memoryMiB: true } }))._sum.memoryMiB;

  test.each([
    ['vm', 'parked', 'this release'],
    ['vm', 'parked', '0.5.0'],
    ['linux', 'fenced', '0.5.0'],
  ])(
    'of a %s DRVM when it is %s, by a spec of %s',
    async (dvos, cause, release) => {
      await quarantine(dvos, cause, release);
      expect((await rest('POST', 'quarantine/lab/adopt', {})).nodes).toEqual(['n2', 'n1']);
      expect(await memoryOf()).toBe(6000);
    },
    TEST_MS,
  );

  test(
    'without the part that was moving away from its fenced node',
    async () => {
      const { definition } = await quarantine('linux', 'fenced', 'this release');
      const before = { ...definition.guaranteed, memoryMiB: 2000, cpuMilli: 500, diskGiB: 1 };
      definition.incoming = {
        sourceIndex: 1,
        sourceGuaranteed: definition.parked[0].guaranteed,
        merge: { guaranteed: before, ceiling: before, pids: [] },
      };
      await rest('POST', 'quarantine/lab/adopt', {});
      expect(await memoryOf()).toBe(5000);
    },
    TEST_MS,
  );

  test(
    'or refuses, if neither a spec of 0.5.0 nor the database names its node',
    async () => {
      await quarantine('vm', 'parked', '0.5.0', false);
      await expect(rest('POST', 'quarantine/lab/adopt', {})).rejects.toThrow('slices with 2 GiB of disk');
      expect((await rest('POST', 'quarantine/lab/adopt', { partial: true })).warnings).toContain(
        'slices with 2 GiB of disk were left out',
      );
    },
    TEST_MS,
  );
});

describe('the nodes of a linux DRVM', () => {
  test(
    'can run it and share its pool, when it is created, grows and is drained',
    async () => {
      await node('bare', ['pool:a'], ['linux: the agent does not run as root', 'no cgroups']);
      await expect(create()).rejects.toThrow(
        '1 node is unable to run this DVOS (bare: the agent does not run as root)',
      );
      await Promise.all([node('a1'), node('a2'), node('b1', ['dvos:linux', 'pool:b'])]);
      await create({ nodes: 2 });
      expect(await placesOf()).toEqual(['a1*', 'a2']);
      await expect(rest('PATCH', 'drvms/lab', { nodes: { add: ['b1'] } })).rejects.toThrow('pool:a');
      await expect(rest('PATCH', 'drvms/lab', { nodes: 3 })).rejects.toMatchObject({
        code: 'InsufficientResources',
      });
      tasks = [task(1, 'a1')];
      await succeeds(rest('POST', 'nodes/a1/drain'));
      expect([await placesOf(), tasks[0].node]).toEqual([['a2*'], 'a2']);
      expect((await rest('POST', 'plans', { kind: 'drain', node: 'a2' })).rejected).toMatchObject([
        { what: 'lab@a2' },
      ]);
    },
    TEST_MS,
  );

  test(
    'are drained without starting a container while it is stopped',
    async () => {
      const agents = await nodes('n1', 'n2');
      const id = await create({ nodes: ['n1'] });
      await succeeds(rest('POST', 'drvms/lab/stop'));
      await succeeds(rest('POST', 'nodes/n1/drain'));
      expect(await placesOf()).toEqual(['n2*']);
      expect(
        agents.flatMap(({ calls }) => calls).filter(({ method }) => method === 'drvm.start'),
      ).toHaveLength(1);
      await succeeds(rest('POST', 'drvms/lab/start', {}));
      expect(agents[1].specs.get(id)).toMatchObject({ index: 1, home: 1, homeEpoch: 2 });
    },
    TEST_MS,
  );
});

test(
  'a task moves by stop-and-copy at the cost of its kind, unless it is pinned',
  async () => {
    await nodes('n1', 'n2');
    await create({ nodes: ['n1', 'n2'] });
    tasks = [task(1, 'n1'), task(2, 'n1', { memoryBytes: 512 * MIB })];
    const preview = (pid) => rest('GET', `drvms/lab/processes/migration-preview?pids=${pid}&to=n2`);
    const [small, large] = [await preview(1), await preview(2)];
    expect(large.pauseMs).toBeGreaterThan(small.pauseMs);
    const { steps } = await rest('POST', 'plans', { kind: 'drain', node: 'n1' });
    expect(steps.at(-1).pauseMs).toBeCloseTo(small.pauseMs + large.pauseMs, 0);
    expect(steps.at(-1).bytes).toBeLessThan(600 * MIB);
    // A move copies what a job uses, however much it has reserved.
    tasks[0].reservedBytes = 200 * MIB;
    const { drvms } = await rest('POST', 'nodes/n1/drain-preview', {});
    expect(drvms[0].tasks.map(({ pauseMs }) => pauseMs)).toEqual([small.pauseMs, large.pauseMs]);
    const reserved = await rest('POST', 'plans', { kind: 'drain', node: 'n1' });
    expect(reserved.steps.at(-1)).toMatchObject({ bytes: steps.at(-1).bytes, pauseMs: steps.at(-1).pauseMs });

    const migrate = (mode) => rest('POST', 'drvms/lab/processes/1/migrate', { to: 'n2', mode });
    await expect(migrate('pre-copy')).rejects.toMatchObject({ code: 'InvalidInput', field: 'mode' });
    await succeeds(migrate('stop-and-copy'));

    Object.assign(tasks[1], { pinned: 'it uses io_uring', refusal: 'it uses io_uring' });
    expect((await preview(2)).checks).toMatchObject([{ code: 'pinned', pid: 2, isStop: false }]);
    const drain = await rest('POST', 'nodes/n1/drain').then(ended, (error) => ({ error }));
    expect(drain.error.message).toContain('pid 2 (python3 train.py: it uses io_uring)');
    const shrink = await ended(await rest('PATCH', 'drvms/lab', { nodes: { remove: ['n1'] } }));
    expect(shrink.error.message).toContain('process 2 cannot leave n1: it uses io_uring');
  },
  TEST_MS,
);

describe('a task that turns out to be pinned during a drain', () => {
  const drain = async (name) => ended(await rest('POST', `nodes/${name}/drain`));
  const memoryOf = async () =>
    (await rest('GET', 'drvms/lab')).nodes.reduce((sum, { memoryMiB }) => sum + memoryMiB, 0);

  test.each([
    ['a new slice', ['n1', 'n2'], ['n1'], 2048],
    ['the slice that it merges into', ['n1', 'n2'], ['n1', 'n2'], 2048],
  ])(
    'stays alone: the others move once, with the primary, to %s',
    async (_, names, own, memoryMiB) => {
      await nodes(...names);
      await create({ nodes: own, memoryMiB });
      tasks = [
        task(1, 'n1'),
        task(2, 'n1', { refusal: 'it uses io_uring' }),
        task(3, 'n1'),
        task(4, 'n1', { refusal: 'a GPU' }),
      ];
      const { error, result } = await drain('n1');
      expect(error).toMatchObject({
        code: 'NodeNotEmpty',
        message: expect.stringMatching(/pid 2 \(python3 train.py: it uses io_uring\), pid 4/),
      });
      expect(spanishOf(error.texts.message)).toMatch(
        /^n1 no está vacío: lab@n1 \(una tarea no se puede migrar: pid 2 /,
      );
      expect(result.slices).toMatchObject([{ drvm: 'lab', processes: 2 }]);
      expect(tasks.map(({ node, moves = 0 }) => `${node} ${moves}`)).toEqual([
        'n2 1',
        'n1 0',
        'n2 1',
        'n1 0',
      ]);
      expect([await placesOf(), await memoryOf(), await cluster.ledgerAddsUp()]).toEqual([
        ['n1', 'n2*'],
        memoryMiB,
        true,
      ]);

      // A known pin, a newly found one, and a task that can move.
      tasks.push(task(5, 'n1'), task(6, 'n1', { refusal: 'a memfd' }));
      const { stays, notDone } = (await drain('n1')).result;
      expect(JSON.stringify([stays, notDone])).toMatch(/pid 2 .*pid 4 .*(pid|process) 6 /);
      expect([tasks[4].node, await memoryOf()]).toEqual(['n2', memoryMiB]);

      // Their obstacles are gone, but they are still marked as pinned.
      for (const each of tasks) each.refusal = undefined;
      await succeeds(rest('POST', 'nodes/n1/drain'));
      expect(tasks.every(({ node }) => node === 'n2')).toBe(true);
      expect([await placesOf(), await memoryOf()]).toEqual([['n2*'], memoryMiB]);
    },
    TEST_MS,
  );

  test(
    'is left alone by a plan that knows it, while the queue moves the others out of a slice too small to divide',
    async () => {
      await nodes('n1', 'n2');
      await create({ nodes: ['n1', 'n2'], memoryMiB: 600 });
      const pinned = textFields('pinned', msg`its NFS mount at ${'/a'} cannot be made again on another node`);
      tasks = [task(1, 'n1'), task(2, 'n1', pinned)];
      hasRoom = true;
      expect((await rest('POST', 'nodes/n1/drain-preview', {})).drvms).toMatchObject([
        { stays: true, to: ['n2'], tasks: [{ to: 'n2' }, { to: null }] },
      ]);
      const { error } = await ended(await apply({ kind: 'drain', node: 'n1' }));
      expect(error.message).toContain(`pid 2 (python3 train.py: ${pinned.pinned})`);
      expect(spanishOf(error.texts.message)).toContain(
        `una tarea no se puede migrar: pid 2 (python3 train.py: ${spanishOf(pinned.pinnedText)})`,
      );
      expect([tasks.map(({ node }) => node), await placesOf()]).toEqual([
        ['n2', 'n1'],
        ['n1', 'n2*'],
      ]);
    },
    TEST_MS,
  );

  labTest(
    'leaves the others in another slice when its own is too small to divide',
    async () => {
      await nodes('n1', 'n2', 'n3');
      await create({ nodes: ['n1', 'n2'], memoryMiB: 600 });
      tasks = [
        task(1, 'n1'),
        task(2, 'n1', { refusal: 'it uses io_uring' }),
        task(3, 'n2', { state: 'running' }),
      ];
      expect((await drain('n1')).error.message).toContain('pid 2 (python3 train.py: it uses io_uring)');
      expect([tasks[0].node, await placesOf(), await memoryOf()]).toEqual(['n2', ['n1', 'n2*'], 600]);
    },
    TEST_MS,
  );
});

test(
  'the tasks of a node that leaves its DRVM go where the queue says, also one that starts meanwhile',
  async () => {
    await nodes('n1', 'n2', 'n3');
    await create({ nodes: ['n1', 'n2', 'n3'] });
    tasks = [task(1, 'n1'), task(2, 'n3')];
    duringMove = async () => {
      duringMove = undefined;
      tasks.push(task(3, 'n1'));
    };
    await succeeds(rest('PATCH', 'drvms/lab', { nodes: { remove: ['n1'] } }));
    expect(tasks.map(({ node }) => node)).toEqual(['n3', 'n3', 'n3']);
  },
  TEST_MS,
);

test(
  'a node leaves a full DRVM whose primary still runs 0.5.0',
  async () => {
    for (const agent of await nodes('n1', 'n2', 'n3')) agent.version = '0.5.0';
    await create({ nodes: ['n1', 'n2', 'n3'] });
    tasks = [task(1, 'n1'), task(2, 'n3')];
    await succeeds(rest('PATCH', 'drvms/lab', { nodes: { remove: ['n1'] } }));
    expect(tasks.map(({ node }) => node)).toEqual(['n2', 'n3']);
  },
  TEST_MS,
);

test(
  'previews, drains and resizes keep a task from a CPU with a larger xsave area',
  async () => {
    const withCpu = (name, ...cpuFeatures) =>
      node(name, undefined, [], { cpu: { architecture: 'x64', cpuFeatures } });
    await Promise.all([withCpu('old1', 'avx'), withCpu('new', 'avx', 'avx512f'), withCpu('old2', 'avx')]);
    await create({ nodes: ['old1', 'new', 'old2'] });
    tasks = [task(1, 'old1'), task(2, 'old2')];
    const checks = async (to) =>
      (await rest('GET', `drvms/lab/processes/migration-preview?pids=1&to=${to}`)).checks;
    expect(await checks('new')).toMatchObject([{ code: 'cpu-mismatch', pid: 1, isStop: true }]);
    expect(await checks('old2')).toEqual([]);
    await succeeds(rest('PATCH', 'drvms/lab', { nodes: { remove: ['old1'] } }));
    expect(tasks[0].node).toBe('old2');
    const { steps, rejected } = await rest('POST', 'plans', { kind: 'drain', node: 'old2' });
    expect([steps.at(-1).to, rejected]).toEqual(['old1', []]);
  },
  TEST_MS,
);

test(
  'a migration answers for its own task only, and its errors name that task’s node',
  async () => {
    const [first] = await nodes('n1', 'n2');
    const drvmId = await create({ nodes: ['n1', 'n2'] });
    tasks = [task(1, 'n2'), task(2, 'n2', { refusal: 'it uses io_uring' })];
    const migrate = async (pid, to, lostPid) => {
      const lost = {
        kind: 'process.exited',
        drvmId,
        pid: lostPid,
        node: 'n2',
        text: 'lost',
        at: new Date().toISOString(),
      };
      const data = { command: 'x', ending: 'SIGKILL', lost: 'node lost' };
      const { nodeId } = first.specs.get(drvmId).peers[0];
      duringMove = () =>
        started.api.app.get(NodeReports, { strict: false }).containerEvent(nodeId, { ...lost, data });
      return (await ended(await rest('POST', `drvms/lab/processes/${pid}/migrate`, { to }))).error;
    };
    expect(await migrate(1, 'n1', 7)).toBeNull();
    expect(await migrate(1, 'n2', 1)).toMatchObject({ code: 'ProcessesLost' });
    expect((await migrate(2, 'n1', 7)).message).toBe('n2: process 2 was not migrated: it uses io_uring');
  },
  TEST_MS,
);

test(
  'a resume first ends the tasks that it is told to do without',
  async () => {
    const [agent] = await nodes('n1');
    await create();
    const killed = [];
    agent.containerCall = (_drvmId, method, params) => {
      if (method !== 'process.kill' || params.pid === 9) throw new DrvsError('NotFound', 'it has ended');
      killed.push(params.pid);
      return params;
    };
    await succeeds(rest('POST', 'drvms/lab/suspend'));
    await succeeds(rest('POST', 'drvms/lab/resume', { without: [3, 9, 5] }));
    expect(killed).toEqual([3, 5]);
  },
  TEST_MS,
);

describe('on a full cluster', () => {
  const lab = () => rest('GET', 'drvms/lab');
  const maintain = async (more) => ended(await rest('POST', 'maintenances', { nodes: ['n1'], ...more }));
  const drain = (more) => maintain({ staysDrained: true, ...more });
  const fill = async () => {
    const agents = await nodes('n1', 'n2');
    return [await create({ nodes: ['n1', 'n2'], memoryMiB: 7000 }), ...agents];
  };

  test(
    'a slice is parked, its DRVM works without the node, and an uncordon brings it back',
    async () => {
      const [id, first, second] = await fill();
      await rest('PATCH', 'drvms/lab/network', { publish: [{ node: 'n1', port: 8080, to: 80 }] });
      await succeeds(rest('POST', 'nodes/n1/drain'));
      expect((await rest('GET', 'nodes/n1')).state).toBe('drained');
      expect(second.specs.get(id)).toMatchObject({
        peers: [{ nodeName: 'n2' }],
        linux: { homeGiB: 4, drained: [{ node: 'n1', memoryMiB: 3500 }] },
      });
      await succeeds(rest('PATCH', 'drvms/lab', { memoryMiB: 6800 }));
      for (const command of ['stop', 'start']) await succeeds(rest('POST', `drvms/lab/${command}`));
      expect(await lab()).toMatchObject({
        state: 'running',
        nodes: [{ state: 'parked' }, { state: 'running' }],
      });
      expect((await drain({ nodes: ['n2'] })).error.message).toContain('n2 is not empty');

      await rest('POST', 'nodes/n1/uncordon');
      for (let round = 0; round < 2; round++) await started.api.app.get(UnparkLoop, { strict: false }).now();
      await until('the slice is back', () => db.event.count({ where: { kind: 'slice.unparked' } }));
      expect(first.specs.get(id)).toMatchObject({ index: 0, peers: [{}, {}], limits: { memoryMiB: 3400 } });
      for (const kind of ['port.closed', 'port.reopened'])
        expect(await db.event.count({ where: { kind } })).toBe(1);
      expect(second.specs.get(id).linux.drained).toBeUndefined();
      expect(await cluster.ledgerAddsUp()).toBe(true);
    },
    TEST_MS,
  );

  test(
    'a DRVM that is larger than a node has even slices, and leaves room for a small neighbour',
    async () => {
      await nodes('n1', 'n2');
      await create({ name: 'small', nodes: ['n1'], cpu: 0.8, memoryMiB: 384 });
      await create({ cpu: 5.6, memoryMiB: 2048 });
      expect((await lab()).nodes).toMatchObject(Array(2).fill({ cpu: 2.8, memoryMiB: 1024 }));
      await succeeds(rest('POST', 'nodes/n1/drain'));
      expect(await placesOf('small')).toEqual(['n2*']);
    },
    TEST_MS,
  );

  test(
    'a node with a parked slice can be lost for good',
    async () => {
      const [id, first, second] = await fill();
      await succeeds(rest('POST', 'nodes/n1/drain'));
      await cluster.lose(first);
      expect((await lab()).state).toBe('running');
      await node('n3');
      await fence('n1');
      await succeeds(apply({ kind: 'evacuate', node: 'n1' }));
      expect([await placesOf(), peersOf(second.specs.get(id))]).toEqual([
        ['n2*', 'n3'],
        ['n2', 'n3'],
      ]);
      await until('the queue no longer expects n1', () => !second.specs.get(id).linux.drained);
    },
    TEST_MS,
  );

  test(
    'no job is requeued or saved for a drain that cannot succeed',
    async () => {
      await fill();
      tasks = [task(1, 'n1', { job: 7 }), task(2, 'n1')];
      const requeue = { drainWithinSeconds: 1, atLimit: 'requeue' };
      for (const limit of [requeue, { atLimit: 'save' }])
        expect((await drain(limit)).error.message).toContain('pid 2 (python3 train.py: no room)');
      expect(disturbed).toEqual([]);
      tasks.pop();
      expect([(await drain(requeue)).error, disturbed]).toEqual([null, [7]]);
    },
    TEST_MS,
  );

  test.each([
    ['moved', { isSmall: true }],
    ['saved', { job: 8 }],
  ])(
    'a saved job continues when CRIU refuses a task that is %s, and the next attempt leaves it alone',
    async (_how, more) => {
      await fill();
      tasks = [task(1, 'n1', { job: 7 }), task(2, 'n1', { refusal: 'a memfd', ...more })];
      for (let attempt = 0; attempt < 2; attempt++) {
        expect((await drain({ atLimit: 'save' })).error.message).toContain('a memfd');
        expect([disturbed, tasks[0].node]).toEqual([[7], 'n1']);
      }
    },
    TEST_MS,
  );

  test(
    'at its limit, a drain ends only the tasks that it can neither move nor save',
    async () => {
      await fill();
      tasks = [task(1, 'n1', { job: 7 }), task(2, 'n1'), task(3, 'n2')];
      const { error } = await drain({ drainWithinSeconds: 1, atLimit: 'end' });
      expect([error, disturbed]).toEqual([null, ['pid 2', 7]]);
    },
    TEST_MS,
  );

  labTest(
    'a maintenance saves jobs, and stops when a save or a resume fails',
    async () => {
      await fill();
      tasks = [task(1, 'n1', { job: 7, saveError: 'the pool is full' }), task(2, 'n2', { job: 8 })];
      expect(await rest('POST', 'nodes/n1/drain-preview', { saveJobs: true })).toMatchObject({
        isComplete: true,
        // The parking, and the dump and trial restore of one small task.
        seconds: expect.closeTo(5.3, 1),
        drvms: [{ parking: 'save', savedJobs: [{ job: 7 }], tasks: [{ isSaved: true }] }],
      });
      // It blocks only the first attempt.
      tasks.push(task(3, 'n1', { isEnding: true }));
      const failed = await maintain({ nodes: ['n1', 'n2'], work: { kind: 'none' } });
      expect(failed.error.message).toContain('the pool is full');
      Object.assign(tasks[0], { saveError: undefined, detail: 'libm.so has changed' });
      const { error } = await ended(await rest('POST', `operations/${failed.id}/retry`));
      expect([error.message, disturbed]).toEqual(['job 7 of lab did not resume: libm.so has changed', [7]]);
    },
    TEST_MS,
  );

  test(
    'a DRVM with one slice is suspended only on request, keeps its room, and resumes with its node',
    async () => {
      await nodes('n1');
      await create();
      await create({ name: 'idle', memoryMiB: 512 });
      await succeeds(rest('POST', 'drvms/idle/stop'));
      expect((await drain({ atLimit: 'save' })).error.message).toMatch(/^n1 is not empty: lab@n1 [^@]*$/);
      expect((await drain({ suspend: true })).error).toBeNull();
      expect((await rest('GET', 'nodes/n1')).state).toBe('drained');
      expect(await db.slice.count({ where: { isReleased: true } })).toBe(0);
      for (const name of ['lab', 'idle'])
        await expect(rest('POST', `drvms/${name}/start`)).rejects.toThrow('n1 is under maintenance');
      await succeeds(rest('POST', 'nodes/n1/restore', { mode: 'stay' }));
      expect([(await lab()).state, (await rest('GET', 'drvms/idle')).state]).toEqual(['running', 'stopped']);
    },
    TEST_MS,
  );
});

describe('when the node of the primary is lost', () => {
  test(
    'another slice takes over at the fence, and the slice is rebuilt',
    async () => {
      const [first, second, third] = await nodes('n1', 'n2', 'n3');
      // Too large for n2 alone.
      const id = await create({ nodes: ['n1', 'n2'], memoryMiB: 6000 });
      await cluster.lose(first);
      expect((await rest('POST', 'plans', { kind: 'evacuate', node: 'n1' })).rejected).toMatchObject([
        { rule: 'not-fenced' },
        {},
      ]);
      await expect(rest('DELETE', 'nodes/n1?force=true&confirm=n1')).rejects.toThrow(
        'n1 is down but not fenced',
      );
      expect(await placesOf()).toEqual(['n1*', 'n2']);

      await fence('n1');
      await until('n2 is the primary', () => second.specs.get(id).home === 1);
      expect(second.specs.get(id)).toMatchObject({
        homeEpoch: 2,
        peers: [{ nodeName: 'n2' }],
        linux: { homeGiB: 4 },
      });
      expect(await db.event.count({ where: { kind: 'drvm.home-lost' } })).toBe(0);
      await started.api.app
        .get(NodeReports, { strict: false })
        .containerEvent(second.specs.get(id).peers[0].nodeId, {
          kind: 'home.moved',
          drvmId: id,
          at: new Date().toISOString(),
          pid: null,
          node: 'n2',
          text: 'the primary of the DRVM is now n2',
          takeoverEpoch: 2,
        });
      expect(await db.event.findMany({ where: { kind: 'home.moved', drvmId: id } })).toMatchObject([
        { text: expect.stringContaining('n1 is fenced') },
      ]);

      await succeeds(apply({ kind: 'evacuate', node: 'n1' }));
      expect(await placesOf()).toEqual(['n2*', 'n3']);
      expect(peersOf(third.specs.get(id))).toEqual(['n2', 'n3']);
      expect(await cluster.ledgerAddsUp()).toBe(true);
    },
    TEST_MS,
  );

  labTest(
    'another slice takes over without a fence, unless the primary is reachable or restoring',
    async () => {
      const [first, second] = await nodes('n1', 'n2');
      const id = await create({ nodes: ['n1', 'n2'] });
      const placesAfterCheck = async () => {
        await started.api.app.get(SilentPrimaries, { strict: false }).replaceOn(first.nodeId);
        return placesOf();
      };
      await cluster.lose(first);
      expect(await placesAfterCheck()).toEqual(['n1*', 'n2']);

      second.unreachable.add(first.nodeId);
      const restore = await db.operation.create({
        data: {
          kind: 'drvm.restore',
          state: 'failed',
          subject: 'drvm/lab',
          drvmId: id,
          requestedBy: 'ana',
          createdAt: new Date(0),
          endedAt: new Date(),
        },
      });
      expect(await placesAfterCheck()).toEqual(['n1*', 'n2']);

      await db.operation.delete({ where: { id: restore.id } });
      expect(await placesAfterCheck()).toEqual(['n1', 'n2*']);
      await until('n2 is the primary', () => second.specs.get(id).home === 1);
      // A slice that is still a peer keeps its tasks.
      expect(peersOf(second.specs.get(id))).toEqual(['n1', 'n2']);
      expect((await rest('GET', 'drvms/lab')).nodes).toMatchObject([{ state: 'down' }, { state: 'running' }]);
    },
    TEST_MS,
  );

  test(
    'a DRVM on that node alone is rebuilt on another',
    async () => {
      const [first, second] = await nodes('n1', 'n2');
      const id = await create({ nodes: ['n1'] });
      await cluster.lose(first);
      await fence('n1');
      await expect(rest('DELETE', 'nodes/n1?force=true&confirm=n1')).rejects.toThrow(
        'no other node can take over lab',
      );
      await succeeds(apply({ kind: 'evacuate', node: 'n1' }));
      expect(await placesOf()).toEqual(['n2*']);
      expect(second.specs.get(id)).toMatchObject({
        index: 1,
        home: 1,
        homeEpoch: 2,
        peers: [{ nodeName: 'n2' }],
      });
    },
    TEST_MS,
  );

  test(
    'the other nodes of its pool reach its files, whatever the age of the DRVM’s row',
    async () => {
      const [first] = await Promise.all([node('n1'), node('n2'), node('n3', ['dvos:linux', 'pool:b'])]);
      const id = await create({ nodes: ['n1'] });
      const row = await db.drvm.findUnique({
        where: { id },
        include: { slices: { include: { node: true } } },
      });
      row.slices[0].node.lastSeenAt = new Date(0);
      const names = () => Array.fromAsync(started.api.app.get(PoolFiles).nodesOf(row), ({ name }) => name);
      expect(await names()).toEqual(['n1', 'n2']);
      await cluster.lose(first);
      expect(await names()).toEqual(['n2']);
    },
    TEST_MS,
  );

  test(
    'its slice merges into the other one when there is no spare node',
    async () => {
      const [first] = await nodes('n1', 'n2');
      await create({ nodes: ['n1', 'n2'] });
      await cluster.lose(first);
      await fence('n1');
      await succeeds(apply({ kind: 'evacuate', node: 'n1' }));
      expect((await rest('GET', 'drvms/lab')).nodes).toMatchObject([
        { node: 'n2', isHome: true, memoryMiB: 2048, diskGiB: 4 },
      ]);
    },
    TEST_MS,
  );

  labTest(
    'a node that returns before the evacuation rejoins as an ordinary slice',
    async () => {
      const [first, second] = await nodes('n1', 'n2');
      const id = await create({ nodes: ['n1', 'n2'] });
      await cluster.lose(first);
      await fence('n1');
      await until('n1 is no peer', () => second.specs.get(id).peers.length === 1);
      await first.connect();
      const watch = started.api.app.get(FailureWatch, { strict: false });
      await until(
        'n1 is a peer again',
        async () => {
          await watch.now();
          return second.specs.get(id).peers.length === 2 && first.specs.get(id).home === 1;
        },
        TEST_MS,
      );
      expect(await placesOf()).toEqual(['n1', 'n2*']);
    },
    TEST_MS,
  );
});

test(
  'a container that is missing comes back without a new certificate for the others, which would end their tasks',
  async () => {
    const [first, second] = await nodes('n1', 'n2');
    const id = await create({ nodes: ['n1', 'n2'] });
    const { certificate } = first.specs.get(id);
    second.containers.delete(id);
    second.specs.delete(id);
    await succeeds(
      until('it is started again', () => db.operation.findFirst({ where: { kind: 'drvm.start' } }), TEST_MS),
    );
    expect(first.specs.get(id).certificate).toBe(certificate);
  },
  TEST_MS,
);

test(
  'a department creates linux DRVMs only while it is allowed to',
  async () => {
    await nodes('n1');
    const { name, tenant, ...size } = asked();
    await rest('POST', 'templates', { name: 'native', body: size });
    const lease = { startsAt: new Date(Date.now() + 86_400_000).toISOString(), forSeconds: 3600 };
    for (const [path, body] of [
      ['drvms', asked()],
      ['drvms', asked({ dryRun: true })],
      ['drvms', asked({ lease })],
      [
        'drvms/batch',
        {
          drvms: [
            { ...size, name: 'wasm', dvos: 'mol' },
            { ...size, name },
          ],
        },
      ],
      ['templates/native/drvms', { name }],
      ['allocation-candidates', size],
    ]) {
      await expect(rest('POST', path, body, member)).rejects.toMatchObject({
        code: 'NotAllowed',
        hint: expect.stringContaining('drvs tenant allow physics linux'),
      });
    }
    const allow = (allowedDvos, token) => rest('PATCH', `tenants/${tenant}`, { allowedDvos }, token);
    await expect(allow(['linux'], member)).rejects.toMatchObject({ code: 'NotAllowed' });
    await expect(allow(['mol'])).rejects.toMatchObject({ code: 'InvalidInput' });
    await allow(['linux']);
    expect((await rest('PATCH', `tenants/${tenant}`, { quota: { cpu: 4 } })).allowedDvos).toEqual(['linux']);
    await create({}, member);
    await allow([]);
    await expect(create({ name: 'second' }, member)).rejects.toMatchObject({ code: 'NotAllowed' });
    await succeeds(rest('POST', 'drvms/lab/stop', undefined, member));
  },
  TEST_MS,
);

test(
  'the disk shrinks to what /home uses and no further, and there is no stale copy to start from',
  async () => {
    await nodes('n1', 'n2');
    await create({ nodes: ['n1', 'n2'] });
    homeBytes = 2_500 * MIB;
    for (const dryRun of [true, false]) {
      await expect(rest('PATCH', 'drvms/lab', { diskGiB: 2, dryRun })).rejects.toThrow('uses 2500 MiB');
    }
    await succeeds(rest('PATCH', 'drvms/lab', { diskGiB: 3 }));
    await succeeds(rest('POST', 'drvms/lab/stop'));
    await expect(rest('POST', 'drvms/lab/start', { acceptStale: true })).rejects.toMatchObject({
      code: 'InvalidInput',
      field: 'acceptStale',
    });
  },
  TEST_MS,
);

test(
  'a shrink leaves the tasks of each slice the headroom that its agent requires',
  async () => {
    await nodes('n1', 'n2');
    await create({ nodes: ['n1', 'n2'] });
    tasks = [task(1, 'n2', { memoryBytes: 400 * MIB })];
    const { steps } = await rest('PATCH', 'drvms/lab', { memoryMiB: 900, dryRun: true });
    expect(steps.find(({ node }) => node === 'n2').memoryMiB).toBe(160 + 400 + 8);
  },
  TEST_MS,
);

testWith('restic')(
  'the end of a lease keeps the folder in the pool until the retention period is over',
  async () => {
    const [agent] = await nodes('n1');
    agent.callFiles = () => ({ inodes: [] });
    const drvmId = await create({ lease: { forSeconds: 3600 } });
    const isDeleted = () => agent.calls.some(({ method }) => method === 'pool.deleteFolder');
    const afterLook = (what, condition) =>
      until(what, () => started.api.app.get(LeaseLoop, { strict: false }).check().then(condition), TEST_MS);
    const hoursAgo = (hours) => new Date(Date.now() - hours * 3_600_000);
    await db.lease.update({ where: { drvmId }, data: { startsAt: hoursAgo(2), endsAt: hoursAgo(1) } });
    await afterLook('it is stopped', () => db.drvm.count({ where: { id: drvmId, state: 'stopped' } }));
    expect(isDeleted()).toBe(false);
    await db.lease.update({ where: { drvmId }, data: { keepSeconds: 0 } });
    await afterLook('it is deleted or kept', async () => {
      const lease = await db.lease.findUnique({ where: { drvmId } });
      return !lease || lease.keptBecause !== null;
    });
    expect(await db.lease.findUnique({ where: { drvmId } })).toBeNull();
    expect(isDeleted()).toBe(true);
  },
  TEST_MS,
);

describe('The disk of a linux DRVM', () => {
  const onPool = (...names) =>
    Promise.all(names.map((name) => node(name, undefined, [], { poolGiB: 50_000 })));
  const diskOfNodes = async () =>
    (await db.inventory.aggregate({ where: { class: 'diskGiB' }, _sum: { used: true, held: true } }))._sum;

  test(
    'fills its pool and no node, and is whole after a drain and a restore',
    async () => {
      await onPool('a', 'b', 'c');
      await create({ nodes: 2, diskGiB: 40_000 });
      await expect(create({ name: 'more', diskGiB: 10_001 })).rejects.toThrow('pool has 10000 GiB left');
      await expect(rest('PATCH', 'drvms/lab', { diskGiB: 50_001 })).rejects.toThrow(
        'pool has 10000 GiB left',
      );
      await succeeds(rest('PATCH', 'drvms/lab', { diskGiB: 50_000 }));
      const drained = (await placesOf())[0][0];
      await succeeds(apply({ kind: 'drain', node: drained }));
      expect((await placesOf()).join()).not.toContain(drained);
      await succeeds(apply({ kind: 'restore', node: drained }));
      expect((await db.slice.aggregate({ _sum: { diskGiB: true } }))._sum.diskGiB).toBe(50_000);
      expect(await checkPoolCapacity(db)).toMatchObject({
        status: 'warning',
        detail: '50000 of 50000 GiB of pool:a are allocated',
      });
      expect(await diskOfNodes()).toEqual({ used: 0, held: 0 });
    },
    TEST_MS,
  );

  test(
    'is not given twice to resizes that race',
    async () => {
      await onPool('a', 'b');
      for (const name of ['a', 'b']) await create({ name: `on-${name}`, nodes: [name], diskGiB: 1 });
      const outcomes = await Promise.allSettled(
        ['a', 'b'].map(async (name) => ended(await rest('PATCH', `drvms/on-${name}`, { diskGiB: 30_000 }))),
      );
      expect(outcomes.flatMap(({ reason }) => reason?.message ?? [])).toEqual([
        expect.stringContaining('pool has 19999 GiB left'),
      ]);
    },
    TEST_MS,
  );

  test(
    'is not given twice to creations that race',
    async () => {
      await onPool('a', 'b', 'c');
      const outcomes = await Promise.allSettled(
        ['a', 'b', 'c'].map((name) => create({ name: `on-${name}`, nodes: [name], diskGiB: 30_000 })),
      );
      const refusal = expect.stringContaining('pool has 20000 GiB left');
      expect(outcomes.flatMap(({ reason }) => reason?.message ?? [])).toEqual([refusal, refusal]);
    },
    TEST_MS,
  );
});

labTest(
  'a preview names the tasks that move by pre-copy, and learns from the cluster’s moves',
  async () => {
    await Promise.all([node('a', ['dvos:linux', 'pool:a', 'soft-dirty']), nodes('b', 'c')]);
    const drvmId = await create({ nodes: ['a', 'b', 'c'] });
    tasks = [task(1, 'a'), task(2, 'b'), task(3, 'a', { memoryBytes: MIB })];
    const preview = (pids) => rest('GET', `drvms/lab/processes/migration-preview?to=c&pids=${pids}`);
    expect((await preview([1, 2, 3])).preCopied).toEqual([1]);
    const move = { kind: 'process.migrated', drvmId, text: '', data: { bytes: 64 * MIB, pauseMs: 200 } };
    await db.event.createMany({ data: Array(100).fill(move) });
    expect((await preview([1])).pauseMs / 200).toBeCloseTo(1, 0);
  },
  TEST_MS,
);

labTest(
  'a DRVM that is slow to list its tasks does not make nodes look down to a drain',
  async () => {
    const [primary] = await nodes('a', 'b');
    await create({ nodes: ['a'] });
    primary.containerCall = () => sleep(NODE_DOWN_AFTER_MS / 2 + 100, []);
    expect(await rest('POST', 'plans', { kind: 'drain', node: 'b' })).toMatchObject({ kind: 'drain' });
  },
  TEST_MS,
);

test.each(['drvms/lab/network', 'tenants/physics/site-access'])(
  'an outbound grant by %s is refused with the cause if a node cannot honour it, and can always be withdrawn',
  async (path) => {
    const [, lacking] = await nodes('n1', 'n2');
    await create({ nodes: ['n1', 'n2'] });
    const failWith = (code, message) => {
      lacking.before = (method) => {
        if (method === 'node.checkOutbound') throw new DrvsError(code, message);
      };
    };
    const grant = (...outbound) => rest('PATCH', path, { outbound });
    await grant('10.1.0.0/16', '10.2.0.0/16');
    failWith('StateConflict', 'no usable slirp4netns');
    await expect(grant('internet')).rejects.toMatchObject({
      code: 'StateConflict',
      message: 'n2: no usable slirp4netns',
    });
    expect((await rest('GET', path)).outbound).toEqual(['10.1.0.0/16', '10.2.0.0/16']);
    await grant('10.1.0.0/16');
    expect((await grant()).outbound).toEqual([]);
  },
  TEST_MS,
);

describe('guests and their programs', () => {
  test('a refresh builds one image for each pool, and names a node that fails', async () => {
    const [first, second] = await Promise.all(
      ['a', 'a', 'b'].map((pool, at) => node(`n${at}`, ['dvos:vm', `pool:${pool}`])),
    );
    const refresh = async (body) => ended(await rest('POST', 'node-refreshes', body));
    expect((await refresh({})).result.lines.slice(2)).toEqual([
      'n2: programs refreshed',
      'n0: image refreshed',
      'n2: image refreshed',
    ]);
    first.before = (method) => {
      if (method === 'node.refresh') throw new DrvsError('Timeout', 'no mirror');
    };
    const failed = await refresh({ nodes: ['n0', 'n1', 'n1'], image: false });
    expect(failed.error.message).toBe('the refresh is incomplete: n0: no mirror');
    expect(second.calls.filter(({ method }) => method === 'node.refresh')).toHaveLength(2);
    await expect(refresh({ nodes: ['n9'] })).rejects.toThrow('there is no node n9');
    await expect(rest('POST', 'node-refreshes', {}, member)).rejects.toThrow('node:write');
  });

  test('the shutdown timeout comes from a template, and a change reaches the node', async () => {
    await db.tenant.updateMany({ data: { allowedDvos: ['mol', 'linux', 'vm'] } });
    const agent = await node('n0', ['dvos:vm', 'pool:a']);
    await rest('POST', 'templates', {
      name: 'slow',
      body: { dvos: 'vm', cpu: 1, memoryMiB: 1_024, guests: 2, shutdownSeconds: 300 },
    });
    const { drvm, operation } = await rest('POST', 'templates/slow/drvms', {
      name: 'lab',
      tenant: 'physics',
    });
    await succeeds(operation);
    const before = agent.specs.get(drvm.id);
    expect(before.vm.shutdownSeconds).toBe(300);
    await rest('PATCH', 'drvms/lab/guests', { shutdownSeconds: 600 });
    expect(agent.specs.get(drvm.id).vm).toEqual({ guests: 2, memoryReplicas: 1, shutdownSeconds: 600 });
    expect(agent.specs.get(drvm.id).generation).toBeGreaterThan(before.generation);
  });

  test('a guest without an owner is private until an administrator opens it', async () => {
    await db.tenant.updateMany({ data: { allowedDvos: ['mol', 'linux', 'vm'] } });
    await node('n0', ['dvos:vm', 'pool:a']);
    const { drvm, operation } = await rest('POST', 'drvms', asked({ dvos: 'vm' }));
    await succeeds(operation);
    expect(drvm).toMatchObject({ owner: null, isPrivate: true });
    const colleague = await cluster.token('member', started.tenantId);
    await expect(rest('GET', 'drvms/lab', undefined, colleague)).rejects.toThrow('there is no DRVM lab');
    await rest('PUT', 'drvms/lab/owner', { owner: null });
    expect(await rest('GET', 'drvms/lab', undefined, colleague)).toMatchObject({ isPrivate: false });
  });
});

test(
  'the DRVM of a restricted member has no writable site folder',
  async () => {
    const [agent] = await nodes('n1');
    const folders = ['/opt/software', '/scratch/physics:rw'];
    await db.tenant.update({ where: { name: 'physics' }, data: { folders } });
    await rest('POST', 'users', { name: 'student', role: 'member', tenant: 'physics', restricted: true });
    const id = await create({ nodes: ['n1'], owner: 'student' });
    const given = () => agent.specs.get(id).site.folders;
    expect(given()).toEqual(['/opt/software']);
    await rest('PATCH', 'users/student', { restricted: false });
    await until('the node has both folders', () => given().length === 2);
    await rest('PATCH', 'users/student', { restricted: true });
    await until('the node has one folder again', () => given().length === 1);
    expect(given()).toEqual(['/opt/software']);
  },
  TEST_MS,
);

test(
  'the spec names those who have used a DRVM and lost access, however they lost it',
  async () => {
    const agent = await node('n1');
    const names = ['owner', 'deleted', 'disabled', 'unshared', 'reduced', 'ungrouped', 'stays'];
    const addUser = (name) =>
      rest('POST', 'users', { name, tenant: 'physics', role: 'member', withoutPassword: true });
    for (const name of names) await addUser(name);
    await rest('POST', 'groups', { name: 'crew', tenant: 'physics', members: ['ungrouped', 'stays'] });
    const id = await create({ owner: 'owner' });
    const share = (grantee, access = 'use') => rest('PUT', `drvms/${id}/shares/${grantee}`, { access });
    for (const grantee of [...names.slice(1, 5), 'group:crew']) await share(grantee);
    const users = await db.user.findMany({ where: { name: { in: names } } });
    for (const { id: userId, name, tenantId } of users)
      await started.api.app
        .get(PrimaryService)
        .find({ userId, tokenId: null, name, role: 'member', tenantId }, id, 'use');
    const lists = (...expected) =>
      until(`the spec lists ${expected}`, async () => {
        const former = agent.specs.get(id).linux.formerUsers ?? [];
        return String(former.map(({ name = 'namesake' }) => name).sort()) === String(expected);
      });

    await rest('DELETE', 'users/deleted');
    await rest('PATCH', 'users/disabled', { disabled: true });
    await rest('DELETE', `drvms/${id}/shares/unshared`);
    await lists('deleted', 'disabled', 'unshared');

    await succeeds(rest('POST', `drvms/${id}/stop`));
    await share('reduced', 'view');
    await rest('PATCH', 'groups/crew', { remove: ['ungrouped'] });
    await rest('PATCH', 'users/disabled', { disabled: false });
    await addUser('deleted');
    await share('deleted');
    await succeeds(rest('POST', `drvms/${id}/start`));
    await lists('namesake', 'reduced', 'ungrouped', 'unshared');
    expect(agent.specs.get(id).linux.formerUsers).toContainEqual({
      id: users.find(({ name }) => name === 'deleted').id,
    });
  },
  TEST_MS,
);
