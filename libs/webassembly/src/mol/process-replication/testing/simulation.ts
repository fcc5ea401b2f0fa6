/**
 * One replicated process on four nodes, under seeded crashes, partitions, failovers, drains, shortages of memory and signals.
 * Faults overlap, but never take both copies of the process: so it must neither be lost nor hang.
 */
import { setImmediate as promisesSettled } from 'node:timers/promises';
import type { ContainerPeer } from '@drvs/contracts';
import { World } from '@drvs/drvmm-core';
import { DEFAULT_TERMS } from '../../../abi/process-terms.js';
import { build } from '../../../wasm/kernel/testing/machine.js';
import { type ProcessEntry, ProcessTable } from '../../servers/pm/table.js';
import { MEMORY_BYTES, SimulatedNode } from './simulated-node.js';
import { type Plant, type ReplicaState, SimulatedPrimary } from './simulated-primary.js';
import { PROGRAM, SIGUSR1 } from './witness.js';

const NODES = [0, 1, 2, 3];
const EPISODES = 10;
/** Of virtual time, without any fault. */
const HANG_MS = 5_000;

type Row = Pick<ProcessEntry, 'index' | 'replication'>;
const backupOf = ({ replication }: Row): number | null => replication?.backup ?? null;

class Violation extends Error {}

class Simulation {
  readonly world: World;
  readonly #nodes: SimulatedNode[] = [];
  #primary!: SimulatedPrimary;
  #closed: number | null = null;
  #signals = 0;

  constructor(
    seed: number,
    private readonly plant: Plant,
  ) {
    this.world = new World(seed, NODES.length, 0);
  }

  async run(): Promise<void> {
    await this.#start();
    for (let episode = 0; episode < EPISODES; episode++) {
      await this.#untilHealthy();
      await this.#episode();
    }
    await this.#untilHealthy();
  }

  close(): void {
    for (const node of this.#nodes) node.crash();
  }

  async #start(): Promise<void> {
    for (const index of NODES) await this.#boot(index, 0);
    const table = new ProcessTable({ lastPid: 0, lastGeneration: 0 }).snapshot();
    this.#serve(0, { table, places: [], calls: [], effects: { calls: 0, chain: 0, signals: 0 } });
    const { protection, node, calls } = this.#primary;
    const { hash } = build(PROGRAM);
    const index = this.world.random.pick(NODES);
    const entry = this.#primary.table.add({ command: 'witness', programHash: hash, startedAt: 0, index })!;
    entry.terms = { ...DEFAULT_TERMS, isReplicated: true };
    calls.open(entry.endpoint);
    node.ipc.setLocation(entry.endpoint, index, 1);
    void protection.enter(entry).then(async () => {
      const { kernel } = this.#nodes[index]!;
      kernel.start({ ...entry, args: [], env: [] }, kernel.modules.get(hash)!);
      await protection.protect(entry);
      entry.state = 'alive';
      protection.refresh(entry);
    });
  }

  async #boot(index: number, primaryIndex: number): Promise<void> {
    const node = new SimulatedNode(index, primaryIndex, this.world, ({ reason }) => {
      if (index === this.#primary.entry.index) this.world.violation(`the process has ended: ${reason}`);
    });
    const { hash, bytes } = build(PROGRAM);
    await node.kernel.modules.add(hash, bytes);
    this.#nodes[index] = node;
    this.#link(node);
  }

  #link(node: SimulatedNode): void {
    for (const other of this.#nodes)
      if (other !== node && other.isAlive && !node.sessions.has(other.index)) node.connect(other);
  }

  #serve(index: number, state: ReplicaState): void {
    this.#primary = new SimulatedPrimary(this.#nodes[index]!, state, this.#peers(), this.plant);
    this.#primary.serve();
  }

  #peers(): ContainerPeer[] {
    const peer = (index: number) => ({
      index,
      nodeId: `${index}`,
      nodeName: `node${index}`,
      host: '',
      port: 0,
    });
    return NODES.map((index) => ({ ...peer(index), isClosed: index === this.#closed }));
  }

  async #until(isTrue: () => boolean): Promise<void> {
    const { world } = this;
    const deadlineMs = world.nowMs + HANG_MS;
    for (;;) {
      await promisesSettled();
      const { signals } = this.#primary.witness.effects;
      if (signals > this.#signals) world.violation('the process has had a signal twice');
      if (world.violations.length > 0) throw new Violation();
      if (isTrue()) return;
      for (const node of this.#nodes) if (node.isAlive) node.schedule();
      if (world.nowMs > deadlineMs || !world.advance()) world.violation('the process hangs');
    }
  }

  /** Short pauses are likelier: most steps of the protocol take a few milliseconds. */
  #pause(maxMs: number): Promise<void> {
    let isOver = false;
    this.world.after(maxMs * this.world.random.next() ** 2, () => {
      isOver = true;
    });
    return this.#until(() => isOver);
  }

  /** The row at the primary, and at its replica. */
  get #rows(): Row[] {
    return [this.#primary.entry, ...this.#primary.replica.table.entries];
  }

  /** It makes calls, has had all its signals, and has a backup on an open node, of which the replica knows. */
  #untilHealthy(): Promise<void> {
    const goal = this.#primary.witness.effects.calls + 3;
    return this.#until(() => {
      const { calls, signals } = this.#primary.replica.effects;
      const [live, replicated] = this.#rows.map(backupOf);
      return (
        calls >= goal &&
        signals === this.#signals &&
        live !== null &&
        live === replicated &&
        live !== this.#closed
      );
    });
  }

  async #episode(): Promise<void> {
    const { random } = this.world;
    this.#close(null);
    await this.#pause(300);
    const isStalled = random.isLucky(0.6);
    if (isStalled) this.#stall();
    if (random.isLucky(0.3)) this.#signal();
    if (random.isLucky(0.4)) this.#close(backupOf(this.#primary.entry));
    else if (random.isLucky(0.15)) this.#takeMemory();
    await this.#pause(isStalled ? 500 : 60);
    const isProtected = this.#rows.every((row) => backupOf(row) !== null);
    const own = this.#primary.entry.index;
    const first = this.#nodes[isProtected && random.isLucky(0.6) ? own : random.pick(this.#besides([own]))]!;
    if (first.primary !== null || random.isLucky(0.4)) await this.#crash(first);
    else this.#cutOff(first);
    await this.#pause(200);
    const needed = this.#rows.flatMap((row) => [row.index, backupOf(row)]);
    const spare = this.#besides([first.index, own, ...needed]);
    const { index } = this.#primary.node;
    if (spare.length > 0 && random.isLucky(0.5))
      await this.#crash(this.#nodes[spare.includes(index) ? index : random.pick(spare)]!);
    await this.#pause(200);
    await this.#repair();
    if (random.isLucky(0.5)) return;
    // While a new backup is being filled, if it is so by chance.
    await this.#pause(30);
    this.#close(random.pick(NODES));
  }

  #besides(indexes: readonly (number | null)[]): number[] {
    return NODES.filter((index) => !indexes.includes(index));
  }

  #signal(): void {
    const primary = this.#primary;
    void primary.protection.signal(primary.entry, SIGUSR1);
    this.#signals++;
    this.world.count('signals');
  }

  /** One direction of a link carries nothing for a while: to the replica, or from the process to its backup or the primary. */
  #stall(): void {
    const { entry, node, toReplica } = this.#primary;
    const { sessions } = this.#nodes[entry.index]!;
    const toPrimary = sessions.get(node.index)?.control ?? toReplica;
    const toBackup = sessions.get(backupOf(entry) ?? entry.index)?.control ?? toReplica;
    this.world.random.pick([toPrimary, toPrimary, toBackup, toBackup, toReplica]).isStalled = true;
  }

  /** The node is being drained. */
  #close(index: number | null): void {
    this.#closed = index;
    this.#primary.nodes.setPeers(this.#peers());
    this.#primary.protection.nodesChanged();
  }

  /** No other node has room for more log, or for a new backup. */
  #takeMemory(): void {
    for (const index of this.#besides([this.#primary.entry.index])) {
      const { kernel } = this.#nodes[index]!;
      kernel.memory.limitBytes = kernel.memory.usedBytes;
    }
  }

  #giveMemory(): void {
    for (const { kernel } of this.#nodes) kernel.memory.limitBytes = MEMORY_BYTES;
  }

  #cutOff(node: SimulatedNode): void {
    this.#giveMemory();
    node.isCutOff = true;
    this.world.count('partitions');
    this.#probe(node);
  }

  #probe(node: SimulatedNode): void {
    const primary = this.#primary;
    primary.node.later(this.world.random.between(10, 60), () => {
      if (!node.isCutOff || !primary.node.sessions.has(node.index)) return;
      primary.silent.add(node.index);
      primary.protection.nodeSilent(node.index);
    });
  }

  async #crash(node: SimulatedNode): Promise<void> {
    const { world } = this;
    this.#giveMemory();
    node.crash();
    const others = this.#nodes.filter(({ isAlive }) => isAlive);
    for (const other of others) other.later(world.random.between(0, 10), () => other.disconnect(node.index));
    await this.#until(() => others.every(({ sessions }) => !sessions.has(node.index)));
    if (node.primary === null) return;
    world.count('failovers');
    const { replica } = node.primary;
    // A signal that the replica lacks was never confirmed to its sender.
    this.#signals = replica.table.entries[0]!.replication!.signals.at(-1)?.[0] ?? 0;
    const candidates = others.filter(({ isCutOff }) => !isCutOff);
    // Often beside the process, which then writes without waiting for the replica.
    const { index: own, replication } = replica.table.entries[0]!;
    const near = candidates.filter(({ index }) => index === own || index === replication!.backup);
    const next = world.random.pick([...candidates, ...near]);
    this.#serve(next.index, replica);
    for (const { peer, control } of next.sessions.values()) {
      control.send(() => peer.isAlive && next.isAlive && peer.learnPrimary(next.index));
      if (peer.isCutOff) this.#probe(peer);
    }
  }

  /** A node that was cut off comes back with all that it had sent, or after its sessions have timed out. */
  async #repair(): Promise<void> {
    const { index } = this.#primary.node;
    const cut = this.#nodes.find(({ isCutOff }) => isCutOff);
    const hasTimedOut = cut !== undefined && this.world.random.isLucky(0.3);
    if (hasTimedOut) {
      for (const { peer } of [...cut.sessions.values()]) {
        peer.disconnect(cut.index);
        cut.disconnect(peer.index);
      }
      await this.#pause(100);
      cut.abandonGuests();
      cut.learnPrimary(index);
    }
    if (cut !== undefined) {
      cut.isCutOff = false;
      this.#primary.silent.delete(cut.index);
      this.#link(cut);
    }
    this.#primary.toReplica.resume();
    for (const { sessions } of this.#nodes)
      for (const { ipc, control } of sessions.values()) for (const lane of [ipc, control]) lane.resume();
    for (const node of this.#nodes) if (!node.isAlive) await this.#boot(node.index, index);
  }
}

/** @returns the world as it has ended, with its violations and counters */
export async function simulateReplication(seed: number, plant: Plant = () => ({})): Promise<World> {
  const simulation = new Simulation(seed, plant);
  try {
    await simulation.run();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
  } finally {
    simulation.close();
  }
  return simulation.world;
}
