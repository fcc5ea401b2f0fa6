import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { MockSlices } from '../../../../test/support/mock-slices.js';
import { areGpusOnlyInJobs } from '../supervisor/gpu-keys.js';
import { guestSystem } from '../supervisor/primary/guest-system.js';

let site: MockSlices;
beforeEach(async () => {
  site = await new MockSlices({ nodes: 2, people: 2 }).open();
});
afterEach(() => site.close());

const { signal } = new AbortController();
const manager = { id: 'id0', name: 'person0', access: 'manage' };
const token = { ...manager, access: 'use', isLimited: true };
const call = async (asker, method, params) =>
  site.primary.methods[method]({ ...params, asker }, { signal, body: Buffer.from('ls') });
const taskOf = async (asker, method, params) =>
  site.parts.table.known((await call(asker, method, params)).pid);
const run = (asker) => taskOf(asker, 'process.start', { program: 'sh', args: [], node: null });
const openConsole = (asker, node = null) =>
  taskOf(asker, 'console.open', {
    command: [],
    env: {},
    node,
    rows: 24,
    columns: 80,
    echo: true,
    login: true,
  });
const commandsOf = (task) => guestSystem(site.parts, task, () => []);

async function loginOf(console) {
  const response = await site.primary.system.interactive.logins.serveTerminal(console, signal);
  return site.parts.table.alive().find(({ record }) => response.endsWith(` ${record.loginKey}`));
}

/** A task, one that it starts with `on`, a console, and the login task that this joins. */
async function tasksOf(asker) {
  const [task, console] = [await run(asker), await openConsole(asker)];
  const child = await commandsOf(task).start({ ppid: task.pid, node: null, argv: ['sh'] });
  return [task, child, console, await loginOf(console)];
}

test('a manager’s tasks have a manager’s rights until a limited token has used the account', async () => {
  const { pid } = await site.start(1);
  const owners = await tasksOf(manager);
  await call({ ...token, access: 'view' }, 'console.list', {});
  for (const task of owners) expect(await commandsOf(task).kill(pid, 'CONT')).toMatchObject({ pid });
  const tokens = await tasksOf(token);
  for (const task of [...tokens, ...owners, await run(manager)])
    await expect(commandsOf(task).kill(pid, 'CONT')).rejects.toThrow('belongs to person1');
  expect(await call(manager, 'process.kill', { pid, signal: 'CONT' })).toMatchObject({ pid });
});

test('a primary learns from the API that a limited token has used the account before', async () => {
  const [{ pid }, task] = [await site.start(1), await run({ ...manager, isAccountExposed: true })];
  await expect(commandsOf(task).kill(pid, 'CONT')).rejects.toThrow('belongs to person1');
});

test('a demoted manager loses the rights in tasks that already run', async () => {
  const [{ pid }, task] = [await site.start(1), await run(manager)];
  await call({ ...manager, access: 'use' }, 'console.list', {});
  await expect(commandsOf(task).kill(pid, 'CONT')).rejects.toThrow('belongs to person1');
});

test('a limited token cannot type into its owner’s console or task, or join their login from a task', async () => {
  const [{ pid }, { record }] = [await run(manager), await openConsole(manager)];
  const { number: console } = record.console;
  await expect(call(token, 'console.input', { console })).rejects.toThrow('a limited token cannot');
  await expect(call(token, 'process.input', { pid, offset: 0 })).rejects.toThrow('a limited token cannot');
  expect(await call(manager, 'console.input', { console })).toEqual({ taken: 2 });
  expect(await loginOf(await run(token))).toBeUndefined();
});

test('a console joins the oldest login of its person, or one on the node that it names', async () => {
  const first = await loginOf(await openConsole(manager, 'node1'));
  const second = await loginOf(await openConsole(manager, 'node0'));
  expect([first.record.node, second.record.node]).toEqual(['node1', 'node0']);
  expect(await loginOf(await openConsole(manager))).toBe(first);
  expect(await loginOf(await openConsole(manager, 'node0'))).toBe(second);
});

test('personal and site accounts keep the GPUs for jobs without a policy, and tasks are told so', () => {
  const specs = [{}, { accounts: 'personal' }, { accounts: 'site', queue: { gpusOnlyInJobs: false } }];
  expect(specs.map((linux) => areGpusOnlyInJobs({ linux }))).toEqual([false, true, true]);
  const { launcher, nodes } = site.parts;
  expect(launcher.defaultEnvironment('person0').DRVS_GPU_NOTICE).toBeUndefined();
  nodes.reportOf(1).jobs.gpus.push('cdi:nvidia.com/gpu=0');
  expect(launcher.defaultEnvironment('person0')).toMatchObject({
    DRVS_GPU_NOTICE: expect.stringContaining('srun --gpus'),
    PATH: expect.stringMatching(/^\/\.drvs\/bin\/gpu:\/home\/person0\//),
  });
});
