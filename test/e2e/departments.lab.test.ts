import type {
  AllocationView,
  ClusterPlanView,
  EnergyReportView,
  EventView,
  NodePowerView,
  NodeView,
  Page,
  PlanOutcome,
} from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Computations } from '../support/computations.js';
import { succeed } from '../support/drvm-files.js';
import { eventually, type Stack, startStack, untilHolds, words } from '../support/stack.js';

const NODES = ['node1', 'node2', 'node3', 'node4', 'node5', 'node6'];
const SAMPLE_MS = 100;
/** Sums of the guarantees, in vCPU: a share of six nodes that four of them can hold as well. */
const DRVMS = {
  reactor: { tenant: 'fisica', share: 0.42, nodes: 3 },
  aula: { tenant: 'quimica', share: 0.22, nodes: 2 },
  archivo: { tenant: 'historia', share: 0.22, nodes: 2 },
} as const;
type Name = keyof typeof DRVMS;
const NAMES = Object.keys(DRVMS) as Name[];

/** Looks at the ledger again and again, as long as the cluster is changed, and notes each guarantee that does not hold. */
class Watch {
  readonly broken: string[] = [];
  samples = 0;
  #isOver = false;
  #running: Promise<void> = Promise.resolve();

  constructor(
    private readonly stack: Stack,
    private readonly nodes: readonly NodeView[],
    private readonly guaranteed: ReadonlyMap<string, { cpu: number; memoryMiB: number }>,
  ) {}

  start(): void {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const pause = new Promise((resolve) => setTimeout(resolve, SAMPLE_MS));
      const { status, body } = await this.stack.rest<Page<AllocationView>>('GET', 'allocations?limit=500');
      if (status === 200) {
        this.samples++;
        this.#judge(body.items);
      } else this.broken.push(`the API answered ${status}`);
      await pause;
    }
  }

  #judge(allocations: readonly AllocationView[]): void {
    for (const [drvm, wanted] of this.guaranteed) {
      const own = allocations.filter((slice) => slice.drvm === drvm);
      for (const name of ['cpu', 'memoryMiB'] as const) {
        const holds = own.reduce((sum, slice) => sum + slice[name], 0);
        if (holds < wanted[name] - 1e-6)
          this.broken.push(`${drvm} holds ${holds} of its ${wanted[name]} ${name}`);
      }
    }
    for (const { name, capacity } of this.nodes) {
      const own = allocations.filter(({ node }) => node === name);
      for (const each of ['cpu', 'memoryMiB', 'diskGiB'] as const) {
        const given = own.reduce((sum, slice) => sum + slice[each], 0);
        if (given > capacity[each] + 1e-6)
          this.broken.push(`${name} has given ${given} of its ${capacity[each]} ${each}`);
      }
    }
  }
}

describe('three departments on six nodes', () => {
  let stack: Stack;
  let watch: Watch;
  let computations: Computations;

  const nodes = () => stack.list<NodeView>('nodes');
  const allocations = (query: string) => stack.list<AllocationView>(`allocations?limit=500&${query}`);
  const namesOf = async (wanted: NodeView['state']) =>
    (await nodes()).filter(({ state }) => state === wanted).map(({ name }) => name);
  const agentOf = async (node: string) => (await stack.parts()).find(({ name }) => name === node)!;
  const untilAgentIsOff = (node: string) =>
    untilHolds(`the agent of ${node} is off`, async () =>
      expect(await agentOf(node)).toMatchObject({ state: 'off', pid: null }),
    );
  const apply = (kind: string) =>
    stack.json<ClusterPlanView & { result?: PlanOutcome }>('plan', kind, '--apply');

  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal', '--nodes', String(NODES.length));
    computations = new Computations(stack);
    const all = await nodes();
    const { capacity } = all[0]!;
    const guaranteed = new Map<string, { cpu: number; memoryMiB: number }>();
    for (const name of NAMES) {
      const { tenant, share, nodes: count } = DRVMS[name];
      const cpu = Math.floor(capacity.cpu * share * count * 1000) / 1000;
      const memoryMiB = 192 * count;
      await stack.rest('POST', 'tenants', { name: tenant });
      await succeed(stack, 'drvms', { name, tenant, cpu, memoryMiB, diskGiB: count, nodes: count });
      guaranteed.set(name, { cpu, memoryMiB });
    }
    watch = new Watch(stack, all, guaranteed);
    watch.start();
  }, 300_000);

  afterAll(async () => {
    await watch?.stop();
    await stack?.stop();
  }, 60_000);

  it('balances an uneven load', async () => {
    // Not the home: its servers need the CPU too.
    const target = (await allocations('drvm=reactor')).at(-1)!.node;
    for (let program = 0; program < 2; program++) await computations.start('reactor', target);
    const { steps, result } = await apply('balance');
    expect(steps.length).toBeGreaterThan(0);
    expect(result?.moved[0]).toMatchObject({ drvm: 'reactor', from: target });
  }, 120_000);

  it('empties two nodes that nobody needs, switches them off, and reports the saving', async () => {
    await stack.json(
      ...words('policy set coldHoldSeconds=0 hotHoldSeconds=0 coolDownSeconds=0 movesPerHourPerNode=10000'),
      ...words('power.nodesMin=4 power.headroomKept=0.02 power.headroomLeast=0.01'),
    );
    const off = await eventually(
      'two nodes are off',
      async () => {
        await apply('consolidate');
        const names = await namesOf('off');
        return names.length >= 2 && names;
      },
      120_000,
    );
    await computations.end();
    expect(off).toHaveLength(2);
    for (const node of off) await untilAgentIsOff(node);
    const agents = (await stack.parts()).filter(({ name }) => NODES.includes(name));
    expect(agents.filter(({ pid }) => pid !== null)).toHaveLength(4);
    await eventually(
      'something is saved',
      async () => (await stack.rest<EnergyReportView>('GET', 'energy')).body.month.savedKWh > 0,
    );
    expect((await stack.json<EnergyReportView>('energy')).now).toMatchObject({ nodesOn: 4, nodesOff: 2 });
  }, 180_000);

  it('switches them on again when the load rises', async () => {
    await Promise.all(NAMES.map((drvm) => computations.start(drvm)));
    await stack.json(
      ...words('policy set coldUtilisation=0.02 targetUtilisation=0.05 hotUtilisation=0.1 power=automatic'),
    );
    await eventually('all six nodes are up', async () => (await namesOf('up')).length === 6, 180_000);
    await computations.end();
    await stack.json(...words('policy set power=manual coldUtilisation= targetUtilisation= hotUtilisation='));
    await eventually(
      "the planner's operation has ended",
      async () => (await stack.list('operations?state=running')).length === 0,
    );
  }, 400_000);

  it('switches a drained node by hand: its agent is gone, and comes back', async () => {
    const used = new Set((await allocations('')).map(({ node }) => node));
    const node = NODES.find((name) => !used.has(name))!;
    const { pid } = await agentOf(node);
    expect(await stack.drvs('node', 'power', 'off', node)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('only a drained node can be switched off'),
    });
    await stack.json('node', 'drain', node);
    await stack.json('node', 'power', node, 'off');
    expect(() => process.kill(pid!, 0)).toThrow('ESRCH');
    expect(await namesOf('off')).toEqual([node]);
    await untilAgentIsOff(node);
    expect(await stack.json<NodePowerView>('node', 'power', 'status', node)).toMatchObject({
      state: 'off',
      driver: 'local',
    });
    // The stack as a whole is well: it is as it is wanted.
    await eventually(
      'the stack is healthy',
      async () => (await stack.drvs('status', '--data', stack.data)).code === 0,
    );

    await stack.json('node', 'power', 'on', node, '--open');
    expect(await namesOf('up')).toEqual(NODES);
    await eventually('it has a new agent', async () => ![null, pid].includes((await agentOf(node)).pid));
  }, 240_000);

  it('drains and restores each node in turn under load, and loses no process', async () => {
    for (const [position, node] of NODES.entries()) {
      const held = await allocations(`node=${node}`);
      if (held.length > 0) await computations.start(held[position % held.length]!.drvm, node);
      else await computations.start(NAMES[position % NAMES.length]!);
      const { result: outcome } = await succeed(stack, `nodes/${node}/drain`);
      expect({ outcome, held: await allocations(`node=${node}`) }).toEqual({
        outcome: expect.objectContaining({ node, stays: [] }),
        held: [],
      });
      await stack.json('node', 'restore', node);
      expect(await namesOf('up')).toContain(node);
      await computations.end();
    }
  }, 400_000);

  it('has broken no guarantee, and every program printed what it prints alone', async () => {
    await watch.stop();
    expect(watch.broken).toEqual([]);
    expect(watch.samples).toBeGreaterThan(100);
    await computations.expectExactOutputs(2 + NAMES.length + NODES.length);
  }, 300_000);

  it('has told of all that in events', async () => {
    const kinds = new Set<string>();
    for (let cursor: string | null = ''; cursor !== null;) {
      const { body }: { body: Page<EventView> } = await stack.rest(
        'GET',
        `events?limit=500${cursor === '' ? '' : `&cursor=${encodeURIComponent(cursor)}`}`,
      );
      for (const { kind } of body.items) kinds.add(kind);
      cursor = body.nextCursor;
    }
    expect([...kinds]).toEqual(
      expect.arrayContaining([
        ...['plan.balance', 'plan.consolidate', 'plan.drain', 'process.migrated', 'slice.moved'],
        ...['node.cordoned', 'node.powered-off', 'node.powered-on', 'node.restored'],
      ]),
    );
  }, 60_000);
});
