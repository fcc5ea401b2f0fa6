import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DrvsError } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { SIGCONT, SIGSTOP } from '../../processes/signals.js';
import { AccountTable } from '../../supervisor/people/account-table.js';
import { readTable } from '../../supervisor/primary/task-table.js';
import { applyReport } from '../../supervisor/primary/usage.js';
import { jobMethods } from '../job-methods.js';
import { Attempt } from '../migration/attempt.js';
import { LinuxPrimary } from '../primary.js';
import { sprio } from '../slurm/fair-share.js';
import { sacct } from '../slurm/sacct.js';
import { sacctmgr } from '../slurm/sacctmgr.js';
import { scancel } from '../slurm/scancel.js';
import { scontrol } from '../slurm/scontrol.js';
import { sinfo } from '../slurm/sinfo.js';
import { squeue } from '../slurm/squeue.js';
import { srun } from '../slurm/srun.js';
import { sshare } from '../slurm/sshare.js';
import { parseIndexes } from './commands/ranges.js';
import type { Job } from './records/job-record.js';
import { JobTable } from './records/job-table.js';
import { jobEnvironment } from './running/job-environment.js';
import { tasksOf } from './running/job-tasks.js';

const MEMORY_BYTES = 1_024 * 2 ** 20;
const REPORT = {
  cpuMilli: 2_000,
  memoryLimitBytes: MEMORY_BYTES,
  isStopping: false,
  jobs: { guaranteedCpuMilli: 2_000, ceilingCpuMilli: 2_000, ceilingMemoryBytes: MEMORY_BYTES, gpus: [] },
  tasks: null,
};

let path: string;
let primary: LinuxPrimary;
/** The pids of the containers that the node has started. */
let started: number[];
let canStart: boolean;
let nodes: string[];
/** Stands for a slice's response to `slice.measure`. */
let measure: () => unknown;
/** The DRVM's accounts and policy. */
let linux: Record<string, unknown>;
let scratch: { offeredMiB: number; maxMiB: number };
/** Whether a node's directory lacks an account. */
let lacks: (account: string, node: string) => boolean;
let events: { kind: string; data: object }[];

/** A node has two CPUs. Its containers run nothing, so a test says when a task exits. */
function serve(method: string, params, node = 'n1'): unknown {
  if (method === 'scratch.measure') return scratch;
  if (['task.start', 'account.resolve'].includes(method) && lacks((params.account ?? params).name, node))
    throw new DrvsError('NotAllowed', 'this node does not know it');
  if (method === 'slice.join') return { pids: params.keep, proof: null, report: REPORT };
  if (method === 'slice.measure') return measure();
  if (method === 'task.start' && !canStart) throw new Error('runc has failed');
  if (method === 'task.start') started.push(params.pid);
  return method === 'task.remove' ? null : {};
}

async function openPrimary(): Promise<void> {
  const stateFolder = { path, guard: (work) => work() };
  const peers = {
    self: 0,
    all: () => nodes.map((nodeName, index) => ({ index, nodeName })),
    has: () => true,
    isUp: () => true,
    nameOf: (index) => nodes[index],
    indexOf: (name) => nodes.indexOf(name),
    call: async (index, method, params) => ({ result: serve(method, params, nodes[index]) }),
  };
  const options = {
    claim: { index: 0, epoch: 0, term: 1 },
    peers,
    stateFolder,
    slice: { layout: {}, agent: async (method, params) => serve(method, params) },
    files: {
      requireRoom: async () => {},
      append: async () => {},
      usage: { attach() {}, diskOf() {}, isOverLimit: () => false },
    },
    spec: () => ({ drvmName: 'lab', linux }),
    emit(event) {
      // There is no API, so the job history is empty.
      if (event.kind === 'job.history-wanted') primary.jobs.history.receive(event.data.id, { records: [] });
      else events.push(event);
    },
  };
  primary = new LinuxPrimary(
    options as never,
    await readTable(stateFolder),
    await JobTable.read(stateFolder),
    linux.accounts ? await AccountTable.read(stateFolder) : undefined,
  );
  await primary.open();
}

beforeEach(async () => {
  path = mkdtempSync(`${tmpdir()}/drvs-jobs-`);
  started = [];
  canStart = true;
  nodes = ['n1'];
  linux = {};
  scratch = { offeredMiB: 1_000, maxMiB: 1_000 };
  lacks = () => false;
  events = [];
  measure = () => REPORT;
  await openPrimary();
});
afterEach(async () => {
  jest.restoreAllMocks();
  await primary.handOver(5_000);
  rmSync(path, { recursive: true, maxRetries: 3 });
});

const submit = (cpus: number, submission = {}, job = {}, signal?: AbortSignal): Promise<Job> =>
  primary.jobs.submit(
    {
      submission: {
        kind: 'batch',
        user: 'ana',
        cwd: '/home',
        request: { ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryMiB: 64 },
        ...submission,
      },
      job: { name: 'job', ...job },
      payload: { argv: [], env: {}, cwd: '/home', stdin: false, script: btoa('#!/bin/sh\n') },
    },
    signal,
  );

async function until(isMet: () => boolean): Promise<void> {
  expect(await poll(isMet, { timeoutMs: 10_000, intervalMs: 5 })).toBe(true);
}
const reaches = (job: Job, state: Job['state']): Promise<void> =>
  until(() => job.state === state && !primary.jobs.isBusy(job));
const headOf = (job: Job) => tasksOf(primary.system.parts.table, job)[0]!;
const exit = (job: Job, exitCode: number): void =>
  primary.system.parts.tasks.exited(headOf(job), { exitCode, signal: null, reason: null });

test.each([
  [0, 'COMPLETED'],
  [3, 'FAILED'],
] as const)('a job whose script exits with %i is %s', async (code, state) => {
  const job = await submit(1);
  await reaches(job, 'RUNNING');
  exit(job, code);
  await reaches(job, state);
  expect(job.run!.exit).toEqual({ code, signal: 0 });
});

describe('a primary that cannot reach the pool, and may have a successor,', () => {
  test.each([
    [
      'removes a task that has exited',
      'task.remove',
      (job) => {
        jest.spyOn(headOf(job).session, 'hasExited', 'get').mockReturnValue(true);
        exit(job, 0);
      },
    ],
    [
      'continues a frozen task',
      'migration.revert',
      (job) => {
        primary.system.parts.table.saveLater(headOf(job));
        // The node's empty response does not matter here.
        new Attempt(primary.system.parts, headOf(job)).call(0, 'migration.revert', {}).catch(() => {});
      },
    ],
  ])('%s only once its record is stored', async (_, method, act) => {
    const job = await submit(1);
    await reaches(job, 'RUNNING');
    const { peers, stateFolder, table } = primary.system.parts;
    jest.spyOn(console, 'error').mockImplementation(() => {});
    const [call, check] = [jest.spyOn(peers, 'call'), jest.spyOn(table, 'confirmTerm')];
    const isCalled = () => call.mock.calls.some(([, name]) => name === method);
    const outage = jest.spyOn(stateFolder, 'guard').mockRejectedValue(new Error('the pool hangs'));
    act(job);
    await until(() => check.mock.calls.length > 1);
    expect(isCalled()).toBe(false);
    outage.mockRestore();
    await until(isCalled);
  });
});

test('a job waits until an earlier one frees the CPUs', async () => {
  const [first, second] = [await submit(2), await submit(1)];
  await reaches(first, 'RUNNING');
  await until(() => primary.scheduling.reasonOf(second) === 'Resources');
  exit(first, 0);
  await reaches(second, 'RUNNING');
});

test("a node that fails every job consumes three of an array's elements, is checked, and stays open to others", async () => {
  await primary.handOver(5_000);
  nodes = ['n1', 'n2'];
  await openPrimary();
  await until(() => primary.system.parts.nodes.lastCounted().length === 2);
  const { submission } = await submit(
    1,
    { array: { count: 12, min: 1, max: 12, step: 1 } },
    { indexes: [12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1] },
  );
  const members = () => primary.jobs.table.membersOf(submission);
  const running = () => members().filter((job) => job.state === 'RUNNING' && !primary.jobs.isBusy(job));
  const on = (node) => running().filter((job) => headOf(job).record.node === node);
  await until(() => running().length === 4);
  const [first] = on('n2');
  exit(first, 1);
  await reaches(first, 'FAILED');
  await until(() => running().length === 4);
  const next = on('n2');
  for (const job of next) exit(job, 1);
  for (const job of next) await reaches(job, 'FAILED');
  const other = await submit(2, { user: 'beto' });
  await reaches(other, 'RUNNING');
  expect(headOf(other).record.node).toBe('n2');
  expect(members().filter(({ state }) => state === 'FAILED')).toHaveLength(3);
  expect(events.filter(({ kind }) => kind === 'node.check-wanted')).toMatchObject([{ node: 'n2' }]);
  exit(other, 0);
  await reaches(other, 'COMPLETED');
  primary.scheduling.run();
  expect(members().filter(({ state }) => state === 'RUNNING')).toHaveLength(2);
});

test('a manager cannot cordon a node with scontrol', async () => {
  const args = ['update', 'NodeName=n1', 'State=DRAIN', 'Reason=mine'];
  const invocation = { args, env: {}, user: 'ana', personId: 'a', manages: true };
  await expect(scontrol(primary.system.parts as never, invocation as never)).rejects.toMatchObject({
    code: 'NotAllowed',
  });
  expect(events).toEqual([]);
});

test('a job that no node can hold is refused', async () => {
  await expect(submit(3)).rejects.toMatchObject({ code: 'InsufficientResources' });
});

test('a repeated submission with the same key makes one job', async () => {
  const [first, second] = await Promise.all([1, 1].map((cpus) => submit(cpus, { requestKey: 'key' })));
  expect(second).toBe(first);
});

test('a submission is withdrawn if its caller gives up before it is durable, and its repeat makes one job', async () => {
  const caller = new AbortController();
  const { table } = primary.jobs;
  const save = table.save.bind(table);
  jest
    .spyOn(table, 'save')
    .mockImplementationOnce((...entries) => save(...entries).then(() => caller.abort()));
  await expect(submit(1, { requestKey: 'key' }, {}, caller.signal)).rejects.toThrow('aborted');
  expect([table.all(), (await JobTable.read({ path, guard: (work) => work() })).all()]).toEqual([[], []]);

  const [withdrawn, repeat] = [
    submit(1, { requestKey: 'key' }, {}, caller.signal),
    submit(1, { requestKey: 'key' }),
  ];
  await expect(withdrawn).rejects.toThrow('aborted');
  await reaches(await repeat, 'RUNNING');
  expect(table.all()).toHaveLength(1);
});

test('a submission whose write to the pool times out waits for the outcome', async () => {
  const hang = new DrvsError('Timeout', 'the storage pool is not responding');
  jest.spyOn(primary.jobs.table, 'save').mockRejectedValueOnce(hang);
  await reaches(await submit(1), 'RUNNING');
});

test('a task whose caller has given up gets no command, and its repeat runs', async () => {
  const { launcher, table } = primary.system.parts;
  const request = { argv: ['sh'], node: null, caller: {}, requestKey: 'key' };
  const [withdrawn, repeat] = [
    launcher.start({ ...request, signal: AbortSignal.abort() }),
    launcher.start(request),
  ];
  await expect(withdrawn).rejects.toMatchObject({ code: 'Cancelled' });
  expect([await repeat]).toEqual(table.alive());
});

test('a job whose afterok dependency has failed never starts', async () => {
  const first = await submit(1);
  const dependency = { isAny: false, terms: [{ kind: 'afterok', job: `${first.id}` }] };
  const second = await submit(1, {}, { dependency });
  await reaches(first, 'RUNNING');
  exit(first, 1);
  await until(() => primary.scheduling.reasonOf(second) === 'DependencyNeverSatisfied');
  expect(started).toHaveLength(1);
});

test('a dependency that can no longer be met is accepted, and its job waits or is cancelled', async () => {
  const first = await submit(1);
  await reaches(first, 'RUNNING');
  exit(first, 0);
  await reaches(first, 'COMPLETED');
  const after = (job) => ({ dependency: { isAny: false, terms: [{ kind: 'afternotok', job }] } });
  const waiting = await submit(1, {}, after('1'));
  await reaches(await submit(1, { endsOnFailedDependency: true }, after('1')), 'CANCELLED');
  await until(() => primary.scheduling.reasonOf(waiting) === 'DependencyNeverSatisfied');
  await expect(submit(1, {}, after('99'))).rejects.toThrow('there is no job 99');
});

test('a cancelled job is COMPLETING until its task has ended', async () => {
  const job = await submit(1);
  await reaches(job, 'RUNNING');
  primary.runs.stop(job, 'CANCELLED');
  expect(job.state).toBe('COMPLETING');
  exit(job, 0);
  await reaches(job, 'CANCELLED');
});

test('a job that loses its task starts again only if it may be requeued', async () => {
  const [requeued, failed] = [await submit(1, { mayRequeue: true }), await submit(1)];
  for (const job of [requeued, failed]) await reaches(job, 'RUNNING');
  for (const job of [requeued, failed]) primary.system.parts.tasks.lose(headOf(job), 'node lost: n1');
  await reaches(failed, 'NODE_FAIL');
  await until(() => requeued.restarts === 1 && requeued.state === 'RUNNING');
  expect(rowOf(requeued).notices).toEqual([expect.stringContaining('.slurm-1.out.job1.run1')]);
});

test('a job that is lost before it has opened its output keeps the reason in its record', async () => {
  const append = jest.spyOn(primary.system.parts.files, 'append');
  append.mockRejectedValue(new DrvsError('NotFound', 'there is no such file'));
  const job = await submit(1, { mayRequeue: true });
  await reaches(job, 'RUNNING');
  primary.system.parts.tasks.lose(headOf(job), 'node lost: n1');
  await until(() => started.length === 2 && !primary.jobs.isBusy(job));
  exit(job, 0);
  await reaches(job, 'COMPLETED');
  expect(append).toHaveBeenCalledTimes(1);
  expect(job).toMatchObject({ restarts: 1, detail: 'node lost: n1' });
});

test.each([
  ['responds', 'COMPLETED'],
  ['turns out to be lost', 'NODE_FAIL'],
] as const)('a job whose script has succeeded while its second node %s is %s', async (_, state) => {
  nodes.push('n2');
  await primary.system.parts.nodes.join(1);
  const job = await submit(2, {
    request: { ranks: 2, cpusPerRank: 2, minParts: 2, maxParts: 2, memoryMiB: 64 },
  });
  await reaches(job, 'RUNNING');
  const { table, tasks } = primary.system.parts;
  const second = tasksOf(table, job)[1]!;
  let asked = 0;
  measure = () => {
    asked++;
    throw new Error('the connection is closed');
  };
  exit(job, 0);
  await until(() => asked === 2);
  expect(job.state).toBe('RUNNING');
  if (state === 'NODE_FAIL') tasks.lose(second, 'node lost: n2');
  else {
    measure = () => REPORT;
    await until(() => second.isTerminating);
    tasks.exited(second, { exitCode: 137, signal: 'SIGKILL', reason: null });
  }
  await reaches(job, state);
});

test('a job whose container cannot start is held, with the reason', async () => {
  canStart = false;
  const job = await submit(1);
  await until(() => job.isHeld === true);
  expect(job).toMatchObject({ state: 'PENDING', detail: expect.stringContaining('runc has failed') });
});

test('the next primary adopts a running job, and does not start it again', async () => {
  const { id } = await submit(1);
  await reaches(primary.jobs.table.find(id)!, 'RUNNING');
  await primary.handOver(5_000);
  await openPrimary();
  const job = primary.jobs.table.find(id)!;
  exit(job, 0);
  await reaches(job, 'COMPLETED');
  expect(started).toHaveLength(1);
});

/** Replaces the primary. Carla manages the DRVM. */
async function reopen(settings = {}): Promise<void> {
  await primary.handOver(5_000);
  Object.assign(linux, settings);
  await openPrimary();
  const { people } = primary.system.parts;
  for (const name of ['ana', 'beto', 'carla']) await people.table?.ensure({ id: `id-${name}`, name });
}

async function slurm(user: string, line: string, env = {}): Promise<string> {
  const [name, ...args] = line.split(' ');
  const { jobs, runs, scheduling, system } = primary;
  const deps = { ...system.parts, jobs, runs, scheduling };
  const reply = await { sacct, sacctmgr, scancel, scontrol, sinfo, sprio, squeue, sshare }[name](deps, {
    args,
    user,
    manages: user === 'carla',
    mayCoordinate: true,
    env,
  });
  return [...(reply.lines ?? [])].join('\n');
}
const rowOf = ({ id }) => primary.methods['job.show']({ job: String(id) });
const waits = (job, reason) => until(() => rowOf(job).reason === reason);
const asking = (more, user = 'ana') => ({
  user,
  request: { ranks: 1, cpusPerRank: 1, minParts: 1, maxParts: 1, memoryMiB: 64, ...more },
});
test('--json has the values of the tables, under the names of Slurm’s data_parser', async () => {
  const job = await running({ account: 'optics' }, { name: 'a "name"', limitSeconds: 600 });
  await submit(
    2,
    { array: { count: 3, min: 1, max: 3, step: 1 } },
    { indexes: parseIndexes('1-3'), isHeld: true },
  );
  const json = async (line) => JSON.parse(await slurm('ana', `${line} --json`));
  const number = (value) => ({ set: true, infinite: false, number: value });
  expect((await json('squeue')).jobs).toMatchObject([
    {
      job_state: ['PENDING'],
      state_reason: 'JobHeldUser',
      array_job_id: number(2),
      array_task_string: '1-3',
    },
    {
      job_id: 1,
      name: 'a "name"',
      job_state: ['RUNNING'],
      nodes: 'n1',
      time_limit: number(10),
      account: 'optics',
    },
  ]);
  expect((await json('squeue -r -t PD')).jobs.map((each) => each.array_task_id)).toEqual(
    [1, 2, 3].map(number),
  );
  expect((await json('sinfo')).sinfo).toMatchObject([
    {
      node: { state: ['MIXED'] },
      nodes: { nodes: ['n1'], total: 1 },
      cpus: { allocated: 1, idle: 1, total: 2 },
      partition: { name: 'main', maximums: { time: { infinite: true } } },
    },
  ]);
  exit(job, 3);
  await reaches(job, 'FAILED');
  const exitCode = { status: ['ERROR'], return_code: number(3) };
  expect((await json('sacct -j 1')).jobs).toMatchObject([
    {
      state: { current: ['FAILED'] },
      exit_code: exitCode,
      time: { end: Math.floor(job.endedAt / 1_000) },
      tres: {
        allocated: [
          { type: 'cpu', count: 1 },
          { type: 'mem', count: 64 },
          { type: 'node', count: 1 },
        ],
      },
      steps: [{ step: { id: '1.batch' }, exit_code: exitCode }],
    },
  ]);
  expect(await json('sacct -u beto')).toMatchObject({ jobs: [], errors: [], warnings: [] });
});

async function running(submission, fields = {}): Promise<Job> {
  const job = await submit(1, submission, fields);
  await reaches(job, 'RUNNING');
  return job;
}
async function skipMinutes(minutes: number): Promise<void> {
  const offsetMs = Date.now() - performance.now() + minutes * 60_000;
  jest.spyOn(Date, 'now').mockImplementation(() => Math.floor(performance.now() + offsetMs));
  let checks = 0;
  primary.jobs.wake();
  await primary.jobs.changes.until(() => checks++ > 0);
}

describe('for the maintenance of a node', () => {
  const start = (more) =>
    primary.system.parts.launcher.start({ argv: ['sh'], env: {}, node: null, caller: {}, ...more });

  test('logins, notebooks and jobs avoid a lone kind of CPU, and other tasks use it', async () => {
    nodes = ['n1', 'n2', 'n3'];
    linux.nodes = nodes.map((name) => ({ name, features: [], cpuGroup: name === 'n1' ? 'rare' : 'common' }));
    await reopen();
    await until(() => primary.system.parts.nodes.lastCounted().length === 3);
    const tasks = [await start({ loginKey: 'key' }), await start({ application: 'jupyter' })];
    tasks.push(headOf(await running({})), await start({}));
    expect(tasks.map(({ record }) => record.node === 'n1')).toEqual([false, false, false, true]);
  });

  test('a job is requeued if it allows that, and otherwise cancelled', async () => {
    const both = [await running({ mayRequeue: true }), await running({ mayRequeue: false })];
    const end = (node) =>
      jobMethods({ ...primary.system.parts, jobs: primary.jobs, runs: primary.runs } as never)[
        'job.endTasksOn'
      ]({ node, pids: both.map((job) => headOf(job).pid) }, {} as never);
    await end('n2');
    expect(both.map(({ state }) => state)).toEqual(['RUNNING', 'RUNNING']);
    await end('n1');
    expect(both.map(({ run }) => run.stop.state)).toEqual(['PENDING', 'CANCELLED']);
  });
});

describe('a user who has lost access', () => {
  const ANA = { id: 'id-1', name: 'ana' };
  const start = (user, more = {}) =>
    primary.system.parts.launcher.start({ argv: ['sh'], env: {}, node: null, user, caller: {}, ...more });
  const statesOf = (tasks) => tasks.map(({ state }) => state);

  test('has their waiting jobs held, also by a new primary, until they have access again', async () => {
    const [first, second] = [await running({}), await running({})];
    const waiting = await submit(1);
    linux.formerUsers = [ANA];
    exit(first, 0);
    await waits(waiting, 'InvalidAccount');
    await running({ user: 'beto' });
    expect([waiting.state, second.state]).toEqual(['PENDING', 'RUNNING']);
    await reopen();
    await waits(waiting, 'InvalidAccount');
    linux.formerUsers = undefined;
    exit(primary.jobs.table.find(second.id), 0);
    await until(() => rowOf(waiting).state === 'RUNNING');
  });

  test('has their running jobs and runs stopped, also by a new primary, until they have access again', async () => {
    const [job, run, other] = [await running({}), await start('ana'), await start('beto')];
    const watchSignals = () =>
      [headOf(job), run, other].map(({ pid }) =>
        jest.spyOn(primary.system.parts.table.known(pid).session, 'signal'),
      );
    const lastOf = (spies) => spies.map(({ mock }) => mock.lastCall?.[0]);
    let signals = watchSignals();
    linux.formerUsers = [ANA];
    await waits(job, 'InvalidAccount');
    expect(lastOf(signals)).toEqual([SIGSTOP, SIGSTOP, undefined]);
    expect([rowOf(job).state, job.run.pausedAt]).toEqual(['STOPPED', expect.any(Number)]);
    await reopen();
    signals = watchSignals();
    linux.formerUsers = undefined;
    await until(() => rowOf(job).state === 'RUNNING');
    expect(lastOf(signals)).toEqual([SIGCONT, SIGCONT, undefined]);
  }, 30_000);

  test('is told apart from a later user of the same name', async () => {
    linux.formerUsers = [{ id: ANA.id }];
    const job = await submit(1, { personId: ANA.id });
    await running({ personId: 'id-2' });
    await running({});
    expect(rowOf(job).reason).toBe('InvalidAccount');
  });

  test('loses their login and applications, and in a course all their tasks', async () => {
    const sessions = [
      await start('ana', { loginKey: 'k' }),
      await start('ana', { application: 'jupyterlab' }),
    ];
    const [run, other] = [await start('ana'), await start('beto', { loginKey: 'k' })];
    const job = await running({});
    linux.formerUsers = [ANA];
    await until(() => sessions.every(({ state }) => state === 'ended'));
    expect([...statesOf([run, other]), job.state]).toEqual(['running', 'running', 'RUNNING']);
    linux.endsWorkOfFormerUsers = true;
    await skipMinutes(1);
    await until(() => run.state === 'ended' && job.state === 'CANCELLED');
    expect(other.state).toBe('running');
  }, 30_000);
});

describe('a job that cannot start', () => {
  beforeEach(() => reopen({ accounts: 'site', siteAccounts: ['ana', 'beto'] }));

  test('is refused for more scratch space than a node has, also by an update', async () => {
    const refusal = {
      message: expect.stringContaining('Temporary disk'),
      hint: expect.stringContaining('1 node with 1000M'),
    };
    await expect(submit(1, asking({ isExclusive: true, scratchMiB: 1_001 }))).rejects.toMatchObject(refusal);
    await submit(1, asking({ isExclusive: true, scratchMiB: 1_000 }), { isHeld: true });
    await expect(slurm('ana', 'scontrol update JobId=1 MinTmpDiskNode=1G')).rejects.toMatchObject(refusal);
  });

  test('keeps neither room nor a license while other DRVMs have the scratch space', async () => {
    linux.queue = { licenses: [{ name: 'matlab', count: 1 }] };
    scratch.offeredMiB = 100;
    await running({ user: 'beto' });
    const job = await submit(1, asking({ isExclusive: true, scratchMiB: 500, licenses: { matlab: 1 } }));
    await running(asking({ licenses: { matlab: 1 } }, 'beto'));
    expect(rowOf(job)).toMatchObject({ reason: 'Resources', detail: 'it waits for scratch space' });
  });

  test('says so when the nodes have become too small for it', async () => {
    const job = await submit(1, asking({ scratchMiB: 500 }), { isHeld: true });
    scratch = { offeredMiB: 100, maxMiB: 100 };
    await reopen();
    await primary.jobs.scratch.refresh();
    await slurm('ana', 'scontrol release 1');
    await waits(job, 'BadConstraints');
    expect(rowOf(job).detail).toContain('needs 500M');
    expect(primary.scheduling.counts).toEqual({ active: 0, waiting: 0 });
  });

  test.each([
    ['DRVS', 'InvalidAccount', 'no user of the department', () => (linux.siteAccounts = ['beto'])],
    ['the directory', 'JobLaunchFailure', 'does not know it', () => (lacks = (name) => name === 'ana')],
  ])('gets no reservation when its person has left %s', async (_, reason, detail, leave) => {
    await running({ user: 'beto' });
    leave();
    const job = await submit(2);
    await running({ user: 'beto' });
    expect(rowOf(job)).toMatchObject({ reason, detail: expect.stringContaining(detail) });
  });

  test('leaves the node to others after a failure, and is held if it keeps failing', async () => {
    lacks = (name) => name === 'ana';
    const job = await submit(2);
    await waits(job, 'JobLaunchFailure');
    const others = [await running({ user: 'beto' })];
    await skipMinutes(20);
    others.push(await running({ user: 'beto' }));
    for (const other of others) exit(other, 0);
    await waits(job, 'JobHeldUser');
    expect(rowOf(job).detail).toContain('does not know it');
  });

  test('starts by itself after a short outage', async () => {
    lacks = () => true;
    const job = await submit(2);
    await waits(job, 'JobLaunchFailure');
    lacks = () => false;
    await skipMinutes(1);
    await reaches(job, 'RUNNING');
    expect(rowOf(job)).toMatchObject({ detail: null, restarts: 0 });
  });

  test('on one node runs on another', async () => {
    nodes.push('n2');
    await primary.system.parts.nodes.join(1);
    lacks = (_, node) => node === 'n1';
    expect(rowOf(await running({})).nodes).toEqual(['n2']);
  });

  test('fails if srun waits for it', async () => {
    lacks = () => true;
    const job = await submit(1, { kind: 'interactive' });
    await reaches(job, 'FAILED');
    expect(job.detail).toContain('does not know it');
  });
});

describe('one person leaves the others', () => {
  beforeEach(() => reopen({ accounts: 'personal' }));
  const flood = () => submit(1, { mayRequeue: true }, { isHeld: true, indexes: parseIndexes('1-100000') });

  test('room in the queue, with parallel submissions and with requeues', async () => {
    await flood();
    await slurm('ana', 'scancel 1');
    const results = await Promise.allSettled([flood(), flood(), flood()]);
    expect(results.map(({ reason }) => reason?.message)).toEqual([
      undefined,
      undefined,
      expect.stringContaining('The queue is full for ana'),
    ]);
    await expect(slurm('ana', 'scontrol requeue 1')).rejects.toThrow('The queue is full for ana');
    await running({ user: 'beto' });
    await submit(1, { user: 'beto' }, { isHeld: true, indexes: parseIndexes('1-30000') });
  });

  test('memory, which long dependencies would fill', async () => {
    await flood();
    const dependency = { isAny: false, terms: [{ kind: 'aftercorr', job: '1' }] };
    await submit(1, {}, { dependency, indexes: parseIndexes('1-300') });
    await expect(
      slurm('ana', `scontrol update JobId=2 Dependency=afterok${':1'.repeat(999)}`),
    ).rejects.toThrow('The queue is full for ana');
  });

  test('their history', async () => {
    const kept = await submit(1, { user: 'beto' }, { isHeld: true });
    await slurm('beto', 'scancel 1');
    for (let count = 0; count < 12; count++) await slurm('ana', `scancel ${(await flood()).id}`);
    await until(() => primary.jobs.table.find(2) === undefined);
    expect(rowOf(kept).state).toBe('CANCELLED');
  });

  test('scratch space', async () => {
    await expect(submit(1, asking({ scratchMiB: 801 }))).rejects.toThrow('Temporary disk');
    const array = await submit(1, asking({ scratchMiB: 500 }), { indexes: [2, 1] });
    await until(() => started.length > 0);
    await running(asking({ scratchMiB: 200 }, 'beto'));
    expect(rowOf(array).detail).toBe('it waits for scratch space');
  });

  test('their turn at a license', async () => {
    linux.queue = { licenses: [{ name: 'matlab', count: 1 }] };
    const licensed = { licenses: { matlab: 1 } };
    const first = await running(asking(licensed));
    await submit(1, asking(licensed), { nice: -100 });
    const job = await submit(1, asking(licensed, 'beto'));
    await skipMinutes(1);
    exit(first, 0);
    await reaches(job, 'RUNNING');
  });

  test('their mail', async () => {
    await flood();
    const dependency = { isAny: false, terms: [{ kind: 'aftercorr', job: '1' }] };
    await submit(1, { mailTypes: ['END', 'ARRAY_TASKS'] }, { dependency, indexes: parseIndexes('1-300') });
    await slurm('ana', 'scancel 2');
    await running({ user: 'beto', personId: 'id-beto', mailTypes: ['BEGIN'] });
    const mails = events.filter(({ kind }) => kind === 'job.mail');
    expect(mails).toHaveLength(201);
    expect(mails.at(-1)!.data).toMatchObject({ personId: 'id-beto' });
  });
});

describe('on a node with two GPUs', () => {
  beforeEach(() => {
    const report = { ...REPORT, jobs: { ...REPORT.jobs, gpus: ['a', 'b'] } };
    measure = () => report;
    primary.system.parts.nodes.reported(0, report);
  });

  test.each([
    [{}, 2],
    [{ maxGpus: 1 }, 0],
  ])('an exclusive job has the memory of all CPUs, and under the policy %j %i GPUs', async (queue, gpus) => {
    linux.queue = queue;
    const job = await submit(1, asking({ isExclusive: true, memoryMiB: undefined, memoryPerCpuMiB: 100 }));
    await reaches(job, 'RUNNING');
    expect(rowOf(job)).toMatchObject({ cpus: 2, memoryMiB: 200, gpus });
  });

  test.each([
    [
      ['-n1 --exact --gpus-per-task=1', '-n1 --exact --gpus-per-task=1'],
      ['1:0', '1:1'],
    ],
    [
      ['-n1 -c1', '-n1 -c1 --gres=gpu:1'],
      ['1:0', '1:1'],
    ],
    [['-n2'], ['1:0 1:1']],
    [['-n1 --gpus=2'], ['2:0,1']],
    [['-n1 --gres=none'], ['2:']],
    [['-n1 --overlap'], ['2:0,1']],
  ])('the ranks of the steps %j have the threads and GPUs %j', async (steps, expected) => {
    const job = await submit(1, asking({ ranks: 2, gpusPerRank: 1 }));
    await reaches(job, 'RUNNING');
    const { jobs, runs, system } = primary;
    const deps = { ...system.parts, jobs, runs, callers: { wait: async () => {} } };
    const env = { SLURM_JOB_ID: '1', DRVS_JOB_KEY: job.run!.key, DRVS_SHARE: '2 1', OMP_NUM_THREADS: '2' };
    const start = async (options, token) => {
      const args = [...options.split(' '), 'true'];
      const invocation = { args, env, token, pid: headOf(job).pid, cwd: '/home' };
      const actions = (await srun(deps as never, invocation as never)).join(' ');
      const ranks = actions.matchAll(/OMP_NUM_THREADS=(\d+).*?CUDA_VISIBLE_DEVICES=(\S*)/g);
      return Array.from(ranks, ([, threads, gpus]) => `${threads}:${gpus}`).join(' ');
    };
    await expect(start('-n1 --gpus=3', 'large')).rejects.toThrow('more GPUs than its job has');
    for (const [at, options] of steps.entries()) expect(await start(options, `${at}`)).toBe(expected[at]);
  });
});

describe('with a reservation', () => {
  /** For ana, on all of n1. */
  function reserve(inMinutes: number, more = {}): void {
    const start = new Date(Date.now() + inMinutes * 60_000).toISOString().slice(0, 19);
    const members = [{ id: 'id-of-ana', name: 'ana' }];
    const terms = { name: 'demo', since: 0, start, timeZone: 'UTC', minutes: 60, nodes: ['n1'], members };
    linux.reservations = [{ ...terms, rooms: [{ node: 'n1' }], ...more }];
    primary.jobs.wake();
  }
  const inDemo = { reservation: 'demo' };

  test.each([
    ['Requested reservation is invalid', asking({}), 'other'],
    ['Access denied to requested reservation', asking({}, 'beto'), 'demo'],
    ['Requested node configuration is not available', asking({ cpusPerRank: 2 }), 'demo'],
  ])('a job is refused with "%s"', async (message, submission, reservation) => {
    reserve(30, { rooms: [{ node: 'n1', cpuMilli: 1_000, memoryMiB: 500 }] });
    await expect(submit(1, submission, { reservation })).rejects.toThrow(message);
  });

  test('the jobs of a subproject may use it', async () => {
    const members = [{ id: 'id-of-beto', name: 'beto' }];
    linux.projects = [
      { name: 'physics', since: 0, members: [] },
      { name: 'optics', since: 0, members, parent: 'physics' },
    ];
    reserve(0, { projects: ['physics'] });
    await running(asking({}, 'beto'), inDemo);
  });

  test('its jobs wait for it, run on after its end, and are held if they still wait then', async () => {
    reserve(30);
    const [first, second] = [await submit(2, {}, inDemo), await submit(2, {}, inDemo)];
    await waits(first, 'Reservation');
    expect(rowOf(first).expectedStartAt).toContain(linux.reservations[0].start);
    await skipMinutes(31);
    await reaches(first, 'RUNNING');
    await skipMinutes(60);
    await waits(second, 'ReservationDeleted');
    expect(first.state).toBe('RUNNING');
    exit(first, 0);
    await slurm('ana', `scontrol release ${second.id}`);
    await reaches(second, 'RUNNING');
  });

  test('the expected starts allow for it, and for the turns of its own jobs', async () => {
    reserve(30);
    const outside = await submit(2, { user: 'beto' }, { limitSeconds: 3_600 });
    const own = { ...inDemo, limitSeconds: 1_200 };
    const [first, second] = [await submit(2, {}, own), await submit(2, {}, own)];
    await waits(second, 'Reservation');
    const minutesAfterStart = (job: Job): number =>
      (Date.parse(rowOf(job).expectedStartAt!) - Date.parse(`${linux.reservations[0].start}Z`)) / 60_000;
    expect([first, second, outside].map(minutesAfterStart)).toEqual([0, 20, 60]);
  });

  test('the waiting jobs of a weekly one wait for the next week', async () => {
    reserve(-61, { weekly: true });
    await waits(await submit(1, {}, inDemo), 'Reservation');
  });

  test('a job that may not be requeued starts before it only if it ends in time', async () => {
    reserve(30);
    const long = await submit(1, { user: 'beto' }, { limitSeconds: 3_600 });
    await waits(long, 'ReqNodeNotAvail');
    expect(rowOf(long).detail).toContain('would run into the reservation demo');
    await running({ user: 'beto', mayRequeue: true }, { limitSeconds: 3_600 });
    await running({ user: 'beto' }, { limitSeconds: 600 });
  });

  test("Slurm's commands list it, and change the reservation of a waiting job", async () => {
    reserve(30, { weekly: true });
    const [job] = [await submit(1, {}, { isHeld: true }), await submit(1, {}, { isHeld: true })];
    await slurm('ana', `scontrol update JobId=${job.id} ReservationName=demo`);
    expect(await slurm('ana', 'squeue -h -R demo -o %i/%v')).toBe('1/demo');
    expect(await slurm('ana', 'scontrol -o show reservation demo')).toMatch(
      /^ReservationName=demo .*Duration=01:00:00 Nodes=n1 NodeCnt=1 CoreCnt=2 .*Flags=WEEKLY,SPEC_NODES .*Users=ana .*State=INACTIVE/,
    );
    expect(await slurm('ana', 'sinfo -T')).toMatch(
      /^RESV_NAME .*NODELIST\ndemo +INACTIVE .* 01:00:00 {2}n1$/,
    );
    await expect(slurm('ana', 'scontrol update JobId=1 ReservationName=other')).rejects.toThrow('is invalid');
    await slurm('ana', 'scontrol update JobId=1 ReservationName=');
    expect(await slurm('ana', 'squeue -h -j 1 -o %v')).toBe('(null)');
  });
});

describe('with partitions', () => {
  const [cpu, big] = [
    { name: 'cpu', nodes: ['n1'], aliases: ['batch'], maxMinutes: 60 },
    { name: 'big', features: ['avx512'], priorityTier: 2 },
  ];
  const sbatch = async (line: string, user = 'ana'): Promise<Job> => {
    const { jobs, runs, scheduling, system } = primary;
    const submitted = await jobMethods({ ...system.parts, jobs, runs, scheduling } as never)['job.submit'](
      { script: '#!/bin/sh\n', user, options: ['--mem=64', ...line.split(' ').filter(Boolean)], args: [] },
      { signal: new AbortController().signal },
    );
    return jobs.table.find(submitted.number)!;
  };
  const placeOf = async (job: Job): Promise<string> => {
    await reaches(job, 'RUNNING');
    return `${rowOf(job).partition} ${rowOf(job).nodes}`;
  };
  const setPolicy = (queue: object | undefined): void => {
    linux.queue = queue;
    primary.jobs.wake();
  };

  beforeEach(async () => {
    nodes.push('n2');
    linux.nodes = [
      { name: 'n1', features: ['avx2'] },
      { name: 'n2', features: ['avx2', 'avx512'] },
    ];
    linux.queue = { partitions: [cpu, big], qos: [{ name: 'urgent', priority: 5, maxMinutes: 10 }] };
    await primary.system.parts.nodes.join(1);
    primary.system.parts.files.stat = async () => ({ kind: 'directory' });
  });

  test.each([
    ['-p nosuch', 'Invalid partition name specified', 'cpu, big'],
    ['-q nosuch', 'Invalid qos specification', 'normal, preemptible, urgent'],
    ['-C power9', 'Invalid feature specification', 'avx2, avx512'],
    ['-C (avx2', 'Invalid feature specification', 'not closed'],
    ['-C avx512', 'Requested node configuration is not available', 'partition cpu has no node'],
    ['-w n2', 'Requested node configuration is not available', 'no node n2'],
    ['--gres=gpu:h100:1', 'Requested node configuration is not available', 'type h100'],
    ['--reservation=class', 'Requested reservation is invalid', 'no reservations'],
    ['-N 2', 'Node count specification invalid', 'the partition cpu has 1'],
    ['-t 61', 'Requested time limit is invalid', '01:00:00'],
    ['-q urgent -t 11', 'QOSMaxWallDurationPerJobLimit', '00:10:00'],
  ])('sbatch %s is refused with "%s"', async (line, message, cause) => {
    const error = await sbatch(line).catch((thrown) => thrown);
    expect(error.message).toContain(message);
    expect(`${error.message} ${error.hint}`).toContain(cause);
  });

  test('a job that names two runs once, in the higher tier or in the one that has room', async () => {
    expect(await placeOf(await sbatch('-p batch,big -c2'))).toBe('big n2');
    expect(await placeOf(await sbatch('-p batch,big -c2'))).toBe('cpu n1');
    await waits(await sbatch('-p batch,big -q urgent'), 'Resources');
    expect(await slurm('ana', 'squeue -h -p batch -S i -o %i/%P/%q/%l')).toBe(
      '2/cpu/normal/1:00:00\n3/cpu,big/urgent/10:00',
    );
    expect(await slurm('ana', 'sprio -h -o %i/%r/%n/%Q')).toBe('3/cpu/urgent/50000\n3/big/urgent/50000');
    expect([started.length, primary.scheduling.counts.waiting]).toEqual([2, 1]);
  });

  test("Slurm's commands list the partitions, features and QOS", async () => {
    setPolicy({ ...linux.queue, partitions: [cpu, big, { name: 'empty', nodes: ['gone'] }] });
    expect(await slurm('ana', 'sinfo -h -o %P/%l/%D/%N/%f')).toBe(
      'cpu*/1:00:00/1/n1/avx2\nbig/infinite/1/n2/avx2,avx512\nempty/infinite/0//(null)',
    );
    expect(await slurm('ana', 'scontrol -o show partition big')).toMatch(
      /Default=NO.*Nodes=n2 PriorityTier=2/,
    );
    expect(await slurm('ana', 'sacctmgr -nP show qos urgent format=name,priority,maxwall')).toBe(
      'urgent|5|00:10:00',
    );
  });

  test('jobs that wait in one partition leave their limit to another, and the limit holds across both', async () => {
    setPolicy({ partitions: [cpu, big], maxRunningJobs: 1 });
    const other = await sbatch('-p big -c2', 'beto');
    await reaches(other, 'RUNNING');
    const blocked = await sbatch('-p big');
    await reaches(await sbatch('-p cpu'), 'RUNNING');
    exit(other, 0);
    await reaches(other, 'COMPLETED');
    await waits(blocked, 'QOSMaxJobsPerUserLimit');
  });

  test.each([
    [{ isClosed: true }, '', 'Required partition not available', 'PartitionInactive'],
    [{ allowedQos: ['URGENT'] }, '', 'Invalid qos specification', 'QOSNotAllowed'],
    [{ maxNodes: 1 }, '-N 2', 'Node count specification invalid', 'PartitionNodeLimit'],
  ])(
    'a partition with %j refuses a new job, and holds an earlier one',
    async (terms, line, error, reason) => {
      setPolicy({ partitions: [{ name: 'all' }] });
      const held = await sbatch(`-H ${line}`);
      setPolicy({ partitions: [{ name: 'all', ...terms }] });
      await expect(sbatch(line)).rejects.toThrow(error);
      await slurm('ana', `scontrol release ${held.id}`);
      await waits(held, reason);
      setPolicy({ partitions: [{ name: 'all' }] });
      await reaches(held, 'RUNNING');
    },
  );

  test.each(['-p third', '-p all -w n3', '-p all -C ssd'])(
    'a job with %s waits for a slice that a drain has removed from the peers, but not yet parked',
    async (line) => {
      setPolicy({ partitions: [cpu, { name: 'third', nodes: ['n3'] }, { name: 'all' }] });
      linux.nodes.push({ name: 'n3', features: ['ssd'] });
      const job = await sbatch(line);
      await waits(job, 'ReqNodeNotAvail');
      await expect(sbatch('-p cpu --mem=9G')).rejects.toThrow('configuration is not available');
      nodes.push('n3');
      await primary.system.parts.nodes.join(2);
      primary.jobs.wake();
      expect(await placeOf(job)).toContain('n3');
    },
  );

  test('a job of two nodes starts in no partition of one node', async () => {
    setPolicy({ partitions: [cpu, big, { name: 'all' }, { name: 'typo', nodes: ['m1'] }] });
    expect(await placeOf(await sbatch('-p big,all -N 2'))).toBe('all n1,n2');
    expect((await sbatch('-p typo').catch((error) => error)).hint).toContain("none of this DRVM's nodes");
    const held = await sbatch('-H -p all -N 2');
    setPolicy({ partitions: [{ name: 'all', nodes: ['n1'] }] });
    await slurm('ana', `scontrol release ${held.id}`);
    await waits(held, 'PartitionNodeLimit');
  });

  test("a job's tasks spread over no more nodes than its partition allows", async () => {
    setPolicy({ partitions: [{ name: 'one', maxNodes: 1 }, { name: 'all' }] });
    await expect(sbatch('-n 3')).rejects.toThrow('Requested node configuration is not available');
    expect(await placeOf(await sbatch('-n 3 -p all'))).toMatch(/^all n/);
  });

  test('a job that names no QOS gets the default one, or the only one that is open to it', async () => {
    const qosOfNew = async (line = ''): Promise<string> =>
      slurm('ana', `squeue -h -o %q -j ${(await sbatch(`-H ${line}`)).id}`);
    setPolicy({ qos: [{ name: 'standard', isDefault: true }] });
    expect([await qosOfNew(), await qosOfNew('-q normal')]).toEqual(['standard', 'normal']);
    setPolicy({ qos: [{ name: 'normal', isClosed: true }, { name: 'short' }] });
    expect(await qosOfNew()).toBe('short');
    await expect(sbatch('-q normal')).rejects.toThrow('Invalid qos specification');
  });

  test("a job that asks for no memory gets its partition's default", async () => {
    setPolicy({ partitions: [cpu, { ...big, defaultMemoryPerCpuMiB: 77 }] });
    const { jobs, runs, scheduling, system } = primary;
    const { number } = await jobMethods({ ...system.parts, jobs, runs, scheduling } as never)['job.submit'](
      { script: '#!/bin/sh\n', user: 'ana', options: ['-p', 'big'], args: [] },
      { signal: new AbortController().signal },
    );
    expect(jobs.table.submissionOf(jobs.table.find(number)!).request.memoryPerCpuMiB).toBe(77);
    expect(await slurm('ana', 'scontrol -o show partition big')).toContain('DefMemPerCPU=77');
  });

  test('a run that names a partition is not given another, while one that names none is', async () => {
    const run = (partitions?: string[]): Promise<Job> =>
      submit(1, { kind: 'run', partitions }, { limitSeconds: 7_200, isHeld: true });
    await expect(run(['cpu'])).rejects.toThrow('Requested time limit is invalid');
    expect(rowOf(await run()).partition).toBe('big');
  });

  test("a partition's limits count only the jobs in it", async () => {
    setPolicy({ partitions: [{ ...cpu, maxCpus: 1, maxQueuedJobs: 2 }, big] });
    for (const line of ['-p big -c2', '']) await reaches(await sbatch(line), 'RUNNING');
    await waits(await sbatch(''), 'QOSMaxCpuPerUserLimit');
    await expect(sbatch('')).rejects.toThrow('2 jobs that wait or run in the partition cpu');
  });

  test('only the listed projects use a partition or a QOS, also through scontrol update', async () => {
    const projects = ['optics'];
    linux.projects = [{ name: 'optics', since: 1, members: [{ id: 'id-ana', name: 'ana' }] }];
    setPolicy({ partitions: [cpu, { ...big, projects }], qos: [{ name: 'urgent', projects }] });
    await expect(sbatch('-p big', 'beto')).rejects.toThrow('account/partition');
    await expect(sbatch('-q urgent', 'beto')).rejects.toThrow('Invalid qos');
    const { id } = await sbatch('-H', 'beto');
    await expect(slurm('beto', `scontrol update JobId=${id} Partition=big`)).rejects.toThrow(
      'account/partition',
    );
    await expect(slurm('beto', `scontrol update JobId=${id} QOS=urgent`)).rejects.toThrow('Invalid qos');
    expect(await placeOf(await sbatch('-p cpu,big', 'beto'))).toBe('cpu n1');
    expect(await placeOf(await sbatch('-p big -q urgent'))).toBe('big n2');
  });

  test("an owner cannot undo a manager's choice of partition, nor raise a time limit past the partition's", async () => {
    await sbatch('-H -p big -t 5');
    await slurm('carla', 'scontrol update JobId=1 Partition=cpu');
    await expect(slurm('ana', 'scontrol update JobId=1 Partition=big')).rejects.toThrow('a manager has set');
    await expect(slurm('ana', 'scontrol update JobId=1 TimeLimit=61')).rejects.toThrow(
      'time limit is invalid',
    );
  });

  test.each([
    ['is removed', [cpu], 'PartitionDown'],
    ['has no node left', [cpu, { name: 'big', nodes: ['gone'] }], 'PartitionConfig'],
  ])('the jobs of a partition that %s run on, or wait with the remedy', async (_, partitions, reason) => {
    const first = await sbatch('-p big -c2 -t 5');
    await reaches(first, 'RUNNING');
    const second = await sbatch('-p big -t 5');
    setPolicy({ partitions });
    await waits(second, reason);
    expect([first.state, rowOf(second).detail]).toEqual([
      'RUNNING',
      expect.stringContaining('Partition=NAME'),
    ]);
    await slurm('ana', 'scontrol update JobId=2 Partition=cpu');
    expect(await placeOf(second)).toBe('cpu n1');
  });

  test('a migration and a forced drain keep a job in its partition, and its task lists the rule', async () => {
    const job = await sbatch('-p big');
    await reaches(job, 'RUNNING');
    const { pid } = headOf(job);
    await expect(async () =>
      primary.methods['process.migrate']({ pid, to: 'n1', requestKey: 'k' }),
    ).rejects.toThrow("n1 is not in its job's partition big");
    expect(
      await primary.methods['job.planDrain']({ node: 'n2', saves: false, isForced: true }),
    ).toMatchObject({
      moves: [],
      waits: [{ pid, reason: expect.stringContaining('that its job may use') }],
    });
    expect(await primary.methods['process.list']({})).toMatchObject([{ nodeRule: { partition: 'big' } }]);
  });

  test('each job gets a GPU of the type that it names, on a node with two types', async () => {
    const report = { ...REPORT, jobs: { ...REPORT.jobs, gpus: ['cdi:v/gpu=0', 'cdi:v/gpu=1'] } };
    jest
      .spyOn(primary.system.parts.nodes, 'reportOf')
      .mockImplementation((index) => (index === 0 ? report : REPORT));
    linux.nodes[0].gpuTypes = { 'cdi:v/gpu=0': 't4', 'cdi:v/gpu=1': 't4' };
    setPolicy({ gpuTypes: [{ name: 'a100', gpus: ['n1/1'] }] });
    const first = await sbatch('--gres=gpu:a100:1');
    await reaches(first, 'RUNNING');
    await waits(await sbatch('--gres=gpu:a100:1'), 'Resources');
    const third = await sbatch('--gpus=t4:1');
    await reaches(third, 'RUNNING');
    expect([first, third].map((job) => headOf(job).record.reservation.gpus)).toEqual([
      ['cdi:v/gpu=1'],
      ['cdi:v/gpu=0'],
    ]);
    expect(await slurm('ana', 'sinfo -h -n n1 -o %G')).toBe('gpu:t4:1,gpu:a100:1');
  });

  test('a queue without them takes any partition for main, and obeys constraints and preferences', async () => {
    setPolicy(undefined);
    expect(await placeOf(await sbatch('--prefer=avx512'))).toBe('main n2');
    expect(await placeOf(await sbatch('-p gpu -q long -C avx512'))).toBe('main n2');
    expect(await slurm('ana', 'squeue -h -p gpu -o %i/%P/%q')).toBe('2/main/normal');
  });

  test('a job that release 0.5.0 stored with an ignored partition starts on any node', async () => {
    await primary.handOver(5_000);
    const submission = {
      id: 1,
      kind: 'batch',
      at: 1,
      weight: 1,
      cwd: '/home',
      partition: 'gone',
      ...asking({ nodes: ['n2'] }),
    };
    const lines = [
      { version: 1, lastId: 1 },
      submission,
      { id: 1, submission: 1, state: 'PENDING', name: 'old' },
    ];
    appendFileSync(`${path}/jobs.jsonl`, lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    await primary.jobs.table.payloads.write(1, {
      argv: [],
      env: {},
      cwd: '/home',
      stdin: false,
      script: btoa('#!/bin/sh\n'),
    });
    await openPrimary();
    expect(await placeOf(primary.jobs.table.find(1))).toBe('main n2');
  });
});

describe('memory', () => {
  const use = (job, usage) => {
    const idle = { isRunning: true, cpuMs: 0, memoryBytes: 2 ** 20, processes: 1, memoryKills: 0 };
    const tasks = [{ pid: headOf(job).pid, ...idle, ...usage }];
    applyReport(primary.system.parts, 0, { ...REPORT, tasks });
    primary.jobs.wake();
  };
  const adviceFor = ({ id }) => primary.methods['job.report']({ job: String(id) }).suggestion;

  test('a kill is reported at once, and a job that then times out is advised the memory that fits', async () => {
    const append = jest.spyOn(primary.system.parts.files, 'append');
    const job = await submit(1, asking({ memoryMiB: 600 }), { limitSeconds: 60 });
    await reaches(job, 'RUNNING');
    use(job, { memoryKills: 1 });
    await until(() => append.mock.calls.length > 0);
    expect(rowOf(job)).toMatchObject({
      state: 'RUNNING',
      detail: expect.stringContaining('limit of 600 MiB'),
    });
    primary.runs.stop(job, 'TIMEOUT');
    exit(job, 143);
    await reaches(job, 'TIMEOUT');
    expect(append.mock.calls.map(([, text]) => /oom-kill|TIME LIMIT/.exec(text)![0])).toEqual([
      'oom-kill',
      'TIME LIMIT',
    ]);
    expect(adviceFor(job)).toEqual({ cpus: null, memoryMiB: 992, timeLimitSeconds: null });
  });

  test('the advice covers a peak between two samples', async () => {
    const job = await submit(1, asking({ memoryMiB: 900 }));
    await reaches(job, 'RUNNING');
    job.run!.startedAt -= 60_000;
    use(job, { peakBytes: 256 * 2 ** 20 });
    exit(job, 0);
    await reaches(job, 'COMPLETED');
    expect(adviceFor(job).memoryMiB).toBe(352);
  });
});

describe('an array', () => {
  const call = (method, params) =>
    primary.methods[method]({ user: 'ana', options: [], args: [], ...params }, new AbortController());
  const element = (name) => primary.jobs.table.select(name)[0]?.job;
  const start = async (name) => {
    await until(() => element(name)?.indexes.length === 1);
    await reaches(element(name), 'RUNNING');
    return element(name);
  };
  const variablesOf = (job) => primary.jobs.table.submissionOf(job).array;
  let hungry: Job;

  beforeEach(async () => {
    primary.system.parts.files.stat = async () => ({ kind: 'directory' });
    const script = '#!/bin/sh\n#SBATCH --array=1-4%1 --mem=100\n';
    await call('job.submit', { script, directory: '/home/work' });
    for (const [name, code] of Object.entries({ '1_1': 0, '1_2': 1, '1_3': 137, '1_4': 1 })) {
      const job = await start(name);
      const usage = {
        isRunning: true,
        cpuMs: 0,
        memoryBytes: 2 ** 20,
        processes: 1,
        memoryKills: +(code === 137),
      };
      applyReport(primary.system.parts, 0, { ...REPORT, tasks: [{ pid: headOf(job).pid, ...usage }] });
      exit(job, code);
      await until(() => job.endedAt !== undefined && !primary.jobs.isBusy(job));
    }
    hungry = element('1_3');
  });

  test('is summed up and listed by state, and only the element that lacked memory is told so', () => {
    const reportOf = (job) => call('job.report', { job });
    expect(reportOf('1').array.states.toSorted((a, b) => a.state.localeCompare(b.state))).toEqual([
      { state: 'COMPLETED', count: 1, indexes: '1' },
      { state: 'FAILED', count: 2, indexes: '2,4' },
      { state: 'OUT_OF_MEMORY', count: 1, indexes: '3' },
    ]);
    expect(reportOf('1_2').array).toBeUndefined();
    const names = ['1_1', '1_2', '1_3', '1_4', '1'];
    expect(names.map((job) => reportOf(job).suggestion.memoryMiB)).toEqual([null, null, 200, null, 200]);
    const listed = (filter) => call('job.list', { ...filter, before: null, limit: 9 }).map(({ id }) => id);
    expect(listed({ array: 1, state: 'FAILED' }).sort()).toEqual(['1_2', '1_4']);
    expect(listed({ array: 9 })).toEqual([]);
    const { name } = primary.jobs.table.find(1);
    const found = ['1', '1_2', 'no such name', name.slice(1).toUpperCase(), `${name}\u0301 1_4`];
    expect(found.map((search) => listed({ search }).length)).toEqual([4, 1, 0, 4, 1]);
  });

  test('repeats some elements in its directory, with the bounds and the limit of the whole', async () => {
    const { number } = await call('job.submitLike', { like: '1_[2,4]', options: ['--array=2,4'] });
    const job = await start(`${number}_2`);
    expect(variablesOf(job)).toMatchObject({ count: 2, maxRunning: 1, whole: { count: 4, min: 1, max: 4 } });
    const { env } = await primary.jobs.table.payloads.read(number);
    expect(env).toMatchObject({ SLURM_SUBMIT_DIR: '/home/work', PWD: '/home/work' });
    const variables = jobEnvironment({ ...primary.system.parts, jobs: primary.jobs }, job);
    expect(variables).toMatchObject({ SLURM_ARRAY_TASK_ID: '2', SLURM_ARRAY_TASK_COUNT: '4' });
  });

  test('repeats only the element that its own number names', async () => {
    expect((await call('job.submitLike', { like: String(hungry.id) })).id).toMatch(/^\d+_3$/);
  });

  test('keeps no bounds for other indexes, and takes ~ for the home', async () => {
    const { id, number } = await call('job.submitLike', {
      like: '1_3',
      options: ['--array=7', '--chdir=~/proj'],
    });
    expect(variablesOf(element(id)).whole).toBeUndefined();
    expect(call('job.report', { job: String(number) }).directory).toBe('/home/proj');
  });
});

describe('usage', () => {
  const daily = () => primary.methods['job.dailyUsage']({ from: '2000-01-01', offset: 0 });
  const total = (name) => daily().reduce((sum, row) => sum + row[name], 0);

  test('counts a running job once, also across a new primary, under any name that it gives', async () => {
    const job = await running({ account: 'Free' });
    await skipMinutes(30);
    expect(primary.methods['job.usage']({})).toMatchObject([{ runs: 0, cpuHours: expect.closeTo(0.5, 2) }]);
    await reopen();
    await skipMinutes(30);
    exit(job, 0);
    await reaches(primary.jobs.table.find(job.id), 'COMPLETED');
    expect(daily()[0]).toMatchObject({ user: 'ana', project: 'free' });
    expect([total('runs'), total('cpuHours')]).toEqual([1, expect.closeTo(1, 2)]);
    expect(primary.jobs.table.accountOf('ana').counted).toEqual({});
  });

  test('charges a CPU of a small slice as the share that it is', async () => {
    const small = { ...REPORT, cpuMilli: 250, jobs: { ...REPORT.jobs, guaranteedCpuMilli: 250 } };
    const { nodes } = primary.system.parts;
    const usable = nodes.usable();
    jest.spyOn(nodes, 'lastCounted').mockReturnValue(usable.map((node) => ({ ...node, cpuMilli: 250 })));
    jest.spyOn(nodes, 'reportOf').mockReturnValue(small);
    await running({});
    await skipMinutes(60);
    expect(primary.methods['job.usage']({})[0].cpuHours).toBeCloseTo(0.25, 2);
  });
});

describe('a project', () => {
  const optics = { name: 'optics', since: 1, cpuHours: 1, members: [{ id: 'id-ana', name: 'ana' }] };
  const charged = () => primary.methods['job.projectCharges']({})[0].cpuHours;
  beforeEach(() => {
    linux.projects = [optics, { name: 'lasers', since: 1, members: [] }];
  });

  test("is its members' default, and refuses others and their namesakes", async () => {
    expect(primary.jobs.table.submissionOf(await submit(1)).account).toBe('optics');
    expect(primary.jobs.table.submissionOf(await submit(1, { user: 'beto' })).account).toBeUndefined();
    for (const other of [
      { account: 'lasers' },
      { account: 'nowhere' },
      { account: 'optics', personId: 'id-namesake' },
    ])
      await expect(submit(1, other)).rejects.toThrow('Invalid account');
    expect(await slurm('ana', 'sacctmgr -nP show assoc user=ana format=account')).toBe('optics');
  });

  test('is among the accounts that Snakemake checks, which without projects are SBATCH_ACCOUNT and those used before', async () => {
    const listed = (env?) => slurm('ana', 'sacctmgr -nP -s list user ana format=account%256', env);
    linux.projects = [...linux.projects, { ...optics, name: 'lenses' }];
    expect(await listed()).toBe('optics\nlenses');
    linux.projects = [];
    await expect(listed()).rejects.toThrow('export SBATCH_ACCOUNT=NAME');
    await submit(1, { account: 'former' });
    expect(await listed()).toBe('former');
    expect(await slurm('ana', 'sshare -U --format Account%256 --noheader')).toBe('');
    expect(await slurm('ana', 'sshare -UnP --format User')).toBe('ana');
    expect(await listed({ SBATCH_ACCOUNT: 'unused' })).toBe('unused\nformer');
  });

  test('past its budget holds new jobs until that is raised, and ends none', async () => {
    const first = await running({ account: 'OPTICS' });
    await skipMinutes(90);
    expect(charged()).toBeCloseTo(1.5, 2);
    await reopen();
    const second = await submit(1);
    await waits(second, 'AssocGrpCPUMinutesLimit');
    expect([rowOf(first).state, rowOf(second).detail]).toEqual([
      'RUNNING',
      expect.stringContaining('optics has used'),
    ]);
    linux.projects = [{ ...optics, members: [] }];
    primary.jobs.wake();
    await waits(second, 'AccountNotAllowed');
    linux.projects = [{ ...optics, since: 2 }];
    primary.jobs.wake();
    await reaches(second, 'RUNNING');
    expect(charged()).toBeCloseTo(0, 2);
  });
});

describe('a personal project', () => {
  test("takes its member's jobs of the project above it, so they cannot evade its limit", async () => {
    const [ana, beto] = ['ana', 'beto'].map((name) => ({ id: `id-of-${name}`, name }));
    linux.projects = [
      { name: 'optics', since: 0, members: [ana, beto] },
      { name: 'optics.ana', since: 0, members: [ana], parent: 'optics', maxRunningJobs: 0 },
    ];
    await waits(await submit(1, asking({})), 'AssocGrpJobsLimit');
    await waits(await submit(1, { ...asking({}), account: 'optics' }), 'AssocGrpJobsLimit');
    await running({ ...asking({}, 'beto'), account: 'optics' });
    expect(await slurm('ana', 'squeue -h -A optics -S i -o %a')).toBe('optics.ana\noptics.ana\noptics');
  });
});

describe('a tree of projects', () => {
  const people = (...names: string[]) => names.map((name) => ({ id: `id-${name}`, name }));
  const projectOf = (name: string, members: string[], more = {}) => ({
    name,
    id: `id-${name}`,
    since: 1,
    members: people(...members),
    ...more,
  });
  const TREE = [
    projectOf('physics', [], { shares: 1, coordinators: people('pia') }),
    projectOf('optics', ['ana', 'abel'], { parent: 'physics', coordinators: people('olga') }),
    projectOf('biology', ['beto']),
  ];
  /** @param changes by project name; null removes it */
  function setTree(changes = {}): void {
    linux.projects = TREE.flatMap((each) =>
      changes[each.name] === null ? [] : { ...each, ...changes[each.name] },
    );
    primary.jobs.wake();
  }
  /** Fills the node, submits a job of that size for each person, and frees the node. @returns whose job starts */
  async function firstAmong(
    users: string[],
    whileWaiting = async (_: Job[]): Promise<unknown> => undefined,
  ): Promise<string> {
    const blocker = await submit(2, { user: 'nobody' });
    await reaches(blocker, 'RUNNING');
    const jobs = await Array.fromAsync(users.values().map((user) => submit(2, { user })));
    await whileWaiting(jobs);
    exit(blocker, 0);
    await until(() => jobs.some((job) => job.state === 'RUNNING' && !primary.jobs.isBusy(job)));
    const first = jobs.findIndex(({ state }) => state === 'RUNNING');
    await slurm('carla', `scancel ${jobs.filter((_, at) => at !== first).map(({ id }) => id)}`);
    exit(jobs[first], 0);
    await reaches(jobs[first], 'COMPLETED');
    return users[first];
  }
  async function use(user: string, minutes: number): Promise<void> {
    const job = await running({ user });
    await skipMinutes(minutes);
    exit(job, 0);
    await reaches(job, 'COMPLETED');
  }
  beforeEach(() => {
    linux.queue = {};
    setTree();
  });

  test("orders by people's usage while it has no shares, as release 0.5.0 stored it, and then by projects' usage", async () => {
    linux.projects = TREE.slice(1).map(({ name, members }) => ({ name, since: 1, members }));
    await use('ana', 120);
    await use('beto', 60);
    expect(await firstAmong(['beto', 'abel'])).toBe('abel');
    linux.projects = linux.projects.map((each) => ({ ...each, shares: 1 }));
    expect(await firstAmong(['abel', 'beto'])).toBe('beto');
  });

  test("keeps a department's usage and hours through a failover and the removal of the project that took them", async () => {
    await use('ana', 120);
    await use('beto', 60);
    await reopen();
    setTree({ optics: null, physics: { members: people('abel') } });
    expect(await firstAmong(['abel', 'beto'])).toBe('beto');
    expect(primary.methods['job.projectCharges']({})[0].cpuHours).toBeCloseTo(2, 1);
  });

  test.each([
    [{ maxCpus: 1 }, 'AssocGrpCpuLimit'],
    [{ maxRunningJobs: 1 }, 'AssocGrpJobsLimit'],
  ])(
    'holds a whole branch to %j, also after the project of its jobs is replaced',
    async (physics, reason) => {
      setTree({ physics });
      const first = await running({ user: 'ana' });
      const second = await submit(1, { user: 'abel' });
      await waits(second, reason);
      setTree({ physics, optics: { id: 'another', parent: 'biology' } });
      const other = await running({ user: 'beto' });
      exit(other, 0);
      await reaches(other, 'COMPLETED');
      await waits(second, reason);
      exit(first, 0);
      await reaches(second, 'RUNNING');
    },
  );

  test('lets no small job pass a large one that waits for the limit of their branch', async () => {
    nodes = ['n1', 'n2'];
    await reopen();
    setTree({ physics: { maxCpus: 2 } });
    const first = await running({ user: 'ana' });
    const large = await submit(2, { user: 'abel' });
    await waits(large, 'AssocGrpCpuLimit');
    await waits(await submit(1, { user: 'ana' }), 'AssocGrpCpuLimit');
    exit(first, 0);
    await reaches(large, 'RUNNING');
  });

  test("applies a parent's budget and partition to its branch", async () => {
    linux.queue = { partitions: [{ name: 'own', projects: ['physics'] }] };
    setTree({ physics: { cpuHours: 1 } });
    await expect(submit(1, { user: 'beto' })).rejects.toThrow('Invalid account');
    await use('ana', 90);
    await waits(await submit(1, { user: 'abel' }), 'AssocGrpCPUMinutesLimit');
  });

  test('lets a manager favour any job, and a coordinator only within their turn', async () => {
    await use('ana', 120);
    const change = (user: string, line: string) => (jobs: Job[]) =>
      slurm(user, line.replace('JOB', `${jobs.at(-1)!.id}`));
    expect(await firstAmong(['abel', 'ana'], change('pia', 'scontrol top JOB'))).toBe('ana');
    expect(await firstAmong(['beto', 'ana'], change('pia', 'scontrol top JOB'))).toBe('beto');
    expect(await firstAmong(['beto', 'ana'], change('carla', 'scontrol top JOB'))).toBe('ana');
    expect(
      await firstAmong(['beto', 'ana'], change('carla', 'scontrol update JobId=JOB Priority=20000')),
    ).toBe('ana');
    expect(await firstAmong(['ana', 'beto'], change('carla', 'scontrol update JobId=JOB Priority=1'))).toBe(
      'ana',
    );
    const { id } = await submit(1, { user: 'beto' }, { isHeld: true });
    for (const user of ['beto', 'pia'])
      for (const line of [`scontrol top ${id}`, `scontrol update JobId=${id} Priority=20000`])
        await expect(slurm(user, line)).rejects.toThrow('permission denied');
  });

  test('lets a coordinator hold, release and cancel in their branch, and undo nothing from above', async () => {
    await reopen({ accounts: 'personal', projects: TREE });
    for (const name of ['pia', 'olga', 'abel'])
      await primary.system.parts.people.admit({ id: `id-${name}`, name, access: 'use' }, async () => {});
    const later = { notBefore: Date.now() + 3_600_000 };
    const [own, other] = [await submit(1, { user: 'abel' }, later), await submit(1, { user: 'beto' }, later)];
    for (const line of [
      `scontrol hold ${other.id}`,
      `scancel ${other.id}`,
      `scontrol update JobId=${own.id} Name=x`,
      `scontrol write batch_script ${own.id} -`,
    ])
      await expect(slurm('pia', line)).rejects.toThrow('belongs to');
    for (const [holder, below] of [
      ['carla', 'pia'],
      ['pia', 'olga'],
      ['olga', 'abel'],
    ]) {
      await slurm(holder, `scontrol hold ${own.id}`);
      for (const verb of ['hold', 'uhold']) await slurm(below, `scontrol ${verb} ${own.id}`);
      await expect(slurm(below, `scontrol release ${own.id}`)).rejects.toThrow('was held by a');
      await slurm(holder, `scontrol release ${own.id}`);
      expect(own.isHeld).toBe(false);
    }
    await slurm('pia', `scancel ${own.id}`);
    expect(own.state).toBe('CANCELLED');
  });

  test('appears in sshare, sprio and sacctmgr as in Slurm', async () => {
    setTree({ physics: { shares: 3, maxCpus: 64, maxGpus: 2, maxRunningJobs: 9 } });
    await use('ana', 60);
    await use('beto', 60);
    const lines = await slurm(
      'carla',
      'sshare -anP -u ana,beto -o Account,User,RawShares,NormShares,FairShare,EffectvUsage',
    );
    expect(lines.replaceAll(/0\.(49|50)\d+/g, '0.5').split('\n')).toEqual([
      'root|||0.000000||1.000000',
      ' biology||1|0.250000||0.5',
      '  biology|beto|1|1.000000|0.5|1.000000',
      ' physics||3|0.750000||0.5',
      '  optics||1|1.000000||1.000000',
      '   optics|ana|1|1.000000|1.000000|1.000000',
    ]);
    expect(
      await slurm(
        'carla',
        'sacctmgr -nP show assoc tree account=physics,optics format=account,user,parentname,share,grptres,grpjobs',
      ),
    ).toBe(' physics||root|3|cpu=64,gres/gpu=2|9\n  optics||physics|1||\n   optics|ana||1||');
    for (const user of ['beto', 'ana']) await submit(1, { user }, { notBefore: Date.now() + 3_600_000 });
    expect(await slurm('carla', 'sprio -h -o %o:%F')).toBe('biology:5000\noptics:10000');
  });
});

describe('a job that is submitted again', () => {
  const methods = () => {
    const { jobs, runs, scheduling, system } = primary;
    return jobMethods({ ...system.parts, jobs, runs, scheduling } as never);
  };
  const again = (user, options = []) =>
    methods()['job.submitLike'](
      { like: '1', user, options, args: [] },
      { signal: new AbortController().signal },
    );

  beforeEach(async () => {
    await reopen({ accounts: 'personal' });
    primary.system.parts.files.stat = async () => ({ kind: 'directory' });
    const env = { TOKEN: 'secret', SLURM_SUBMIT_DIR: '/home/ana/work', SLURM_NTASKS: '2' };
    const options = { 'mem-per-cpu': '500', time: '7', hold: '' };
    const payload = {
      argv: ['-x'],
      env,
      cwd: '/home/ana/work',
      stdin: false,
      script: btoa('#!/bin/sh\n#\xe9\n'),
      options,
    };
    await primary.jobs.submit({
      submission: { kind: 'batch', cwd: payload.cwd, ...asking({}) },
      job: { name: 'fit' },
      payload,
    });
  });

  test('keeps its bytes, arguments, environment and options, less those that are overridden', async () => {
    expect(await again('ana', ['--mem=80'])).toMatchObject({
      name: 'fit',
      memoryMiB: 80,
      timeLimitSeconds: 420,
    });
    const [before, now] = await Promise.all([1, 2].map((id) => primary.jobs.table.payloads.read(id)));
    expect(now).toMatchObject({
      script: before.script,
      argv: ['-x'],
      cwd: before.cwd,
      env: { TOKEN: 'secret' },
    });
    expect([now.options, now.env.SLURM_NTASKS]).toEqual([{ time: '7', mem: '80' }, undefined]);
  });

  test("is its owner's alone, and only a manager may read its script too", async () => {
    for (const user of ['beto', 'carla']) await expect(again(user)).rejects.toThrow('only its owner');
    const script = async (user) =>
      methods()['job.script']({
        job: '1',
        user,
        asker: { id: user, name: user, access: user === 'carla' ? 'manage' : 'use' },
      });
    await expect(script('beto')).rejects.toThrow('belongs to ana');
    expect([(await script('carla')).maySubmitAgain, (await script('ana')).maySubmitAgain]).toEqual([
      false,
      true,
    ]);
  });
});

describe('a manager', () => {
  const later = () =>
    submit(
      1,
      { mayRequeue: true, array: { count: 2, min: 1, max: 2, step: 1 } },
      { notBefore: Date.now() + 3_600_000, indexes: [2, 1] },
    );

  test.each([{ accounts: 'personal' }, { accounts: 'site' }, { queue: {} }])(
    'places a hold that the owner cannot lift, with %j',
    async (settings) => {
      await reopen(settings);
      const job = await later();
      await slurm('carla', 'scontrol hold 1');
      await reopen();
      for (const line of ['scontrol hold 1', 'scontrol uhold 1_1', 'scancel 1', 'scontrol requeue 1'])
        await slurm('ana', line);
      for (const name of ['1', '1_1', '1_2'])
        await expect(slurm('ana', `scontrol release ${name}`)).rejects.toThrow('was held by a manager');
      expect(rowOf(job).reason).toBe('JobHeldAdmin');
      await slurm('carla', 'scontrol uhold 1');
      expect(rowOf(job).reason).toBe('JobHeldUser');
      await slurm('ana', 'scontrol release 1');
      expect(rowOf(job).reason).toBe('BeginTime');
    },
  );

  test('no longer binds anybody once the policy is removed', async () => {
    await reopen({ queue: {} });
    const job = await later();
    await slurm('carla', 'scontrol hold 1');
    linux.queue = undefined;
    await slurm('ana', 'scontrol release 1');
    expect(rowOf(job).reason).toBe('BeginTime');
  });

  test.each([
    ['TimeLimit=10', 'TimeLimit=UNLIMITED', 'TimeLimit=5'],
    ['ArrayTaskThrottle=2', 'ArrayTaskThrottle=0', 'ArrayTaskThrottle=1'],
    ['StartTime=now+1day', 'StartTime=now', 'StartTime=now+2days'],
    ['Nice=10', 'Nice=0', 'Nice=20'],
    ['Dependency=singleton', 'Dependency=', 'Comment=why'],
    ['MinMemoryNode=32', 'MinMemoryCPU=64', 'Name=other'],
  ])('who sets %s rules out %s, and not %s', async (set, undoing, allowed) => {
    await reopen({ accounts: 'personal' });
    await later();
    await slurm('carla', `scontrol update JobId=1 ${set}`);
    await slurm('ana', `scontrol update JobId=1 ${allowed}`);
    await expect(slurm('ana', `scontrol update JobId=1 ${undoing}`)).rejects.toThrow('a manager has set the');
  });

  test('alone requeues a job that a manager has cancelled', async () => {
    await reopen({ accounts: 'personal' });
    const job = await later();
    await slurm('carla', 'scancel 1');
    await expect(slurm('ana', 'scontrol requeue 1')).rejects.toThrow('was cancelled by a manager');
    await slurm('carla', 'scontrol requeuehold 1');
    expect(rowOf(job).reason).toBe('JobHeldAdmin');
  });

  test('cannot run the job of a site account again', async () => {
    await reopen({ accounts: 'site' });
    const job = await running({ mayRequeue: true });
    await expect(slurm('carla', 'scontrol requeuehold 1')).rejects.toThrow(
      'only its owner can run a job again',
    );
    expect(job.isHeld).toBeUndefined();
    exit(job, 0);
    await reaches(job, 'COMPLETED');
    await expect(slurm('carla', 'scontrol requeue 1')).rejects.toThrow('only its owner can run a job again');
  });

  test('changes only the time limit of the job of a site account', async () => {
    await reopen({ accounts: 'site' });
    const job = await later();
    for (const setting of ['Dependency=', 'StartTime=now', 'NumTasks=2', 'ArrayTaskThrottle=0'])
      await expect(slurm('carla', `scontrol update JobId=1 ${setting}`)).rejects.toThrow(
        'or change how it runs',
      );
    await slurm('carla', 'scontrol update JobId=1 TimeLimit=2');
    expect(job.limitSeconds).toBe(120);
  });

  test('cannot lift the hold of a site account, even by holding the job first', async () => {
    await reopen({ accounts: 'site' });
    const job = await later();
    for (const action of ['hold', 'release']) await slurm('carla', `scontrol ${action} 1`);
    expect(rowOf(job).reason).toBe('BeginTime');
    await slurm('ana', 'scontrol hold 1');
    await expect(slurm('carla', 'scontrol release 1')).rejects.toThrow("can release only a manager's hold");
    for (const action of ['hold', 'release']) await slurm('carla', `scontrol ${action} 1`);
    expect(rowOf(job).reason).toBe('JobHeldUser');
  });

  test('who retires an account keeps its jobs and usage from the next person of that name', async () => {
    await reopen({ accounts: 'personal' });
    const job = await running({ mayRequeue: true });
    exit(job, 0);
    await reaches(job, 'COMPLETED');
    const { name } = await primary.methods['account.reassign']({ name: 'ana', personId: null });
    await reopen();
    expect(await slurm('ana', 'sacct -n -u ana')).toBe('');
    expect([rowOf(job), ...primary.methods['job.usage']({})].map(({ user }) => user)).toEqual([name, name]);
    await expect(slurm('carla', 'scontrol requeue 1')).rejects.toThrow('was retired');
  });
});

test('a job that the disk brake has stopped says so, and its clock stops, also under the next primary', async () => {
  const job = await running({}, { limitSeconds: 600 });
  headOf(job).record.isBraked = true;
  await primary.system.parts.table.save(headOf(job));
  await waits(job, 'DiskFull');
  await skipMinutes(20);
  await reopen();
  await skipMinutes(20);
  expect(rowOf(job)).toMatchObject({ state: 'STOPPED', detail: expect.stringContaining('disk limit') });
  expect(await slurm('ana', 'squeue -h -o %t,%R')).toBe('ST,(DiskFull)');
  expect(await slurm('ana', 'scontrol show job 1')).toContain('JobState=STOPPED Reason=DiskFull');
  headOf(job).record.isBraked = undefined;
  await waits(job, null);
  await skipMinutes(5);
  expect(rowOf(job).state).toBe('RUNNING');
  await skipMinutes(6);
  exit(job, 143);
  await until(() => rowOf(job).state === 'TIMEOUT');
});

test('only the stopped job of the person who filled the disk uses up its time, and only while a colleague waits', async () => {
  await reopen({ accounts: 'personal' });
  const { files, people } = primary.system.parts;
  const cause = await running({}, { limitSeconds: 600 });
  const other = await running({ user: 'beto' }, { limitSeconds: 600 });
  files.usage.isOverLimit = (uid) => uid === people.accountOf('ana').uid;
  for (const job of [cause, other]) headOf(job).record.isBraked = true;
  await waits(cause, 'DiskFull');
  await skipMinutes(20);
  expect(rowOf(cause).state).toBe('STOPPED');
  const waiting = await submit(1, { user: 'beto' });
  await until(() => cause.run.pausedAt === undefined);
  await skipMinutes(11);
  exit(cause, 143);
  await reaches(waiting, 'RUNNING');
  expect([cause, other].map((job) => rowOf(job).state)).toEqual(['TIMEOUT', 'STOPPED']);
});

describe('a service', () => {
  const as = (user) => ({
    asker: { id: `id-${user}`, name: user, access: user === 'carla' ? 'manage' : 'use' },
  });
  const call = async (method, params = {}, user = 'ana') =>
    primary.methods[method]({ ...params, user, ...as(user) }, {});
  const control = (action, user?) => call('service.control', { name: 'web', action }, user);
  const shown = async (user?) => (await call('service.list', {}, user))[0];
  const current = (): Job => primary.jobs.table.serviceNamed('web')!;
  const runsAgain = (restarts) =>
    until(
      () =>
        current().restarts === restarts && current().state === 'RUNNING' && !primary.jobs.isBusy(current()),
    );
  async function add(more = {}, user?): Promise<Job> {
    await call('service.add', { service: { name: 'web', command: ['httpd'], memoryMiB: 64, ...more } }, user);
    await reaches(current(), 'RUNNING');
    return current();
  }

  beforeEach(async () => {
    await reopen({ accounts: 'personal' });
  });

  test('that crashes at once waits twice as long each time, up to five minutes, and keeps five logs', async () => {
    jest.spyOn(Date, 'now').mockReturnValue(Date.now());
    const job = await add();
    exit(job, 1);
    await runsAgain(1);
    const pauses = [];
    for (let restarts = 2; restarts <= 12; restarts++) {
      exit(job, 3);
      await reaches(job, 'PENDING');
      pauses.push((job.notBefore - Date.now()) / 1_000);
      expect(await shown()).toMatchObject({ state: 'crashed', detail: 'it exited with code 3', restarts });
      job.notBefore = Date.now();
      primary.jobs.wake();
      await runsAgain(restarts);
    }
    expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);
    expect((await call('job.output', { job: '1' })).text.match(/ended at .*: exit code 3/g)).toHaveLength(5);
    await skipMinutes(2);
    exit(job, 0);
    await runsAgain(13);
  });

  test('keeps its room on a full queue, but not beyond the longest time limit', async () => {
    await reopen({ queue: { defaultMinutes: 1, maxMinutes: 10 } });
    const job = await add({ cpus: 2 });
    expect(job.limitSeconds).toBe(600);
    const other = await submit(2, { user: 'beto' });
    await skipMinutes(6);
    exit(job, 1);
    await runsAgain(1);
    await skipMinutes(6);
    exit(job, 1);
    await reaches(other, 'RUNNING');
    expect(await shown()).toMatchObject({ state: 'waiting' });
  });

  test('that was killed starts again only when its node has removed it', async () => {
    const job = await add();
    const { places, tasks } = primary.system.parts;
    jest.spyOn(console, 'error').mockImplementation(() => {});
    const removal = jest.spyOn(places, 'removeTask').mockRejectedValue(new Error('the node is cut off'));
    tasks.abort(headOf(job), 'it did not end');
    await until(() => removal.mock.calls.length >= 3);
    expect([job.state, started.length]).toEqual(['COMPLETING', 1]);
    removal.mockRestore();
    await runsAgain(1);
  });

  test('starts again after a stop and start of its DRVM, and not in between', async () => {
    const job = await add();
    const signal = jest.spyOn(headOf(job).session, 'signal');
    expect(await call('service.shutDown')).toEqual({ left: 1 });
    expect(signal).toHaveBeenCalledWith(15, 'all');
    exit(job, 0);
    await reaches(job, 'PENDING');
    primary.scheduling.run();
    expect([job.state, await call('service.shutDown')]).toEqual(['PENDING', { left: 0 }]);
    await reopen();
    await runsAgain(1);
  });

  test('stays stopped, also if it has just crashed, and keeps its name until it is removed and gone', async () => {
    const job = await add();
    await expect(control('stop', 'beto')).rejects.toThrow('belongs to ana');
    primary.runs.stop(job, undefined);
    await control('stop');
    exit(job, 1);
    await reaches(job, 'CANCELLED');
    await reopen();
    expect(await shown()).toMatchObject({ state: 'stopped' });
    await control('restart');
    await runsAgain(1);
    await control('remove');
    await expect(add({}, 'beto')).rejects.toMatchObject({ code: 'AlreadyExists' });
    exit(current(), 0);
    await until(() => current() === undefined);
    await expect(slurm('ana', 'scontrol requeue 1')).rejects.toThrow('can be requeued');
    expect((await add({}, 'beto')).id).toBe(2);
  });

  test('admits its owner and the present members of its project, and no namesake of that project', async () => {
    const project = (id, ...names) => [
      { id, name: 'optics', members: names.map((name) => ({ id: `id-${name}`, name })) },
    ];
    linux.projects = project('first', 'ana', 'beto');
    await expect(add({ sharedWith: 'optics' }, 'carla')).rejects.toThrow('you are in no project optics');
    await add({ sharedWith: 'optics', port: 80 });
    const admitted = () =>
      ['ana', 'beto', 'carla'].filter((name) => primary.system.parts.serviceHosts.serverAt(name, 'web'));
    expect(admitted()).toEqual(['ana', 'beto']);
    expect([(await shown('beto')).application, (await shown('carla')).application]).toEqual([
      'service-1',
      null,
    ]);
    linux.projects = project('first', 'carla');
    expect(admitted()).toEqual(['ana', 'carla']);
    linux.projects = project('second', 'beto', 'carla');
    expect(admitted()).toEqual(['ana']);
  });

  test('ends when its owner loses access', async () => {
    const job = await add();
    linux.formerUsers = [{ id: 'id-ana', name: 'ana' }];
    await until(() => job.state === 'COMPLETING');
    exit(job, 0);
    await reaches(job, 'CANCELLED');
  });

  test('is in a backup like a crontab, and a restore holds both', async () => {
    await reopen({ accounts: undefined });
    await add();
    await call('crontab.write', { text: '@daily true\n' });
    const { body } = await call('job.export', { after: 0 });
    await primary.handOver(5_000);
    rmSync(path, { recursive: true });
    path = mkdtempSync(`${tmpdir()}/drvs-jobs-`);
    await openPrimary();
    expect(await primary.methods['job.import']({}, { body })).toEqual({ held: 2 });
    expect(await call('crontab.read')).toMatchObject({ text: '@daily true\n' });
    expect(await shown()).toMatchObject({ state: 'waiting', reason: 'JobHeldUser' });
    await control('restart');
    await reaches(current(), 'RUNNING');
  });
});

describe('a crontab', () => {
  const write = (text) => primary.methods['crontab.write']({ user: 'ana', text }, {});
  const read = () => primary.methods['crontab.read']({ user: 'ana' }).text;
  const ids = () => primary.jobs.table.active().map(({ id }) => id);
  const jobOf = (id): Job => primary.jobs.table.find(id)!;

  // Each test begins at the start of a minute.
  beforeEach(() => skipMinutes(1 - (Date.now() % 60_000) / 60_000 + 0.01));

  test('has one job for each entry, which waits for its next time after each run', async () => {
    await write('#SCRON -J sync --mem=20\r\n* * * * * ./sync.sh --all\r\n');
    const job = jobOf(1);
    expect(await slurm('ana', 'squeue -h -o %i,%j,%T,%r,%m')).toBe('1,sync,PENDING,BeginTime,20M');
    await skipMinutes(1);
    await reaches(job, 'RUNNING');
    await skipMinutes(3);
    expect(started).toHaveLength(1);
    exit(job, 2);
    await reaches(job, 'PENDING');
    const next = job.notBefore;
    expect([next % 60_000, next > Date.now(), job.restarts]).toEqual([0, true, undefined]);
    expect(job.detail).toMatch(/ended as FAILED, with exit code 2$/);
    await slurm('ana', 'scontrol requeue 1');
    expect(job.notBefore).toBe(next + 60_000);
    await expect(slurm('ana', 'scontrol update JobId=1 Name=x')).rejects.toThrow(
      'Cannot modify scrontab jobs',
    );
  });

  test('shows a cancelled entry as disabled, also under a new primary', async () => {
    await write('#SCRON -t 5\n# nightly\n@daily a\n@weekly b');
    await slurm('ana', 'scancel 1');
    await reopen();
    expect(read()).toBe('#DISABLED: #SCRON -t 5\n# nightly\n#DISABLED: @daily a\n@weekly b\n');
    await write('');
    await until(() => ids().length === 0);
    expect(read()).toBeNull();
  });

  test('lets a running job of the former one finish, without overlap or recurrence', async () => {
    await write('* * * * * slow\n');
    await skipMinutes(1);
    await reaches(jobOf(1), 'RUNNING');
    await write('# edited\n* * * * * slow\n');
    await skipMinutes(1);
    await waits(jobOf(2), 'Dependency');
    exit(jobOf(1), 0);
    await reaches(jobOf(2), 'RUNNING');
    expect(jobOf(1).state).toBe('COMPLETED');
  });

  test('is replaced completely or not at all, within the limit on queued jobs', async () => {
    await reopen({ queue: { maxQueued: 2 } });
    await write('@daily a\n@daily b\n');
    await write('@daily c\n@daily d\n');
    await expect(write('@daily e\n#SCRON -c 99\n@daily f\n')).rejects.toThrow('line 3 of the crontab');
    await expect(write('#SCRON -a 1-2\n@daily g\n')).rejects.toThrow('cannot have --array');
    await until(() => String(ids()) === '3,4');
    expect(read()).toBe('@daily c\n@daily d\n');
  });
});
