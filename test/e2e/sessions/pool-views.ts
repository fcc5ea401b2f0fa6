// Two more nodes, each with its own bindfs mount of the stack's pool, and so with its own device number, like NFS clients.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { downloadVariables } from '@drvs/drvmm-core/host';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { eventually, ROOT } from '../../support/stack.js';
import { rest, SLOW_MS, stack } from '../interactive/site.js';
import type { Drvm } from './drvm.js';

export const VIEW_NODES = ['view1', 'view2'];
const AGENT = join(ROOT, 'apps/node-agent/dist/main.js');
/**
 * No names or attributes are cached, and no `.fuse_hidden` files appear. Locks are not forwarded: the kernel keeps them for each
 * mount, so they move with their task, but do not exclude a task on the other node.
 */
const MOUNT_OPTIONS = 'attr_timeout=0,entry_timeout=0,negative_timeout=0,hard_remove';
const execute = promisify(execFile);

async function startNode(resources: AsyncDisposableStack, name: string): Promise<void> {
  const view = join(stack.data, `pool-${name}`);
  mkdirSync(view);
  await execute('bindfs', ['-o', MOUNT_OPTIONS, join(stack.data, 'pool'), view]);
  resources.defer(() => execute('umount', ['--lazy', view]));
  const env = {
    ...downloadVariables(process.env),
    PATH: process.env.PATH,
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    DRVS_API_URL: stack.url,
    DRVS_ENROL_TOKEN: (await rest('POST', 'nodes/enroll-tokens', {})).token,
    DRVS_NODE_NAME: name,
    DRVS_DATA: join(stack.data, 'nodes', name),
    DRVS_POOL: view,
    DRVS_OFFER_CPU: '2',
    DRVS_OFFER_MEMORY_MIB: '3072',
    DRVS_OFFER_DISK_GIB: '10',
  };
  const stdio = process.env.TEST_LOG_LEVEL ? 'inherit' : 'ignore';
  const agent = spawn(process.execPath, [AGENT], { env, stdio });
  resources.defer(async () => {
    if (agent.kill('SIGKILL')) await once(agent, 'exit');
    await execute(process.execPath, [AGENT, 'stop-containers'], { env });
  });
  await eventually(`${name} is up`, async () => {
    const { state, probation } = await rest('GET', `nodes/${name}`);
    return state === 'up' && probation !== 'pending';
  });
  await stack.json('node', 'inventory', name, 'set', 'cpu.ratio=12');
}

/** Call it in a block inside that of `setUpSite`, so that these nodes stop before the stack. */
export function setUpPoolViews(): void {
  const resources = new AsyncDisposableStack();
  beforeAll(() => Promise.all(VIEW_NODES.map((name) => startNode(resources, name))), SLOW_MS);
  afterAll(() => resources.disposeAsync(), SLOW_MS);
}

/** Asks new tasks, since a task that has moved sees the numbers of its first node. */
export async function expectDifferentDevices({ name, nodes }: Drvm): Promise<void> {
  const results = await Promise.all(
    nodes.map((node) => stack.drvs('run', name, '--node', node, 'stat', '-c', '%d', '/home')),
  );
  for (const result of results)
    expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^\d+\n$/) });
  expect(results[0].stdout).not.toBe(results[1].stdout);
}
