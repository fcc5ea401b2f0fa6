import { type Charter, type CharterCommand, isSameMember, type Member } from './charter.js';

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
 * what led to it. Who is no longer heard must be removed the configuration first, by a majority of the containers. So:
 *
 * - Each follower in the configuration has all that the primary has acknowledged.
 * - The configuration names one primary, and only one of its followers can take its place.
 * - A primary that is cut off from the majority acknowledges nothing: it cannot remove the follower that takes over.
 *
 * After PacificA (Lin, Yang, Zhang, Zhou 2008): a chain of primaries, configured by consensus beside the data.
 */
export type SuccessionEffect =
  /** To the group; `answered` when there is a response. One is asked at a time. */
  | { kind: 'ask'; command: CharterCommand }
  /** Replies that depend on batches up to this one may leave. */
  | { kind: 'release'; upTo: number }
  /** This container is the primary, under this epoch, with all that it has taken. */
  | { kind: 'become'; epoch: number }
  /** It is no longer the primary or a follower. */
  | { kind: 'leave'; charter: Charter };

interface Follower {
  readonly member: Member;
  acked: number;
  isLost: boolean;
}

export class Succession {
  readonly #self: Member;
  #role: 'bystander' | 'follower' | 'home' = 'bystander';
  #epoch = 0;
  #charter: Charter | null = null;
  #asked: CharterCommand | null = null;
  /** By incarnation: the followers whose acknowledgements are awaited. */
  readonly #followers = new Map<string, Follower>();
  #sent = 0;
  #released = 0;
  #isHomeLost = false;
  #taken = 0;

  constructor(self: Member) {
    this.#self = self;
  }

  get role(): 'bystander' | 'follower' | 'home' {
    return this.#role;
  }

  /** The replicas that, by the configuration, hold all that the primary has acknowledged. */
  get inStep(): readonly Member[] {
    return this.#role === 'home' ? (this.#charter?.followers ?? []) : [];
  }

  /** There is somebody whose word is waited for. */
  get hasFollowers(): boolean {
    return this.#followers.size > 0;
  }

  /** Those who get every batch. */
  get followers(): readonly Member[] {
    return [...this.#followers.values()].filter(({ isLost }) => !isLost).map(({ member }) => member);
  }

  /** Under which this container is the primary, or follows it. */
  get epoch(): number {
    return this.#epoch;
  }

  /** The number of the latest batch. */
  get sent(): number {
    return this.#sent;
  }

  /** Followers have all taken the batches up to this one. */
  get released(): number {
    return this.#released;
  }

  /** The latest batch that this follower has taken. */
  get taken(): number {
    return this.#taken;
  }

  /** Batches that the follower has still to take. */
  lagOf({ life }: Member): number {
    return this.#sent - (this.#followers.get(life)?.acked ?? this.#sent);
  }

  // ── primary

  /** This container is the primary; `config` says so too, or there is none yet. */
  serve(epoch: number, charter: Charter | null): void {
    this.#role = 'home';
    this.#epoch = epoch;
    this.#charter = charter;
    this.#asked = null;
    this.#followers.clear();
  }

  /** `member` holds all that the primary has done so far, and gets every batch from now on. */
  recruited(member: Member): SuccessionEffect[] {
    this.#followers.set(member.life, { member, acked: this.#sent, isLost: false });
    return this.#goOn();
  }

  /** @returns the number of a new batch, which goes to all followers. */
  next(): number {
    return ++this.#sent;
  }

  /** The follower has taken all batches up to this one. */
  acked(member: Member, upTo: number): SuccessionEffect[] {
    const follower = this.#followers.get(member.life);
    if (follower !== undefined && !follower.isLost) follower.acked = Math.max(follower.acked, upTo);
    return this.#goOn();
  }

  /** It takes nothing more: its session is over, or it has fallen out of sync. */
  lost(member: Member): SuccessionEffect[] {
    const follower = this.#followers.get(member.life);
    if (follower !== undefined) follower.isLost = true;
    return this.#goOn();
  }

  // ── followers

  /**
   * This container holds all that the primary of this epoch has done up to a batch, and takes every one from then on. (What it
   * may have asked before still gets its response.)
   */
  follow(epoch: number, upTo: number): void {
    this.#role = 'follower';
    this.#epoch = epoch;
    this.#taken = upTo;
    this.#isHomeLost = false;
  }

  /** @returns false when the batch is not the next one: then this container has fallen out of sync, and must not take it. */
  takes(number: number): boolean {
    if (this.#role !== 'follower' || number !== this.#taken + 1) return false;
    this.#taken = number;
    return true;
  }

  /** No container reaches the primary. */
  homeLost(): SuccessionEffect[] {
    this.#isHomeLost = true;
    return this.#goOn();
  }

  // ── the group

  answered(charter: Charter | null): SuccessionEffect[] {
    const asked = this.#asked;
    this.#asked = null;
    if (asked === null || this.#role === 'bystander') return [];
    this.#charter = charter;
    if (charter === null) return this.#goOn();
    const isSelf = isSameMember(charter.home, this.#self);
    if (this.#role === 'follower' && isSelf) {
      this.serve(charter.epoch, charter);
      return [{ kind: 'become', epoch: charter.epoch }];
    }
    // It has got a new copy since it asked.
    if (this.#role === 'follower' && !this.#isHomeLost) return [];
    if (!isSelf) {
      this.#role = 'bystander';
      return [{ kind: 'leave', charter }];
    }
    for (const [life, { isLost }] of this.#followers)
      if (isLost && !this.#isListed(life)) this.#followers.delete(life);
    return this.#goOn();
  }

  #isListed(life: string): boolean {
    return this.#charter?.followers.some((follower) => follower.life === life) ?? false;
  }

  #goOn(): SuccessionEffect[] {
    const effects: SuccessionEffect[] = [];
    if (this.#role === 'home') {
      let upTo = this.#sent;
      for (const { acked } of this.#followers.values()) upTo = Math.min(upTo, acked);
      if (upTo > this.#released) {
        this.#released = upTo;
        effects.push({ kind: 'release', upTo });
      }
    }
    const command = this.#asked === null ? this.#wish() : null;
    if (command !== null) {
      this.#asked = command;
      effects.push({ kind: 'ask', command });
    }
    return effects;
  }

  /** What the group should note next; null: nothing. */
  #wish(): CharterCommand | null {
    const home = this.#self;
    if (this.#role === 'follower')
      return this.#isHomeLost ? { kind: 'takeOver', by: home, epoch: this.#epoch } : null;
    if (this.#role !== 'home' || this.#followers.size === 0) return null;
    if (this.#charter === null) return { kind: 'found', home, epoch: this.#epoch };
    const wanted = this.followers;
    const isAsListed =
      wanted.length === this.#charter.followers.length && wanted.every(({ life }) => this.#isListed(life));
    const isLostOne = [...this.#followers.values()].some(({ isLost }) => isLost);
    return isAsListed && !isLostOne ? null : { kind: 'follow', home, followers: wanted };
  }
}
