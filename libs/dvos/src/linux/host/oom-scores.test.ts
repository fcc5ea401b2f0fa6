import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { OomScores } from './oom-scores.js';

const MIB = 1_048_576;
const LIMIT_MIB = 1_000;

let proc: string;
let scores: OomScores;
let nowMs: number;
let lastPid = 100;

beforeEach(() => {
  proc = mkdtempSync(join(tmpdir(), 'drvs-proc-'));
  scores = new OomScores(proc);
  nowMs = 0;
});
afterEach(() => rmSync(proc, { recursive: true }));

/** An init, and processes of these sizes in MiB. */
function task(...sizes: number[]) {
  const pids = [0, ...sizes].map(() => ++lastPid);
  for (const [at, pid] of pids.entries()) {
    mkdirSync(join(proc, String(pid)));
    writeFileSync(join(proc, `${pid}/oom_score_adj`), at === 0 ? '0' : '1000');
  }
  return {
    sizes: [1, ...sizes],
    temporaryMiB: 0,
    isChain: false,
    pids,
    group: { pids: () => pids },
    wasStarted: true,
  };
}
type FakeTask = ReturnType<typeof task>;

function measure(seconds: number, ...tasks: FakeTask[]): void {
  for (const { pids, sizes, isChain } of tasks) {
    for (const [at, pid] of pids.entries())
      writeFileSync(
        join(proc, `${pid}/status`),
        `PPid:\t${isChain ? pid - 1 : pids[0]}\nNSpid:\t${pid}\t${at + 1}\nVmRSS:\t${sizes[at]! * 1_024} kB\n`,
      );
  }
  const bytesOf = ({ sizes, temporaryMiB }: FakeTask) =>
    sizes.reduce((sum, size) => sum + size, temporaryMiB) * MIB;
  nowMs += seconds * 1_000;
  scores.update(
    new Map(tasks.map((each) => [each as never, { memoryBytes: bytesOf(each) }])),
    LIMIT_MIB * MIB,
    nowMs,
  );
}

const adjustments = ({ pids }: FakeTask) =>
  pids.map((pid) => Number(readFileSync(join(proc, `${pid}/oom_score_adj`), 'utf8')));

/** As the kernel's oom_badness. */
function victim(...tasks: FakeTask[]): number {
  const worst = tasks.map((each) =>
    Math.max(
      ...adjustments(each).map((adjustment, at) => each.sizes[at]! + (adjustment * LIMIT_MIB) / 1_000),
    ),
  );
  return worst.indexOf(Math.max(...worst));
}

test.each([
  [undefined, 0],
  ['open', 1],
])('a job is the victim only if it runs on a loan (%s)', (loan, expected) => {
  const tasks = [task(300), Object.assign(task(400), { identity: { reservation: {} }, loan })];
  measure(1, ...tasks);
  tasks[0]!.sizes[1] = 600;
  expect(victim(...tasks)).toBe(expected);
});

test('a task that grows between two measurements is the victim, though its neighbour is larger and has just grown', () => {
  const tasks = [task(5), task(700)];
  measure(1, ...tasks);
  tasks[0]!.sizes[1] = 298;
  expect(victim(...tasks)).toBe(0);
});

test('a task that is measured just before it reaches the limit is the victim, though its neighbour grew more a moment ago', () => {
  const tasks = [task(5), task(700)];
  measure(1, ...tasks);
  tasks[0]!.sizes[1] = 296;
  measure(1, ...tasks);
  expect(victim(...tasks)).toBe(0);
  // The kernel reclaims what it can before it kills.
  measure(1, ...tasks);
  expect(victim(...tasks)).toBe(0);
});

test.each([
  ['slowly', (grower: FakeTask) => grower.sizes[1]!++],
  ['in /tmp', (grower: FakeTask) => grower.temporaryMiB++],
])('a task of small processes that grows %s is the victim, not the largest process', (_how, grow) => {
  const tasks = [task(700), task(4, 4, 4, 4), task(200)];
  measure(1, ...tasks);
  measure(60, ...tasks);
  grow(tasks[1]!);
  measure(1, ...tasks);
  expect(victim(...tasks)).toBe(1);
});

test('an init keeps its score, and so does a task that is being restored', () => {
  const [running, restoring] = [task(400), { ...task(500), wasStarted: false }];
  measure(1, running, restoring);
  expect([adjustments(running), adjustments(restoring)]).toEqual([
    [0, 600],
    [0, 1_000],
  ]);
});

test("a notebook's kernel comes before its server, even if the server has just grown too", () => {
  const notebook = { ...task(120, 300), isChain: true };
  measure(1, notebook);
  notebook.sizes[2] = 860;
  measure(1, notebook);
  notebook.sizes[1] += 15;
  const [, server, kernel] = adjustments(notebook).map((adjustment, at) => adjustment + notebook.sizes[at]);
  expect(kernel).toBeGreaterThan(server);
});
