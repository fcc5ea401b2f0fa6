import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type Replication } from '@drvs/contracts';
import { EINVAL, ENOSYS, OK, type ReplicaSetMember } from '@drvs/drvmm-core';
import type { ReplicaSet, ReplicasHost } from './host.js';
import type { LogShipper } from './log-shipper.js';
import { callReplica } from './methods.js';
import { type Granted, LEASE_MS } from './read-lease.js';

export const TICK_MS = 500;
/** Before a container is tried again: after it refused, and after a change at the primary spoiled its copy. */
const REFUSED_FOR_MS = 5_000;
const DISTURBED_FOR_MS = 1_000;
/** For an acknowledgement. The link reports a lost node sooner. */
const BATCH_TIMEOUT_MS = 10_000;

/** On the primary: adds and drops replicas, and grants their read leases. */
export class ReplicaMembership {
  /** How many containers the DRVM's programs want to run its servers. */
  #instances = 1;
  readonly #refusedUntil = new Map<number, number>();
  /** For how many ticks each replica has owed an acknowledgement. */
  readonly #stalledTicks = new Map<number, number>();
  /** By incarnation. */
  readonly #leases = new Map<string, { readonly index: number; readonly until: number }>();
  /** Until then a replica's lease says that it is the only one. */
  #onlyUntil = Number.NEGATIVE_INFINITY;
  #isAdding = false;
  /** Why the latest attempt to add a replica failed. */
  #trouble = '';
  copied: { sentBytes: number; usedBytes: number } | null = null;

  constructor(
    private readonly host: ReplicasHost,
    private readonly set: ReplicaSet & { isSilent(peer: number): boolean },
    private readonly settings: Replication | undefined,
    private readonly shipper: Pick<LogShipper, 'settled' | 'settleRows' | 'sentPrograms'>,
  ) {}

  /** A replica that is retiring stays in sync beside its replacement. */
  get wanted(): number {
    const retiring = this.set.failover.followers.filter(({ index }) => this.host.nodes.isRetiring(index));
    return Math.max(this.settings?.replicas ?? 1, this.#instances) - 1 + retiring.length;
  }

  get detail(): string {
    return this.#isAdding ? '' : this.#trouble;
  }

  /** `count` includes the primary, and holds while this container is the primary. @returns OK or an error number */
  setInstances(count: number): number {
    if (this.settings === undefined) return ENOSYS;
    if (count < this.settings.replicas || count > this.host.nodes.all().length) return EINVAL;
    this.#instances = count;
    return OK;
  }

  acknowledged(peer: number, number: number, isTaken: boolean): void {
    const { failover, isDismissing } = this.set;
    const member = failover.followers.find(({ index }) => index === peer);
    if (member === undefined) return;
    this.#stalledTicks.delete(peer);
    if (!isTaken && !isDismissing) this.#refusedUntil.set(peer, performance.now() + REFUSED_FOR_MS);
    this.set.apply(isTaken ? failover.acked(member, number) : failover.lost(member));
  }

  drop(peer: number): void {
    const member = this.set.failover.followers.find(({ index }) => index === peer);
    if (member !== undefined) this.set.apply(this.set.failover.lost(member));
  }

  dropStalled(): void {
    for (const member of this.set.failover.followers) {
      const { index } = member;
      const ticks = this.set.failover.lagOf(member) === 0 ? 0 : (this.#stalledTicks.get(index) ?? 0) + 1;
      this.#stalledTicks.set(index, ticks);
      if (ticks * TICK_MS > BATCH_TIMEOUT_MS) this.acknowledged(index, this.set.failover.sent, false);
    }
  }

  /** Drops one surplus replica, or adds one that is missing. */
  adjust(): void {
    const { followers } = this.set.failover;
    if (followers.length <= this.wanted) return void this.#add();
    const surplus = followers.at(-1)!;
    this.set.apply(this.set.failover.lost(surplus));
    callReplica(this.host.control(surplus.index), 'replica.dismissed', {}).catch(() => undefined);
  }

  async grantLease(peer: number): Promise<Granted> {
    const { host, set } = this;
    const find = () => {
      const member = set.failover.followers.find(({ index }) => index === peer);
      const isInSync = member !== undefined && set.failover.inSync.some(({ life }) => life === member.life);
      if (!isInSync || host.switchover.isFrozen || set.isDismissing)
        throw new DrvsError('StateConflict', 'only the primary can serve this request now');
      return member;
    };
    find();
    await this.shipper.settled();
    const { life } = find();
    const until = performance.now() + LEASE_MS;
    const isOnly = this.wanted === 1 && set.failover.inSync.length === 1;
    this.#leases.set(life, { index: peer, until });
    if (isOnly) this.#onlyUntil = until;
    return { upTo: set.failover.released, isOnly };
  }

  /** Resolves when no replica but those `kept` serves reads: each has been notified, or its lease has expired. */
  async endLeases(kept: readonly ReplicaSetMember[]): Promise<void> {
    const ended = [...this.#leases].filter(([life]) => !kept.some((member) => member.life === life));
    await Promise.all(
      ended.map(async ([life, { index, until }]) => {
        this.#leases.delete(life);
        const expiry = sleep(Math.max(0, until - performance.now()));
        const notice = callReplica(this.host.control(index), 'replica.dismissed', {}).catch(() => expiry);
        await Promise.race([expiry, notice]);
      }),
    );
  }

  async #add(): Promise<void> {
    const { host, set } = this;
    const { followers } = set.failover;
    const now = performance.now();
    const isFull = followers.length >= this.wanted || (followers.length > 0 && now < this.#onlyUntil);
    if (isFull || this.#isAdding || set.isDismissing) return;
    // A copy ends with a barrier over all links: all system calls would wait for a node that is stalled.
    if (host.nodes.up().some(({ index }) => set.isSilent(index))) return;
    const taken = new Set([host, ...followers].map(({ index }) => index));
    const to = host.nodes
      .responsive()
      .filter(({ index }) => !host.nodes.isRetiring(index))
      .sort((a, b) => host.heldBytes(a.index) - host.heldBytes(b.index))
      .find(({ index }) => !taken.has(index) && (this.#refusedUntil.get(index) ?? 0) < now)?.index;
    if (to === undefined) return;
    this.#isAdding = true;
    try {
      const sentBytes = await host.switchover.source.copyTo(
        to,
        () => this.shipper.settleRows(),
        (batches) => this.#added(to, batches),
      );
      this.#trouble = '';
      this.copied = { sentBytes, usedBytes: host.seat()?.storage.vfs.usage().usedBytes ?? 0 };
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      this.#trouble = message;
      const pauseMs = code === 'StateConflict' ? DISTURBED_FOR_MS : REFUSED_FOR_MS;
      this.#refusedUntil.set(to, performance.now() + pauseMs);
    } finally {
      this.#isAdding = false;
    }
  }

  #added(to: number, batches: number): void {
    const life = this.host.incarnationOf(to);
    if (life === null || this.set.failover.sent !== batches)
      throw new DrvsError('StateConflict', "the replica's synchronization was interrupted");
    // It has only the programs that are running now.
    this.shipper.sentPrograms.clear();
    this.set.apply(this.set.failover.recruited({ index: to, life }));
    // Its own slice may have another limit.
    const { vfs } = this.host.seat()!.storage;
    vfs.setLimit(vfs.usage().limitBytes);
    // Its copy knows neither which devices are open at their hosts, nor the requests in progress.
    vfs.reconnectDevices(vfs.deviceContacts());
  }
}
