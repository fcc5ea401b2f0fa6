import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { CgroupTree } from '../../host/cgroups/cgroup-tree.js';
import { PersonGroups } from './person-groups.js';
import { TaskLimits } from './task-limits.js';

const ROOM = { cpuMilli: 10_000, memoryMiB: 1_000, pids: 2_500, hasColleagues: true };
let base: string;
let groups: PersonGroups;
let removed: string[];

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'drvs-groups-'));
  removed = [];
  const tree = new CgroupTree(
    ['cpu', 'memory', 'pids'].map((controller) => ({ controller, version: 2, base })),
  );
  groups = new PersonGroups(tree.group(), (name) => removed.push(name));
});
afterEach(() => rmSync(base, { recursive: true }));

const task = (uid, more = {}) => ({ uid, cpus: 0, memoryMiB: 0, isBusy: false, ...more });
const read = (uid, file) => readFileSync(join(base, `uid-${uid}`, file), 'utf8');
const memoryOf = (uid) => Number(read(uid, 'outside/memory.max')) / 2 ** 20;

test.each([
  ['four fifths of the memory', {}, {}, 800],
  ['all but a login’s memory as the only account', { hasColleagues: false }, {}, 968],
  ['what the policy allows', { outsideMemoryMiB: 990 }, {}, 1_000],
  ['all memory while a task arrives', {}, { isRestoring: true }, 1_000],
])('a person gets %s', (_, room, load, memoryMiB) => {
  groups.update({ ...ROOM, ...room }, [task(1, load)]);
  expect(memoryOf(1)).toBe(memoryMiB);
});

test('a newcomer gets a share of the rest, and leaves the first person room to grow', () => {
  for (const memoryMiB of [0, 240, 240])
    groups.update(ROOM, [task(1, { memoryMiB: 700 }), task(2, { memoryMiB })]);
  expect([1, 2].map(memoryOf)).toEqual([730, 240]);
});

test('a person at their limit of processes leaves a fifth', () => {
  groups.update(ROOM, [task(1)]);
  for (const group of ['', 'uid-1']) writeFileSync(join(base, group, 'pids.current'), '2000');
  groups.update(ROOM, [task(1), task(2)]);
  expect([1, 2].map((uid) => read(uid, 'pids.max'))).toEqual(['2000', '400']);
});

test('busy tasks outside the queue yield CPU time to a colleague’s job, and get all of it afterwards', () => {
  const busy = task(1, { cpus: 10, isBusy: true });
  groups.update(ROOM, [busy, task(2, { reservedCpus: 6, cpus: 6 })]);
  expect([read(1, 'outside/cpu.max'), read(1, 'cpu.weight'), read(2, 'cpu.weight')]).toEqual([
    '72000 20000',
    '100',
    '700',
  ]);
  groups.update(ROOM, [busy]);
  expect(read(1, 'outside/cpu.max')).toBe('max');
});

test('a person whose memory is used up starts no further task, and a colleague gets a share of the rest', () => {
  const tasks = [];
  const limits = new TaskLimits({ create() {}, set() {}, memoryBytes: () => 0 }, () => tasks, groups);
  limits.configure({ linux: { accounts: 'personal' }, limits: ROOM });
  limits.assume(1_000);
  limits.hasColleagues = true;
  const admit = (uid) => {
    let memoryMiB = 0;
    // The task takes all that it gets.
    const group = {
      create() {},
      memoryBytes: () => memoryMiB * 2 ** 20,
      set: (own) => ({ memoryMiB } = own),
    };
    tasks.push({ group, identity: { account: { uid } }, parentGroups: [`uid-${uid}`, 'outside'] });
    limits.admit(tasks.at(-1), true);
    return memoryMiB;
  };
  expect(admit(1)).toBe(800);
  expect(() => admit(1)).toThrow("your share of the DRVM's memory is used up");
  expect(admit(2)).toBe(160);
});

test('the groups of a person without tasks are removed after a minute', () => {
  groups.update(ROOM, [task(1), task(2)], 0);
  groups.update(ROOM, [task(2)], 61_000);
  expect(removed).toEqual(['uid-1']);
});
