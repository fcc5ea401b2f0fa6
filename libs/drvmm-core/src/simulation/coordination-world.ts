import { GroupEventKind, type MemberEvent } from '../coordination/group-log.js';
import { type GroupCall, type GroupService, GroupsHandover } from '../coordination/group-service.js';
import { type LockCall, type LockService, LocksHandover } from '../coordination/lock-service.js';
import { GateMode } from '../coordination/lock-table.js';
import type { Endpoint } from '../ipc/endpoint.js';
import { GroupAudit, LockAudit, stateOf } from './coordination-audit.js';
import { EPISODE_CORES, type Episode, type EpisodeCores } from './episode.js';
import type { FaultKind } from './faults.js';
import { SeededRandom } from './seeded-random.js';

const PROCESSES = 6;
const STEPS = 1_000;
const LOCK_NAMES = ['a', 'b'];
const CAPACITY = 3;
/** Three such messages fill a group's window. */
const LARGE_BYTES = 180_000;

interface Process {
  readonly endpoint: Endpoint;
  call: LockCall | GroupCall | null;
  arrival: number;
  /** The view of a joiner that has asked it for the state. */
  owesState: number | null;
}

const isLockCall = (call: LockCall | GroupCall): call is LockCall => 'type' in call;

/** Processes that use the lock and group services while they are interrupted and die, and the services are replaced. */
class CoordinationWorld {
  readonly counts = {
    grants: 0,
    events: 0,
    waits: 0,
    handovers: 0,
    deaths: 0,
    views: 0,
    deliveries: 0,
    statesTaken: 0,
    membersLeft: 0,
  };
  readonly #random: SeededRandom;
  readonly #processes = new Map<Endpoint, Process>();
  readonly #lockAudit = new LockAudit();
  readonly #groupAudit = new GroupAudit();
  /** Those whose calls the present instances have yet to be given. */
  readonly #putBack = new Set<Process>();
  readonly #hasLargeMessages: boolean;
  #locks!: LockService;
  #groups!: GroupService;
  #lastEndpoint = 100;
  #step = 0;
  #clockBehindMs = 0;
  /** Tokens need not grow if the clock goes back past a restart, so it never does. */
  #startedMs = 0;

  constructor(
    seed: number,
    private readonly faults: readonly FaultKind[],
    private readonly cores: EpisodeCores,
  ) {
    this.#random = new SeededRandom(seed);
    this.#hasLargeMessages = this.#random.isLucky(0.1);
    this.#open();
    for (let i = 0; i < PROCESSES; i++) this.#spawn();
  }

  run(): void {
    for (; this.#step < STEPS; this.#step++) {
      const process = this.#random.pick([...this.#processes.values()]);
      if (this.#strikes('change', 0.02)) this.#handOver();
      else if (this.#strikes('jump', 0.01)) this.#clockBehindMs = this.#random.below(STEPS / 10);
      else if (this.#strikes('crash', 0.002)) this.#restart();
      else if (this.#strikes('crash', 0.02)) this.#replace(process);
      else this.#advance(process);
      if (this.#putBack.size === 0) this.#checkWaits();
    }
    for (const process of [...this.#processes.values()]) this.#end(process);
    if (this.#locks.parties().length + this.#groups.parties().length > 0)
      throw new Error('the services remember processes that have ended');
  }

  #strikes(fault: FaultKind, probability: number): boolean {
    return this.faults.includes(fault) && this.#random.isLucky(probability);
  }

  #open(locks?: LocksHandover, groups?: GroupsHandover): void {
    this.#locks = new this.cores.LockService(
      {
        now: () => Math.max(this.#startedMs, this.#step - this.#clockBehindMs),
        answer: (to, status, token) => this.#answered(to, status, token),
      },
      locks,
    );
    this.#groups = new this.cores.GroupService(
      { answer: (to, status, event) => this.#answered(to, status, 0, event) },
      groups,
    );
  }

  #handOver(): void {
    this.counts.handovers++;
    for (const process of this.#processes.values()) if (process.call !== null) this.#putBack.add(process);
    const [locks, groups] = JSON.parse(JSON.stringify([this.#locks.handover(), this.#groups.handover()]));
    this.#open(LocksHandover.parse(locks), GroupsHandover.parse(groups));
  }

  /** The DRVM starts again, with nothing but the time. */
  #restart(): void {
    for (const { endpoint } of this.#processes.values()) this.#forget(endpoint);
    this.#startedMs = this.#step;
    this.#open();
    for (let i = 0; i < PROCESSES; i++) this.#spawn();
  }

  #spawn(): void {
    const endpoint = ++this.#lastEndpoint as Endpoint;
    this.#processes.set(endpoint, { endpoint, call: null, arrival: 0, owesState: null });
  }

  #replace(process: Process): void {
    this.counts.deaths++;
    this.#end(process);
    this.#spawn();
  }

  #end({ endpoint }: Process): void {
    this.#forget(endpoint);
    this.#locks.detach(endpoint);
    this.#groups.detach(endpoint);
  }

  #forget(endpoint: Endpoint): void {
    this.#putBack.delete(this.#processes.get(endpoint)!);
    this.#processes.delete(endpoint);
    this.#lockAudit.ended(endpoint);
    this.#groupAudit.ended(endpoint);
  }

  #advance(process: Process): void {
    const { endpoint } = process;
    if (process.call === null) {
      const call = this.#random.isLucky(0.5) ? this.#lockCall(process) : this.#groupCall(process);
      if (isLockCall(call)) this.#lockAudit.called(endpoint, call);
      process.call = call;
      process.arrival = this.#step;
      this.#serve(endpoint, call);
      if (process.call !== null) this.counts.waits++;
    } else if (this.#random.isLucky(0.15)) {
      this.#locks.interrupt(endpoint);
      this.#groups.interrupt(endpoint);
    } else if (this.#putBack.delete(process)) this.#serve(endpoint, process.call);
  }

  #serve(caller: Endpoint, call: LockCall | GroupCall): void {
    if (isLockCall(call)) this.#locks.serve(caller, call);
    else this.#groups.serve(caller, call);
  }

  #lockCall({ endpoint }: Process): LockCall {
    const random = this.#random;
    const name = random.pick(LOCK_NAMES);
    if (this.#lockAudit.holds(endpoint, name))
      return random.isLucky(0.7)
        ? { type: 1, kind: 'release', name }
        : { type: 2, kind: 'wait', name: 'c', lock: name };
    if (random.isLucky(0.4)) {
      return random.pick<LockCall>([
        { type: 3, kind: 'signal', name: 'c', isAll: random.isLucky(0.5) },
        { type: 4, kind: 'leader', name },
        { type: 5, kind: 'enter', name, parties: 2 },
      ]);
    }
    const mode = random.pick([GateMode.Exclusive, GateMode.Shared, GateMode.Permits]);
    const [permits, capacity] = mode === GateMode.Permits ? [1 + random.below(CAPACITY), CAPACITY] : [1, 0];
    const isTry = random.isLucky(0.2);
    return { type: 6, kind: 'acquire', name, mode, permits, capacity, isTry, value: new Uint8Array(0) };
  }

  #groupCall(process: Process): GroupCall {
    const random = this.#random;
    const common = { name: 'g', isTry: random.isLucky(0.3) };
    const view = process.owesState;
    process.owesState = null;
    if (!this.#groupAudit.has(process.endpoint))
      return { ...common, kind: 'join', withState: random.isLucky(0.5) };
    if (view !== null) return { ...common, kind: 'state', view, data: stateOf(view) };
    if (random.isLucky(0.03)) return { ...common, kind: 'leave' };
    if (random.isLucky(0.85)) return { ...common, kind: 'receive', roomBytes: LARGE_BYTES };
    return {
      ...common,
      kind: 'send',
      data: Buffer.alloc(this.#hasLargeMessages ? LARGE_BYTES : 8, `${this.#step} `),
    };
  }

  #answered(to: Endpoint, status: number, token: number, event?: MemberEvent): void {
    const process = this.#processes.get(to);
    const call = process?.call;
    if (!process || !call || this.#putBack.has(process))
      throw new Error(`${to} is answered, but has not called`);
    process.call = null;
    if (status < 0) return;
    if (isLockCall(call)) this.#lockAudit.succeeded(to, call, token, process.arrival);
    else this.#groupAudit.succeeded(to, call, status, event);
    if (call.kind === 'acquire' || call.kind === 'wait') this.counts.grants++;
    if (event !== undefined) this.counts.events++;
    if (call.kind === 'leave') this.counts.membersLeft++;
    if (event?.kind === GroupEventKind.View) this.counts.views++;
    if (event?.kind === GroupEventKind.Message) this.counts.deliveries++;
    if (event?.kind === GroupEventKind.State) this.counts.statesTaken++;
    if (event?.kind === GroupEventKind.StateWanted) process.owesState = event.view;
  }

  #checkWaits(): void {
    for (const { endpoint, call } of this.#processes.values()) {
      if (call === null) continue;
      if (isLockCall(call)) this.#lockAudit.waits(endpoint, call);
      else this.#groupAudit.waits(endpoint, call);
    }
  }
}

export const coordinationEpisode: Episode = (seed, faults, cores = EPISODE_CORES) => {
  const world = new CoordinationWorld(seed, faults, cores);
  world.run();
  return world.counts;
};
