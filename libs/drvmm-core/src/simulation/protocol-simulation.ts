import { DEFAULT_SWIM_TIMING, type SwimTiming } from '../membership/swim.js';
import { coordinationEpisode } from './coordination-world.js';
import { deviceEpisode } from './device-world.js';
import { diskEpisode } from './disk-world.js';
import { type AsyncEpisode, EPISODE_CORES, type Episode, type EpisodeCores } from './episode.js';
import { type FaultKind, networkUnder } from './faults.js';
import { type GroupParts, GroupSimulation, PRODUCTION_PARTS } from './group-simulation.js';
import { type CreateKernel, IpcWorld } from './ipc-world.js';
import { linkEpisode } from './link-world.js';
import { type CreateSwim, MembershipSimulation } from './membership-simulation.js';
import { migrationEpisode } from './migration-world.js';
import { sensingEpisode } from './sensing-world.js';
import { CALM, World } from './world.js';

/**
 * The protocols of the DRVMM, the very code that runs on nodes, under faults in virtual time: membership over all
 * nodes, and consensus groups of five nodes each, which are given commands. Faults come and go
 * until the events are used up; then they end, and all must heal. The other protocols follow in episodes.
 */
export interface ProtocolSimulationOptions {
  readonly nodes: number;
  readonly seed: number;
  /** Events until the faults end. */
  readonly events: number;
  readonly faults: readonly FaultKind[];
  /** Mean time between two faults. */
  readonly faultEveryMs?: number;
  readonly parts?: Partial<GroupParts>;
  readonly createSwim?: CreateSwim;
  readonly withMembership?: boolean;
  readonly createKernel?: CreateKernel;
  readonly cores?: Partial<EpisodeCores>;
  /** Called with the progress now and then, from 0 to 1. */
  readonly onProgress?: (share: number) => void;
}

export interface ProtocolSimulationReport {
  readonly seed: number;
  readonly nodes: number;
  readonly groups: number;
  readonly virtualSeconds: number;
  readonly events: number;
  readonly violations: readonly string[];
  /** Two runs with one digest were the same run. */
  readonly digest: string;
  readonly faults: readonly FaultKind[];
  readonly counters: Readonly<Record<string, number>>;
}

export const NODES_PER_GROUP = 5;
export const MAX_SIMULATED_NODES = 1_000;
/** By how much any clock may be fast or slow, as a fraction of 1. */
const CLOCK_DRIFT_MAX = 0.05;
const FAULT_EVERY_MS = 300;
/** Quick to suspect, so that members are wrongly taken for dead and come back. */
const SWIM_TIMING: SwimTiming = { ...DEFAULT_SWIM_TIMING, probeIntervalMs: 300, probeTimeoutMs: 100 };
const HEAL_MS = 30_000;
const HEAL_CHECK_MS = 500;
const IPC_EPISODE_EVERY_EVENTS = 50_000;
const IPC_EPISODE_STEPS = 700;
const EPISODES_EVERY_EVENTS = 100_000;
const EPISODES: readonly { name: string; play: Episode | AsyncEpisode; times: number }[] = [
  { name: 'transport', play: linkEpisode, times: 1 },
  { name: 'migration', play: migrationEpisode, times: 8 },
  { name: 'devices', play: deviceEpisode, times: 2 },
  { name: 'disks', play: diskEpisode, times: 1 },
  { name: 'sensing', play: sensingEpisode, times: 1 },
  { name: 'coordination', play: coordinationEpisode, times: 1 },
];
/** Counters of the coordination episode that `drvs sim protocols --json` also reports without the episode's name. */
const UNPREFIXED_COUNTERS: ReadonlySet<string> = new Set([
  'grants',
  'views',
  'deliveries',
  'statesTaken',
  'membersLeft',
]);
/** Clocks jump in every third group. */
const JUMPY_GROUP_EVERY = 3;
const PROGRESS_EVERY_EVENTS = 200_000;

export function simulateProtocols(options: ProtocolSimulationOptions): Promise<ProtocolSimulationReport> {
  return new ProtocolSimulation(options).run();
}

class ProtocolSimulation {
  readonly #options: ProtocolSimulationOptions;
  readonly #world: World;
  readonly #groups: GroupSimulation[] = [];
  readonly #membership: MembershipSimulation | null;
  #areFaultsOver = false;

  constructor(options: ProtocolSimulationOptions) {
    this.#options = options;
    const drift = options.faults.includes('skew') ? CLOCK_DRIFT_MAX : 0;
    const world = new World(options.seed, options.nodes, drift);
    this.#world = world;
    this.#membership =
      options.withMembership === false
        ? null
        : new MembershipSimulation(world, SWIM_TIMING, options.createSwim);
    const parts = { ...PRODUCTION_PARTS, ...options.parts };
    const groups = Math.max(1, Math.floor(options.nodes / NODES_PER_GROUP));
    for (let group = 0; group < groups; group++) {
      const nodes = world.nodes.slice(group * NODES_PER_GROUP, (group + 1) * NODES_PER_GROUP);
      this.#groups.push(new GroupSimulation(world, group + 1, nodes, parts));
    }
  }

  async run(): Promise<ProtocolSimulationReport> {
    const world = this.#world;
    const { events, onProgress } = this.#options;
    this.#setNetwork();
    this.#scheduleFault();
    for (const group of this.#groups) {
      if (!this.#has('jump') || (this.#options.seed + group.group) % JUMPY_GROUP_EVERY !== 0) continue;
      this.#scheduleJump(group);
    }
    while (world.events < events && world.violations.length === 0 && world.advance()) {
      if (world.events % PROGRESS_EVERY_EVENTS === 0) onProgress?.(world.events / events);
    }
    if (world.violations.length === 0) this.#heal();
    for (const { workload } of this.#groups) workload.judge();
    for (let at = 0; at < events && world.violations.length === 0; at += IPC_EPISODE_EVERY_EVENTS)
      this.#runIpcEpisode(this.#options.seed + at);
    for (let at = 0; at < events && world.violations.length === 0; at += EPISODES_EVERY_EVENTS)
      await this.#runEpisodes();
    const { seed, nodes, faults } = this.#options;
    const commits = this.#groups.reduce((sum, { audit }) => sum + audit.commits, 0);
    return {
      seed,
      nodes,
      groups: this.#groups.length,
      virtualSeconds: Math.round(world.nowMs) / 1000,
      events: world.events,
      violations: world.violations,
      digest: world.digest.toString(16).padStart(8, '0'),
      faults,
      counters: { ...world.counters, commits },
    };
  }

  #runIpcEpisode(seed: number): void {
    const world = this.#world;
    const ipc = new IpcWorld(seed, 2 + (seed % 4), 3 + (seed % 8), this.#options.createKernel);
    const crashes = this.#has('crash');
    try {
      ipc.run(IPC_EPISODE_STEPS, { deaths: crashes, crashes, cuts: this.#has('partition'), chases: true });
    } catch (error) {
      world.violation(`IPC, episode ${ipc.seed}, step ${ipc.time}: ${(error as Error).message}`);
    }
    for (const [name, count] of Object.entries(ipc.counts)) world.count(`ipc.${name}`, count);
  }

  async #runEpisodes(): Promise<void> {
    const world = this.#world;
    const cores = { ...EPISODE_CORES, ...this.#options.cores };
    for (const { name, play, times } of EPISODES) {
      for (let i = 0; i < times; i++) {
        const seed = world.random.u32();
        try {
          const counts = await play(seed, this.#options.faults, cores);
          for (const [what, count] of Object.entries(counts)) {
            world.count(`${name}.${what}`, count);
            if (UNPREFIXED_COUNTERS.has(what)) world.count(what, count);
          }
        } catch (error) {
          world.violation(`${name}, episode ${seed}: ${(error as Error).message}`);
        }
      }
    }
  }

  #has(kind: FaultKind): boolean {
    return this.#options.faults.includes(kind);
  }

  #setNetwork(): void {
    this.#world.network = networkUnder(this.#options.faults);
  }

  #scheduleFault(): void {
    const { random } = this.#world;
    const mean = this.#options.faultEveryMs ?? FAULT_EVERY_MS;
    // The more groups, the more often, so that each gets its share.
    const delayMs = (-Math.log(1 - random.next()) * mean) / this.#groups.length;
    this.#world.after(delayMs, () => {
      if (this.#areFaultsOver) return;
      this.#inject();
      this.#scheduleFault();
    });
  }

  #scheduleJump(group: GroupSimulation): void {
    const world = this.#world;
    const { random } = world;
    world.after(random.between(200, 2_000), () => {
      if (this.#areFaultsOver) return;
      world.count('fault.jump');
      world.jumpClock(random.pick(group.hosts).node, random.between(-2_000, 5_000));
      this.#scheduleJump(group);
    });
  }

  #inject(): void {
    const { random } = this.#world;
    const kinds = (['crash', 'partition', 'pause', 'disk', 'change', 'loss'] as const).filter((kind) =>
      this.#has(kind),
    );
    if (kinds.length === 0) return;
    const kind = random.pick(kinds);
    this.#world.count(`fault.${kind}`);
    const group = random.pick(this.#groups);
    switch (kind) {
      case 'crash':
        this.#injectCrash(group);
        return;
      case 'partition':
        this.#partition(group);
        return;
      case 'pause':
        random.pick(this.#world.nodes).pausedUntilMs = this.#world.nowMs + random.between(50, 1_200);
        return;
      case 'disk': {
        const host = random.pick(group.hosts);
        if (random.isLucky(0.5)) host.isSlow = true;
        else host.disk.isFull = true;
        this.#world.after(random.between(100, 1_500), () => {
          host.isSlow = false;
          host.disk.isFull = false;
        });
        return;
      }
      case 'change':
        group.disturb();
        return;
      case 'loss': {
        this.#world.network.loss = random.between(0.1, 0.5);
        this.#world.after(random.between(100, 600), () => {
          if (!this.#areFaultsOver) this.#setNetwork();
        });
        return;
      }
    }
  }

  /** At any time, or at the worst of times. */
  #injectCrash(group: GroupSimulation): void {
    const { random } = this.#world;
    const isPowerCut = random.isLucky(0.7);
    const downMs = random.between(10, random.isLucky(0.4) ? 100 : 1_500);
    const host = random.pick(group.hosts);
    const all = (): void => {
      for (const { node } of group.hosts) this.#crash(node.index, true, random.between(10, 800));
    };
    switch (random.below(5)) {
      case 0:
      case 1:
        this.#crash(host.node.index, isPowerCut, downMs);
        return;
      case 2:
        all();
        return;
      case 3:
        group.onElection = () => this.#world.after(random.between(0, 1), all);
        return;
      case 4: {
        const kind = random.pick(['write', 'sync', 'syncFolder', 'syncFolder', 'remove'] as const);
        host.onStorage = { kind, run: () => this.#crash(host.node.index, true, downMs) };
        return;
      }
    }
  }

  #crash(index: number, isPowerCut: boolean, downMs: number): void {
    const node = this.#world.nodes[index]!;
    if (!node.isUp) return;
    node.isUp = false;
    node.life++;
    node.pausedUntilMs = 0;
    const hosts = this.#groups.flatMap((group) => group.hosts.filter((host) => host.node === node));
    for (const host of hosts) host.crash(isPowerCut);
    const member = this.#membership?.hosts[index];
    member?.crash();
    this.#world.after(downMs, () => {
      node.isUp = true;
      node.life++;
      for (const host of hosts) host.start();
      member?.start();
    });
  }

  #partition(group: GroupSimulation): void {
    const world = this.#world;
    const { random } = world;
    const { leader } = group;
    const inside = group.hosts.map(({ node }) => node.index).filter(() => random.isLucky(0.4));
    // A leader that is left with few followers or none must not commit.
    if (leader !== undefined && random.isLucky(0.6)) {
      inside.splice(random.below(2));
      if (!inside.includes(leader.node.index)) inside.push(leader.node.index);
    }
    const mode = random.below(3);
    for (const { index } of world.nodes) {
      if (inside.includes(index)) continue;
      for (const other of inside) {
        // Symmetric, one way only, or some pairs.
        if (mode === 2 && random.isLucky(0.5)) continue;
        world.block(other, index);
        if (mode !== 1) world.block(index, other);
      }
    }
    world.after(random.between(200, 2_500), () => world.unblockAll());
  }

  /** All faults end; within HEAL_MS everyone is served again and of one mind. */
  #heal(): void {
    const world = this.#world;
    this.#areFaultsOver = true;
    world.network = CALM;
    world.unblockAll();
    for (const group of this.#groups) {
      group.workload.isOpen = false;
      group.onElection = null;
      for (const host of group.hosts) {
        host.onStorage = null;
        host.disk.isFull = false;
        host.isSlow = false;
      }
    }
    const endMs = world.nowMs + HEAL_MS;
    let nextCheckMs = world.nowMs + HEAL_CHECK_MS;
    let wrong: string[] = ['nobody looked'];
    while (world.nowMs < endMs && world.violations.length === 0 && world.advance()) {
      if (world.nowMs < nextCheckMs) continue;
      nextCheckMs = world.nowMs + HEAL_CHECK_MS;
      wrong = this.#unhealed();
      if (wrong.length === 0) return;
    }
    if (world.violations.length > 0) return;
    for (const one of wrong.slice(0, 5)) world.violation(`not healed after ${HEAL_MS / 1000} s: ${one}`);
  }

  #unhealed(): string[] {
    const wrong: string[] = [];
    if (this.#world.nodes.some(({ isUp }) => !isUp)) wrong.push('a node is down');
    for (const group of this.#groups) {
      const reason = group.unhealed();
      if (reason !== null) wrong.push(`group ${group.group}: ${reason}`);
    }
    wrong.push(...(this.#membership?.wrongBeliefs() ?? []));
    return wrong;
  }
}
