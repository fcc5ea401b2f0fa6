import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaSetMember } from '@drvs/drvmm-core';
import type { ReplicasHost } from './host.js';
import { callReplica } from './methods.js';

/** While others still reach a primary that this container does not. */
const RETRY_MS = 100;

/** Asks the other containers whether they reach the primary, so that one broken link causes no failover. */
export class Witnesses {
  constructor(private readonly host: Pick<ReplicasHost, 'index' | 'nodes' | 'control' | 'incarnationOf'>) {}

  /** The session with the primary has ended. Calls `onLost` once no other container reaches it. */
  async confirmLost(primary: ReplicaSetMember, isFollowed: () => boolean, onLost: () => void): Promise<void> {
    while (isFollowed()) {
      if (!(await this.#ask(primary)).includes(true)) return onLost();
      await sleep(RETRY_MS);
    }
  }

  /**
   * The primary ignores probes. If it does so for all others too, their sessions with it end now and not at their timeouts. A
   * container that is itself cut off gets no such responses, and loses nothing by a short interruption.
   */
  async confirmSilent(primary: ReplicaSetMember, isSilent: () => boolean): Promise<void> {
    while (isSilent()) {
      const witnesses = this.#all();
      const responses = await this.#ask(primary);
      if (witnesses.length > 0 && responses.every((isReached) => isReached === false) && isSilent()) {
        for (const index of witnesses)
          callReplica(this.host.control(index), 'replica.unheard', primary).catch(() => undefined);
        return this.endSession(primary);
      }
      await sleep(RETRY_MS);
    }
  }

  endSession({ index, life }: ReplicaSetMember): void {
    if (this.host.incarnationOf(index) === life) this.host.control(index)?.close('no node can reach it');
  }

  #all(): number[] {
    return this.host.nodes.responsive().flatMap(({ index }) => (index === this.host.index ? [] : [index]));
  }

  /** @returns null for a witness that does not respond */
  #ask(primary: ReplicaSetMember): Promise<unknown[]> {
    const ask = (index: number) => callReplica(this.host.control(index), 'replica.hears', primary);
    return Promise.all(this.#all().map((index) => ask(index).catch(() => null)));
  }
}
