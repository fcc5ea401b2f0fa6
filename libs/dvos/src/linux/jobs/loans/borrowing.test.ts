// A real primary and its journals. Its job borrows on n2 and n3, whose agents may kill it before the primary hears of a recall.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DrvsError } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { InitSession } from '../../../supervisor/init/session.js';
import { readTable } from '../../../supervisor/primary/task-table.js';
import { applyReport } from '../../../supervisor/primary/usage.js';
import { LinuxPrimary } from '../../primary.js';
import { JobTable } from '../records/job-table.js';

const MIB = 2 ** 20;
const NODES = ['n1', 'n2', 'n3'];
const LENDING = [1, 2];
const LOAN = { job: 1, cpus: 1, cpuMilli: 1_000, memoryMiB: 600 };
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
/** The requests that an agent cannot carry out for a task that it has killed. */
const NEEDS_TASK = /^(task.start|migration.(prepare|retire|revert|release)|checkpoint.(freeze|load))$/;

let path: string;
let primary: LinuxPrimary;
let hasLoan: boolean;
/** By slice, the task that its agent has. */
let tasks: Map<number, { pid: number; isReclaimed?: boolean }>;
/** The agent of n3 kills its task when it gets this request. */
let killAt: string | undefined;
let writes: Promise<unknown>[];

const usageOf = ({ pid, isReclaimed }) => ({
  pid,
  isRunning: !isReclaimed,
  isReclaimed,
  cpuMs: 0,
  memoryBytes: 0,
  processes: 0,
  memoryKills: 0,
  refusedForks: 0,
});

function reportOf(index: number) {
  const borrowed = hasLoan && LENDING.includes(index) ? [LOAN] : [];
  const memoryLimitBytes = (700 + 600 * borrowed.length) * MIB;
  return {
    cpuMilli: 1_000 + 1_000 * borrowed.length,
    memoryLimitBytes,
    isStopping: false,
    jobs: {
      guaranteedCpuMilli: 1_000,
      ceilingCpuMilli: 1_000,
      ceilingMemoryBytes: 700 * MIB,
      gpus: [],
      loans: { lent: { cpus: 0, memoryMiB: 0 }, borrowed },
    },
    tasks: tasks.has(index) ? [usageOf(tasks.get(index))] : [],
  };
}

function serve(index, method, params) {
  if (['task.start', 'checkpoint.reserve'].includes(method))
    tasks.set(index, { pid: (params.task ?? params).pid });
  const task = tasks.get(index);
  if (index === 2 && method === killAt) [task.isReclaimed, killAt] = [true, undefined];
  if (task?.isReclaimed && NEEDS_TASK.test(method)) throw new DrvsError('MigrationFailed', 'it has ended');
  if (method === 'slice.join') return { pids: task ? [task.pid] : [], proof: null, report: reportOf(index) };
  if (method === 'slice.measure') return reportOf(index);
  if (method === 'migration.prepare') return PROFILE;
  if (method === 'checkpoint.freeze') return { bytes: MIB };
  if (method === 'migration.revert') return { isRestored: false };
  if (method === 'migration.discard' && params.withTask) tasks.delete(index);
  if (method !== 'task.remove') return {};
  return task?.pid === params.pid && tasks.delete(index) ? usageOf(task) : null;
}

async function openPrimary(): Promise<void> {
  const stateFolder = { path, guard: (work) => writes[writes.push(work()) - 1] };
  const options = {
    claim: { index: 0, epoch: 0, term: 1 },
    peers: {
      self: 0,
      all: () => NODES.map((nodeName, index) => ({ index, nodeName })),
      has: () => true,
      isUp: () => true,
      nameOf: (index) => NODES[index],
      indexOf: (name) => NODES.indexOf(name),
      call: async (index, method, params) => ({ result: serve(index, method, params) }),
    },
    stateFolder,
    slice: { layout: {} },
    files: {
      requireRoom: async () => {},
      append: async () => {},
      poolSpace: async () => ({ spareBytes: 1_000 * MIB, freeBytes: 1_000 * MIB }),
      usage: { attach() {}, diskOf() {}, isOverLimit: () => false },
    },
    spec: () => ({ drvmName: 'lab', linux: {} }),
    emit() {},
  };
  primary = new LinuxPrimary(options, await readTable(stateFolder), await JobTable.read(stateFolder));
  await primary.open();
  primary.jobs.wake();
}

const job = () => primary.jobs.table.find(1);
const parts = () => primary.system.parts;
const report = () => NODES.forEach((_, index) => void applyReport(parts(), index, reportOf(index)));
const exit = (task, exitCode) => parts().tasks.exited(task, { exitCode, signal: null, reason: null });
const head = () => parts().table.known(job().run.parts[0].pid);
/** The API tells the primary about the loan. @returns whether that has returned it */
const tell = (recallInMs?: number): boolean =>
  primary.methods['job.borrow']({ offers: [], loans: [{ job: 1, nodes: ['n2', 'n3'], recallInMs }] }).returned
    .length > 0;
const kill = (...indexes: number[]) => {
  for (const index of indexes) tasks.get(index).isReclaimed = true;
};

/** Meanwhile, the tasks that the primary kills exit. */
async function reaches(state: string, restarts = 0): Promise<void> {
  const isMet = () => {
    for (const task of parts().table.alive()) if (task.isTerminating && job().run?.stop) exit(task, 137);
    return job().state === state && (job().restarts ?? 0) >= restarts && !primary.jobs.isBusy(job());
  };
  await poll(isMet, { timeoutMs: 10_000, intervalMs: 2 });
  expect(job().state).toBe(state);
}

async function lend(): Promise<void> {
  hasLoan = true;
  report();
  primary.methods['job.borrow']({ offers: [], loans: [] });
  tell();
}

/** Ends the loan, and checks that the job runs on the next one. */
async function expectRunsAgain(restarts: number): Promise<void> {
  await reaches('PENDING');
  expect(job().isHeld).toBeUndefined();
  // A node that has failed to start it is avoided for a while.
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 15_000);
  await lend();
  await reaches('RUNNING');
  expect(job().restarts ?? 0).toBe(restarts);
}

beforeEach(async () => {
  jest.spyOn(console, 'error').mockImplementation(() => {});
  jest.spyOn(InitSession.prototype, 'detach').mockResolvedValue();
  path = mkdtempSync(`${tmpdir()}/drvs-borrowing-`);
  [hasLoan, tasks, killAt, writes] = [true, new Map(), undefined, []];
  await openPrimary();
  await primary.jobs.submit({
    submission: {
      kind: 'batch',
      user: 'ana',
      cwd: '/home',
      mayRequeue: true,
      isPreemptible: true,
      request: { ranks: 2, cpusPerRank: 1, minParts: 2, maxParts: 2, memoryMiB: 600 },
    },
    job: { name: 'job' },
    payload: { argv: [], env: {}, cwd: '/home', stdin: false, script: btoa('#!/bin/sh\n') },
  });
  await lend();
  await reaches('RUNNING');
});
afterEach(async () => {
  await primary.handOver(5_000);
  jest.restoreAllMocks();
  rmSync(path, { recursive: true, maxRetries: 3 });
});

const otherIndex = (): number => LENDING.find((index) => index !== head().index);

test.each([
  ['from a report, while the slices still list the loan', () => [kill(1, 2), report()]],
  ['from the API, after the deadline', () => [kill(1, 2), tell(-1), report()]],
  ['from its script’s death', () => [kill(1, 2), exit(head(), 137)]],
  ['after its script has failed for lack of a task', () => [kill(otherIndex()), exit(head(), 1)]],
  ['after its script has exited with 0 without that task', () => [kill(otherIndex()), exit(head(), 0)]],
  [
    'after a failover',
    async () => {
      await primary.jobs.table.flush();
      await parts().table.flush();
      primary.system.close();
      await Promise.allSettled(writes);
      kill(1, 2);
      await openPrimary();
      report();
    },
  ],
])('a killed borrower is requeued if its primary hears of it %s', async (_, events) => {
  await events();
  await reaches('PENDING');
  expect(job()).toMatchObject({ recalls: 1, detail: expect.stringMatching(/^requeued at the recall/) });
  await expectRunsAgain(1);
});

test('a killed borrower starts again in its own room if the report of its end no longer lists the loan', async () => {
  kill(2);
  hasLoan = false;
  report();
  await reaches('RUNNING', 1);
  expect(job()).toMatchObject({ recalls: 1, restarts: 1 });
});

test('a borrower is requeued if its slice has restarted and forgotten the kill', async () => {
  tasks.delete(2);
  await parts().nodes.join(2);
  await expectRunsAgain(1);
});

test.each(['migration.prepare', 'checkpoint.freeze', 'migration.retire'])(
  'a borrower that is killed at %s of its save is requeued, and not held',
  async (method) => {
    killAt = method;
    tell(60_000);
    await poll(() => !killAt && !primary.jobs.isBusy(job()), { timeoutMs: 10_000, intervalMs: 2 });
    report();
    await expectRunsAgain(1);
  },
);

test.each([
  ['checkpoint.load', 0],
  ['migration.release', 1],
])('a borrower that is killed at %s of its resume is not held', async (method, restarts) => {
  tell(60_000);
  await reaches('PENDING');
  killAt = method;
  await lend();
  await poll(() => !killAt, { timeoutMs: 10_000, intervalMs: 2 });
  await expectRunsAgain(restarts);
});

test('a borrower that is killed while it starts is not held', async () => {
  kill(2);
  report();
  await reaches('PENDING');
  killAt = 'task.start';
  await lend();
  await poll(() => !killAt, { timeoutMs: 10_000, intervalMs: 2 });
  await expectRunsAgain(1);
});

test('a killed borrower returns its loan, and starts in its own room as soon as that has ended', async () => {
  tell();
  kill(1);
  report();
  await reaches('PENDING');
  primary.scheduling.run();
  expect([job().state, tell()]).toEqual(['PENDING', true]);
  hasLoan = false;
  report();
  await reaches('RUNNING');
});

test('no number of recalls gets a job held', async () => {
  for (let restarts = 1; restarts <= 12; restarts++) {
    kill(2);
    report();
    await expectRunsAgain(restarts);
  }
});

test.each([
  ['FAILED', () => exit(head(), 1)],
  ['CANCELLED', () => [primary.runs.stop(job(), 'CANCELLED'), kill(1, 2), report()]],
])('a borrower can still end as %s', async (state, events) => {
  events();
  await reaches(state);
});
