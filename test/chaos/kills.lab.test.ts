import { execFileSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import type { AllocationView, DrvmView, NodeDetailView, OperationView, ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { describeFiles, operate, putFile, succeed } from '../support/drvm-files.js';
import { describeWith } from '../support/requirements.js';
import {
  eventually,
  type Stack,
  startStack,
  untilHolds,
  untilNodesReport,
  untilRunning,
} from '../support/stack.js';

const NODES = ['node1', 'node2', 'node3'];
const ENDED = ['succeeded', 'failed', 'cancelled', 'compensated'];

/**
 * Any process is killed at any instant. Afterwards each operation is done or rolled back, resources are neither lost
 * nor double, and another DRVM (the witness) never noticed.
 */
describeWith('ps')('kill -9 in the middle of a creation and of a migration', () => {
  let stack: Stack;
  let witness: { pid: number };
  let witnessContainers: Map<string, number>;

  let files: object[];

  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal');
    await stack.rest('POST', 'tenants', { name: 'fisica' });
    // The first node is the primary.
    const size = { tenant: 'fisica', cpu: 0.6, memoryMiB: 600, diskGiB: 3, nodes: NODES };
    for (const name of ['testigo', 'banco']) await succeed(stack, 'drvms', { name, ...size });
    await putFile(stack, 'banco', '/home/kept', 'written before any kill');
    files = await describeFiles(stack, 'banco');
    // It prints on and on, and leaves the processors to the others.
    const counting = 'n=0; while :; do n=$((n+1)); echo $n; sleep 0.5; done';
    witness = await stack.json('run', 'testigo', '--detach', '/bin/sh', '-c', counting);
    witnessContainers = await containers('testigo');
  }, 300_000);
  afterAll(async () => {
    await stack?.stop();
  }, 60_000);

  const operation = async (id: string) => (await stack.rest<OperationView>('GET', `operations/${id}`)).body;
  const ended = (id: string) =>
    eventually(
      `operation ${id} ends`,
      async () => {
        const now = await operation(id);
        return ENDED.includes(now.state) && now;
      },
      90_000,
    );
  const drvms = () => stack.list<DrvmView>('drvms');
  const pidOf = async (part: string) => {
    const found = (await stack.parts()).find((each) => each.name === part);
    if (!found?.pid) throw new Error(`${part} has no pid`);
    return found.pid;
  };

  /** Kills a part, and waits until its successor runs and the agents are connected. */
  async function killPart(part: string, afterKill?: () => void): Promise<void> {
    const pid = await pidOf(part);
    process.kill(pid, 'SIGKILL');
    afterKill?.();
    await eventually(`${part} runs again`, async () => (await pidOf(part)) !== pid);
    // The first may be the last report of an agent that was killed.
    await untilNodesReport(stack);
    await untilNodesReport(stack);
  }

  /** Node name → operating-system pid of a DRVM's container, read from the host's process list. */
  async function containers(name: string): Promise<Map<string, number>> {
    const drvm = (await drvms()).find((each) => each.name === name);
    const lines = execFileSync('ps', ['-eo', 'pid=,args='], { encoding: 'utf8' }).split('\n');
    const found = new Map<string, number>();
    for (const line of lines) {
      if (!line.includes('node-agent/dist/container.js') || !line.includes(drvm!.id)) continue;
      const pid = Number(line.trim().split(' ')[0]);
      const command = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).split('\0');
      // The one that is the container itself, not what started it.
      if (!command[0]?.includes('node')) continue;
      for (const node of NODES) if (line.includes(`/${node}/`)) found.set(node, pid);
    }
    if (found.size === 0) throw new Error(`no container of ${name} is among the processes`);
    return found;
  }

  /** The ledger adds up: every allocation belongs to a DRVM that there is, and no node gave more than it has. */
  async function expectSoundLedger(): Promise<void> {
    const known = new Set((await drvms()).map((drvm) => drvm.id));
    const allocations = await stack.list<AllocationView>('allocations?limit=500');
    expect(allocations.filter((each) => !known.has(each.drvmId))).toEqual([]);
    expect(new Set(allocations.map((each) => `${each.drvmId}/${each.node}`)).size).toBe(allocations.length);
    for (const name of NODES) {
      const { body: node } = await stack.rest<NodeDetailView>('GET', `nodes/${name}`);
      const given = node.allocations.reduce((sum, each) => sum + each.memoryMiB, 0);
      expect(given).toBeLessThanOrEqual(node.capacity.memoryMiB);
    }
  }

  async function expectUndisturbedWitness(): Promise<void> {
    expect(await containers('testigo')).toEqual(witnessContainers);
    const rows = await stack.list<ProcessRow>('drvms/testigo/processes');
    expect(rows.map((row) => row.pid)).toContain(witness.pid);
    const before = await stack.printed('testigo', witness.pid);
    await eventually('the witness prints on', async () => {
      const now = await stack.printed('testigo', witness.pid);
      return now.length > before.length && now.startsWith(before);
    });
  }

  it.each([
    ['the API', 'api', 'nueva'],
    ['an agent', 'node2', 'otra'],
  ])(
    'of %s while a DRVM is created: the operation ends, the DRVM is whole or not there',
    async (_, victim, name) => {
      const request = { name, tenant: 'fisica', dvos: 'mol', cpu: 0.2, memoryMiB: 600, diskGiB: 3, nodes: 3 };
      const { operation } = (await stack.rest<{ operation: OperationView }>('POST', 'drvms', request)).body;
      await eventually('its containers are started', async () =>
        (await stack.rest<OperationView>('GET', `operations/${operation.id}`)).body.steps.some(
          (step) => step.name.startsWith('start the container') && step.state !== 'pending',
        ),
      );
      await killPart(victim);
      const end = await ended(operation.id);
      const there = (await drvms()).find((drvm) => drvm.name === name);
      if (end.state === 'succeeded') await untilRunning(stack, name);
      else expect(there).toBeUndefined();
      await expectSoundLedger();
      await expectUndisturbedWitness();
      if (there)
        expect(await operate(stack, 'DELETE', `drvms/${name}`)).toMatchObject({ state: 'succeeded' });
    },
    180_000,
  );

  describe('while a process migrates', () => {
    const rowOf = async (pid: number) =>
      (await stack.list<ProcessRow>('drvms/banco/processes')).find((each) => each.pid === pid);
    const migrate = async (pid: number) =>
      (await stack.rest<OperationView>('POST', `drvms/banco/processes/${pid}/migrate`, { to: 'node3' })).body
        .id;
    const kill = (pid: number) =>
      stack.rest('POST', `drvms/banco/processes/${pid}/kill`, { signal: 'SIGKILL' });

    /** Starts a process that prints each node that it comes to. */
    async function startOn(node: string): Promise<number> {
      const request = { program: '/bin/where', args: ['3600'], node };
      const { pid } = (await stack.rest<{ pid: number }>('POST', 'drvms/banco/processes', request)).body;
      await expectRoute(pid, node);
      return pid;
    }

    /** It has really run on these nodes, and is listed on the last. */
    async function expectRoute(pid: number, ...nodes: string[]) {
      await untilHolds('it prints where it is', async () =>
        expect((await stack.printed('banco', pid)).match(/node\d/g)).toEqual(nodes),
      );
      expect((await rowOf(pid))?.node).toBe(nodes.at(-1));
    }

    /** A migration from node2 to node3 that cannot end, because the container on `node` is stopped. */
    async function heldMigration(node: string) {
      const pid = await startOn('node2');
      const container = (await containers('banco')).get(node)!;
      process.kill(container, 'SIGSTOP');
      const id = await migrate(pid);
      await eventually('it migrates', async () => (await rowOf(pid))?.state === 'migrating');
      return { pid, id, container };
    }

    async function killContainer(container: number) {
      process.kill(container, 'SIGKILL');
      await eventually('the container is replaced', async () => {
        const pids = [...(await containers('banco')).values()];
        return pids.length === 3 && !pids.includes(container);
      });
      await untilRunning(stack, 'banco');
    }

    it.each([['the API', 'api'], ...NODES.map((node) => [`the agent of ${node}`, node])])(
      'of %s: the process arrives, and runs only there',
      async (_, victim) => {
        const { pid, id, container } = await heldMigration('node3');
        await killPart(victim, () => process.kill(container, 'SIGCONT'));
        expect(await ended(id)).toMatchObject({ state: 'succeeded' });
        await expectRoute(pid, 'node2', 'node3');
        await expectUndisturbedWitness();
        await kill(pid);
      },
      180_000,
    );

    it('of the target container: the process goes on where it was, and can move to the successor', async () => {
      const { pid, id, container } = await heldMigration('node3');
      await killContainer(container);
      expect(await ended(id)).toMatchObject({ state: 'failed', error: { code: 'MigrationFailed' } });
      await expectRoute(pid, 'node2');
      expect(await ended(await migrate(pid))).toMatchObject({ state: 'succeeded' });
      await expectRoute(pid, 'node2', 'node3');
      await expectSoundLedger();
      await expectUndisturbedWitness();
      await kill(pid);
    }, 180_000);

    it('of the source container: the process ends with its node', async () => {
      const { pid, id, container } = await heldMigration('node2');
      await killContainer(container);
      expect(await ended(id)).toMatchObject({ state: 'failed', error: { code: 'MigrationFailed' } });
      expect((await stack.rest('GET', `drvms/banco/processes/${pid}/wait`)).body).toMatchObject({
        signal: 'SIGKILL',
        reason: expect.stringContaining('node lost'),
      });
      expect(await rowOf(pid)).toBeUndefined();
      await expectSoundLedger();
      await expectUndisturbedWitness();
    }, 180_000);

    it('of the primary container: the DRVM comes back with its files', async () => {
      await killContainer((await containers('banco')).get('node1')!);
      expect(await describeFiles(stack, 'banco')).toEqual(files);
      await startOn('node2');
      await expectSoundLedger();
      await expectUndisturbedWitness();
    }, 180_000);
  });
});
