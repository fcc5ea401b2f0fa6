import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type Replication, type RpcPeer } from '@drvs/contracts';
import {
  ConsensusNode,
  NotLeader,
  type ReplicaSetCommand,
  type ReplicaSetConfig,
  ReplicaSetMachine,
  readReplicaSetConfig,
} from '@drvs/drvmm-core';
import { moveToLostAndFound } from '../../storage/durability/lost-and-found.js';
import type { Nodes } from '../nodes/nodes.js';
import { callReplica } from './methods.js';

/** While the group has no leader. */
const ASK_AGAIN_MS = 50;
const ASK_TIMEOUT_MS = 2_000;

export interface GroupHost {
  readonly index: number;
  readonly dataFolder: string;
  readonly nodes: Nodes;
  control(peer: number): RpcPeer | undefined;
  restart(reason: string): void;
}

/** Nothing waits for these elections but a change of the configuration; so they are easy on hosts that are idle or overloaded. */
const TIMING = {
  heartbeatMs: 100,
  electionTimeoutMinMs: 500,
  electionTimeoutMaxMs: 1_000,
};

/** The consensus group that keeps the configuration, as one container sees it: its own part in it, and the way to whoever leads. */
export class ReplicaSetGroup {
  readonly #host: GroupHost;
  readonly #node: ConsensusNode;
  #isClosed = false;
  #votersOfPeers: number[] = [];
  #isAskingPeers = false;

  private constructor(host: GroupHost, node: ConsensusNode) {
    this.#host = host;
    this.#node = node;
  }

  /** @param isReset an operator has given lost storage up: the logs of all voters may be lost with it */
  static async open(host: GroupHost, { founders }: Replication, isReset: boolean): Promise<ReplicaSetGroup> {
    const discardLog = () => moveToLostAndFound(host.dataFolder, [join(host.dataFolder, 'consensus')]);
    const present = host.nodes
      .all()
      .map(({ index }) => index)
      .sort((a, b) => a - b);
    if (isReset && founders.filter((index) => present.includes(index)).length <= founders.length / 2) {
      discardLog();
      return ReplicaSetGroup.#open(host, present.slice(0, founders.length));
    }
    return ReplicaSetGroup.#open(host, founders).catch((error: Error) => {
      if (error.name !== 'LogCorrupt') throw error;
      console.error('the consensus log is damaged; this container recovers it from the others');
      discardLog();
      return ReplicaSetGroup.#open(host, founders);
    });
  }

  static async #open(host: GroupHost, founders: readonly number[]): Promise<ReplicaSetGroup> {
    const node = await ConsensusNode.open({
      index: host.index,
      founders,
      group: 1,
      machine: new ReplicaSetMachine(),
      timing: TIMING,
      folder: join(host.dataFolder, 'consensus'),
      // One that is lost is sent again.
      send: (to, body) =>
        void callReplica(host.control(to), 'replica.frame', {}, { body }).catch(() => undefined),
      failed: (error) => host.restart(`the consensus log failed: ${(error as Error).message}`),
    });
    return new ReplicaSetGroup(host, node);
  }

  get damagedFrames(): number {
    return this.#node.damagedFrames;
  }

  receive(frame: Uint8Array): void {
    this.#node.receive(frame);
  }

  /** Gives a vote to as many containers as should have one, when this one leads. */
  keepVoters(): void {
    const { nodes } = this.#host;
    const up = new Set(nodes.up().map(({ index }) => index));
    void this.#node.keepVoters(
      nodes.all().flatMap(({ index }) => (nodes.isRetiring(index) ? [] : [index])),
      up,
    );
  }

  /** The voters by this container's own log; null if it is not a member, or knows no leader. */
  get ownVoters(): number[] | null {
    const { leader, voters } = this.#node;
    return leader !== null && voters.includes(this.#host.index) ? voters : null;
  }

  /** Empty while no leader is known. */
  get voters(): number[] {
    return this.ownVoters ?? this.#votersOfPeers;
  }

  /** A container without a vote learns the voters from those that have one. */
  async refreshVoters(): Promise<void> {
    if (this.ownVoters !== null) this.#votersOfPeers = [];
    if (this.ownVoters !== null || this.#isAskingPeers) return;
    this.#isAskingPeers = true;
    let voters: unknown = null;
    for (const { index } of this.#host.nodes.responsive()) {
      const options = { timeoutMs: ASK_TIMEOUT_MS };
      voters ??= await callReplica(this.#host.control(index), 'replica.voters', {}, options).catch(
        () => null,
      );
    }
    this.#votersOfPeers = Array.isArray(voters) ? voters : [];
    this.#isAskingPeers = false;
  }

  /** For another container: the configuration after the command, or who leads. */
  async respond(
    command: ReplicaSetCommand,
  ): Promise<{ charter: ReplicaSetConfig | null } | { leader: number | null }> {
    try {
      return { charter: readReplicaSetConfig(await this.#node.ask(command)) };
    } catch (error) {
      if (error instanceof NotLeader) return { leader: error.leader };
      throw error;
    }
  }

  /** Until there is a response: a majority of the group must be up for that. */
  async ask(command: ReplicaSetCommand): Promise<ReplicaSetConfig | null> {
    const { index, nodes } = this.#host;
    const control = (at: number) => (nodes.isResponsive(at) ? this.#host.control(at) : undefined);
    let { leader } = this.#node;
    for (let attempt = 0; !this.#isClosed; attempt++) {
      const all = nodes.all();
      // A container that has lost its vote is not notified of later leaders.
      const known = attempt % 2 === 0 ? this.#node.leader : null;
      const at = leader ?? known ?? all[(attempt >> 1) % all.length]?.index ?? index;
      try {
        const response = (
          at === index
            ? await this.respond(command)
            : await callReplica(control(at), 'replica.charter', { command }, { timeoutMs: ASK_TIMEOUT_MS })
        ) as Awaited<ReturnType<ReplicaSetGroup['respond']>>;
        if ('charter' in response) return response.charter;
        leader = response.leader;
      } catch {
        leader = null;
      }
      if (leader === null || leader === at) await sleep(ASK_AGAIN_MS);
    }
    throw new DrvsError('Cancelled', 'the container is stopping');
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#node.close();
  }
}
