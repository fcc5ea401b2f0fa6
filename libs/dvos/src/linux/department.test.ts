import { readFileSync, statSync } from 'node:fs';
import { BASE_TASK_SLOTS, MAX_HEADER_BYTES, MAX_TASKS, taskAddress } from '@drvs/contracts';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { MockSlices } from '../../../../test/support/mock-slices.js';
import { RouteTable } from './host/route-table.js';
import { nameTasks } from './host/task-names.js';
import { jobSlices } from './jobs/scheduling/capacity.js';

jest.setTimeout(60_000);

let site: MockSlices;
afterEach(() => {
  jest.restoreAllMocks();
  return site.close();
});

const times = (count, work) => Promise.all(Array.from({ length: count }, (_, nth) => work(nth)));

describe('routes', () => {
  /** By node: the calls that its agent has served, and the routes that it has given to the network. */
  let agents = [];

  function newAgent(index) {
    const agent = { calls: [], tasks: [], hosts: `${site.folder}/hosts${index}` };
    const route = async (tasks) => void Object.assign(agent, { tasks });
    return Object.assign(agent, { table: new RouteTable({ folder: agent, network: { route } }) });
  }

  async function open() {
    site = new MockSlices({ nodes: 4, people: 3 });
    agents = await times(4, newAgent);
    site.intercept = (index, method, params) => {
      if (!/route/i.test(method)) return undefined;
      const { calls, table, isFailing } = agents[index];
      if (isFailing) throw new Error('the agent is away');
      calls.push(`${method} ${params.tasks.length}`);
      return method === 'slice.route' ? table.replace(params) : table.change(params);
    };
    await site.open();
    await site.parts.nodes.route();
  }

  async function expectAllCurrent() {
    await site.parts.nodes.route();
    const routes = site.parts.table.alive().map(({ pid, slot, index, uid }) => ({ pid, slot, index, uid }));
    for (const { tasks } of agents) expect(new Set(tasks)).toEqual(new Set(routes));
  }

  test('a slice gets all routes when it joins, and then only starts, moves and exits', async () => {
    await open();
    const first = await site.start(0, 'node1');
    await expectAllCurrent();
    const second = await site.start(1, 'node2');
    await expectAllCurrent();
    await site.parts.tasks.beginMove(first, 3);
    site.parts.tasks.commitMove(first);
    site.parts.tasks.finishMove(first);
    await expectAllCurrent();
    await site.exit(second);
    await expectAllCurrent();
    await site.open();
    await expectAllCurrent();
    const changes = [1, 1, 1, 0].map((count) => `slice.changeRoutes ${count}`);
    expect(agents[3].calls).toEqual(['slice.route 0', ...changes, 'slice.route 1']);
    expect(readFileSync(agents[3].hosts, 'utf8')).toContain(`${taskAddress(first.slot)} task-${first.pid} `);
  });

  test('an agent that has restarted or has failed gets all routes', async () => {
    jest.spyOn(console, 'error').mockImplementation(() => {});
    await open();
    await site.start(0);
    await expectAllCurrent();
    agents[1] = newAgent(1);
    agents[2].isFailing = true;
    await site.start(1);
    await site.parts.nodes.route();
    agents[2].isFailing = false;
    await expectAllCurrent();
    await site.start(2);
    await expectAllCurrent();
  });

  test('a new task is sent at once to its person’s nodes, and to all if its address was just another’s', async () => {
    await open();
    const former = await site.start(0, 'node1');
    await expectAllCurrent();
    // No timer may send the routes meanwhile.
    jest.spyOn(globalThis, 'setTimeout').mockReturnValue({ unref() {} });
    const knowing = async (task) => {
      await site.parts.nodes.routeFor({ ...task, record: {} });
      return agents.map(({ tasks }) => tasks.some(({ pid }) => pid === task.pid));
    };
    expect(await knowing({ pid: 8, slot: 7, index: 1, uid: former.uid })).toEqual([true, true, false, false]);
    expect(await knowing({ pid: 9, slot: former.slot, index: 1, uid: former.uid + 1 })).toEqual([
      true,
      true,
      true,
      true,
    ]);
  });
});

test('placement counts the starts, moves and exits since the last report', async () => {
  site = await new MockSlices({ nodes: 3, people: 1 }).open();
  const tasks = await times(6, () => site.start(0));
  expect(tasks.map(({ index }) => index)).toEqual([0, 1, 2, 0, 1, 2]);
  await site.exit(tasks[2]);
  expect((await site.start(0)).index).toBe(2);
  await site.parts.tasks.beginMove(tasks[1], 0);
  site.parts.tasks.commitMove(tasks[1]);
  await site.parts.table.save(tasks[1]);
  expect(site.parts.nodes.lastCounted().map(({ taskCpus }) => taskCpus.length)).toEqual([3, 1, 2]);
});

test('tasks beyond the base slots get addresses and names, unless a slice cannot route them', async () => {
  site = new MockSlices({ nodes: 2, people: 1 });
  const add = () => site.parts.table.add({ index: 0, command: 'sleep', startedAt: 0, cpuMs: 0 });
  const hosts = `${site.folder}/hosts`;
  site.maxTasks = undefined;
  await site.open();
  const base = await times(BASE_TASK_SLOTS, add);
  nameTasks(hosts, base);
  const baseBytes = statSync(hosts).size;
  expect(add).toThrow('the DRVM has 4096 tasks');

  site.maxTasks = MAX_TASKS;
  await site.parts.nodes.join(0);
  await site.parts.nodes.join(1);
  const more = await times(MAX_TASKS - BASE_TASK_SLOTS, add);
  expect(add).toThrow('the DRVM has 20480 tasks');
  nameTasks(hosts, more.slice(0, 1));
  const grownBytes = statSync(hosts).size;
  nameTasks(hosts, more);
  expect([baseBytes < 132_000, statSync(hosts).size]).toEqual([true, grownBytes]);
  const lines = readFileSync(hosts, 'utf8').split('\n').slice(2, -1);
  expect(new Set(lines.map((line) => line.trim()))).toEqual(
    new Set([...base, ...more].map(({ pid, slot }) => `${taskAddress(slot)} task-${pid}`)),
  );
});

test('a list of 20,000 tasks with long commands fits in one response', async () => {
  site = await new MockSlices({ nodes: 1, people: 1 }).open();
  const record = { index: 0, command: 'ñ'.repeat(1_024), startedAt: 0, cpuMs: 0 };
  await times(20_000, () => site.parts.table.add(record));
  const rows = await site.call(0, 'process.list', {});
  expect(rows).toHaveLength(20_000);
  expect(Buffer.byteLength(JSON.stringify(rows))).toBeLessThan(MAX_HEADER_BYTES);
});

test('accounts are sent only when they change', async () => {
  site = new MockSlices({ nodes: 2, people: 2 });
  const counts = [];
  site.intercept = (index, method, { accounts }) => {
    if (method !== 'slice.hosts') return undefined;
    counts[index] = accounts?.length;
    return undefined;
  };
  await site.open();
  site.disk.usedBytes++;
  await site.parts.nodes.sendSettings();
  expect(counts).toEqual([undefined, undefined]);
  await site.start(2);
  expect(counts).toEqual([3, 3]);
});

test('500 people have 2,000 connections and 100 consoles, which the queue leaves room for and the next primary keeps', async () => {
  site = await new MockSlices({ nodes: 50, people: 500 }).open();
  const streams = await times(2_000, (nth) => site.connect(nth % 500));
  const request = { command: ['cat'], env: {}, node: null, rows: 24, columns: 80, echo: true };
  await times(100, (person) => site.call(person, 'console.open', request));
  const [primary, other] = jobSlices(site.parts).map(({ offered }) => offered.memoryMiB);
  expect(other - primary).toBeGreaterThan(100);
  const read = site.call(0, 'stream.read', { stream: streams[0], offset: 0 }).catch((error) => error);
  const { signal } = site.parts;
  await site.open();
  expect(await read).toBe(signal.reason);
  const write = (nth) =>
    site.call(nth % 500, 'stream.write', { stream: streams[nth], offset: 0 }, Buffer.from('ls'));
  expect(await times(2_000, write)).toEqual(Array(2_000).fill({ nextOffset: 2, isClosed: false }));
  expect(await site.call(99, 'console.list', {})).toHaveLength(1);
});

test('connections are refused when the primary’s slice has no memory for them, until one closes', async () => {
  site = await new MockSlices({ nodes: 1, people: 50, memoryMiB: 60 }).open();
  const streams = await times(50, (person) => site.connect(person));
  site.report();
  const fill = async () => {
    while (streams.length < 1_000) streams.push(await site.connect(streams.length % 50));
  };
  await expect(fill()).rejects.toThrow('no memory left for more connections');
  expect(streams.length).toBeGreaterThan(480);
  await site.call(0, 'stream.close', { stream: streams[0] });
  await expect(site.connect(0)).resolves.toBeDefined();
});
