import { EAGAIN, EINVAL, ENOLCK, EPERM, OK, SUSPENDED } from '../ipc/errors.js';

export const MAX_WAITERS = 16_384;

/** How a gate may be passed: one at a time; many readers or one writer; up to `capacity` permits. */
export enum GateMode {
  Exclusive = 1,
  Shared = 2,
  Permits = 3,
}

export interface GateRequest {
  readonly process: number;
  readonly mode: GateMode;
  readonly permits: number;
  /** What others see of the holder, as of an elected leader. */
  readonly value: Uint8Array;
}

export interface Hold extends GateRequest {
  readonly token: number;
}

interface Gate {
  /** Of a semaphore; 0 for the others. */
  readonly capacity: number;
  holders: Hold[];
  queue: GateRequest[];
}

export interface LockState {
  lastToken: number;
  /** By process, the names that it holds or awaits, in the order in which its end frees them. */
  readonly involved: Map<number, Set<string>>;
  readonly gates: Map<string, Gate>;
  readonly barriers: Map<string, { readonly parties: number; waiting: number[] }>;
  readonly conditions: Map<string, { readonly process: number; readonly lock: string }[]>;
}

/** How a call has ended. `token` is that of a grant, else 0. */
export interface Outcome {
  readonly status: number;
  readonly token: number;
}

export const withoutGrant = (status: number): Outcome => ({ status, token: 0 });

const EMPTY = new Uint8Array(0);

/**
 * Who holds and who awaits each lock, semaphore, barrier and condition.
 *
 * A **gate** is what can be held: a lock (exclusive), a read-write lock (exclusive or shared) or a semaphore
 * (permits). Waiters enter strictly in the order of asking, so a writer is not starved by readers. Each grant
 * has a **fencing token** larger than every one before it: who guards a resource refuses tokens smaller than the
 * largest seen (Burrows 2006, "sequencers"). A **condition** is waited for by the holder of a lock, which is given up
 * meanwhile (Mesa semantics: check again after waking). A **barrier** lets `parties` go on together.
 * A leader is who holds a lock; its `value` says to all who that is.
 *
 * A process holds a name at most once, and waits for at most one. A call that returns SUSPENDED ends in `takeWoken`.
 */
export class LockTable {
  #woken: [process: number, outcome: Outcome][] = [];

  /** @param nowMs milliseconds since 1970 */
  constructor(
    private readonly nowMs: () => number,
    readonly state: LockState = {
      lastToken: 0,
      involved: new Map(),
      gates: new Map(),
      barriers: new Map(),
      conditions: new Map(),
    },
  ) {}

  /** The waits that have ended since the last call. */
  takeWoken(): readonly [process: number, outcome: Outcome][] {
    const woken = this.#woken;
    this.#woken = [];
    return woken;
  }

  holdersOf(name: string): readonly Hold[] {
    return this.state.gates.get(name)?.holders ?? [];
  }

  /** A token in a file outlives the table. So a token is at least the time in µs, which also grows across a restart of the DRVM. */
  protected tokenAfter(lastToken: number): number {
    return Math.max(lastToken + 1, Math.floor(this.nowMs() * 1_000));
  }

  protected isAdmitted({ holders, capacity }: Gate, request: GateRequest): boolean {
    if (request.mode === GateMode.Permits) {
      // The name may have become a semaphore's while its exclusive holder waited for a condition.
      if (holders[0]?.mode === GateMode.Exclusive) return false;
      return holders.reduce((sum, { permits }) => sum + permits, request.permits) <= capacity;
    }
    if (request.mode === GateMode.Exclusive) return holders.length === 0;
    return holders.every(({ mode }) => mode === GateMode.Shared);
  }

  /** Whose turn it is: the first to have come. */
  protected nextInLine(_queue: readonly GateRequest[]): number {
    return 0;
  }

  protected isHoldOf(hold: Hold, process: number): boolean {
    return hold.process === process;
  }

  /** @param capacity of a semaphore; 0 for a lock */
  acquire(name: string, request: GateRequest, capacity: number, isTry: boolean): Outcome {
    if (request.mode === GateMode.Permits && request.permits > capacity) return withoutGrant(EINVAL);
    const gate = this.state.gates.getOrInsert(name, { capacity, holders: [], queue: [] });
    if (gate.capacity !== capacity) return withoutGrant(EINVAL);
    if (gate.queue.length >= MAX_WAITERS) return withoutGrant(ENOLCK);
    const isFree = gate.queue.length === 0 && this.isAdmitted(gate, request);
    if (!isFree && isTry) return withoutGrant(EAGAIN);
    this.#involve(request.process, name);
    if (isFree) return this.#grant(gate, request);
    gate.queue.push(request);
    return withoutGrant(SUSPENDED);
  }

  release(process: number, name: string): number {
    const gate = this.state.gates.get(name);
    const at = gate?.holders.findIndex((hold) => this.isHoldOf(hold, process)) ?? -1;
    if (gate === undefined || at < 0) return EPERM;
    gate.holders.splice(at, 1);
    this.#forgetIfDone(process, name);
    this.#admit(name, gate);
    return OK;
  }

  /** @returns 1 to the last party, which opens the barrier */
  enter(process: number, name: string, parties: number): number {
    if (parties === 0 || parties > MAX_WAITERS) return EINVAL;
    const barrier = this.state.barriers.getOrInsert(name, { parties, waiting: [] });
    if (barrier.parties !== parties) return EINVAL;
    if (barrier.waiting.length + 1 < parties) {
      this.#involve(process, name);
      barrier.waiting.push(process);
      return SUSPENDED;
    }
    this.state.barriers.delete(name);
    for (const waiter of barrier.waiting) {
      this.#woken.push([waiter, withoutGrant(OK)]);
      this.#forgetIfDone(waiter, name);
    }
    return 1;
  }

  /** Gives the exclusive lock up and waits for a signal. The wait ends when the lock is held again, with a new token. */
  wait(process: number, name: string, lock: string): number {
    const hold = this.holdersOf(lock).find((one) => this.isHoldOf(one, process));
    if (hold?.mode !== GateMode.Exclusive) return EPERM;
    const waiting = this.state.conditions.getOrInsert(name, []);
    if (waiting.length >= MAX_WAITERS) return ENOLCK;
    this.#involve(process, name);
    waiting.push({ process, lock });
    this.release(process, lock);
    return SUSPENDED;
  }

  /** @returns how many waiters it has sent back to their locks */
  signal(name: string, isAll: boolean): number {
    const waiting = this.state.conditions.get(name) ?? [];
    const signalled = waiting.splice(0, isAll ? waiting.length : 1);
    if (waiting.length === 0) this.state.conditions.delete(name);
    for (const { process, lock } of signalled) {
      const gate = this.state.gates.getOrInsert(lock, { capacity: 0, holders: [], queue: [] });
      this.#involve(process, lock);
      gate.queue.push({ process, mode: GateMode.Exclusive, permits: 1, value: EMPTY });
      this.#admit(lock, gate);
      this.#forgetIfDone(process, name);
    }
    return signalled.length;
  }

  /** Ends the process's wait. With `isGone`, it also loses all that it holds. */
  withdraw(process: number, isGone: boolean): void {
    const { involved, barriers, conditions, gates } = this.state;
    const isOther = (one: { process: number }): boolean => one.process !== process;
    for (const name of involved.get(process) ?? []) {
      const barrier = barriers.get(name);
      if (barrier !== undefined) {
        barrier.waiting = barrier.waiting.filter((waiter) => waiter !== process);
        if (barrier.waiting.length === 0) barriers.delete(name);
      }
      const waiting = conditions.get(name)?.filter(isOther) ?? [];
      if (waiting.length === 0) conditions.delete(name);
      else conditions.set(name, waiting);
      const gate = gates.get(name);
      if (gate !== undefined) {
        if (isGone) gate.holders = gate.holders.filter(isOther);
        gate.queue = gate.queue.filter(isOther);
        this.#admit(name, gate);
      }
      this.#forgetIfDone(process, name);
    }
    if (isGone) involved.delete(process);
  }

  #involve(process: number, name: string): void {
    this.state.involved.getOrInsertComputed(process, () => new Set()).add(name);
  }

  /** A process is involved with a name only while it holds or awaits something of that name: else the set would grow without end. */
  #forgetIfDone(process: number, name: string): void {
    const { involved, barriers, conditions, gates } = this.state;
    const isOwn = (one: { process: number }): boolean => one.process === process;
    const gate = gates.get(name);
    if (gate?.holders.some(isOwn) || gate?.queue.some(isOwn)) return;
    if (barriers.get(name)?.waiting.includes(process) || conditions.get(name)?.some(isOwn)) return;
    involved.get(process)?.delete(name);
  }

  /** Lets in whoever may come in, in their order. */
  #admit(name: string, gate: Gate): void {
    while (gate.queue.length > 0) {
      const at = this.nextInLine(gate.queue);
      const request = gate.queue[at]!;
      if (!this.isAdmitted(gate, request)) break;
      gate.queue.splice(at, 1);
      this.#woken.push([request.process, this.#grant(gate, request)]);
    }
    if (gate.holders.length === 0 && gate.queue.length === 0) this.state.gates.delete(name);
  }

  #grant(gate: Gate, { process, mode, permits, value }: GateRequest): Outcome {
    const token = this.tokenAfter(this.state.lastToken);
    this.state.lastToken = token;
    gate.holders.push({ process, mode, permits, value, token });
    return { status: OK, token };
  }
}
