import {
  type Endpoint,
  FIRST_USER_SLOT,
  MAX_GENERATION,
  MAX_SLOTS,
  makeEndpoint,
  slotOf,
} from '@drvs/drvmm-core';
import { z } from 'zod';
import { packOne } from '../../abi/server.js';
import { Slot } from './protocol.js';

/** Like Linux's pid_max on 64 bits; pids go round. */
const MAX_PID = 4_194_303;

const generationAfter = (generation: number): number => (generation >= MAX_GENERATION ? 1 : generation + 1);

/** Where the ledger goes on after a restart, so that no pid or endpoint of a former incarnation is given again soon. */
export interface LedgerStart {
  readonly lastPid: number;
  readonly lastGeneration: number;
}

const Counters = z.object({
  lastPid: z.int().min(0),
  lastSlot: z.int().min(FIRST_USER_SLOT - 1),
  generation: z.int().min(1),
});

export const LedgerSnapshot = Counters.extend({
  /** Free slots, by the index of the node that owns them. */
  donated: z.array(z.tuple([z.int(), z.array(Slot)])).default([]),
});
export type LedgerSnapshot = z.infer<typeof LedgerSnapshot>;

/** Who has each slot of a DRVM: a process, a node to which it was donated, or else the primary. */
export class SlotLedger {
  /** Numbers of the slots that are not the primary's to give. */
  private readonly takenSlots = new Set<number>();
  private readonly byNode = new Map<number, Slot[]>();
  private readonly donatedPids = new Set<number>();
  readonly #hasRow: (pid: number) => boolean;
  /** Slots are given in turn, and each lap has a generation of its own. */
  private generation: number;
  private lastPid: number;
  private lastSlot = FIRST_USER_SLOT - 1;

  /** @param hasRow whether a pid still names a process, though that may have ended and left its slot */
  constructor({ lastPid, lastGeneration }: LedgerStart, hasRow: (pid: number) => boolean) {
    this.lastPid = lastPid;
    this.generation = generationAfter(lastGeneration);
    this.#hasRow = hasRow;
  }

  /** `isDamaged`: a table that cannot be read is taken for empty. */
  snapshot(isDamaged = false): LedgerSnapshot {
    const donated = () => [...this.byNode].map(([index, slots]): [number, Slot[]] => [index, [...slots]]);
    return {
      lastPid: this.lastPid,
      lastSlot: this.lastSlot,
      generation: this.generation,
      donated: packOne(donated, isDamaged) ?? [],
    };
  }

  /** Makes a new ledger go on from another's snapshot. */
  restore(snapshot: LedgerSnapshot, living: Iterable<Endpoint>): void {
    this.lastPid = snapshot.lastPid;
    this.lastSlot = snapshot.lastSlot;
    this.generation = snapshot.generation;
    for (const endpoint of living) this.takenSlots.add(slotOf(endpoint));
    for (const [index, slots] of snapshot.donated) this.#give(index, slots);
  }

  /** PM calls it within messages, so that RS sees the failure. @throws Error when it is damaged */
  check(): void {
    const hasTables =
      this.byNode instanceof Map && this.takenSlots instanceof Set && this.donatedPids instanceof Set;
    if (!hasTables || !Counters.safeParse(this).success) throw new Error('the ledger of slots is damaged');
  }

  /** What the next incarnation of the primary is to start from. */
  get mark(): LedgerStart {
    return { lastPid: this.lastPid, lastGeneration: this.generation };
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

  /** One of the primary's own. The caller keeps `taken` well below MAX_SLOTS. */
  take(): Slot {
    this.check();
    return { pid: this.#nextPid(), endpoint: this.#nextEndpoint() };
  }

  /** The slot is the primary's again. */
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

  /** The primary inherits the free slots of a node that is lost or has left. */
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
      this.lastPid = this.lastPid >= MAX_PID ? 1 : this.lastPid + 1;
    } while (this.#hasRow(this.lastPid) || this.donatedPids.has(this.lastPid));
    return this.lastPid;
  }

  #nextEndpoint(): Endpoint {
    do {
      if (++this.lastSlot < MAX_SLOTS) continue;
      this.lastSlot = FIRST_USER_SLOT;
      this.generation = generationAfter(this.generation);
    } while (this.takenSlots.has(this.lastSlot));
    this.takenSlots.add(this.lastSlot);
    return makeEndpoint(this.lastSlot, this.generation);
  }
}
