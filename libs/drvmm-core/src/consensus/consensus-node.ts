import type { ReplicaId } from './log-entry.js';
import type { ConfigurationChange, RaftTiming } from './raft.js';
import { Replica, type StateMachine } from './replica.js';
import { ReplicaHost } from './replica-host.js';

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
  readonly folder: string;
  readonly send: (to: number, frame: Buffer) => void;
  readonly failed: (error: unknown) => void;
}

/** One member of a durable Raft group that chooses its own voters: a container of a DRVM, or an agent of the cluster. */
export class ConsensusNode {
  readonly #index: number;
  readonly #host: ReplicaHost;
  readonly #replica: Replica;
  readonly #asked: Map<number, PromiseWithResolvers<Uint8Array>>;
  #lastId = 0;

  private constructor(
    index: number,
    host: ReplicaHost,
    replica: Replica,
    asked: Map<number, PromiseWithResolvers<Uint8Array>>,
  ) {
    this.#index = index;
    this.#host = host;
    this.#replica = replica;
    this.#asked = asked;
  }

  /** @throws LogCorrupt */
  static async open(options: ConsensusNodeOptions): Promise<ConsensusNode> {
    const { index, founders, folder, send, failed } = options;
    const asked = new Map<number, PromiseWithResolvers<Uint8Array>>();
    let replica: Replica | null = null;
    const host = await ReplicaHost.open({
      group: options.group,
      // A member that joins later starts with none, and learns them from the leader.
      founders: founders.includes(index) ? founders.map(replicaOf) : [],
      folder,
      failed,
      replica: (recovered, nowMs) => {
        replica = new Replica({
          id: replicaOf(index),
          group: options.group,
          recovered,
          machine: options.machine,
          timing: options.timing,
          random: Math.random,
          nowMs,
        });
        return replica;
      },
      carryOut: (effect) => {
        if (effect.kind === 'send') send(indexOf(effect.to), effect.frame);
        else if (effect.kind === 'answer') asked.get(effect.id)?.resolve(effect.result);
        else asked.get(effect.id)?.reject(new NotLeader(effect.leader === 0 ? null : indexOf(effect.leader)));
      },
    });
    const node = new ConsensusNode(index, host, replica!, asked);
    host.start();
    return node;
  }

  /** Of another replica. The frame belongs to the node from then on. */
  receive(frame: Uint8Array): void {
    this.#host.step({ kind: 'frame', frame });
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
    return this.#waitFor((id) => this.#host.step({ kind: 'propose', id, command: bytes }));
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
    if (this.leader !== this.#index) return;
    const { voters, learners } = this.#replica.raft.configuration;
    const change = nextChange(
      { voters: voters.map(indexOf), learners: learners.map(indexOf) },
      present,
      up,
      this.#index,
    );
    if (change === null) return;
    const { kind, index } = change;
    if (kind === 'promote' && !mayPromote(index)) return;
    const wanted = { kind, id: replicaOf(index) } as ConfigurationChange;
    // Refused while another change is in progress, or a learner is still behind: it is asked for again.
    await this.#waitFor((id) => this.#host.step({ kind: 'configure', id, change: wanted })).catch(
      () => undefined,
    );
  }

  close(): Promise<void> {
    for (const { reject } of this.#asked.values()) reject(new NotLeader(null));
    return this.#host.close();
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
