import {
  isSameMember,
  type Member,
  type ReplicaSetCommand,
  type ReplicaSetConfig,
} from './replica-set-config.js';

/**
 * Which container of a DRVM is the primary when one of them is lost, and when the primary may respond. Sans-I/O: what happens comes in
 * by the methods, each of which returns what is to be done.
 *
 *                 added to the configuration           primary lost ▶ takeOver ▶ configuration
 *   bystander ─────────────────────────────▶ follower ─────────────────────────────────▶ primary
 *       ▲                                       │                                          │
 *       └── the configuration names another ────┴──────────────────────────────────────────┘
 *
 * The primary sends all that it does to its followers, in numbered batches, and acknowledges nothing before all of them have taken
 * what led to it. A majority of the containers must first remove an unreachable follower from the configuration. So:
 *
 * - Each follower in the configuration has all that the primary has acknowledged.
 * - The configuration names one primary, and only one of its followers can take its place.
 * - A primary that is cut off from the majority acknowledges nothing: it cannot remove the follower that takes over.
 *
 * After PacificA (Lin, Yang, Zhang, Zhou 2008): a chain of primaries, configured by consensus beside the data.
 */
export type FailoverEffect =
  /** To the group; `answered` when there is a response. One is asked at a time. */
  | { kind: 'ask'; command: ReplicaSetCommand }
  /** Replies that depend on batches up to this one may leave. */
  | { kind: 'release'; upTo: number }
  /** This container is the primary, under this epoch, with all that it has taken. */
  | { kind: 'become'; epoch: number }
  /** It is no longer the primary or a follower. */
  | { kind: 'leave'; charter: ReplicaSetConfig };

interface Follower {
  readonly member: Member;
  acked: number;
  isLost: boolean;
}

export class Failover {
  readonly #self: Member;
  #role: 'bystander' | 'follower' | 'home' = 'bystander';
  #epoch = 0;
  #config: ReplicaSetConfig | null = null;
  #asked: ReplicaSetCommand | null = null;
  /** By incarnation: the followers whose acknowledgements are awaited. */
  readonly #followers = new Map<string, Follower>();
  #sent = 0;
  #released = 0;
  #isPrimaryLost = false;
  #taken = 0;

  constructor(self: Member) {
    this.#self = self;
  }

  get role(): 'bystander' | 'follower' | 'home' {
    return this.#role;
  }

  /** The replicas that, by the configuration, hold all that the primary has acknowledged. */
  get inSync(): readonly Member[] {
    return this.#role === 'home' ? (this.#config?.followers ?? []) : [];
  }

  get hasFollowers(): boolean {
    return this.#followers.size > 0;
  }

  /** Those who get every batch. */
  get followers(): readonly Member[] {
    return [...this.#followers.values()].filter(({ isLost }) => !isLost).map(({ member }) => member);
  }

  /** The number of the latest batch. */
  get sent(): number {
    return this.#sent;
  }

  /** Followers have all taken the batches up to this one. */
  get released(): number {
    return this.#released;
  }

  /** Batches that the follower has still to take. */
  lagOf({ life }: Member): number {
    return this.#sent - (this.#followers.get(life)?.acked ?? this.#sent);
  }

  /** This container is the primary; `config` says so too, or there is none yet. */
  serve(epoch: number, config: ReplicaSetConfig | null): void {
    this.#role = 'home';
    this.#epoch = epoch;
    this.#config = config;
    this.#asked = null;
    this.#followers.clear();
  }

  /** `member` holds all that the primary has done so far, and gets every batch from now on. */
  recruited(member: Member): FailoverEffect[] {
    this.#followers.set(member.life, { member, acked: this.#sent, isLost: false });
    return this.#goOn();
  }

  /** @returns the number of a new batch, which goes to all followers. */
  next(): number {
    return ++this.#sent;
  }

  /** The follower has taken all batches up to this one. */
  acked(member: Member, upTo: number): FailoverEffect[] {
    const follower = this.#followers.get(member.life);
    if (follower !== undefined && !follower.isLost) follower.acked = Math.max(follower.acked, upTo);
    return this.#goOn();
  }

  /** It takes nothing more: its session is over, or it has fallen out of sync. */
  lost(member: Member): FailoverEffect[] {
    const follower = this.#followers.get(member.life);
    if (follower !== undefined) follower.isLost = true;
    return this.#goOn();
  }

  /**
   * This container holds all that the primary of this epoch has done up to a batch, and takes every one from then on. (What it
   * may have asked before still gets its response.)
   */
  follow(epoch: number, upTo: number): void {
    this.#role = 'follower';
    this.#epoch = epoch;
    this.#taken = upTo;
    this.#isPrimaryLost = false;
  }

  /** @returns false when the batch is not the next one: then this container has fallen out of sync, and must not take it. */
  takes(number: number): boolean {
    if (this.#role !== 'follower' || number !== this.#taken + 1) return false;
    this.#taken = number;
    return true;
  }

  /** No container reaches the primary. */
  primaryLost(): FailoverEffect[] {
    this.#isPrimaryLost = true;
    return this.#goOn();
  }

  answered(config: ReplicaSetConfig | null): FailoverEffect[] {
    const asked = this.#asked;
    this.#asked = null;
    if (asked === null || this.#role === 'bystander') return [];
    this.#config = config;
    if (config === null) return this.#goOn();
    const isSelf = isSameMember(config.home, this.#self);
    if (this.#role === 'follower' && isSelf) {
      this.serve(config.epoch, config);
      return [{ kind: 'become', epoch: config.epoch }];
    }
    // It has got a new copy since it asked.
    if (this.#role === 'follower' && !this.#isPrimaryLost) return [];
    if (!isSelf) {
      this.#role = 'bystander';
      return [{ kind: 'leave', charter: config }];
    }
    for (const [life, { isLost }] of this.#followers)
      if (isLost && !this.#isListed(life)) this.#followers.delete(life);
    return this.#goOn();
  }

  #isListed(life: string): boolean {
    return this.#config?.followers.some((follower) => follower.life === life) ?? false;
  }

  #goOn(): FailoverEffect[] {
    const effects: FailoverEffect[] = [];
    if (this.#role === 'home') {
      let upTo = this.#sent;
      for (const { acked } of this.#followers.values()) upTo = Math.min(upTo, acked);
      if (upTo > this.#released) {
        this.#released = upTo;
        effects.push({ kind: 'release', upTo });
      }
    }
    const command = this.#asked === null ? this.#nextCommand() : null;
    if (command !== null) {
      this.#asked = command;
      effects.push({ kind: 'ask', command });
    }
    return effects;
  }

  /** What the group should note next; null: nothing. */
  #nextCommand(): ReplicaSetCommand | null {
    const self = this.#self;
    if (this.#role === 'follower')
      return this.#isPrimaryLost ? { kind: 'takeOver', by: self, epoch: this.#epoch } : null;
    if (this.#role !== 'home' || this.#followers.size === 0) return null;
    if (this.#config === null) return { kind: 'found', home: self, epoch: this.#epoch };
    const wanted = this.followers;
    const isAsListed =
      wanted.length === this.#config.followers.length && wanted.every(({ life }) => this.#isListed(life));
    const isLostOne = [...this.#followers.values()].some(({ isLost }) => isLost);
    return isAsListed && !isLostOne ? null : { kind: 'follow', home: self, followers: wanted };
  }
}
