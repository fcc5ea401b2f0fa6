import { makeEndpoint } from '../ipc/endpoint.js';
import {
  type MigrationCoordinator,
  type MigrationEffect,
  type MigrationEvent,
  type MigrationOutcome,
  MOVE_TIMEOUT_MS,
} from '../migration/coordinator.js';
import { EPISODE_CORES, type Episode, type EpisodeCores } from './episode.js';
import { SeededRandom } from './seeded-random.js';

const PROCESS = makeEndpoint(40, 1);

type Copy = 'running' | 'frozen';

/** The primary's coordinator, and models of two containers that do what it says they owe, and may die. Links are ordered and slow. */
class MigrationWorld {
  readonly coordinator: MigrationCoordinator;
  readonly random: () => number;
  now = 0;
  readonly copies = new Map<number, Copy>([[1, 'running']]);
  readonly images = new Map<number, { id: number; at: number }>();
  readonly discarded = new Map<number, Set<number>>([
    [1, new Set()],
    [2, new Set()],
  ]);
  readonly dead = new Set<number>();
  readonly links = new Map<string, (() => void)[]>();
  location = 1;
  epoch = 1;
  readonly outcomes: MigrationOutcome[] = [];
  sending = new Set<number>();

  constructor(seed: number, cores: EpisodeCores) {
    this.coordinator = new cores.MigrationCoordinator();
    this.random = new SeededRandom(seed).next;
  }

  post(from: number, to: number, act: () => void): void {
    const key = `${from}>${to}`;
    if (!this.links.has(key)) this.links.set(key, []);
    this.links.get(key)!.push(() => {
      if (!this.dead.has(to)) act();
    });
  }

  apply(effects: MigrationEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'finished') this.outcomes.push(effect.outcome);
      else if (effect.kind === 'relocate') {
        this.location = effect.index;
        this.epoch = effect.epoch;
      } else this.post(0, effect.at, () => this.act(effect));
    }
  }

  report(from: number, event: MigrationEvent): void {
    this.post(from, 0, () => this.apply(this.coordinator.step(event, this.now)));
  }

  act(effect: Exclude<MigrationEffect, { kind: 'finished' | 'relocate' }>): void {
    const { id, at } = effect;
    switch (effect.kind) {
      case 'start': {
        if (this.copies.get(at) !== 'running' || this.random() < 0.1) {
          this.report(at, { kind: 'failed', id, reason: 'cannot freeze' });
          return;
        }
        this.copies.set(at, 'frozen');
        this.sending.add(id);
        if (this.random() < 0.1) return;
        this.post(at, effect.to, () => {
          if (this.discarded.get(effect.to)!.has(id) || this.random() < 0.2) {
            this.report(effect.to, { kind: 'refused', id, reason: 'no memory' });
            return;
          }
          this.images.set(effect.to, { id, at: effect.to });
          this.report(effect.to, { kind: 'prepared', id, bytes: 1, at: effect.to });
        });
        return;
      }
      case 'inquire':
        if (this.images.get(at)?.id === id) this.report(at, { kind: 'prepared', id, bytes: 1, at });
        else this.report(at, { kind: 'refused', id, reason: 'no image' });
        return;
      case 'activate':
        if (this.images.get(at)?.id === id) {
          this.images.delete(at);
          this.copies.set(at, 'running');
        }
        this.report(at, { kind: 'activated', id, pauseMs: 1 });
        return;
      case 'release':
        if (this.sending.has(id)) this.copies.delete(at);
        this.sending.delete(id);
        this.report(at, { kind: 'released', id });
        return;
      case 'rollback':
        if (this.sending.delete(id)) this.copies.set(at, 'running');
        this.report(at, { kind: 'rolledBack', id });
        return;
      case 'discard':
        this.discarded.get(at)!.add(id);
        if (this.images.get(at)?.id === id) this.images.delete(at);
        this.report(at, { kind: 'discarded', id });
        return;
    }
  }

  kill(index: number): void {
    this.dead.add(index);
    this.copies.delete(index);
    this.images.delete(index);
    // What it had sent may still arrive, or be cut off; what the primary hears last is that it is gone.
    for (const [key, queue] of this.links) {
      if (key.startsWith(`${index}>`)) queue.length = Math.floor(this.random() * (queue.length + 1));
      if (key.endsWith(`>${index}`)) queue.length = 0;
    }
    this.report(index, { kind: 'containerLost', index });
  }

  check(): void {
    const { location } = this;
    for (const [at, copy] of this.copies) {
      if (copy === 'running' && at !== location)
        throw new Error(`a copy runs at ${at}, the owner is ${location}`);
    }
    if (!this.dead.has(location) && !this.copies.has(location) && !this.images.has(location))
      throw new Error(`the owner, ${location}, has no copy`);
  }

  deliverOne(): boolean {
    const queues = [...this.links.values()].filter((q) => q.length > 0);
    if (queues.length === 0) return false;
    queues[Math.floor(this.random() * queues.length)]!.shift()!();
    this.check();
    return true;
  }
}

/** At every step the owner has a copy unless it died, and no other copy runs; every migration ends, and reports one outcome. */
export const migrationEpisode: Episode = (seed, faults, cores = EPISODE_CORES) => {
  const world = new MigrationWorld(seed, cores);
  const { random } = world;
  let asked = 0;
  const asks = 1 + Math.floor(random() * 4);
  for (let step = 0; step < 400; step++) {
    world.now += faults.includes('pause') && random() < 0.02 ? MOVE_TIMEOUT_MS : random() * 200;
    const dice = random();
    if (dice < 0.05 && asked < asks && !world.coordinator.holds(PROCESS)) {
      const from = world.location;
      if (!world.dead.has(from) && !world.dead.has(3 - from) && world.copies.has(from)) {
        asked++;
        const request = {
          requestKey: `k${asked}`,
          endpoint: PROCESS,
          pid: 7,
          from,
          to: 3 - from,
          epoch: world.epoch,
        };
        world.apply(world.coordinator.begin(request, world.now).effects);
      }
    } else if (faults.includes('crash') && dice >= 0.05 && dice < 0.06 && world.dead.size === 0) {
      world.kill(1 + Math.floor(random() * 2));
    } else if (dice < 0.1) {
      world.apply(world.coordinator.step({ kind: 'tick' }, world.now));
    } else if (dice < 0.11) {
      world.apply(world.coordinator.step({ kind: 'cancel', id: asked }, world.now));
    } else {
      world.deliverOne();
    }
    world.check();
  }
  settle(world, asked);
  const moved = world.outcomes.filter(({ isMoved }) => isMoved).length;
  return { moved, failed: asked - moved, crashes: world.dead.size };
};

/** Lets all that is in progress end, and checks what is left. */
function settle(world: MigrationWorld, asked: number): void {
  for (let round = 0; round < 50; round++) {
    while (world.deliverOne());
    world.now += MOVE_TIMEOUT_MS;
    world.apply(world.coordinator.step({ kind: 'tick' }, world.now));
  }
  if (world.coordinator.holds(PROCESS)) throw new Error('a migration never ends');
  if (world.outcomes.length !== asked) throw new Error(`${asked} asked, ${world.outcomes.length} answered`);
  const running = [...world.copies].filter(([, c]) => c === 'running').map(([at]) => at);
  const isLost = world.outcomes.some((o) => !o.isMoved && o.isProcessLost) || world.dead.has(world.location);
  if (isLost) {
    if (world.dead.size === 0) throw new Error('lost without a death');
    if (running.length > 0) throw new Error('said to be lost, and runs');
    return;
  }
  if (running.length !== 1) throw new Error(`no copy runs, and nobody says that it is lost`);
  if (running[0] !== world.location)
    throw new Error(`it runs at ${running[0]}, the coordinator says ${world.location}`);
  if (world.images.size > 0) throw new Error('an image is left behind');
}
