import {
  type Endpoint,
  FIRST_USER_SLOT,
  MAX_GENERATION,
  MAX_SLOTS,
  makeEndpoint,
  slotOf,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import { packOne } from '../servers/server.js';
import { Slot } from './protocol.js';

/** Like Linux's pid_max on 64 bits; pids go round. */
const PID_MOST = 4_194_303;

/** Where the ledger goes on after a restart, so that no pid or endpoint of a former life is given again soon. */
export interface LedgerStart {
  readonly lastPid: number;
  readonly lastGeneration: number;
}

const Counters = z.object({
  lastPid: z.int().min(0),
  lastSlot: z.int().min(FIRST_USER_SLOT - 1),
  firstGeneration: z.int().min(1),
});

export const LedgerSnapshot = Counters.extend({
  /** Base64 of u16 per slot, as far as slots were used. */
  generations: z.string(),
  /** Free slots, by the index of the node that owns them. */
  donated: z.array(z.tuple([z.int(), z.array(Slot)])).default([]),
});
export type LedgerSnapshot = z.infer<typeof LedgerSnapshot>;

/** Who has each slot of a DRVM: a process, a node to which it was donated, or else home. */
export class SlotLedger {
  private readonly generations = new Uint16Array(MAX_SLOTS);
  /** Numbers of the slots that are not home's to give. */
  private readonly takenSlots = new Set<number>();
  private readonly byNode = new Map<number, Slot[]>();
  private readonly donatedPids = new Set<number>();
  readonly #hasRow: (pid: number) => boolean;
  private firstGeneration: number;
  private lastPid: number;
  private lastSlot = FIRST_USER_SLOT - 1;

  /** @param hasRow whether a pid still names a process, though that may have ended and left its slot */
  constructor({ lastPid, lastGeneration }: LedgerStart, hasRow: (pid: number) => boolean) {
    this.lastPid = lastPid;
    this.firstGeneration = lastGeneration >= MAX_GENERATION ? 1 : lastGeneration + 1;
    this.#hasRow = hasRow;
  }

  /** `isDamaged`: a table that cannot be read is taken for empty. */
  snapshot(isDamaged = false): LedgerSnapshot {
    const generations = () => {
      const used = this.generations.findLastIndex((generation) => generation !== 0) + 1;
      return Buffer.from(this.generations.buffer, 0, used * 2).toString('base64');
    };
    const donated = () => [...this.byNode].map(([index, slots]): [number, Slot[]] => [index, [...slots]]);
    return {
      lastPid: this.lastPid,
      lastSlot: this.lastSlot,
      firstGeneration: this.firstGeneration,
      generations: packOne(generations, isDamaged) ?? '',
      donated: packOne(donated, isDamaged) ?? [],
    };
  }

  /** Makes a new ledger go on from another's snapshot. */
  restore(snapshot: LedgerSnapshot, living: Iterable<Endpoint>): void {
    this.lastPid = snapshot.lastPid;
    this.lastSlot = snapshot.lastSlot;
    this.firstGeneration = snapshot.firstGeneration;
    Buffer.from(this.generations.buffer).write(snapshot.generations, 'base64');
    for (const endpoint of living) this.takenSlots.add(slotOf(endpoint));
    for (const [index, slots] of snapshot.donated) this.#give(index, slots);
  }

  /** PM calls it within messages, so that RS sees the failure. @throws Error when it is damaged */
  check(): void {
    const hasTables =
      this.generations instanceof Uint16Array &&
      this.byNode instanceof Map &&
      this.takenSlots instanceof Set &&
      this.donatedPids instanceof Set;
    if (!hasTables || !Counters.safeParse(this).success) throw new Error('the ledger of slots is damaged');
  }

  /** What the next life of home is to start from. */
  get mark(): LedgerStart {
    return { lastPid: this.lastPid, lastGeneration: this.firstGeneration };
  }

  /** Slots of processes, and those that nodes own. */
  get taken(): number {
    return this.takenSlots.size;
  }

  /** Slots that nodes own: each may have a process by now. */
  get donated(): number {
    return this.donatedPids.size;
  }

  ownedBy(index: number): readonly Slot[] {
    return this.byNode.get(index) ?? [];
  }

  /** One of home's own. The caller keeps `taken` well below MAX_SLOTS. */
  take(): Slot {
    this.check();
    return { pid: this.#nextPid(), endpoint: this.#nextEndpoint() };
  }

  /** The slot is home's again. */
  release(endpoint: Endpoint): void {
    this.takenSlots.delete(slotOf(endpoint));
  }

  donate(index: number, count: number): void {
    this.#give(
      index,
      Array.from({ length: count }, () => this.take()),
    );
  }

  /** The node has forked in a slot. @returns null when that is not, or no longer, a free one of its own */
  redeem(index: number, endpoint: Endpoint): Slot | null {
    const owned = this.byNode.get(index) ?? [];
    const slot = owned.find((each) => each.endpoint === endpoint);
    if (slot === undefined) return null;
    owned.splice(owned.indexOf(slot), 1);
    this.donatedPids.delete(slot.pid);
    return slot;
  }

  /** Home inherits the free slots of a node that is lost or has left. */
  reclaim(index: number): void {
    for (const { endpoint, pid } of this.ownedBy(index)) {
      this.release(endpoint);
      this.donatedPids.delete(pid);
    }
    this.byNode.delete(index);
  }

  #give(index: number, slots: readonly Slot[]): void {
    this.byNode.set(index, [...this.ownedBy(index), ...slots]);
    for (const { endpoint, pid } of slots) {
      this.takenSlots.add(slotOf(endpoint));
      this.donatedPids.add(pid);
    }
  }

  #nextPid(): number {
    do {
      this.lastPid = this.lastPid >= PID_MOST ? 1 : this.lastPid + 1;
    } while (this.#hasRow(this.lastPid) || this.donatedPids.has(this.lastPid));
    return this.lastPid;
  }

  #nextEndpoint(): Endpoint {
    do {
      this.lastSlot = this.lastSlot + 1 >= MAX_SLOTS ? FIRST_USER_SLOT : this.lastSlot + 1;
    } while (this.takenSlots.has(this.lastSlot));
    const slot = this.lastSlot;
    const before = this.generations[slot];
    const generation = before === 0 ? this.firstGeneration : before >= MAX_GENERATION ? 1 : before + 1;
    this.generations[slot] = generation;
    this.takenSlots.add(slot);
    return makeEndpoint(slot, generation);
  }
}
