// A real primary and its journals, with a model of slices that tracks each copy of a task.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DrvsError, taskAddress } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { InitSession } from '../../../supervisor/init/session.js';
import { readTable } from '../../../supervisor/primary/task-table.js';
import { LinuxPrimary } from '../../primary.js';
import { scancel } from '../../slurm/scancel.js';
import { JobTable } from '../records/job-table.js';

const MIB = 2 ** 20;
const NODES = ['n1', 'n2', 'n3'];
const REPORT = {
  cpuMilli: 2_000,
  memoryLimitBytes: 1_024 * MIB,
  isStopping: false,
  jobs: { guaranteedCpuMilli: 2_000, ceilingCpuMilli: 2_000, ceilingMemoryBytes: 1_024 * MIB, gpus: [] },
  tasks: null,
};
const PROFILE = {
  architecture: 'x64',
  cpuFeatures: [],
  pool: '0'.repeat(64),
  image: 'host',
  files: [],
  memoryBytes: MIB,
  bytes: MIB,
  largeProcessBytes: [],
};

let path: string;
let primary: LinuxPrimary;
let spareBytes: number;
let linux: { queue?: object; reservations?: object[] };
let holdsLocks: boolean;
let connectedPids: number[];
/** Called before each request to a slice and each access to the pool. It throws to make that fail. */
let before: (step: string, node?: string) => void;
/** `runs` is how often the task had been let run when this copy last ran. */
let copies: {
  pid: number;
  index: number;
  state?: 'running' | 'frozen' | 'retired' | 'held';
  runs?: number;
}[];
/** By pid, the `runs` of the copy that ran last. */
let runs: Map<number, number>;
/** By checkpoint, the `runs` of the copy that it was taken from. */
let stored: Map<string, number>;
let attempts: Map<string, (typeof copies)[number]>;
let violations: string[];
let writes: Promise<unknown>[];

function run(copy) {
  if (copy.state === 'running') return;
  if (copy.runs !== (runs.get(copy.pid) ?? 0)) violations.push(`task ${copy.pid} runs from a stale state`);
  copy.state = 'running';
  runs.set(copy.pid, ++copy.runs);
}

function serve(index, method, { id, pid, task, ...params }) {
  const here = copies.filter((each) => each.index === index);
  const remove = (isGone) => {
    copies = copies.filter((each) => !here.includes(each) || !isGone(each));
  };
  const copy = attempts.get(id);
  switch (method) {
    case 'slice.join':
      remove((each) => !(each.state === 'running' ? params.keep : params.resume).includes(each.pid));
      for (const each of here) if (copies.includes(each)) run(each);
      return {
        pids: here.filter((each) => copies.includes(each)).map((each) => each.pid),
        proof: null,
        report: REPORT,
      };
    case 'task.start':
      copies.push({ pid, index, runs: 0 });
      return run(copies.at(-1));
    case 'task.remove':
      remove((each) => each.pid === pid);
      return null;
    case 'migration.check':
      return {
        obstacle: null,
        holdsLocks,
        tcpPeers: connectedPids.map((each) => taskAddress(primary.system.parts.table.known(each).slot)),
      };
    case 'migration.prepare':
      attempts.set(
        id,
        here.find((each) => each.pid === task.pid),
      );
      return { ...PROFILE, holdsLocks };
    case 'checkpoint.freeze':
      copy.state = 'frozen';
      return { bytes: MIB };
    case 'checkpoint.store':
      return void stored.set(id, copy.runs);
    case 'migration.retire':
      copy.state = 'retired';
      return;
    case 'checkpoint.reserve':
      copies.push({ pid: task.pid, index, state: 'held' });
      return void attempts.set(id, copies.at(-1));
    case 'checkpoint.load':
      copy.runs = stored.get(params.stored);
      return;
    case 'migration.revert':
    case 'migration.release':
      run(copy);
      return { isRestored: false };
    case 'migration.discard':
      return remove((each) => each === copy && params.withTask);
  }
}

async function openPrimary(handover?) {
  let own: LinuxPrimary;
  const reach = (step, index?) => {
    before(step, NODES[index]);
    if (own?.hasCrashed) throw new DrvsError('NodeUnreachable', 'the primary has crashed');
  };
  const stateFolder = {
    path,
    async guard(work) {
      reach('pool');
      writes.push(work());
      return writes.at(-1);
    },
  };
  const peers = {
    self: 0,
    all: () => NODES.map((nodeName, index) => ({ index, nodeName })),
    has: () => true,
    isUp: () => true,
    nameOf: (index) => NODES[index],
    indexOf: (name) => NODES.indexOf(name),
    unreachable: () => new DrvsError('NodeUnreachable', 'it is not responding'),
    async call(index, method, params) {
      reach(method, index);
      const result = serve(index, method, params);
      return { result: result === undefined ? {} : result };
    },
  };
  const files = {
    requireRoom: async () => {},
    append: async () => {},
    methods: { 'archive.commitImport': async () => ({}) },
    poolSpace: async () => ({ spareBytes, freeBytes: spareBytes }),
    usage: { attach() {}, diskOf() {}, isOverLimit: () => false },
  };
  own = primary = new LinuxPrimary(
    {
      claim: { index: 0, epoch: 0, term: 1 },
      peers,
      stateFolder,
      slice: { layout: {} },
      files,
      spec: () => ({ drvmName: 'lab', linux }),
      emit() {},
    },
    handover ?? (await readTable(stateFolder)),
    await JobTable.read(stateFolder),
  );
  await primary.open();
  primary.jobs.wake();
}

function crash() {
  primary.hasCrashed = true;
  primary.system.close();
}

async function failOver() {
  crash();
  await Promise.allSettled(writes.splice(0));
  await openPrimary();
}

const call = (method, params = {}) => primary.methods[method](params);
const rowOf = (id = 1) => call('job.show', { job: String(id) });
const until = async (isMet) => expect(await poll(isMet, { timeoutMs: 10_000, intervalMs: 2 })).toBe(true);
const reaches = (state, id = 1) =>
  until(() => rowOf(id).state === state && !primary.jobs.isBusy(primary.jobs.table.find(id)));
const close = (closed, arrivals = []) =>
  call('job.reserve', { key: 'drain', durationMs: 60_000, closed, arrivals });
const save = () => call('job.save', { job: 1, reason: 'the maintenance of n1' });
const control = (action) => call('job.control', { job: '1', action, user: 'ana' });
const failAt = (method, node, code = 'MigrationFailed') => {
  before = (step, at) => {
    if (step === method && at === node) throw new DrvsError(code, 'the injected fault');
  };
};

async function submit(request, limitSeconds = 600, more = {}) {
  const { id } = await primary.jobs.submit({
    submission: {
      kind: 'batch',
      user: 'ana',
      cwd: '/home',
      mayRequeue: true,
      request: { ranks: 1, cpusPerRank: 2, minParts: 1, maxParts: 1, memoryMiB: 600, ...request },
      ...more,
    },
    job: { name: 'job', limitSeconds },
    payload: { argv: [], env: {}, cwd: '/home', stdin: false, script: btoa('#!/bin/sh\n') },
  });
  return id;
}

async function saveAndWait() {
  close(['n1', 'n2']);
  await save();
}

async function expectRunsOn() {
  await until(() => copies.length === 3 && copies.every(({ state }) => state === 'running'));
  await reaches('RUNNING');
  expect(copies.map(({ pid }) => pid).sort()).toEqual([1, 2, 3]);
  expect({ ...rowOf(), violations }).toMatchObject({ restarts: 0, pids: [1, 2], violations: [] });
}

/** Job 1 fills n1 and n2 with tasks 1 and 2. Task 3 is a container of task 1. */
beforeEach(async () => {
  jest.spyOn(console, 'error').mockImplementation(() => {});
  path = mkdtempSync(`${tmpdir()}/drvs-saves-`);
  [copies, violations, writes, runs, attempts, stored] = [[], [], [], new Map(), new Map(), new Map()];
  [spareBytes, linux, holdsLocks, before] = [1_000 * MIB, {}, false, () => {}];
  connectedPids = [2];
  await openPrimary();
  await submit({ ranks: 2, minParts: 2, maxParts: 2, nodes: ['n1', 'n2'] });
  await reaches('RUNNING');
  const { launcher, table } = primary.system.parts;
  const container = { kind: 'sif', digest: `sha256:${'0'.repeat(64)}`, binds: [], caller: 1 };
  const task = table.add({
    ppid: 1,
    index: 0,
    node: 'n1',
    command: 'apptainer',
    startedAt: 0,
    cpuMs: 0,
    container,
    reservation: table.known(1).record.reservation,
  });
  await launcher.launch(task, { argv: ['true'], env: {}, cwd: '/', stdin: false });
});
afterEach(async () => {
  await primary.handOver(5_000);
  jest.restoreAllMocks();
  rmSync(path, { recursive: true, maxRetries: 3 });
});

test.each([
  [true, { state: 'PENDING', reason: 'JobHeldUser', restarts: 1 }],
  [false, { state: 'NODE_FAIL' }],
])('a saved job does not outlive a restore of /home (may be requeued: %s)', async (mayRequeue, outcome) => {
  const job = primary.jobs.table.find(1);
  primary.jobs.table.submissionOf(job).mayRequeue = mayRequeue;
  await primary.jobs.table.save(primary.jobs.table.submissionOf(job));
  await saveAndWait();
  expect(await call('archive.commitImport')).toEqual({
    warnings: [expect.stringContaining('saved jobs that lost their checkpoints: 1')],
    warningTexts: [expect.objectContaining({ values: ['1'] })],
  });
  await failOver();
  await reaches(outcome.state);
  expect(rowOf()).toMatchObject({ ...outcome, detail: expect.stringContaining('checkpoint was discarded') });
  expect(primary.system.parts.table.alive()).toEqual([]);
  if (!mayRequeue) return;
  await control('release');
  await reaches('RUNNING');
  expect(rowOf().pids).toEqual([4, 5]);
});

test('a saved job continues on other nodes with its container, and its wait does not count', async () => {
  close(NODES);
  expect([...(await Promise.all([save(), save()])), await save()]).toEqual(Array(3).fill({ bytes: 3 * MIB }));
  expect([copies, stored.size]).toEqual([[], 3]);
  expect(rowOf()).toMatchObject({ state: 'PENDING', reason: 'JobSaved' });
  expect(call('job.saved')).toEqual([
    { job: 1, state: 'waiting', detail: expect.stringContaining('maintenance of n1') },
  ]);
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000);
  close(['n1']);
  await expectRunsOn();
  const indexOf = (pid) => copies.find((copy) => copy.pid === pid).index;
  expect([rowOf().nodes, indexOf(3), call('job.saved')]).toEqual([['n2', 'n3'], indexOf(1), []]);
  expect(rowOf().elapsedSeconds).toBeLessThan(600);
});

test.each([
  ['the primary crashes', crash, failOver],
  ['a node is cut off', () => primary.system.nodeLost(1), () => primary.system.parts.nodes.join(1)],
])(
  'each task continues exactly once if %s at any step of a save and a resume',
  async (_, fault, recover) => {
    let [faultAt, steps] = [0, 0];
    while (steps >= faultAt) {
      [faultAt, steps] = [faultAt + 1, 0];
      before = () => ++steps === faultAt && fault();
      await Promise.allSettled([save()]);
      await until(
        () =>
          steps >= faultAt ||
          (rowOf().state === 'RUNNING' && !primary.jobs.isBusy(primary.jobs.table.find(1))),
      );
      before = () => {};
      await recover();
      await expectRunsOn();
    }
    expect(faultAt).toBeGreaterThan(30);
  },
  120_000,
);

test('a job that is saved at its time limit is charged, and continues with its time anew', async () => {
  primary.jobs.table.submissionOf(primary.jobs.table.find(1)).isSavedAtLimit = true;
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 600_000);
  close(NODES);
  await reaches('PENDING');
  expect(call('job.saved')).toEqual([]);
  expect(call('job.usage')[0].cpuHours).toBeGreaterThanOrEqual(4 / 6);
  close([]);
  await expectRunsOn();
  expect(stored.size).toBe(3);
});

test('a drain plan lists a job that is being saved, although it could move', async () => {
  close(['n1', 'n2']);
  let planning: Promise<unknown>;
  before = (step) => {
    if (step === 'checkpoint.freeze') planning ??= call('job.planDrain', { node: 'n1', saves: true });
  };
  await save();
  expect(await planning).toMatchObject({ moves: [], saves: [{ job: 1 }], waits: [] });
});

describe('a job runs on, and the error says why,', () => {
  test.each(['migration.prepare', 'checkpoint.freeze', 'checkpoint.store', 'migration.retire'])(
    'if %s fails on one node',
    async (method) => {
      failAt(method, 'n2');
      await expect(save()).rejects.toThrow(/job 1 could not be saved: .* on n2: the injected fault/);
      await expectRunsOn();
      await failOver();
      await expectRunsOn();
    },
  );

  test.each(['migration.prepare', 'checkpoint.store'])('if the pool is full from %s on', async (method) => {
    before = (step) => {
      if (step === method) spareBytes = -1;
    };
    await expect(save()).rejects.toThrow('the storage pool lacks');
    await expectRunsOn();
  });

  test('if it holds a file lock', async () => {
    holdsLocks = true;
    await expect(save()).rejects.toThrow('holds a file lock');
    await expectRunsOn();
  });
});

describe('a saved job', () => {
  beforeEach(saveAndWait);

  test('gets its signals once when it continues, also after a failover', async () => {
    const deps = { ...primary.system.parts, jobs: primary.jobs, runs: primary.runs };
    for (const name of ['USR1', 'USR1', 'TERM'])
      await scancel(deps, { args: ['-b', '-s', name, '1'], user: 'ana', env: {} });
    const signal = jest.spyOn(InitSession.prototype, 'signal');
    await failOver();
    await until(() => signal.mock.calls.length > 0);
    await openPrimary(await primary.handOver(5_000));
    await expectRunsOn();
    expect(signal.mock.calls).toEqual([10, 15].map((number) => [number, 'command']));
  });

  test.each([
    ['its checkpoint is damaged', 'checkpoint.load', 'StorageDamaged'],
    ['its node returns with other packages', 'checkpoint.reserve', 'MigrationFailed'],
  ])('is held if %s, and continues when it is released', async (_, method, code) => {
    failAt(method, 'n2', code);
    close([]);
    await until(() => rowOf().reason === 'JobHeldUser');
    await openPrimary(await primary.handOver(5_000));
    expect([copies, call('job.saved')]).toEqual([
      [],
      [{ job: 1, state: 'held', detail: expect.stringContaining('injected fault') }],
    ]);
    before = () => {};
    await control('release');
    await expectRunsOn();
  });

  test('waits for its own node if another refuses it', async () => {
    failAt('checkpoint.reserve', 'n3');
    close(['n1']);
    await until(() => rowOf().detail.includes('injected fault'));
    expect(call('job.saved')).toMatchObject([{ state: 'waiting' }]);
    close([]);
    await expectRunsOn();
  });

  test('outlasts a stop of the DRVM', async () => {
    await primary.stop(0, false);
    await failOver();
    await expectRunsOn();
  });

  test('keeps its place within its owner’s limits', async () => {
    linux.queue = { maxRunningJobs: 1 };
    const id = await submit();
    await until(() => rowOf(id).reason === 'QOSMaxJobsPerUserLimit');
    close([]);
    await expectRunsOn();
  });

  test('that is cancelled leaves no task, and is charged', async () => {
    await control('cancel');
    await reaches('CANCELLED');
    expect([primary.system.parts.table.alive(), call('job.saved'), await save()]).toEqual([
      [],
      [],
      { bytes: 0 },
    ]);
    expect(call('job.usage')).toMatchObject([{ runs: 1 }]);
  });

  test('starts from its beginning if its owner requeues it', async () => {
    await control('requeue');
    close([]);
    await reaches('RUNNING');
    expect(rowOf()).toMatchObject({ restarts: 1, pids: [4, 5] });
  });

  test('continues if only its tasks’ records name the checkpoints, as in release 0.4', async () => {
    const job = primary.jobs.table.find(1);
    job.run.save = undefined;
    await primary.jobs.table.save(job);
    await openPrimary(await primary.handOver(5_000));
    await expectRunsOn();
  });
});

test('a saved job that could fit without its node keeps its room from new jobs for an hour', async () => {
  await reaches('RUNNING', await submit({}, 86_400));
  close(['n1']);
  await save();
  const id = await submit({}, 60);
  primary.scheduling.run();
  expect([rowOf().reason, rowOf(id).state]).toEqual(['JobSaved', 'PENDING']);
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000);
  primary.jobs.wake();
  await reaches('RUNNING', id);
});

test('a job with a node list may be moved for another only once a drain has taken it off those nodes', async () => {
  await saveAndWait();
  await control('cancel');
  await reaches('CANCELLED');
  const id = await submit({ nodes: ['n3'] });
  const pauseMs = () => primary.scheduling.running()[0].parts[0].pauseMs;
  await reaches('RUNNING', id);
  expect(pauseMs()).toBeUndefined();
  close(['n3']);
  await call('job.save', { job: id, reason: 'the maintenance of n3' });
  await reaches('RUNNING', id);
  call('job.reserve', { key: 'drain', durationMs: 0, closed: [], arrivals: [] });
  expect(pauseMs()).toBeGreaterThan(0);
});

test.each([['n3'], [undefined]])(
  'a claim with the target %s keeps room for a moving job until it ends',
  async (to) => {
    close(['n1'], [{ from: 'n1', to }]);
    const id = await submit();
    await until(() => rowOf(id).reason === 'Resources');
    call('job.reserve', { key: 'drain', durationMs: 0, closed: NODES, arrivals: [] });
    await reaches('RUNNING', id);
  },
);

test('a saved job continues on its closed nodes after a failed drain, unless it is held', async () => {
  const resume = () => call('job.resumeInPlace', { jobs: [1, 99] });
  await saveAndWait();
  await control('hold');
  expect(resume()).toEqual([]);
  await control('release');
  await reaches('PENDING');
  expect([resume(), resume()]).toEqual([[1], []]);
  await expectRunsOn();
});

test('a saved job stays saved after a failed drain if another has its room', async () => {
  await saveAndWait();
  close(['n1', 'n3']);
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000);
  await reaches('RUNNING', await submit());
  expect(call('job.resumeInPlace', { jobs: [1] })).toEqual([]);
});

test('a claim lets jobs start on the other nodes', async () => {
  close(['n1'], [{ from: 'n1', to: 'not-yet-a-peer' }]);
  await reaches('RUNNING', await submit());
});

test('a drain plan moves a job with its container if there is room, and else saves it or says why not', async () => {
  const plan = (more = {}) => call('job.planDrain', { node: 'n1', saves: true, ...more });
  const none = { moves: [], saves: [], waits: [] };
  const moves = [1, 3].map((pid) => ({ pid, to: 'n3' }));
  close(['n1'], [{ from: 'n1', to: 'n3' }]);
  expect(await plan()).toEqual({ ...none, moves });
  expect(await plan({ targets: [] })).toMatchObject({
    ...none,
    saves: [{ job: 1, user: 'ana', pids: [1, 3, 2] }],
  });
  close([]);
  await reaches('RUNNING', await submit());
  expect(await plan({ saves: false })).toMatchObject({ ...none, waits: [{ pid: 1 }, { pid: 3 }] });
  expect(await plan({ saves: false, targets: ['n3'], isForced: true })).toEqual({ ...none, moves });
  connectedPids = [2, 4];
  expect((await plan()).waits[0].reason).toContain('a TCP connection to task 4, outside the job');
  holdsLocks = true;
  expect((await plan()).waits[0].reason).toContain('holds a file lock');
});

test.each([
  [['n1', 'n2'], 'lost'],
  [['n1', 'n2', 'n3'], 'running'],
])(
  'a suspended job of the partition %j whose slices a drain has moved resumes only in it',
  async (nodes, state) => {
    linux = { queue: { partitions: [{ name: 'main', nodes }] } };
    await call('system.suspend', { timeoutMs: 10_000 });
    await primary.system.flush();
    using restore = new DisposableStack();
    restore.defer(() => NODES.splice(0, 2, 'n1', 'n2'));
    NODES.splice(0, 2, 'n4', 'n5');
    await failOver();
    await until(() => !primary.suspension.isHolding);
    const task = primary.system.parts.table.known(2);
    await until(() => task.state === state);
    expect(copies.filter((copy) => copy.state === 'running' && copy.index < 2)).toEqual([]);
    if (state === 'lost')
      expect(task.record.suspended.postponed).toContain("is not in its job's partition main");
  },
);
describe('the owners of a node', () => {
  const partitions = [
    { name: 'all' },
    { name: 'physics', nodes: ['n3'], priorityTier: 2, projects: ['physics'] },
  ];
  const ownerJob = () => submit({}, 600, { user: 'pia', partitions: ['physics'] });
  async function guestJob(more = {}): Promise<number> {
    const id = await submit({}, 600, more);
    await reaches('RUNNING', id);
    return id;
  }
  beforeEach(() => {
    linux = {
      queue: { partitions },
      projects: [{ name: 'physics', since: 1, members: [{ id: 'pia', name: 'pia' }] }],
    };
  });

  test("get it from another person's job, which is saved and goes on afterwards", async () => {
    const guest = await guestJob();
    const owner = await ownerJob();
    await reaches('RUNNING', owner);
    expect(rowOf(guest)).toMatchObject({
      reason: 'JobSaved',
      detail: expect.stringContaining('partition physics'),
    });
    await call('job.control', { job: String(owner), action: 'cancel', user: 'pia' });
    const { table, tasks } = primary.system.parts;
    tasks.exited(table.known(rowOf(owner).pids[0]), { exitCode: 0, signal: null, reason: null });
    await reaches('RUNNING', guest);
    expect([rowOf(guest).restarts, violations]).toEqual([0, []]);
  });

  test('wait for an ordinary job that cannot be saved, and have a preemptible one requeued', async () => {
    holdsLocks = true;
    linux.queue = { partitions, recallSeconds: 1 };
    const guest = await guestJob();
    const steps: string[] = [];
    before = (step) => void steps.push(step);
    await ownerJob();
    const job = primary.jobs.table.find(guest);
    await until(() => steps.includes('migration.prepare') && !primary.scheduling.preemption.isLeaving(job));
    expect(rowOf(guest).state).toBe('RUNNING');
    primary.jobs.table.submissionOf(job).isPreemptible = true;
    const now = performance.now.bind(performance);
    jest.spyOn(performance, 'now').mockImplementation(() => now() + 3_600_000);
    await until(() => job.run.stop?.state === 'PENDING');
    expect(rowOf(guest).detail).toContain('requeued at the turn of the partition physics');
  });

  test('are not a partition of a higher tier that is open to everybody', async () => {
    linux.queue = { partitions: [partitions[0], { ...partitions[1], projects: undefined }] };
    const guest = await guestJob();
    const owner = await ownerJob();
    await until(() => rowOf(owner).reason === 'Resources');
    expect(primary.scheduling.preemption.isLeaving(primary.jobs.table.find(guest))).toBe(false);
  });
});

describe('a reservation that starts', () => {
  function reserve(nodes: string[], since = 0) {
    const start = new Date().toISOString().slice(0, 19);
    const rooms = nodes.map((node) => ({ node }));
    linux.reservations = [{ name: 'demo', since, start, timeZone: 'UTC', minutes: 60, members: [], rooms }];
    primary.jobs.wake();
  }

  test('saves a job that fits nowhere else, which goes on afterwards', async () => {
    reserve(['n1', 'n2']);
    await reaches('PENDING');
    expect(rowOf().reason).toBe('JobSaved');
    expect(call('job.saved')).toEqual([]);
    linux.reservations = undefined;
    await expectRunsOn();
  });

  test('closes its node to moves and drains', async () => {
    reserve(['n3']);
    await until(() => primary.jobs.reservedRooms.length > 0);
    expect(() => call('process.migrate', { pid: 2, to: 'n3', requestKey: 'key' })).toThrow('n3 is reserved');
    expect((await call('job.planDrain', { node: 'n2', saves: false })).moves).toEqual([]);
  });

  test.each([
    [
      'requeues a job that cannot be saved, if it started after the reservation was made',
      true,
      0,
      'COMPLETING',
    ],
    ['leaves such a job running if it started before', true, Number.MAX_SAFE_INTEGER, 'RUNNING'],
    ['leaves it running if it may not be requeued', false, 0, 'RUNNING'],
  ])('%s', async (_, mayRequeue, since, state) => {
    const job = primary.jobs.table.find(1);
    primary.jobs.table.submissionOf(job).mayRequeue = mayRequeue;
    failAt('checkpoint.freeze', 'n2');
    reserve(['n1', 'n2'], since);
    await until(() => primary.scheduling.deps.evictions.failureOf(job) !== undefined);
    primary.scheduling.run();
    expect([job.state, job.run.stop?.state]).toEqual([state, state === 'RUNNING' ? undefined : 'PENDING']);
  });
});
