import { join } from 'node:path';
import type {
  AllocationView,
  ClusterPlanView,
  EventView,
  LoanView,
  NodeView,
  Page,
  PlanOutcome,
  ProcessRow,
} from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runUnderNodeWasi } from '../support/node-wasi.js';
import { eventually, ROOT, type Stack, startStack, words } from '../support/stack.js';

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

const PRIMES = join(ROOT, 'libs/dvos/dist/guest/primes.wasm');
/** A program that computes until this, telling of each step; its output says whether anything was lost or doubled. */
const LIMIT = 260_000_000;
const STEP = 20_000_000;

/** Looks at the ledger again and again, as long as the cluster is changed, and notes each guarantee that does not hold. */
class Watch {
  readonly broken: string[] = [];
  samples = 0;
  #isOver = false;
  #running: Promise<void> = Promise.resolve();

  constructor(
    private readonly stack: Stack,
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
      const [allocations, nodes, loans] = await Promise.all([
        this.stack.rest<Page<AllocationView>>('GET', 'allocations?limit=500'),
        this.stack.rest<Page<NodeView>>('GET', 'nodes?limit=500'),
        this.stack.rest<Page<LoanView>>('GET', 'loans?limit=500'),
      ]);
      if ([allocations, nodes, loans].every(({ status }) => status === 200)) {
        this.samples++;
        this.#judge(allocations.body.items, nodes.body.items);
      } else this.broken.push(`the API answered ${allocations.status}, ${nodes.status}, ${loans.status}`);
      await pause;
    }
  }

  #judge(allocations: readonly AllocationView[], nodes: readonly NodeView[]): void {
    for (const [drvm, wanted] of this.guaranteed) {
      const own = allocations.filter((slice) => slice.drvm === drvm);
      for (const name of ['cpu', 'memoryMiB'] as const) {
        const holds = own.reduce((sum, slice) => sum + slice[name], 0);
        if (holds < wanted[name] - 1e-6)
          this.broken.push(`${drvm} holds ${holds} of its ${wanted[name]} ${name}`);
      }
    }
    for (const { name, capacity } of nodes) {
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
  /** What a program prints that nobody moves. */
  let expected: string;
  const started: { drvm: Name; pid: number }[] = [];

  const run = async (drvm: Name, ...options: string[]): Promise<void> => {
    const { pid } = await stack.json<{ pid: number }>(
      ...['run', drvm, '--detach', ...options, '/bin/primes', String(LIMIT), String(STEP)],
    );
    started.push({ drvm, pid });
  };
  const nodes = () => stack.list<NodeView>('nodes');
  const allocations = (query: string) => stack.list<AllocationView>(`allocations?limit=500&${query}`);
  const statesOf = async () => (await nodes()).map(({ state }) => state);
  const apply = (kind: string) =>
    stack.json<ClusterPlanView & { result?: PlanOutcome }>('plan', kind, '--apply');

  beforeAll(async () => {
    stack = await startStack('--no-demo', '--nodes', String(NODES.length));
    const [{ capacity }] = (await nodes()) as [NodeView];
    const guaranteed = new Map<string, { cpu: number; memoryMiB: number }>();
    for (const name of NAMES) {
      const { tenant, share, nodes: count } = DRVMS[name];
      const cpu = Math.floor(capacity.cpu * share * count * 1000) / 1000;
      const memoryMiB = 192 * count;
      await stack.json('tenant', 'create', tenant);
      await stack.json(
        ...words(
          `drvm create ${name} --tenant ${tenant} --cpu ${cpu} --memory ${memoryMiB}Mi --nodes ${count}`,
        ),
      );
      guaranteed.set(name, { cpu, memoryMiB });
    }
    const plain = await runUnderNodeWasi(PRIMES, [String(LIMIT), String(STEP)]);
    expected = plain.stdout.toString();
    expect(expected.split('\n').length).toBeGreaterThan(LIMIT / STEP);
    watch = new Watch(stack, guaranteed);
    watch.start();
  }, 300_000);

  afterAll(async () => {
    await watch?.stop();
    await stack?.stop();
  }, 60_000);

  it('balances an uneven load', async () => {
    // Not the home: its servers need the CPU too.
    const target = (await allocations('drvm=reactor')).at(-1)!.node;
    for (let program = 0; program < 2; program++) await run('reactor', '--node', target);
    await eventually('both compute', async () =>
      (await stack.list<ProcessRow>('drvms/reactor/processes')).every(({ cpuMs }) => cpuMs > 0),
    );
    const { steps, result } = await apply('balance');
    expect(steps.length).toBeGreaterThan(0);
    expect(result?.moved[0]).toMatchObject({ drvm: 'reactor', from: target });
  }, 120_000);

  it('empties two nodes that nobody needs, and switches them off', async () => {
    await stack.json(
      ...words('policy set coldHoldSeconds=0 hotHoldSeconds=0 coolDownSeconds=0 movesPerHourPerNode=10000'),
      ...words('power.nodesMin=4 power.headroomKept=0.02 power.headroomLeast=0.01'),
    );
    const off = await eventually(
      'two nodes are off',
      async () => {
        await apply('consolidate');
        const states = await statesOf();
        return states.filter((state) => state === 'off').length >= 2 ? states : null;
      },
      120_000,
    );
    expect(off.filter((state) => state === 'off')).toHaveLength(2);
    const agents = (await stack.parts()).filter(({ name }) => NODES.includes(name));
    expect(agents.filter(({ pid }) => pid !== null)).toHaveLength(4);
  }, 180_000);

  it('switches them on again when the load rises', async () => {
    for (const drvm of NAMES) await run(drvm);
    // The load lasts for as long as it is wanted here, whatever the machine does besides.
    const load: { drvm: Name; pid: number }[] = [];
    for (const drvm of NAMES) {
      const { pid } = await stack.json<{ pid: number }>(
        ...['run', drvm, '--detach', '/bin/burn', '100000000'],
      );
      load.push({ drvm, pid });
    }
    await eventually(
      'they compute',
      async () => {
        const rows = await Promise.all(
          NAMES.map((drvm) => stack.list<ProcessRow>(`drvms/${drvm}/processes`)),
        );
        return load.every(({ pid }, at) =>
          rows[at]!.some((process) => process.pid === pid && process.cpuMs > 500),
        );
      },
      120_000,
    );
    await stack.json(
      ...words('policy set coldUtilisation=0.05 targetUtilisation=0.1 hotUtilisation=0.2 power=automatic'),
    );
    await eventually(
      'all six nodes are up',
      async () => (await statesOf()).every((state) => state === 'up' || state === 'drained'),
      180_000,
    );
    for (const { drvm, pid } of load) await stack.drvs('kill', drvm, String(pid));
    await stack.json(...words('policy set power=manual coldUtilisation= targetUtilisation= hotUtilisation='));
    for (const { name, state } of await nodes()) {
      if (state === 'drained') await stack.json('node', 'restore', name, '--mode', 'stay');
    }
  }, 400_000);

  it('drains and restores each node in turn under load, and loses no process', async () => {
    for (const [position, node] of NODES.entries()) {
      await run(NAMES[position % NAMES.length]!);
      let outcome: PlanOutcome = JSON.parse((await stack.drvs('node', 'drain', node, '--json')).stdout);
      // What the automatic planner had under way may have come to the node as it was closed: the answer says so.
      if (outcome.stays.some(({ rule }) => rule === 'busy'))
        outcome = await stack.json<PlanOutcome>('node', 'drain', node);
      expect({ outcome, held: await allocations(`node=${node}`) }).toEqual({
        outcome: expect.objectContaining({ node, stays: [] }),
        held: [],
      });
      await stack.json('node', 'restore', node);
      expect((await stack.json<NodeView>('node', 'show', node)).state).toBe('up');
    }
  }, 400_000);

  it('has broken no guarantee, and every program printed what it prints alone', async () => {
    for (const { drvm, pid } of started) {
      const { code, stdout } = await stack.drvs('logs', drvm, String(pid), '--follow');
      expect({ drvm, pid, code, stdout }).toEqual({ drvm, pid, code: 0, stdout: expected });
    }
    await watch.stop();
    expect(watch.broken).toEqual([]);
    expect(watch.samples).toBeGreaterThan(100);
  }, 300_000);

  it('has told of all that in events', async () => {
    const kinds = new Set<string>();
    for (let cursor: string | null = ''; cursor !== null; ) {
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
