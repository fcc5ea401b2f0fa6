import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, msg, type Replication, type RpcPeer } from '@drvs/contracts';
import {
  Failover,
  type FailoverEffect,
  isSameMember,
  type ReplicaSetCommand,
  type ReplicaSetConfig,
  type ReplicaSetMember,
  SYSTASK,
} from '@drvs/drvmm-core';
import type { ContainerStatus } from '@drvs/dvos/driver';
import type { Storage } from '../../storage/storage.js';
import { CallLedger } from '../process-replication/call-ledger.js';
import { BatchChannel } from './batch-channel.js';
import { ReplicaSetGroup } from './group.js';
import type { ReplicaSet, ReplicasHost } from './host.js';
import { LocalReplica } from './local-replica.js';
import { LogShipper, POLL_MS } from './log-shipper.js';
import { ReplicaMembership, TICK_MS } from './membership.js';
import { callReplica, handleReplica } from './methods.js';
import { PrimaryRows } from './primary-rows.js';
import { Probes } from './probes.js';
import { LEASE_MS } from './read-lease.js';
import { Recorder } from './recorder.js';
import { ReplyCache } from './reply-cache.js';
import { Witnesses } from './witnesses.js';

/** A replica that stops waits so long for the notice that the primary stops too. */
const LINGER_MS = 1_000;
const LINGER_POLL_MS = 10;
/** Processes wait for a new primary this long. */
const FAILOVER_TIMEOUT_MS = 30_000;

/**
 * Keeps replicas of the primary on other containers, and promotes one when it is lost. Failover decides; this class
 * applies its effects, and ReplicaSetGroup keeps the configuration by consensus.
 *
 *   guests ──▶ Recorder ──▶ PM, VFS, TTY                   primary
 *                 │ LogShipper       ▲ replies leave once all replicas have what led to them
 *                 ▼                  │
 *            LocalReplica ──▶ VFS, TTY                     replicas: the same servers, given the same calls
 *                 └── acknowledged ──┘
 */
export class Replicas implements ReplicaSet {
  /** Of the primary that is here, or that is followed here. */
  readonly calls = new CallLedger();
  readonly recorder: Recorder;
  readonly batches: BatchChannel;
  readonly shipper: LogShipper;
  readonly membership: ReplicaMembership;
  readonly local: LocalReplica;
  failover: Failover;
  isDismissing = false;
  isClosed = false;
  readonly #witnesses: Witnesses;
  readonly #self: ReplicaSetMember;
  #group: ReplicaSetGroup | null = null;
  #probes: Probes | null = null;
  #replies = new ReplyCache();
  #ticker: NodeJS.Timeout | undefined;
  #giveUp: NodeJS.Timeout | undefined;
  #isStopping = false;
  /** The primary that has announced that it stops. */
  #closingPrimary: ReplicaSetMember | null = null;

  constructor(
    private readonly host: ReplicasHost,
    private readonly settings: Replication | undefined,
  ) {
    this.#self = { index: host.index, life: host.incarnation };
    this.failover = new Failover(this.#self);
    this.recorder = new Recorder({
      ipc: host.ipc,
      calls: this.calls,
      replies: () => this.#replies,
      sent: () => this.failover.sent,
      released: () => this.failover.released,
      isRecalling: () => host.caching.isRecalling,
      repliesEarly: (caller, fd, batch) => host.earlyWrites.admit(caller, fd, batch),
      flushSoon: () => this.shipper.flushSoon(),
      rowsChanged: () => {
        this.shipper.areRowsDirty = true;
      },
    });
    this.batches = new BatchChannel({
      post: (peer, message, data) => void host.ipc.post(SYSTASK(host.index), SYSTASK(peer), message, data),
      take: (peer, number, bytes) => this.local.take(peer, number, bytes),
      acknowledged: (peer, number, isTaken) => this.membership.acknowledged(peer, number, isTaken),
    });
    this.shipper = new LogShipper(host, this, this.recorder, this.batches);
    this.membership = new ReplicaMembership(host, this, settings, this.shipper);
    this.local = new LocalReplica(host, this, this.calls);
    this.#witnesses = new Witnesses(host);
    host.ipc.awaitsPrimary = this.isOn;
  }

  get isOn(): boolean {
    return this.settings !== undefined;
  }

  get damagedFrames(): number {
    return this.#group?.damagedFrames ?? 0;
  }

  /** Undefined unless this container is the primary of a replicated DRVM. */
  get followers(): ContainerStatus['followers'] {
    if (!this.isOn || this.host.seat() === null) return undefined;
    const { wanted, detail, copied } = this.membership;
    const indexes = this.failover.inSync.map(({ index }) => index);
    const reachable = this.host.nodes.responsive().map(({ index }) => index);
    return { wanted, indexes, detail, copied, quorum: { voters: this.#group?.voters ?? [], reachable } };
  }

  /** How many batches each of `followers` has still to take. */
  get lags(): number[] {
    return this.failover.inSync.map((member) => this.failover.lagOf(member));
  }

  /** Of the replica here. */
  get storage(): Storage | null {
    return this.local.current?.follower.storage ?? null;
  }

  async open(): Promise<void> {
    if (this.settings === undefined) return;
    const { index, record, peers, incarnationOf, versions } = this.host;
    this.#group = await ReplicaSetGroup.open(this.host, this.settings, versions.reset !== undefined);
    this.#probes = new Probes({
      self: peers().find((peer) => peer.index === index)!,
      // The primary watches all others, and they watch the primary.
      watched: () =>
        peers()
          .filter((peer) => peer.index !== index && incarnationOf(peer.index) !== null)
          .filter((peer) => [index, peer.index].includes(record.place.index)),
      ping: (peer) => callReplica(this.host.control(peer), 'replica.ping', {}),
      // A failover ends the primary's processes. Dropping a slow replica loses nothing.
      isSlow: async (peer) => peer === record.place.index && this.host.isAlive(peer),
      fellSilent: (peer) => this.#fellSilent(peer),
    });
    this.#ticker = setInterval(() => this.#tick(), TICK_MS);
  }

  askGroup(command: ReplicaSetCommand): Promise<ReplicaSetConfig | null> {
    return this.#group!.ask(command);
  }

  /** This container is the primary. */
  serve(): void {
    if (this.failover.role !== 'home') this.failover.serve(this.host.record.place.epoch, null);
  }

  /** Commits a switchover in the group, before anybody acts on it. @throws DrvsError */
  async handOver(to: number): Promise<void> {
    await this.host.caching.recallAll();
    if (!this.isOn) return;
    const life = this.host.incarnationOf(to);
    if (life === null) throw new DrvsError('ContainerUnreachable', msg`container ${to} is not responding`);
    const config = await this.askGroup({ kind: 'hand', home: this.#self, to: { index: to, life } });
    await this.membership.endLeases([]);
    if (config !== null && config.home.life !== life)
      throw new DrvsError('StateConflict', 'another container has become the primary in the meantime');
  }

  /** This container is no longer the primary. */
  left(): void {
    this.failover = new Failover(this.#self);
    this.recorder.isOn = false;
    this.shipper.release(Number.POSITIVE_INFINITY);
  }

  /** The DRVM is suspended: this container does not take over when the primary stops. */
  stayReplica(): void {
    this.#isStopping = true;
  }

  /** A replica stays in sync until the primary has stopped too, so that both have the same files. */
  async stopping(graceMs: number): Promise<void> {
    this.#isStopping = true;
    for (const { index } of this.failover.followers)
      callReplica(this.host.control(index), 'replica.closing', {}).catch(() => undefined);
    const began = performance.now();
    while (this.local.current !== null) {
      const { primary } = this.local.current;
      const timeoutMs = LINGER_MS + (primary === this.#closingPrimary ? graceMs : 0);
      if (this.host.incarnationOf(primary.index) !== primary.life || performance.now() - began > timeoutMs)
        return;
      await sleep(LINGER_POLL_MS);
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearInterval(this.#ticker);
    clearTimeout(this.#giveUp);
    this.local.unfollow();
    await this.#probes?.close();
    await this.#group?.close();
  }

  /** Drops all replicas after a server has failed, as theirs got the same calls. Resolves when all held replies have left. */
  async dismiss(): Promise<void> {
    this.isDismissing = true;
    try {
      await this.host.caching.recallAll();
      // Until the group has removed them: without a majority, the primary must not reply.
      while (this.recorder.isOn && !this.isClosed) {
        for (const follower of this.failover.followers) this.apply(this.failover.lost(follower));
        await sleep(POLL_MS);
      }
    } finally {
      this.isDismissing = false;
    }
  }

  /** The node ignores probes. Its session, and so its processes, may outlive that. */
  isSilent(peer: number): boolean {
    return this.#probes?.isSilent(peer) ?? false;
  }

  peerLost(peer: number): void {
    this.membership.drop(peer);
    const { current } = this.local;
    if (current?.primary.index !== peer) return;
    const isFollowed = () => !this.isClosed && this.local.current === current;
    void this.#witnesses.confirmLost(current.primary, isFollowed, () => {
      if (this.local.current !== current || this.#isStopping) return;
      if (this.host.isSuspended(current.follower.folder)) this.#leaveToColdStart();
      else this.apply(this.failover.primaryLost());
    });
  }

  /** The primary is lost. @returns whether processes should wait for another one */
  awaitsPrimary(): boolean {
    if (!this.isOn || this.isClosed) return false;
    this.#giveUp ??= setTimeout(() => {
      this.#giveUp = undefined;
      this.host.giveUp();
    }, FAILOVER_TIMEOUT_MS);
    return true;
  }

  hasPrimary(): void {
    clearTimeout(this.#giveUp);
    this.#giveUp = undefined;
  }

  serveMethods(peer: number, rpc: RpcPeer): void {
    const { host, local } = this;
    const handle = handleReplica(rpc);
    handle('replica.frame', (_params, body) => {
      this.#group?.receive(body.slice());
      return {};
    });
    handle('replica.charter', ({ command }) => this.#group?.respond(command) ?? { leader: null });
    handle('replica.lease', () => this.membership.grantLease(peer));
    handle('replica.dismissed', () => {
      if (local.current?.primary.index === peer) local.unfollow();
      return {};
    });
    handle('replica.program', ({ hash }, body) => host.programs.keep(hash, body.slice()).then(() => ({})));
    handle('replica.hears', ({ index, life }) => host.incarnationOf(index) === life && !this.isSilent(index));
    handle('replica.unheard', (member) => {
      this.#witnesses.endSession(member);
      return {};
    });
    handle('replica.voters', () => this.#group?.ownVoters ?? null);
    handle('replica.closing', () => {
      if (local.current?.primary.index === peer) this.#closingPrimary = local.current.primary;
      return {};
    });
    handle('replica.ping', () => ({}));
  }

  apply(effects: readonly FailoverEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'ask':
          this.#decide(this.failover, effect.command).catch((error: unknown) => {
            // The others may have stopped first, and left no majority.
            if (!this.isClosed) throw error;
          });
          break;
        case 'release':
          this.shipper.release(effect.upTo);
          break;
        case 'become':
          this.#takeOver(effect.epoch);
          break;
        case 'leave':
          if (this.host.seat() !== null)
            this.host.restart('another container has become the primary of the DRVM: this one restarts');
          this.local.unfollow();
          break;
      }
    }
    const isOn = this.failover.role === 'home' && this.failover.hasFollowers;
    if (isOn === this.recorder.isOn) return;
    this.recorder.isOn = isOn;
    if (!isOn) this.shipper.release(Number.POSITIVE_INFINITY);
  }

  #tick(): void {
    this.#group?.keepVoters();
    const seat = this.host.seat();
    if (seat === null) return;
    void this.#group?.refreshVoters();
    this.membership.dropStalled();
    // Terminal output goes to the replicas once a tick, not with each byte.
    if (seat.storage.tty.terminals.all().length > 0) {
      this.shipper.areRowsDirty = true;
      this.shipper.flushSoon();
    }
    this.membership.adjust();
  }

  #fellSilent(peer: number): void {
    this.membership.drop(peer);
    this.host.fellSilent(peer);
    const { current } = this.local;
    if (current?.primary.index !== peer) return;
    const isSilent = () => !this.isClosed && this.local.current === current && this.isSilent(peer);
    void this.#witnesses.confirmSilent(current.primary, isSilent);
  }

  async #decide(failover: Failover, command: ReplicaSetCommand): Promise<void> {
    const { local } = this;
    if (command.kind === 'takeOver' && local.current !== null) {
      // If this container dies once the group has agreed, it restarts as the primary with what it has.
      const isDurable = local.current.follower.flush();
      this.host.record.setPrepared(command.epoch + 1, local.current.primary.index);
      await isDurable;
    }
    const config = await this.askGroup(command);
    if (command.kind === 'follow') await this.membership.endLeases(command.followers);
    if (command.kind === 'follow' && config !== null && isSameMember(config.home, this.#self))
      await this.shipper.fenceAllBut(command.followers);
    // The group has no record of this replica.
    if (command.kind === 'takeOver' && config === null) this.#leaveToColdStart();
    if (command.kind === 'takeOver')
      await sleep(Math.max(0, local.lastBatchAt + LEASE_MS - performance.now()));
    if (failover === this.failover) this.apply(failover.answered(config));
  }

  /** Instead of a failover. A cold start compares the copies, and waits for a primary that has an image. */
  #leaveToColdStart(): void {
    this.local.unfollow();
    this.failover = new Failover(this.#self);
  }

  #takeOver(epoch: number): void {
    const { follower } = this.local.current!;
    this.local.current = null;
    this.#replies = follower.replies;
    const { storage, tables } = follower.succeed((endpoint) => this.host.portOf(endpoint));
    this.shipper.rows = new PrimaryRows();
    this.host.takeOver(epoch, storage, tables);
  }
}
