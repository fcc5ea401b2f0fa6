import { DrvsError } from '@drvs/contracts';
import type { Endpoint, ReplicaSetMember } from '@drvs/drvmm-core';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import type { PrimaryState } from '../primary/primary-state.js';
import type { CallLedger } from '../process-replication/call-ledger.js';
import { Follower, mayBeRead } from './follower.js';
import type { ReplicaSet, ReplicasHost } from './host.js';
import { decodeEntries } from './log.js';
import { callReplica } from './methods.js';
import { LEASE_MS, ReadLease } from './read-lease.js';

/** The replica in this container, if there is one: applies the primary's batches, and serves reads under a lease. */
export class LocalReplica {
  current: {
    readonly primary: ReplicaSetMember;
    readonly follower: Follower;
    readonly lease: ReadLease;
  } | null = null;
  lastBatchAt = Number.NEGATIVE_INFINITY;
  /** The latest batch that changed anything. */
  #changedBy = 0;

  constructor(
    private readonly host: Pick<ReplicasHost, 'control' | 'incarnationOf' | 'openStorage'>,
    private readonly set: Pick<ReplicaSet, 'failover'>,
    private readonly calls: CallLedger,
  ) {}

  /** @param epoch the one under which this copy would become the primary */
  follow(from: number, epoch: number, folder: string, state: PrimaryState, batches: number): void {
    this.unfollow();
    const life = this.host.incarnationOf(from);
    if (life === null) throw new DrvsError('ContainerUnreachable', 'the primary is unreachable');
    const { vfs, ds, calls, ...tables } = state;
    this.calls.restore(calls ?? []);
    const follower = new Follower(
      folder,
      (portOf) => this.host.openStorage(folder, portOf, { vfs, ds }),
      tables,
      this.calls,
    );
    this.current = { primary: { index: from, life }, follower, lease: new ReadLease() };
    this.lastBatchAt = performance.now();
    this.#changedBy = batches;
    this.set.failover.follow(epoch - 1, batches);
  }

  unfollow(): void {
    this.current?.follower.close();
    this.current = null;
  }

  /**
   * Serves a read-only call of a process here. The reply replaces the process's message.
   * @returns the reply's inline payload; null if the call must go to the primary
   */
  read({ endpoint, pid, message }: GuestProcess, server: Endpoint, data: Uint8Array): Uint8Array | null {
    if (this.current === null || !mayBeRead(server, message.type)) return null;
    const { primary, lease, follower } = this.current;
    const now = performance.now();
    if (lease.isDue(now, this.#changedBy)) this.#renew(lease, primary.index);
    if (!lease.holds(now, this.#changedBy)) return null;
    message.words[0] = endpoint;
    return follower.read(server, pid, message, data);
  }

  take(peer: number, number: number, body: Uint8Array): boolean | Promise<boolean> {
    const { current } = this;
    if (current?.primary.index !== peer || !this.set.failover.takes(number)) return false;
    try {
      this.lastBatchAt = performance.now();
      const entries = decodeEntries(body);
      if (entries.length > 0) this.#changedBy = number;
      current.follower.take(entries);
    } catch (error) {
      console.error('the replica is out of sync with the primary and is being rebuilt:', error);
      this.unfollow();
      return false;
    }
    return current.follower.synced();
  }

  #renew(lease: ReadLease, from: number): void {
    void lease.renew(() =>
      callReplica(this.host.control(from), 'replica.lease', {}, { timeoutMs: LEASE_MS }),
    );
  }
}
