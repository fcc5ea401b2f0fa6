import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { readTable } from '../../supervisor/primary/task-table.js';
import { LinuxPrimary } from '../primary.js';
import type { Job } from './job-record.js';
import { JobTable } from './job-table.js';
import { tasksOf } from './job-tasks.js';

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

/** A node has two CPUs. Its containers run nothing, so a test says when a task exits. */
function serve(method: string, params: { pid: number; keep: number[] }): unknown {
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
    call: async (_index, method, params) => ({ result: serve(method, params) }),
  };
  const options = {
    claim: { index: 0, epoch: 0, term: 1 },
    peers,
    stateFolder,
    slice: { layout: {} },
    files: { requireRoom: async () => {}, append: async () => {} },
    spec: () => ({ drvmName: 'lab' }),
    emit() {},
  };
  primary = new LinuxPrimary(
    options as never,
    await readTable(stateFolder),
    await JobTable.read(stateFolder),
  );
  await primary.open();
}

beforeEach(async () => {
  path = mkdtempSync(`${tmpdir()}/drvs-jobs-`);
  started = [];
  canStart = true;
  nodes = ['n1'];
  measure = () => REPORT;
  await openPrimary();
});
afterEach(async () => {
  await primary.handOver(5_000);
  rmSync(path, { recursive: true, maxRetries: 3 });
});

const submit = (cpus: number, submission = {}, job = {}): Promise<Job> =>
  primary.jobs.submit({
    submission: {
      kind: 'batch',
      user: 'ana',
      cwd: '/home',
      request: { ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryMiB: 64 },
      ...submission,
    },
    job: { name: 'job', ...job },
    payload: { argv: [], env: {}, cwd: '/home', stdin: false, script: btoa('#!/bin/sh\n') },
  });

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

test('a job waits until an earlier one frees the CPUs', async () => {
  const [first, second] = [await submit(2), await submit(1)];
  await reaches(first, 'RUNNING');
  await until(() => primary.scheduling.reasonOf(second) === 'Resources');
  exit(first, 0);
  await reaches(second, 'RUNNING');
});

test('a job that no node can hold is refused', async () => {
  await expect(submit(3)).rejects.toMatchObject({ code: 'InsufficientResources' });
});

test('a repeated submission with the same key makes one job', async () => {
  const [first, second] = await Promise.all([1, 1].map((cpus) => submit(cpus, { requestKey: 'key' })));
  expect(second).toBe(first);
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
