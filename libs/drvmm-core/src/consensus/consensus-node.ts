import { performance } from 'node:perf_hooks';
import { DeadlineTimer } from '../transport/deadline-timer.js';
import type { RecoveredLog, StorageOperation } from './durable-log.js';
import { FileStorage } from './file-storage.js';
import type { ReplicaId } from './log-entry.js';
import type { ConfigurationChange, RaftTiming } from './raft.js';
import { Replica, type ReplicaEffect, type ReplicaEvent, type StateMachine } from './replica.js';

/** While the disk is full it is tried again so often. */
const ROOM_RETRY_MS = 500;

/** By an index, which is never given again: the number of its replica. */
const replicaOf = (index: number): ReplicaId => index + 1;
const indexOf = (id: ReplicaId): number => id - 1;

/** The command was not taken, or nobody knows whether it was: another member may lead. */
export class NotLeader extends Error {
  constructor(readonly leader: number | null) {
    super(leader === null ? 'the group has no leader now' : `member ${leader} leads the group`);
  }
}

export interface ConsensusNodeOptions {
  readonly group: number;
  readonly machine: StateMachine;
  readonly timing: RaftTiming;
  readonly index: number;
  /** Indexes of the founding members: the same on all members, and never changed. */
  readonly founders: readonly number[];
  /** Holds the log, and nothing else. */
  readonly folder: string;
  readonly send: (to: number, frame: Buffer) => void;
  /** The replica has ended: nobody knows what is on its disk, or one of its assertions has failed. */
  readonly failed: (error: unknown) => void;
}

/** One member of a durable Raft group that chooses its own voters: a container of a DRVM, or an agent of the cluster. */
export class ConsensusNode {
  readonly #options: ConsensusNodeOptions;
  readonly #storage: FileStorage;
  readonly #replica: Replica;
  readonly #timer = new DeadlineTimer(
    () => this.#replica.nextDeadlineMs,
    () => this.#step({ kind: 'tick' }),
  );
  readonly #asked = new Map<number, PromiseWithResolvers<Uint8Array>>();
  #lastId = 0;
  #isClosed = false;
  #writing: Promise<void> = Promise.resolve();

  private constructor(options: ConsensusNodeOptions, storage: FileStorage, recovered: RecoveredLog) {
    const { index, group, machine, timing } = options;
    this.#options = options;
    this.#storage = storage;
    this.#replica = new Replica({
      id: replicaOf(index),
      group,
      recovered,
      machine,
      timing,
      random: Math.random,
      nowMs: performance.now(),
    });
    this.#carryOut(this.#replica.start());
    this.#timer.set();
  }

  /** @throws LogCorrupt */
  static async open(options: ConsensusNodeOptions): Promise<ConsensusNode> {
    const { index, group, founders, folder } = options;
    // A member that joins later starts with none, and learns them from the leader.
    const voters = founders.includes(index) ? founders.map(replicaOf) : [];
    const { storage, recovered } = await FileStorage.open(folder, group, voters);
    return new ConsensusNode(options, storage, recovered);
  }

  /** Of another replica. The frame belongs to the node from then on. */
  receive(frame: Uint8Array): void {
    this.#step({ kind: 'frame', frame });
  }

  /** Null: nobody is known to. */
  get leader(): number | null {
    const { leader } = this.#replica.raft;
    return leader === 0 ? null : indexOf(leader);
  }

  get voters(): number[] {
    return this.#replica.raft.configuration.voters.map(indexOf);
  }

  get damagedFrames(): number {
    return this.#replica.damagedFrames;
  }

  /** Proposes the command as JSON. @returns the machine's result. @throws NotLeader */
  ask(command: object): Promise<Uint8Array> {
    const bytes = Buffer.from(JSON.stringify(command));
    return this.#waitFor((id) => this.#step({ kind: 'propose', id, command: bytes }));
  }

  /**
   * Brings the voters nearer to what they should be, one step at a time, when this member leads. `present` are the
   * members that may vote, `up` those that are heard.
   */
  async keepVoters(
    present: readonly number[],
    up: ReadonlySet<number>,
    mayPromote: (index: number) => boolean = () => true,
  ): Promise<void> {
    if (this.leader !== this.#options.index) return;
    const { voters, learners } = this.#replica.raft.configuration;
    const change = nextChange(
      { voters: voters.map(indexOf), learners: learners.map(indexOf) },
      present,
      up,
      this.#options.index,
    );
    if (change === null) return;
    const { kind, index } = change;
    if (kind === 'promote' && !mayPromote(index)) return;
    const wanted = { kind, id: replicaOf(index) } as ConfigurationChange;
    // Refused while another change is in progress, or a learner is still behind: it is asked for again.
    await this.#waitFor((id) => this.#step({ kind: 'configure', id, change: wanted })).catch(() => undefined);
  }

  async close(): Promise<void> {
    for (const { reject } of this.#asked.values()) reject(new NotLeader(null));
    this.#isClosed = true;
    this.#timer.stop();
    await this.#writing;
    await this.#storage.close();
  }

  async #waitFor(begin: (id: number) => void): Promise<Uint8Array> {
    const id = ++this.#lastId;
    const response = Promise.withResolvers<Uint8Array>();
    this.#asked.set(id, response);
    try {
      begin(id);
      return await response.promise;
    } finally {
      this.#asked.delete(id);
    }
  }

  #step(event: ReplicaEvent): void {
    if (this.#isClosed) return;
    try {
      this.#carryOut(this.#replica.step(event, performance.now()));
    } catch (error) {
      this.#end(error);
      return;
    }
    this.#timer.set();
  }

  #carryOut(effects: readonly ReplicaEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'storage') this.#writing = this.#write(effect.operations);
      else if (effect.kind === 'send') this.#options.send(indexOf(effect.to), effect.frame);
      else if (effect.kind === 'answer') this.#asked.get(effect.id)?.resolve(effect.result);
      else
        this.#asked
          .get(effect.id)
          ?.reject(new NotLeader(effect.leader === 0 ? null : indexOf(effect.leader)));
    }
  }

  async #write(operations: readonly StorageOperation[]): Promise<void> {
    try {
      // Never within the step that asked for it: the effects after this one come first.
      const isStored = await this.#storage.perform(operations);
      if (isStored) this.#step({ kind: 'stored' });
      else {
        this.#step({ kind: 'noRoom' });
        setTimeout(() => this.#step({ kind: 'room' }), ROOM_RETRY_MS).unref();
      }
    } catch (error) {
      this.#end(error);
    }
  }

  #end(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.stop();
    this.#options.failed(error);
  }
}

/** More voters make decisions slower and survive more losses than a DRVM has copies for. */
export const MAX_VOTERS = 5;

/**
 * The next step towards an odd number of voters, all of them present. One that is only silent keeps its
 * vote: it may come back.
 */
export function nextChange(
  group: { readonly voters: readonly number[]; readonly learners: readonly number[] },
  present: readonly number[],
  up: ReadonlySet<number>,
  self: number,
): { kind: 'addLearner' | 'promote' | 'remove'; index: number } | null {
  const { voters, learners } = group;
  const max = Math.min(MAX_VOTERS, present.length - ((present.length + 1) % 2));
  const gone = [...learners, ...voters].find((index) => !present.includes(index) && index !== self);
  const kept = voters.filter((index) => present.includes(index));
  // A vote is given before one is taken, so that there are never fewer voters available.
  if (kept.length < max) {
    const ready = learners.find((index) => up.has(index) && present.includes(index));
    if (ready !== undefined) return { kind: 'promote', index: ready };
    const next = present.find((index) => up.has(index) && !voters.includes(index));
    if (next !== undefined) return { kind: 'addLearner', index: next };
  }
  return gone === undefined ? null : { kind: 'remove', index: gone };
}
