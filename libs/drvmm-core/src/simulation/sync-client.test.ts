import { describe, expect, it } from '@jest/globals';
import { recoverLog } from '../consensus/durable-log.js';
import { DEFAULT_RAFT_TIMING } from '../consensus/raft.js';
import { GateMode, type SyncOperation, type SyncResult, SyncStatus } from '../sync/sync-operation.js';
import { SyncClient, type SyncClientEvent } from './sync-client.js';
import { SyncService, type SyncServiceEvent } from './sync-service.js';

const LEADER = 1;
const REPLICAS = [LEADER, 2, 3];
const LEASE_MS = 60_000;

/** A leader that responds after delayMs (never, if infinite), two others that never do, and clients, in virtual time. */
class Bench {
  nowMs = 0;
  delayMs = 1;
  readonly sentTo: number[] = [];
  readonly clients: BenchClient[] = [];
  readonly #events: { atMs: number; run: () => void }[] = [];
  readonly #service = new SyncService({
    id: LEADER,
    group: 1,
    recovered: recoverLog(1, [], [LEADER]),
    timing: DEFAULT_RAFT_TIMING,
    random: () => 0.5,
    nowMs: 0,
  });

  constructor() {
    this.#carryOut(this.#service.start());
    this.#ticks();
  }

  after(delayMs: number, run: () => void): void {
    if (delayMs < Number.POSITIVE_INFINITY) this.#events.push({ atMs: this.nowMs + delayMs, run });
  }

  runFor(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      let next = this.#events[0];
      for (const event of this.#events) if (event.atMs < next!.atMs) next = event;
      if (next === undefined || next.atMs > untilMs) break;
      this.#events.splice(this.#events.indexOf(next), 1);
      this.nowMs = next.atMs;
      next.run();
    }
    this.nowMs = untilMs;
  }

  send(to: number, frame: Buffer): void {
    this.sentTo.push(to);
    if (to === LEADER) this.after(this.delayMs, () => this.#step({ kind: 'client', frame }));
  }

  #ticks(): void {
    this.after(10, () => {
      this.#step({ kind: 'tick' });
      this.#ticks();
    });
  }

  #step(event: SyncServiceEvent): void {
    this.#carryOut(this.#service.step(event, this.nowMs));
    if (this.#service.nextDeadlineMs <= this.nowMs) this.after(0, () => this.#step({ kind: 'tick' }));
  }

  #carryOut(effects: ReturnType<SyncService['step']>): void {
    for (const effect of effects) {
      if (effect.kind === 'storage') this.after(0, () => this.#step({ kind: 'stored' }));
      else if (effect.kind === 'reply')
        this.after(0, () => this.clients[effect.client]!.step({ kind: 'frame', frame: effect.frame }));
    }
  }
}

class BenchClient {
  readonly results = new Map<number, SyncResult>();
  readonly client: SyncClient;
  #lastId = 0;

  constructor(readonly bench: Bench) {
    const client = bench.clients.push(this) - 1;
    this.client = new SyncClient({
      client,
      replicas: REPLICAS,
      leaseMs: LEASE_MS,
      clockDriftMax: 0.05,
      retryMs: 100,
      nowMs: 0,
      random: () => 0.5,
    });
    this.#tick();
    bench.runFor(2_000);
  }

  step(event: SyncClientEvent): void {
    for (const effect of this.client.step(event, this.bench.nowMs)) {
      if (effect.kind === 'send') this.bench.send(effect.to, effect.frame);
      else if (effect.kind === 'result') this.results.set(effect.id, effect.result);
    }
  }

  #tick(): void {
    if (this.client.nextDeadlineMs <= this.bench.nowMs) this.step({ kind: 'tick' });
    this.bench.after(5, () => this.#tick());
  }

  operate(operation: SyncOperation): number {
    const id = ++this.#lastId;
    this.step({ kind: 'operate', id, operation });
    return id;
  }

  write(name: string): number {
    return this.operate({ kind: 'write', name, value: Buffer.from(name), lock: '', fence: 0 });
  }

  acquire(name: string): number {
    const value = Buffer.alloc(0);
    const mode = GateMode.Exclusive;
    return this.operate({ kind: 'acquire', name, mode, permits: 1, capacity: 0, isTry: false, value });
  }

  statusOf(id: number): SyncStatus | undefined {
    return this.results.get(id)?.status;
  }
}

describe('a client of synchronization', () => {
  it('stays with a replica that is slow, and gives it little more to do for that', () => {
    const bench = new Bench();
    const client = new BenchClient(bench);
    bench.delayMs = 600;
    bench.sentTo.length = 0;
    const first = Array.from({ length: 60 }, (_, i) => client.write(`a${i}`));
    bench.runFor(3_000);
    // It has learnt how long responses take: no more repetitions.
    const asked = bench.sentTo.length;
    const second = Array.from({ length: 60 }, (_, i) => client.write(`b${i}`));
    bench.runFor(3_000);
    expect([...first, ...second].every((id) => client.statusOf(id) === SyncStatus.Done)).toBe(true);
    expect(bench.sentTo.length - asked).toBe(60);
    expect(asked).toBeLessThan(60 * 5);
  });

  it('tries another when one does not respond, and comes back to the one that leads', () => {
    const bench = new Bench();
    const client = new BenchClient(bench);
    bench.delayMs = Number.POSITIVE_INFINITY;
    bench.sentTo.length = 0;
    const id = client.write('name');
    bench.runFor(1_000);
    expect(new Set(bench.sentTo)).toEqual(new Set(REPLICAS));
    bench.delayMs = 1;
    bench.runFor(5_000);
    expect(client.statusOf(id)).toBe(SyncStatus.Done);
  });

  it('goes on with thousands of operations while one waits for its lock', () => {
    const bench = new Bench();
    const [holder, waiter] = [new BenchClient(bench), new BenchClient(bench)];
    const held = holder.acquire('lock');
    bench.runFor(10);
    const stuck = waiter.acquire('lock');
    for (let i = 0; i < 2_000; i++) {
      const id = waiter.write(`k${i % 7}`);
      bench.runFor(2);
      expect(waiter.statusOf(id)).toBe(SyncStatus.Done);
    }
    expect(waiter.statusOf(stuck)).toBe(SyncStatus.Waiting);
    holder.operate({ kind: 'release', name: 'lock', token: holder.results.get(held)!.token });
    bench.runFor(10);
    expect(waiter.statusOf(stuck)).toBe(SyncStatus.Granted);
  });

  it('can free what others wait for however many locks it waits for itself', () => {
    const bench = new Bench();
    const [holder, waiter] = [new BenchClient(bench), new BenchClient(bench)];
    const acquireMany = (client: BenchClient): number[] =>
      Array.from({ length: 200 }, (_, i) => {
        const id = client.acquire(`lock${i}`);
        bench.runFor(2);
        return id;
      });
    acquireMany(holder);
    const own = waiter.acquire('own');
    const waiting = acquireMany(waiter);
    // Bounded: those beyond are refused, and say so.
    expect(waiting.filter((id) => waiter.statusOf(id) === SyncStatus.Waiting)).toHaveLength(192);
    expect(waiter.statusOf(waiting.at(-1)!)).toBe(SyncStatus.LimitReached);
    const release = waiter.operate({
      kind: 'release',
      name: 'own',
      token: waiter.results.get(own)!.token,
    });
    bench.runFor(10);
    expect(waiter.statusOf(release)).toBe(SyncStatus.Done);
  });
});
