import type { ClusterPlanView, DrvmView, NodeView, PlanOutcome, ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Computations } from '../support/computations.js';
import { describeFiles, putFile, succeed } from '../support/drvm-files.js';
import { type Stack, startStack } from '../support/stack.js';

describe('plans over a running cluster', () => {
  let stack: Stack;
  let computations: Computations;
  const waiting: number[] = [];
  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal');
    computations = new Computations(stack);
    await stack.rest('POST', 'tenants', { name: 'fisica' });
    const nodes = ['node1', 'node2', 'node3'];
    await succeed(stack, 'drvms', {
      name: 'reactor',
      tenant: 'fisica',
      cpu: 0.9,
      memoryMiB: 768,
      diskGiB: 3,
      nodes,
    });
  }, 300_000);
  afterAll(async () => {
    await stack?.stop();
  }, 60_000);

  const states = async () => (await stack.list<NodeView>('nodes')).map(({ state }) => state);
  const places = async () => {
    const rows = await stack.list<ProcessRow>('drvms/reactor/processes');
    return new Map(rows.map(({ pid, node }) => [pid, node]));
  };

  it('a balance moves one of two programs that compete on a node, and says why', async () => {
    // Not on the primary, whose servers need the CPU too. A program that prints waits for the primary, and on a busy
    // host can do so for most of a measurement. This one is always runnable.
    const request = { program: '/bin/burn', args: ['1000000000'], node: 'node2' };
    const pids = [];
    while (pids.length < 2)
      pids.push((await stack.rest<{ pid: number }>('POST', 'drvms/reactor/processes', request)).body.pid);
    const dry = await stack.drvs('plan', 'balance');
    expect(dry).toMatchObject({ code: 0 });
    expect(dry.stdout).toMatch(/move .*reactor\/\d+ .*burn.* node2 -> node[13] .* the run queue shrinks by/);
    expect(dry.stdout).toMatch(/Nothing has been done/);
    expect([...(await places()).values()]).toEqual(['node2', 'node2']);

    const applied = await stack.json<ClusterPlanView & { result: PlanOutcome }>('plan', 'balance', '--apply');
    expect(applied.steps).toHaveLength(1);
    expect(applied.result.moved).toEqual([
      expect.objectContaining({ drvm: 'reactor', from: 'node2', pid: expect.any(Number) }),
    ]);
    const after = await places();
    expect(new Set(pids.map((pid) => after.get(pid))).size).toBe(2);
    for (const pid of pids) {
      await stack.rest('POST', `drvms/reactor/processes/${pid}/kill`, { signal: 'SIGKILL' });
      await stack.rest('GET', `drvms/reactor/processes/${pid}/wait?timeoutSeconds=30`);
    }
  }, 60_000);

  it('a drain moves all that a DRVM holds off a node, nothing new comes to it, and a restore brings it back', async () => {
    for (const node of ['node2', 'node3']) await computations.start('reactor', node);
    const request = { program: '/bin/sleep', args: ['3600'], node: 'node2' };
    while (waiting.length < 4)
      waiting.push((await stack.rest<{ pid: number }>('POST', 'drvms/reactor/processes', request)).body.pid);
    const placesOfWaiting = async () => {
      const now = await places();
      return new Set(waiting.map((pid) => now.get(pid)));
    };
    const drained = await stack.json<PlanOutcome>('node', 'drain', 'node2');
    expect(drained.slices).toEqual([expect.objectContaining({ drvm: 'reactor', from: 'node2' })]);
    expect(drained.slices[0]!.processes).toBeGreaterThanOrEqual(waiting.length);
    // All to where the plan has made room for them.
    expect(await placesOfWaiting()).toEqual(new Set([drained.slices[0]!.to]));
    expect(drained.stays).toEqual([]);
    expect([...(await places()).values()]).not.toContain('node2');
    expect(await states()).toEqual(['up', 'drained', 'up']);

    const refused = await stack.drvs('run', 'reactor', '--node', 'node2', '/bin/hello');
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('node2') });
    const hello = await stack.drvs('run', 'reactor', '/bin/hello');
    expect(hello.stdout).toMatch(/on node[13]\./);
    const placed = await stack.json<{
      steps: { node: string }[];
      rejected: { what: string; reason: string }[];
    }>(
      ...['drvm', 'create', 'otra', '--tenant', 'fisica', '--cpu', '0.1', '--memory', '512Mi'],
      ...['--nodes', '2', '--dry-run'],
    );
    expect(placed.steps.map(({ node }) => node).sort()).toEqual(['node1', 'node3']);
    expect(placed.rejected).toEqual([
      { what: 'node2', rule: 'cordoned', reason: expect.stringMatching(/drained and accepts no new work/) },
    ]);

    const restored = await stack.json<PlanOutcome>('node', 'restore', 'node2');
    expect(restored.slices).toEqual([expect.objectContaining({ drvm: 'reactor', to: 'node2' })]);
    expect(await placesOfWaiting()).toEqual(new Set(['node2']));
    await computations.end();
    expect(await states()).toEqual(['up', 'up', 'up']);
    expect((await stack.drvs('run', 'reactor', '--node', 'node2', '/bin/hello')).stdout).toMatch(
      /on node2\./,
    );
  }, 120_000);

  it('a list of nodes is maintained one after another, and one whose work fails stays drained', async () => {
    const words = ['node', 'maintain', 'node2', 'node3', '--rolling'];
    const done = await stack.drvs('--json', ...words, '--run', 'echo "at $DRVS_NODE"');
    expect(done).toMatchObject({ code: 0, stderr: expect.stringMatching(/at node2\n[\s\S]*at node3\n/) });
    expect(JSON.parse(done.stdout)).toMatchObject([
      { node: 'node2', state: 'done', drained: { kind: 'drain' }, restored: { kind: 'restore' } },
      { node: 'node3', state: 'done' },
    ]);
    const failed = await stack.drvs(...words, '--run', 'exit 3');
    expect(failed).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('the work on node2 failed: the command ended with 3'),
    });
    expect(await states()).toEqual(['up', 'drained', 'up']);
    await stack.json('node', 'restore', 'node2');
    expect(await states()).toEqual(['up', 'up', 'up']);
    expect(new Set((await places()).keys())).toEqual(new Set(waiting));
  }, 180_000);

  it('several DRVMs come at once, and are kept apart from then on', async () => {
    const made = await stack.json<{ name: string; state: string; nodes: string[] }[]>(
      ...['drvm', 'create', 'alumno', '--tenant', 'fisica', '--cpu', '0.05', '--memory', '192Mi'],
      ...['--nodes', 'node2', '--count', '2'],
    );
    expect(made).toMatchObject([
      { name: 'alumno-1', state: 'succeeded', nodes: ['node2'] },
      { name: 'alumno-2', state: 'succeeded', nodes: ['node2'] },
    ]);
    const rules = await stack.drvs('drvm', 'rules', 'alumno-2', 'anti-affinity=alumno-1');
    expect(rules).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/node2 +not-apart +alumno-1 is there too/),
    });
    expect((await stack.drvs('plan', 'balance')).stdout).toContain('violates a placement rule on node2');
    await stack.json('plan', 'balance', '--apply');
    expect(await stack.json('drvm', 'rules', 'alumno-2')).toMatchObject({
      antiAffinity: ['alumno-1'],
      broken: [],
    });
    for (const { name } of made) await stack.json('drvm', 'delete', name, '--yes');
  }, 180_000);

  it('what was moved about prints exactly what one prints that stays where it is', async () => {
    await computations.expectExactOutputs(2);
  }, 240_000);

  it('DRVMs on demand keep their files through a drain, and through a start on a node with more room', async () => {
    await stack.json('drvm', 'delete', 'reactor', '--yes');
    const nodes = await stack.list<NodeView>('nodes');
    const free = Math.min(...nodes.map(({ capacity, reserved }) => capacity.memoryMiB - reserved.memoryMiB));
    // Each needs a node to itself.
    const size = { tenant: 'fisica', cpu: 0.1, memoryMiB: Math.floor(free * 0.6), nodes: 1, onDemand: true };
    const names = ['ana', 'luis'];
    const shown = () => Promise.all(names.map((name) => stack.json<DrvmView>('drvm', 'show', name)));
    const hosts = async () => (await shown()).map((drvm) => drvm.nodes.map(({ node }) => node).join());
    const files: object[] = [];
    for (const name of names) {
      await succeed(stack, 'drvms', { name, ...size });
      await putFile(stack, name, '/home/result', name);
      files.push(await describeFiles(stack, name));
      await succeed(stack, `drvms/${name}/stop`);
    }
    const [first] = await hosts();
    const others = nodes.map(({ name }) => name).filter((name) => name !== first);
    for (const name of others) await stack.json('node', 'drain', name);
    expect(await hosts()).toEqual([first, first]);
    for (const name of others) await stack.json('node', 'uncordon', name);

    expect(await Promise.all(names.map((name) => describeFiles(stack, name)))).toEqual(files);
    expect(new Set(await hosts()).size).toBe(2);
    expect(await shown()).toMatchObject(
      names.map(() => ({ state: 'running', nodes: [{ cpu: 0.1, memoryMiB: size.memoryMiB }] })),
    );
  }, 240_000);
});
