// The agent's side of loans, with real task folders and modelled control groups.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { BorrowedTasks } from './borrowed-tasks.js';
import { LoanGuard } from './loan-guard.js';
import { Task } from './task.js';
import { TaskLimits } from './task-limits.js';

const MIB = 1_048_576;
const OWN_MIB = 1_000;

let folder: string;
let slices: ReturnType<typeof slice>[];
let guard: LoanGuard;
let lastPid = 0;

const group = (usedMiB = 0) => ({
  usedMiB,
  limitMiB: 0,
  memoryKills: 0,
  isFull: false,
  create() {},
  set({ memoryMiB }) {
    this.limitMiB = memoryMiB ?? this.limitMiB;
  },
  memoryBytes() {
    return this.usedMiB * MIB;
  },
  usage() {
    return { cpuMs: 0, memoryKills: this.memoryKills };
  },
  hasReachedMemoryLimit() {
    return this.isFull;
  },
  pids: () => [],
  peakBytes: () => 0,
  refusedForks: () => 0,
});

function slice(tasks: Task[] = []) {
  const all = group();
  const limits = new TaskLimits(all, () => tasks);
  const borrowed = new BorrowedTasks(
    () => tasks,
    async (task) => void Object.assign(task.group, { usedMiB: 0 }),
  );
  const self = {
    all,
    limits,
    borrowed,
    /** @param lent MiB by id @param loans as `[id, job, MiB]` */
    async update(lent: Record<string, number>, ...loans) {
      const lentMiB = Object.values(lent).reduce((sum, each) => sum + each, 0);
      const spec = {
        lent: { cpus: 1, memoryMiB: lentMiB, ids: Object.keys(lent) },
        borrowed: loans.map(([id, job, memoryMiB]) => ({ id, job, memoryMiB })),
      };
      guard.wake();
      await borrowed.follow(spec);
      limits.set(
        loans.reduce((sum, [, , memoryMiB]) => sum + memoryMiB, OWN_MIB - lentMiB),
        spec,
      );
    },
    start(usedMiB: number, reservation?) {
      const task = new Task({ pid: ++lastPid, reservation }, group(usedMiB), { tasks: folder, link: folder });
      mkdirSync(task.bundle, { recursive: true });
      tasks.push(task);
      borrowed.mark(task);
      limits.admit(task, true);
      return task;
    },
    startJob: (job: number, usedMiB: number, memoryMiB = 300) =>
      self.start(usedMiB, { cpus: 1, memoryMiB, preemptibleJob: job }),
  };
  return self;
}

const reclaimed = (...tasks: Task[]) => {
  jest.advanceTimersByTime(500);
  return tasks.map((task) => task.usage().isReclaimed === true);
};

beforeEach(() => {
  jest.useFakeTimers();
  folder = mkdtempSync(`${tmpdir()}/drvs-loans-`);
  slices = [slice(), slice(), slice()];
  guard = new LoanGuard(
    () => slices,
    (error) => {
      throw error;
    },
  );
});
afterEach(() => {
  jest.useRealTimers();
  rmSync(folder, { recursive: true });
});

test('a lender keeps its limits, and its own borrowers are killed as it needs what they use', async () => {
  const [lender, other, borrower] = slices;
  await lender.update({ a: 300, b: 300 });
  await other.update({ c: 300 });
  await borrower.update({}, ['a', 1, 300], ['b', 2, 300], ['c', 3, 300]);
  const jobs = [borrower.startJob(1, 100), borrower.startJob(2, 200), borrower.startJob(3, 300)];
  const login = lender.start(0);
  expect([lender.all.limitMiB, login.group.limitMiB]).toEqual([OWN_MIB, OWN_MIB]);
  login.group.usedMiB = 650;
  expect(reclaimed(...jobs)).toEqual([false, false, false]);
  login.group.usedMiB = 750;
  expect(reclaimed(...jobs)).toEqual([false, true, false]);
  login.group.usedMiB = 990;
  expect(reclaimed(...jobs)).toEqual([true, true, false]);
  await lender.update({ a: 300 });
  expect(lender.all.limitMiB).toBe(OWN_MIB);
});

test('a loan that 0.5.0 has stored without ids is reclaimed too', async () => {
  const [lender, borrower] = slices;
  await lender.update({ a: 300 });
  lender.borrowed.loans.lent.ids = undefined;
  await borrower.update({}, [undefined, 1, 300]);
  const job = borrower.startJob(1, 300);
  lender.start(800);
  expect(reclaimed(job)).toEqual([true]);
});

test('a slice refuses to lend what its tasks have taken', async () => {
  await slices[0].update({});
  slices[0].start(800);
  await expect(slices[0].update({ a: 300 })).rejects.toThrow('use 800 MiB');
});

test('a loan that ends while the agent is away kills its job, and no preemptible job in the slice’s own room', async () => {
  await slices[0].update({}, ['a', 1, 300]);
  const tasks = [slices[0].startJob(1, 100), slices[0].startJob(2, 100)];
  await slice(tasks).update({});
  expect(reclaimed(...tasks)).toEqual([true, false]);
});

test('a borrower’s logins get none of its loan, and reservations do not keep the loan from ending', async () => {
  const [borrower] = slices;
  await borrower.update({}, ['a', 1, 300]);
  borrower.startJob(1, 10);
  borrower.startJob(2, 100, 900);
  const login = borrower.start(0);
  expect(login.group.limitMiB).toBe(896);
  login.group.usedMiB = 896;
  await borrower.update({});
  expect(borrower.all.limitMiB).toBe(OWN_MIB);
});

test.each([
  ['its node', false, { isReclaimed: true, memoryKills: 0 }],
  ['its own limit', true, { isReclaimed: undefined, memoryKills: 1 }],
])('a borrower that the kernel kills for %s', async (_, isFull, expected) => {
  await slices[0].update({}, ['a', 1, 300]);
  const job = slices[0].startJob(1, 100);
  Object.assign(job.group, { memoryKills: 1, isFull });
  const { isReclaimed, memoryKills } = job.usage();
  expect({ isReclaimed, memoryKills }).toEqual(expected);
});
