import { describe, expect, it } from '@jest/globals';
import { SeededRandom } from '../simulation/seeded-random.js';
import { Failover, type FailoverEffect } from './failover.js';
import { amend, type Member, type ReplicaSetCommand, type ReplicaSetConfig } from './replica-set-config.js';

const SEEDS = 25;
const NODES = 3;
const FAULTS_UNTIL_MS = 2_500;
const END_MS = 3_500;
/** Between noticing and doing, and from container to container. */
const MAX_DELAY_MS = 8;
const MAX_LOSS_NOTICED_MS = 40;
/** A former primary leaves its followers this long to take over. */
const RESUME_AFTER_MS = 80;

/**
 * One container: the primary appends entries to its list and acknowledges them when it may; followers take them over. The list
 * stands for all that a primary knows.
 */
class Container {
  life = 0;
  isAlive = true;
  failover: Failover;
  /** Survives a crash: it is on the disk. */
  entries: string[] = [];
  waiting = new Map<number, string>();
  /** It gets a copy; meanwhile the primary is frozen. */
  recruit: Member | null = null;
  following: Member | null = null;

  constructor(readonly index: number) {
    this.failover = new Failover(this.member);
  }

  get member(): Member {
    return { index: this.index, life: `${this.index}.${this.life}` };
  }
}

/** Three containers in virtual time, with links that break and containers that crash; the group is one that never errs. */
class World {
  readonly random: SeededRandom;
  readonly containers = Array.from({ length: NODES }, (_, index) => new Container(index));
  readonly answered = new Set<string>();
  hosts = 0;
  #config: ReplicaSetConfig | null = null;
  #nowMs = 0;
  #events: { atMs: number; order: number; run: () => void }[] = [];
  #order = 0;
  /** By pair: a number for the session, and when its last message arrives. */
  readonly #links = new Map<string, { session: number; isUp: boolean; lastMs: number }>();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.containers[0]!.failover.serve(0, null);
    for (const container of this.containers) this.#work(container);
    for (let atMs = 100; atMs < FAULTS_UNTIL_MS; atMs += this.random.between(20, 400))
      this.#at(atMs, () => this.#fault());
  }

  get config(): ReplicaSetConfig | null {
    return this.#config;
  }

  run(): void {
    while (this.#events.length > 0) {
      this.#events.sort((a, b) => a.atMs - b.atMs || a.order - b.order);
      const event = this.#events.shift()!;
      if (event.atMs > END_MS) return;
      this.#nowMs = event.atMs;
      event.run();
    }
  }

  #at(atMs: number, run: () => void): void {
    this.#events.push({ atMs, order: this.#order++, run });
  }

  /** Later, unless the container has restarted by then. */
  #later(container: Container, ms: number, run: () => void): void {
    const { life } = container;
    this.#at(this.#nowMs + ms, () => {
      if (container.isAlive && container.life === life) run();
    });
  }

  #link(a: Container, b: Container) {
    const name = [a.index, b.index].sort().join('-');
    const link = this.#links.get(name) ?? { session: 0, isUp: true, lastMs: 0 };
    this.#links.set(name, link);
    return link;
  }

  #isUp(a: Container, b: Container): boolean {
    return a.isAlive && b.isAlive && this.#link(a, b).isUp;
  }

  /** In order, and never beyond the end of the session. */
  #send(from: Container, to: Container, take: () => void): void {
    const link = this.#link(from, to);
    if (!this.#isUp(from, to)) return;
    const { session } = link;
    link.lastMs = Math.max(link.lastMs, this.#nowMs + this.random.between(0.1, MAX_DELAY_MS));
    const { lastMs } = link;
    const { life } = to;
    this.#at(lastMs, () => {
      if (to.isAlive && to.life === life && link.session === session) take();
    });
  }

  #breakLink(a: Container, b: Container, forMs: number): void {
    const link = this.#link(a, b);
    link.session++;
    link.isUp = false;
    const { session } = link;
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const { member } = other;
      if (one.isAlive)
        this.#later(one, this.random.between(0, MAX_LOSS_NOTICED_MS), () => this.#lost(one, member));
    }
    this.#at(this.#nowMs + MAX_LOSS_NOTICED_MS + forMs, () => {
      if (link.session === session) link.isUp = true;
    });
  }

  #lost(at: Container, member: Member): void {
    if (at.recruit?.life === member.life) at.recruit = null;
    if (at.failover.role === 'home') this.#carryOut(at, at.failover.lost(member));
    else if (at.following?.life === member.life) this.#carryOut(at, at.failover.primaryLost());
  }

  #fault(): void {
    const one = this.random.pick(this.containers);
    const other = this.random.pick(this.containers.filter((container) => container !== one));
    if (this.random.isLucky(0.5)) this.#breakLink(one, other, this.random.between(0, 300));
    else if (one.isAlive) this.#crash(one);
  }

  #crash(container: Container): void {
    container.isAlive = false;
    for (const other of this.containers) if (other !== container) this.#breakLink(container, other, 0);
    this.#at(this.#nowMs + this.random.between(MAX_LOSS_NOTICED_MS, 300), () => this.#begin(container));
  }

  /** A new incarnation: if the configuration names it, nobody took over, and it has had the time to. */
  #begin(container: Container): void {
    container.life++;
    container.isAlive = true;
    container.recruit = null;
    container.following = null;
    container.waiting = new Map();
    container.failover = new Failover(container.member);
    this.#work(container);
    const { member: primary } = container;
    this.#ask(container, { kind: 'look' }, (seen) => {
      if (seen === null && container.index === 0) this.#serve(container, 0, null);
      if (seen === null || seen.home.index !== container.index) return;
      this.#later(container, RESUME_AFTER_MS, () =>
        this.#ask(container, { kind: 'resume', home: primary, epoch: seen.epoch }, (config) => {
          if (config?.home.life === primary.life) this.#serve(container, config.epoch, config);
        }),
      );
    });
  }

  #serve(container: Container, epoch: number, config: ReplicaSetConfig | null): void {
    container.failover.serve(epoch, config);
    this.#check(container);
  }

  /** What was acknowledged is there. */
  #check(primary: Container): void {
    this.hosts++;
    const entries = new Set(primary.entries);
    for (const entry of this.answered) if (!entries.has(entry)) throw new Error(`${entry} is lost`);
  }

  /** Takes place once, or twice, whenever a majority is heard. */
  #ask(from: Container, command: ReplicaSetCommand, take: (config: ReplicaSetConfig | null) => void): void {
    this.#later(from, this.random.between(0.1, MAX_DELAY_MS), () => {
      const heard = this.containers.filter((other) => other !== from && this.#isUp(from, other));
      if (heard.length === 0) {
        this.#ask(from, command, take);
        return;
      }
      this.#config = amend(this.#config, command);
      if (this.random.isLucky(0.2)) {
        this.#ask(from, command, take);
        return;
      }
      const config = this.#config;
      this.#later(from, this.random.between(0.1, MAX_DELAY_MS), () => take(config));
    });
  }

  #carryOut(container: Container, effects: readonly FailoverEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'ask')
        this.#ask(container, effect.command, (config) =>
          this.#carryOut(container, container.failover.answered(config)),
        );
      else if (effect.kind === 'become') {
        container.following = null;
        this.#check(container);
      } else if (effect.kind === 'release') this.#release(container, effect.upTo);
      // A former primary must never acknowledge anything more.
      else if (container.following === null) this.#crash(container);
      else container.following = null;
    }
  }

  #work(container: Container): void {
    this.#later(container, this.random.between(1, 10), () => {
      this.#work(container);
      const { failover } = container;
      if (failover.role !== 'home' || container.recruit !== null) return;
      if (this.random.isLucky(0.1)) this.#recruit(container);
      else this.#append(container);
    });
  }

  #append(primary: Container): void {
    const { failover, member } = primary;
    const entry = `${member.life}:${this.#order++}`;
    primary.entries.push(entry);
    if (!failover.hasFollowers) {
      this.answered.add(entry);
      return;
    }
    const number = failover.next();
    primary.waiting.set(number, entry);
    for (const other of this.containers) {
      const follower = other.member;
      if (other === primary) continue;
      this.#send(primary, other, () => {
        if (other.following?.life !== member.life || !other.failover.takes(number)) return;
        other.entries.push(entry);
        this.#send(other, primary, () => this.#carryOut(primary, failover.acked(follower, number)));
      });
    }
  }

  #release(primary: Container, upTo: number): void {
    for (const [number, entry] of primary.waiting) {
      if (number > upTo) break;
      primary.waiting.delete(number);
      this.answered.add(entry);
    }
  }

  /** The whole of it, during a freeze. */
  #recruit(primary: Container): void {
    const { failover, member } = primary;
    const entries = [...primary.entries];
    const { epoch, sent } = failover;
    const other = this.containers.find(
      (candidate) =>
        candidate !== primary && this.#isUp(primary, candidate) && candidate.following?.life !== member.life,
    );
    if (other === undefined) return;
    const follower = other.member;
    primary.recruit = follower;
    this.#send(primary, other, () => {
      if (other.failover.role === 'home') return;
      other.entries = entries;
      other.following = member;
      other.failover.follow(epoch, sent);
      this.#send(other, primary, () => {
        primary.recruit = null;
        this.#carryOut(primary, failover.recruited(follower));
      });
    });
  }
}

describe('failover', () => {
  it('loses nothing that was acknowledged, whatever crashes or is cut off, and comes back to a primary with followers', () => {
    let hosts = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const world = new World(seed);
      try {
        world.run();
        expect(world.config?.followers).toHaveLength(NODES - 1);
        const primary = world.containers[world.config!.home.index]!;
        expect(primary.member).toEqual(world.config!.home);
        expect(primary.failover.role).toBe('home');
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`);
      }
      hosts += world.hosts;
    }
    // Most of the crashes that hit a primary led to another.
    expect(hosts).toBeGreaterThan(SEEDS);
  });

  it('acknowledges nothing while a follower that may take over has not taken what led to it', () => {
    const [primary, follower] = [
      { index: 0, life: 'a' },
      { index: 1, life: 'b' },
    ];
    const failover = new Failover(primary);
    failover.serve(0, null);
    expect(failover.recruited(follower)).toEqual([
      { kind: 'ask', command: { kind: 'found', home: primary, epoch: 0 } },
    ]);
    const alone = { epoch: 0, home: primary, followers: [] };
    const command = { kind: 'follow', home: primary, followers: [follower] };
    expect(failover.answered(alone)).toEqual([{ kind: 'ask', command }]);
    expect(failover.answered({ ...alone, followers: [follower] })).toEqual([]);
    const number = failover.next();
    expect(failover.lost(follower)).toEqual([
      { kind: 'ask', command: { kind: 'follow', home: primary, followers: [] } },
    ]);
    expect(failover.answered(alone)).toEqual([{ kind: 'release', upTo: number }]);
  });
});
