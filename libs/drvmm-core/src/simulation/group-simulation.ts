import {
  DurableLog,
  type RecoveredLog,
  recoverLog,
  type StorageOperation,
} from '../consensus/durable-log.js';
import { type ReplicaId } from '../consensus/log-entry.js';
import { LogCorrupt, RecordReader } from '../consensus/log-record.js';
import {
  type ConfigurationChange,
  DEFAULT_RAFT_TIMING,
  Raft,
  type RaftOptions,
  RaftRole,
  type RaftTiming,
} from '../consensus/raft.js';
import { Replica, type ReplicaEffect, type ReplicaEvent, type ReplicaOptions } from '../consensus/replica.js';
import { ConsensusAudit } from './consensus-audit.js';
import { CounterMachine, CounterWorkload } from './counter-workload.js';
import { VirtualDisk } from './virtual-disk.js';
import { Alarm, type SimulatedNode, type World } from './world.js';

/** What a group is made of; others are given by tests, to see that the simulator finds what is wrong with them. */
export interface GroupParts {
  createRaft(options: RaftOptions): Raft;
  createLog(group: number, recovered: RecoveredLog): DurableLog;
  createReader(): RecordReader;
  createReplica(options: ReplicaOptions): Replica;
}

export const PRODUCTION_PARTS: GroupParts = {
  createRaft: (options) => new Raft(options),
  createLog: (group, recovered) => new DurableLog(group, recovered),
  createReader: () => new RecordReader(),
  createReplica: (options) => new Replica(options),
};

/**
 * One for each group. With the first all lose patience at nearly the same time, so that candidates meet; with the last a
 * leader that is cut off believes in itself for long after there is another.
 */
const MAX_ELECTION_TIMEOUTS_MS = [202, DEFAULT_RAFT_TIMING.electionTimeoutMaxMs, 1_000];
/** Between a leader's proposals, one for each group. In a busy group crashes meet writes; in a quiet one a follower stays behind without a snapshot. */
const MAX_LEADER_PAUSES_MS = [4, 12, 30];
const MAX_FOLLOWER_PAUSE_MS = 90;
/** Small, so that snapshots are made and installed often. */
const COMPACT_AFTER_BYTES = 8_000;
const TRAILING_ENTRIES = 8;
const APPEND_BYTES = 200;
const ROOM_RETRY_MS = 60;

/** One consensus group on some of the nodes: replicas with their disks, their workload, and the audit. */
export class GroupSimulation {
  readonly #hosts: ReplicaHost[];
  readonly audit: ConsensusAudit;
  readonly workload: CounterWorkload;
  readonly timing: RaftTiming;
  /** 0 where candidates are to meet, since those that skip terms seldom compete for one. */
  readonly coldStartTerms: number | undefined;
  readonly maxPauseMs: number;
  /** Called once, right after the next election. */
  onElection: (() => void) | null = null;

  constructor(
    readonly world: World,
    readonly group: number,
    nodes: readonly SimulatedNode[],
    readonly parts: GroupParts,
  ) {
    this.audit = new ConsensusAudit(world, group);
    const electionTimeoutMaxMs = world.random.pick(MAX_ELECTION_TIMEOUTS_MS);
    this.timing = { ...DEFAULT_RAFT_TIMING, electionTimeoutMaxMs };
    this.coldStartTerms = electionTimeoutMaxMs === MAX_ELECTION_TIMEOUTS_MS[0] ? 0 : undefined;
    this.maxPauseMs = world.random.pick(MAX_LEADER_PAUSES_MS);
    const founders = nodes.slice(0, world.random.pick([3, 3, nodes.length])).map(replicaOn);
    this.#hosts = nodes.map((node, position) => new ReplicaHost(this, node, position, founders));
    this.workload = new CounterWorkload(world, group, nodes.length);
    for (const host of this.#hosts) host.start();
  }

  get hosts(): readonly ReplicaHost[] {
    return this.#hosts;
  }

  hostOf(id: ReplicaId): ReplicaHost {
    return this.#hosts.find(({ node }) => replicaOn(node) === id)!;
  }

  get leader(): ReplicaHost | undefined {
    let leader: ReplicaHost | undefined;
    for (const host of this.#hosts) {
      const raft = host.replica?.raft;
      if (!host.node.isUp || raft?.role !== RaftRole.Leader) continue;
      if (leader === undefined || raft.term > leader.replica!.raft.term) leader = host;
    }
    return leader;
  }

  /** Asks the leader for a change of members. */
  disturb(): void {
    const { random } = this.world;
    const { leader } = this;
    if (leader === undefined) return;
    // Several at once: all but the first are to be refused.
    for (let changes = random.pick([1, 1, 3]); changes > 0; changes--) this.#changeMembers(leader);
  }

  #changeMembers(leader: ReplicaHost): void {
    const { random } = this.world;
    const id = replicaOn(random.pick(this.#hosts).node);
    const { voters, learners } = leader.replica!.raft.configuration;
    let change: ConfigurationChange = { kind: 'addLearner', id };
    if (learners.includes(id)) change = { kind: random.isLucky(0.8) ? 'promote' : 'remove', id };
    else if (voters.includes(id)) {
      if (voters.length <= 2) return;
      change = { kind: 'remove', id };
    }
    this.world.count('changesAsked');
    leader.step({ kind: 'configure', id: leader.nextId(), change });
  }

  elected(): void {
    const { onElection } = this;
    this.onElection = null;
    onElection?.();
  }

  /** Why it is not as it should be when all faults are over; null when it is. */
  unhealed(): string | null {
    const { leader } = this;
    if (leader === undefined) return 'it has no leader';
    const { raft } = leader.replica!;
    for (const id of [...raft.configuration.voters, ...raft.configuration.learners]) {
      const applied = this.hostOf(id).replica?.appliedIndex ?? 0;
      if (applied + 50 < raft.commit) return `replica ${id} has applied ${applied} of ${raft.commit}`;
    }
    return this.workload.isIdle ? null : 'a call waits for its response';
  }
}

export const replicaOn = (node: SimulatedNode): ReplicaId => node.index + 1;

/** A replica on a node with its disk. */
export class ReplicaHost {
  readonly disk: VirtualDisk;
  replica: Replica | null = null;
  #alarm: Alarm | null = null;
  #lastId = 0;
  /** Called once, in the middle of the next operation of this kind. */
  onStorage: { kind: StorageOperation['kind']; run: () => void } | null = null;
  isSlow = false;

  constructor(
    readonly simulation: GroupSimulation,
    readonly node: SimulatedNode,
    /** Among the group's replicas. */
    readonly position: number,
    readonly founders: readonly ReplicaId[],
  ) {
    this.disk = new VirtualDisk(simulation.world.random);
  }

  nextId(): number {
    return ++this.#lastId;
  }

  start(): void {
    const { world, parts, group, audit } = this.simulation;
    const { node, disk } = this;
    const id = replicaOn(node);
    let recovered: RecoveredLog;
    try {
      const founders = this.founders.includes(id) ? this.founders : [];
      recovered = recoverLog(group, disk.files(), founders, parts.createReader());
    } catch (error) {
      if (!(error instanceof LogCorrupt)) throw error;
      world.violation(`group ${group}: durability: ${error.message}`);
      return;
    }
    audit.recovered(id, recovered.state);
    for (const operation of recovered.repairs) disk.perform(operation);
    let raft!: Raft;
    const replica = parts.createReplica({
      id,
      group,
      recovered,
      machine: new CounterMachine(),
      timing: this.simulation.timing,
      random: world.random.next,
      nowMs: world.localMs(node),
      compactAfterBytes: COMPACT_AFTER_BYTES,
      trailingEntries: TRAILING_ENTRIES,
      appendBytes: APPEND_BYTES,
      createRaft: (options) => {
        raft = parts.createRaft({ ...options, coldStartTerms: this.simulation.coldStartTerms });
        return raft;
      },
      createLog: (ofGroup, from) => parts.createLog(ofGroup, from),
      observe: (effect) => {
        audit.observe(raft, effect, replica.appliedIndex);
        if (effect.kind === 'role' && effect.role === RaftRole.Leader) this.simulation.elected();
      },
    });
    this.replica = replica;
    this.#alarm = new Alarm(
      world,
      node,
      () => replica.nextDeadlineMs,
      () => this.step({ kind: 'tick' }),
    );
    this.#carryOut(replica.start());
    this.#alarm.set();
    this.#proposeLater();
  }

  /** Whether it leads or not: the others must refuse. */
  #proposeLater(): void {
    const { world, workload, maxPauseMs } = this.simulation;
    const isLeader = this.replica!.raft.role === RaftRole.Leader;
    world.afterOn(this.node, world.random.between(0, isLeader ? maxPauseMs : MAX_FOLLOWER_PAUSE_MS), () => {
      const id = this.nextId();
      const command = workload.begin(this.position, id);
      if (command !== null) this.step({ kind: 'propose', id, command });
      this.#proposeLater();
    });
  }

  /** isPowerCut: what was not synced is at the mercy of the disk; else the host's memory still has it. */
  crash(isPowerCut: boolean): void {
    this.simulation.workload.abandon(this.position);
    this.replica = null;
    this.#alarm = null;
    if (isPowerCut) this.disk.powerCut();
  }

  step(event: ReplicaEvent): void {
    const { replica } = this;
    if (replica === null || !this.node.isUp) return;
    this.#carryOut(replica.step(event, this.simulation.world.localMs(this.node)));
    this.#alarm?.set();
  }

  #carryOut(effects: readonly ReplicaEffect[]): void {
    const { world, workload } = this.simulation;
    for (const effect of effects) {
      switch (effect.kind) {
        case 'send': {
          const target = this.simulation.hostOf(effect.to);
          world.send(this.node, target.node, effect.frame, (frame) => target.step({ kind: 'frame', frame }));
          break;
        }
        case 'storage':
          this.#perform(effect.operations, 0);
          break;
        case 'answer':
        case 'refuse':
          workload.end(this.position, effect);
          break;
      }
    }
  }

  #perform(operations: readonly StorageOperation[], at: number): void {
    const { world } = this.simulation;
    const operation = operations[at];
    if (operation === undefined) {
      this.step({ kind: 'stored' });
      return;
    }
    const isSlow = this.isSlow || world.random.isLucky(0.02);
    const delayMs = operation.kind === 'sync' ? world.random.between(0.2, isSlow ? 80 : 2) : 0.05;
    if (this.onStorage?.kind === operation.kind) {
      const { run } = this.onStorage;
      this.onStorage = null;
      world.afterOn(this.node, world.random.between(0, delayMs), run);
    }
    world.afterOn(this.node, delayMs, () => {
      if (this.disk.perform(operation)) {
        this.#perform(operations, at + 1);
        return;
      }
      world.count('disksFull');
      this.step({ kind: 'noRoom' });
      world.afterOn(this.node, ROOM_RETRY_MS, () => this.step({ kind: 'room' }));
    });
  }
}
