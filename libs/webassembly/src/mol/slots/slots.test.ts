import { type Endpoint, slotOf, World } from '@drvs/drvmm-core';
import { endingOfExit } from '@drvs/dvos/processes';
import { describe, expect, test } from '@jest/globals';
import { MAX_DESCENDANTS, ProcessTable, TableSnapshot } from '../servers/pm/table.js';
import { SLOTS_PER_NODE, SlotRequest, type SlotResponse } from './protocol.js';
import { register } from './registrar.js';
import { SlotStock } from './stock.js';

const SEEDS = Number(process.env.SEEDS ?? 12);
const ROW = { command: '', programHash: '', startedAt: 0 };
const NODES = 5;
const FAULTS_UNTIL_MS = 1_500;
const TIMEOUT_MS = 15;

interface Member {
  readonly index: number;
  stock: SlotStock;
  /** Pids of its processes. */
  readonly processes: Map<Endpoint, number>;
  /** False before it joins, and while the primary has given it up; it goes on forking all the same. */
  isKnown: boolean;
}

/** Nodes that fork and a primary, which is the last node of the world, with the real stock, registrar, ledger and table. */
class Simulation {
  readonly world: World;
  readonly #members: Member[];
  #table = new ProcessTable({ lastPid: 0, lastGeneration: 0 });
  readonly #pids = new Set<number>();

  constructor(
    seed: number,
    private readonly Stock = SlotStock,
  ) {
    this.world = new World(seed, NODES + 1, 0);
    this.#members = Array.from({ length: NODES }, (_, index) => ({
      index,
      stock: new Stock(),
      processes: new Map(),
      isKnown: false,
    }));
  }

  run(hasFaults = true): World {
    const { world } = this;
    const often = (meanMs: number, step: (member: Member) => void) => {
      for (let at = 0; at < FAULTS_UNTIL_MS; at += world.random.between(0, 2 * meanMs))
        world.after(at, () => step(world.random.pick(this.#members)));
    };
    often(0.5, (member) => this.#work(member));
    often(20, (member) => this.#join(member));
    often(20, () => this.#audit());
    if (hasFaults) {
      world.network = { loss: 0.05, duplication: 0.1, corruption: 0, delayMsMax: 60 };
      often(30, (member) => this.#disturb(member));
    }
    world.after(FAULTS_UNTIL_MS, () => world.unblockAll());
    while (world.violations.length === 0 && world.advance());
    for (const { index, processes, isKnown } of this.#members) {
      const rows = this.#table.aliveOn(index);
      if (
        isKnown &&
        (rows.length !== processes.size || rows.some(({ endpoint, pid }) => processes.get(endpoint) !== pid))
      )
        world.violation(`PM and node ${index} differ about its processes`);
    }
    return world;
  }

  /** A process forks, or ends. */
  #work(member: Member): void {
    const { world } = this;
    const { stock, processes } = member;
    if (processes.size === 0) return;
    const parent = world.random.pick([...processes.keys()]);
    if (processes.size > world.random.between(1, 40) && !stock.isPending(parent)) {
      processes.delete(parent);
      if (member.isKnown) this.#table.end(this.#table.byEndpoint(parent)!, endingOfExit(0), 0);
      return;
    }
    const slot = stock.next();
    world.count(slot === null ? 'withoutSlot' : 'forks');
    if (slot !== null) {
      if (this.#pids.has(slot.pid)) world.violation(`pid ${slot.pid} is given twice`);
      this.#pids.add(slot.pid);
      processes.set(slot.endpoint, slot.pid);
      stock.forked(parent);
    }
    this.#send(member);
  }

  #send(member: Member): void {
    const { world } = this;
    const { index, stock } = member;
    const request = stock.request();
    if (request === null) return;
    const [node, primary] = [world.nodes[index]!, world.nodes[NODES]!];
    const answered = (response: SlotResponse) => {
      for (const child of stock.answered(request, response)) {
        if (member.processes.delete(child) && member.isKnown)
          world.violation('the child of a living parent is refused');
        world.count('refused');
      }
      this.#send(member);
    };
    world.send(node, primary, Buffer.from(JSON.stringify(request)), (frame) => {
      const { births, wantsSlots } = SlotRequest.parse(JSON.parse(frame.toString()));
      const registry = { table: this.#table, nodes: NODES, now: 0, onBorn: () => world.count('registered') };
      const response = register(registry, index, { births, wantsSlots: wantsSlots && member.isKnown });
      world.send(primary, node, frame, () => answered(response));
    });
    world.after(TIMEOUT_MS, () => {
      stock.failed(request);
      this.#send(member);
    });
  }

  /** For the first time, after a crash, or after a partition in which the primary has given it up. */
  #join(member: Member): void {
    if (member.isKnown) return;
    this.world.count(member.processes.size > 0 ? 'merges' : 'joins');
    member.stock.clear();
    member.processes.clear();
    member.isKnown = true;
    const { endpoint, pid } = this.#table.add({ ...ROW, index: member.index })!;
    member.processes.set(endpoint, pid);
    this.#pids.add(pid);
  }

  #disturb(member: Member): void {
    const { world } = this;
    const fault = world.random.pick(['crash', 'partition', 'givenUp', 'healed', 'nextHome'] as const);
    world.count(fault);
    if (fault === 'healed') world.unblockAll();
    if (fault === 'partition') {
      world.block(NODES, member.index);
      if (world.random.isLucky(0.5)) world.block(member.index, NODES);
    }
    if (fault === 'crash') {
      member.stock = new this.Stock();
      member.processes.clear();
    }
    if (fault === 'crash' || fault === 'givenUp') {
      member.isKnown = false;
      this.#table.slots.reclaim(member.index);
      for (const entry of this.#table.aliveOn(member.index)) this.#table.end(entry, endingOfExit(1), 0);
    }
    if (fault === 'nextHome') {
      this.#table = ProcessTable.restore(TableSnapshot.parse(this.#table.snapshot()));
      for (const each of this.#members)
        world.after(world.random.between(0, 20), () => {
          each.stock.primaryChanged();
          this.#send(each);
        });
    }
  }

  #audit(): void {
    const { slots } = this.#table;
    const owned = this.#members.flatMap(({ index, isKnown }) => (isKnown ? slots.ownedBy(index) : []));
    const held = [...this.#table.alive(), ...owned].map(({ endpoint }) => slotOf(endpoint));
    if (new Set(held).size < held.length) this.world.violation('a slot has two owners');
    if (held.length !== slots.taken || owned.length !== slots.donated) this.world.violation('a slot is lost');
  }
}

const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);

describe('process slots', () => {
  test('have one owner each and none is lost, through joins, crashes, partitions, merges and changes of the primary', () => {
    const seen = new Set<string>();
    for (const seed of seeds) {
      const { violations, counters } = new Simulation(seed).run();
      expect({ seed, violations }).toEqual({ seed, violations: [] });
      for (const name of Object.keys(counters)) seen.add(name);
    }
    expect([...seen]).toEqual(
      expect.arrayContaining(['registered', 'refused', 'joins', 'crash', 'partition', 'merges', 'nextHome']),
    );
  }, 600_000);

  test('come in time: a node lacks them only at its first forks', () => {
    const { counters } = new Simulation(1).run(false);
    expect(counters.forks).toBeGreaterThan(3 * NODES * SLOTS_PER_NODE);
    expect(counters.withoutSlot).toBeLessThan(3 * NODES);
  });

  test.each(
    Object.entries({
      'keeps its slots when it was given up': class extends SlotStock {
        override primaryChanged(): void {}
      },
      'does not send births again': class extends SlotStock {
        override failed(request: SlotRequest): void {
          this.answered(request, { refused: [], slots: null });
        }
      },
      'does not wait for the primary to confirm a birth': class extends SlotStock {
        override isPending(): boolean {
          return false;
        }
      },
    }),
  )('the simulation finds a node that %s', (_bug, Stock) => {
    expect(seeds.some((seed) => new Simulation(seed, Stock).run().violations.length > 0)).toBe(true);
  });

  const ask = (table: ProcessTable, index: number, births: SlotRequest['births'] = []) =>
    register({ table, nodes: NODES, now: 0, onBorn: () => {} }, index, { births, wantsSlots: true }).slots!;

  test('that a node owns are passed over when pids and slots go round', () => {
    const before = new ProcessTable({ lastPid: 0, lastGeneration: 0 });
    const { lastPid, lastSlot } = before.snapshot();
    const last = ask(before, 1).at(-1)!;
    const table = ProcessTable.restore({ ...before.snapshot(), lastPid, lastSlot });
    expect(table.slots.take()).toEqual({ pid: last.pid + 1, endpoint: last.endpoint + 1 });
  });

  test('take no family beyond its limit', () => {
    const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 });
    const parent = table.add({ ...ROW, index: 1 })!;
    const births = ask(table, 1).map(({ endpoint }) => ({ parent: parent.endpoint, child: endpoint }));
    while (table.add({ ...ROW, index: 0 }, parent) !== null);
    expect(ask(table, 2)).toEqual([]);
    expect(ask(table, 1, births)).toEqual([]);
    expect(table.live).toBe(MAX_DESCENDANTS);
  });
});
