import { describe, expect, it } from '@jest/globals';
import { SeededRandom } from '../simulation/seeded-random.js';
import { amend, type Charter, type CharterCommand, type Member } from './charter.js';
import { Succession, type SuccessionEffect } from './succession.js';

const SEEDS = 25;
const NODES = 3;
const FAULTS_UNTIL_MS = 2_500;
const END_MS = 3_500;
/** Between noticing and doing, and from container to container. */
const DELAY_MOST_MS = 8;
const LOSS_NOTICED_MOST_MS = 40;
/** A former primary leaves its followers this long to take over. */
const RESUME_AFTER_MS = 80;

/**
 * One container: the primary appends entries to its list and acknowledges them when it may; followers take them over. The list
 * stands for all that a primary knows.
 */
class Container {
  life = 0;
  isAlive = true;
  succession: Succession;
  /** Survives a crash: it is on the disk. */
  entries: string[] = [];
  waiting = new Map<number, string>();
  /** It gets a copy; meanwhile the primary is frozen. */
  recruit: Member | null = null;
  following: Member | null = null;

  constructor(readonly index: number) {
    this.succession = new Succession(this.member);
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
  homes = 0;
  #charter: Charter | null = null;
  #nowMs = 0;
  #events: { atMs: number; order: number; run: () => void }[] = [];
  #order = 0;
  /** By pair: a number for the session, and when its last message arrives. */
  readonly #links = new Map<string, { session: number; isUp: boolean; lastMs: number }>();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.containers[0]!.succession.serve(0, null);
    for (const container of this.containers) this.#work(container);
    for (let atMs = 100; atMs < FAULTS_UNTIL_MS; atMs += this.random.between(20, 400))
      this.#at(atMs, () => this.#fault());
  }

  get charter(): Charter | null {
    return this.#charter;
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

  // ── links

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
    link.lastMs = Math.max(link.lastMs, this.#nowMs + this.random.between(0.1, DELAY_MOST_MS));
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
        this.#later(one, this.random.between(0, LOSS_NOTICED_MOST_MS), () => this.#lost(one, member));
    }
    this.#at(this.#nowMs + LOSS_NOTICED_MOST_MS + forMs, () => {
      if (link.session === session) link.isUp = true;
    });
  }

  #lost(at: Container, member: Member): void {
    if (at.recruit?.life === member.life) at.recruit = null;
    if (at.succession.role === 'home') this.#carryOut(at, at.succession.lost(member));
    else if (at.following?.life === member.life) this.#carryOut(at, at.succession.homeLost());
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
    this.#at(this.#nowMs + this.random.between(LOSS_NOTICED_MOST_MS, 300), () => this.#begin(container));
  }

  /** A new incarnation: if the configuration names it, nobody took over, and it has had the time to. */
  #begin(container: Container): void {
    container.life++;
    container.isAlive = true;
    container.recruit = null;
    container.following = null;
    container.waiting = new Map();
    container.succession = new Succession(container.member);
    this.#work(container);
    const { member: home } = container;
    this.#ask(container, { kind: 'look' }, (seen) => {
      if (seen === null && container.index === 0) this.#serve(container, 0, null);
      if (seen === null || seen.home.index !== container.index) return;
      this.#later(container, RESUME_AFTER_MS, () =>
        this.#ask(container, { kind: 'resume', home, epoch: seen.epoch }, (charter) => {
          if (charter?.home.life === home.life) this.#serve(container, charter.epoch, charter);
        }),
      );
    });
  }

  #serve(container: Container, epoch: number, charter: Charter | null): void {
    container.succession.serve(epoch, charter);
    this.#check(container);
  }

  /** What was acknowledged is there. */
  #check(home: Container): void {
    this.homes++;
    const entries = new Set(home.entries);
    for (const entry of this.answered) if (!entries.has(entry)) throw new Error(`${entry} is lost`);
  }

  // ── the group

  /** Takes place once, or twice, whenever a majority is heard. */
  #ask(from: Container, command: CharterCommand, take: (charter: Charter | null) => void): void {
    this.#later(from, this.random.between(0.1, DELAY_MOST_MS), () => {
      const heard = this.containers.filter((other) => other !== from && this.#isUp(from, other));
      if (heard.length === 0) {
        this.#ask(from, command, take);
        return;
      }
      this.#charter = amend(this.#charter, command);
      if (this.random.isLucky(0.2)) {
        this.#ask(from, command, take);
        return;
      }
      const charter = this.#charter;
      this.#later(from, this.random.between(0.1, DELAY_MOST_MS), () => take(charter));
    });
  }

  #carryOut(container: Container, effects: readonly SuccessionEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'ask')
        this.#ask(container, effect.command, (charter) =>
          this.#carryOut(container, container.succession.answered(charter)),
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

  // ── what primaries and followers do

  #work(container: Container): void {
    this.#later(container, this.random.between(1, 10), () => {
      this.#work(container);
      const { succession } = container;
      if (succession.role !== 'home' || container.recruit !== null) return;
      if (this.random.isLucky(0.1)) this.#recruit(container);
      else this.#append(container);
    });
  }

  #append(home: Container): void {
    const { succession, member } = home;
    const entry = `${member.life}:${this.#order++}`;
    home.entries.push(entry);
    if (!succession.hasFollowers) {
      this.answered.add(entry);
      return;
    }
    const number = succession.next();
    home.waiting.set(number, entry);
    for (const other of this.containers) {
      const follower = other.member;
      if (other === home) continue;
      this.#send(home, other, () => {
        if (other.following?.life !== member.life || !other.succession.takes(number)) return;
        other.entries.push(entry);
        this.#send(other, home, () => this.#carryOut(home, succession.acked(follower, number)));
      });
    }
  }

  #release(home: Container, upTo: number): void {
    for (const [number, entry] of home.waiting) {
      if (number > upTo) break;
      home.waiting.delete(number);
      this.answered.add(entry);
    }
  }

  /** The whole of it, during a freeze. */
  #recruit(home: Container): void {
    const { succession, member } = home;
    const entries = [...home.entries];
    const { epoch, sent } = succession;
    const other = this.containers.find(
      (candidate) =>
        candidate !== home && this.#isUp(home, candidate) && candidate.following?.life !== member.life,
    );
    if (other === undefined) return;
    const follower = other.member;
    home.recruit = follower;
    this.#send(home, other, () => {
      if (other.succession.role === 'home') return;
      other.entries = entries;
      other.following = member;
      other.succession.follow(epoch, sent);
      this.#send(other, home, () => {
        home.recruit = null;
        this.#carryOut(home, succession.recruited(follower));
      });
    });
  }
}

describe('failover', () => {
  it('loses nothing that was acknowledged, whatever crashes or is cut off, and comes back to a primary with followers', () => {
    let homes = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const world = new World(seed);
      try {
        world.run();
        expect(world.charter?.followers).toHaveLength(NODES - 1);
        const home = world.containers[world.charter!.home.index]!;
        expect(home.member).toEqual(world.charter!.home);
        expect(home.succession.role).toBe('home');
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`);
      }
      homes += world.homes;
    }
    // Most of the crashes that hit a primary led to another.
    expect(homes).toBeGreaterThan(SEEDS);
  });

  it('acknowledges nothing while a follower that may take over has not taken what led to it', () => {
    const [home, follower] = [
      { index: 0, life: 'a' },
      { index: 1, life: 'b' },
    ];
    const succession = new Succession(home);
    succession.serve(0, null);
    expect(succession.recruited(follower)).toEqual([
      { kind: 'ask', command: { kind: 'found', home, epoch: 0 } },
    ]);
    const alone = { epoch: 0, home, followers: [] };
    const command = { kind: 'follow', home, followers: [follower] };
    expect(succession.answered(alone)).toEqual([{ kind: 'ask', command }]);
    expect(succession.answered({ ...alone, followers: [follower] })).toEqual([]);
    const number = succession.next();
    expect(succession.lost(follower)).toEqual([
      { kind: 'ask', command: { kind: 'follow', home, followers: [] } },
    ]);
    expect(succession.answered(alone)).toEqual([{ kind: 'release', upTo: number }]);
  });
});
