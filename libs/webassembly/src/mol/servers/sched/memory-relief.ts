import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { DrvsError, type MemoryShiftState } from '@drvs/contracts';
import { Deadline, SerialQueue } from '@drvs/drvmm-core/async';
import { z } from 'zod';
import type { Nodes } from '../../nodes/nodes.js';
import type { NodeCounters } from '../../nodes/systask.js';
import type { ProcessEntry, ProcessTable } from '../pm/table.js';

/** From a container to the primary: a process of its own wants `bytes` more than its slice has room for. */
export const SCHED_MEMORY = 'sched.memory';
export const MemoryRequest = z.object({
  endpoint: z.int(),
  bytes: z.int().min(0),
  /** All that it needs then. */
  totalBytes: z.int().min(0),
});
export type MemoryRequest = z.infer<typeof MemoryRequest>;
export const MemoryResponse = z.object({ isFound: z.boolean() });

const SAMPLE_MS = 5_000;
/** For the control plane to take up a request. If it does not, it is not asked for ABSENT_MS. */
const ACKNOWLEDGE_MS = 5_000;
const ABSENT_MS = 60_000;
/** For its decision, and again for the new limit to arrive. */
const SHIFT_MS = 30_000;
const POLL_MS = 50;
/** After a refusal, it is not asked for as much on that node for so long. */
const REFUSED_MS = 5_000;
/** Requests that wait for their turn; more are refused. */
const MAX_WAITING = 256;

export interface MemoryReliefOptions {
  readonly nodes: Nodes;
  readonly table: ProcessTable;
  /** Aborted when another container becomes the primary. */
  readonly leaving: AbortSignal;
  /** Asks the control plane, which calls `answer` with that id. */
  ask(id: string, entry: ProcessEntry, bytes: number): void;
  /** @throws DrvsError when the process stays */
  move(entry: ProcessEntry, to: number): Promise<unknown>;
}

const freeOf = ({ memoryLimitBytes, memoryBytes }: NodeCounters): number => memoryLimitBytes - memoryBytes;

/**
 * Finds room for a process that outgrows its slice, one request at a time. The sizes of slices are the control plane's, so
 * that is asked to shift memory from the others. If it cannot, or is down, the process moves to a slice that has room.
 */
export class MemoryRelief {
  readonly #queue = new SerialQueue();
  #waiting = 0;
  #shift: { readonly id: string; state: MemoryShiftState | 'asked' } | null = null;
  #absentUntilMs = 0;
  /** By node. */
  readonly #refused = new Map<number, { lackingBytes: number; untilMs: number }>();

  constructor(private readonly o: MemoryReliefOptions) {}

  /** @returns whether the process should try again. @throws when the primary has moved meanwhile */
  async find(request: MemoryRequest): Promise<boolean> {
    if (this.#waiting >= MAX_WAITING) return false;
    this.#waiting++;
    return this.#queue.run(() => this.#find(request)).finally(() => this.#waiting--);
  }

  /** @returns whether anybody still waits for that shift */
  answer(id: string, state: MemoryShiftState): boolean {
    this.#absentUntilMs = 0;
    if (this.#shift?.id !== id) return false;
    this.#shift.state = state;
    return true;
  }

  async #find({ endpoint, bytes, totalBytes }: MemoryRequest): Promise<boolean> {
    const { nodes, table, leaving } = this.o;
    leaving.throwIfAborted();
    const entry = table.byEndpoint(endpoint as ProcessEntry['endpoint']);
    if (entry === undefined || entry.ending !== null) return false;
    // It asks again where it lands.
    if (entry.state === 'migrating') {
      await this.#until(() => entry.state !== 'migrating', SHIFT_MS);
      return true;
    }
    const { index } = entry;
    const free = await this.#freeOnEach();
    const lackingBytes = bytes - (free.get(index) ?? 0);
    if (lackingBytes <= 0) return true;
    free.delete(index);
    const elsewhere = [...free.values()].reduce((sum, each) => sum + Math.max(0, each), 0);
    if (elsewhere >= lackingBytes && nodes.isOpen(index) && (await this.#shifts(entry, bytes, lackingBytes)))
      return true;
    if (entry.isPlaced) return false;
    const [target] = [...free]
      .filter(
        ([to, room]) => room >= totalBytes && nodes.isOpen(to) && entry.terms.nodes?.includes(to) !== false,
      )
      .sort(([, a], [, b]) => b - a);
    if (target === undefined) return false;
    // A migration that fails has its own event.
    return this.o.move(entry, target[0]).then(
      () => true,
      (error: unknown) => DrvsError.from(error).code === 'MigrationUnderWay',
    );
  }

  async #shifts(entry: ProcessEntry, bytes: number, lackingBytes: number): Promise<boolean> {
    const { index } = entry;
    const refused = this.#refused.get(index);
    const isHopeless = refused && performance.now() < refused.untilMs && lackingBytes >= refused.lackingBytes;
    if (isHopeless || performance.now() < this.#absentUntilMs) return false;
    const limitBefore = (await this.#sample(index))?.memoryLimitBytes ?? 0;
    const state = await this.#decision(entry, bytes);
    if (state === 'asked') this.#absentUntilMs = performance.now() + ABSENT_MS;
    const hasRoom = async () => {
      const now = await this.#sample(index);
      return (
        now === null || entry.ending !== null || now.memoryLimitBytes > limitBefore || freeOf(now) >= bytes
      );
    };
    if (state === 'granted' && (await this.#until(hasRoom, SHIFT_MS))) return true;
    this.#refused.set(index, { lackingBytes, untilMs: performance.now() + REFUSED_MS });
    return false;
  }

  /** The last that the control plane has said in time. */
  async #decision(entry: ProcessEntry, bytes: number): Promise<MemoryShiftState | 'asked'> {
    const shift = { id: randomUUID(), state: 'asked' as MemoryShiftState | 'asked' };
    this.#shift = shift;
    try {
      this.o.ask(shift.id, entry, bytes);
      if (await this.#until(() => shift.state !== 'asked', ACKNOWLEDGE_MS))
        await this.#until(() => shift.state !== 'working', SHIFT_MS);
      return shift.state;
    } finally {
      this.#shift = null;
    }
  }

  async #until(isTrue: () => boolean | Promise<boolean>, withinMs: number): Promise<boolean> {
    const deadline = new Deadline(withinMs);
    while (!(await isTrue())) {
      if (deadline.hasPassed) return false;
      await pause(POLL_MS, undefined, { ref: false });
      this.o.leaving.throwIfAborted();
    }
    return true;
  }

  /** Of the nodes that respond. */
  async #freeOnEach(): Promise<Map<number, number>> {
    const free = new Map<number, number>();
    await Promise.all(
      this.o.nodes.responsive().map(async ({ index }) => {
        const counters = await this.#sample(index);
        if (counters !== null) free.set(index, freeOf(counters));
      }),
    );
    return free;
  }

  async #sample(index: number): Promise<NodeCounters | null> {
    if (!this.o.nodes.has(index)) return null;
    const { systask } = this.o.nodes.at(index);
    return systask('systask.counters', { isRunningOnly: true }, { timeoutMs: SAMPLE_MS }).catch(() => null);
  }
}
