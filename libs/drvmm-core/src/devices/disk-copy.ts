import type { DiskRequest } from './disk-transfers.js';

export const COPIED_AT_ONCE = 65_536;

const overlap = (a: DiskRequest, offset: number, length: number): boolean =>
  a.offset < offset + length && offset < a.offset + a.length;

/**
 * How far a disk has been copied onto another one while it is in use. Behind the front what is written goes to both, ahead of
 * it to the old one alone; so one pass is enough, however much is written meanwhile. A write and the copying of the same
 * place never go on at the same time.
 *
 *   waiting ──▶ reading ──▶ writing ──┐ at the end ──▶ flushing ──▶ ready ──asked──▶ settling ──all has ended──▶ exchanging
 *      ▲──────────────────────────────┘                          both have all       nothing new is begun
 */
export class DiskCopy {
  /** All before it is the same on both. */
  at = 0;
  /** Of the piece that is being copied, or waits for writers there to end; 0: none. */
  length = 0;
  stage: 'waiting' | 'reading' | 'writing' | 'flushing' | 'ready' | 'settling' | 'exchanging' = 'waiting';
  /** Where it is to go back to: a writer has gone whose write may be on one of the two alone. */
  #again = Number.POSITIVE_INFINITY;
  /** Writes by their callers, from before their beginning until both disks have them. */
  readonly #writes = new Map<number, DiskRequest & { isHalfDone: boolean }>();

  constructor(readonly sizeBytes: number) {}

  /** @returns whether this write may be in progress now. */
  begin(caller: number, wanted: DiskRequest): boolean {
    if (this.#writes.has(caller)) return true;
    if (this.isSettling) return false;
    if (this.length > 0 && overlap(wanted, this.at, this.length)) return false;
    this.#writes.set(caller, { ...wanted, isHalfDone: false });
    return true;
  }

  isHalfDone(caller: number): boolean {
    return this.#writes.get(caller)?.isHalfDone ?? false;
  }

  /** The old disk has it. @returns whether the other one needs it too. */
  halfDone(caller: number): boolean {
    const write = this.#writes.get(caller);
    if (write === undefined || write.offset >= this.at) return false;
    write.isHalfDone = true;
    return true;
  }

  ended(caller: number): void {
    this.#writes.delete(caller);
  }

  gone(caller: number): void {
    const write = this.#writes.get(caller);
    this.#writes.delete(caller);
    if (write !== undefined) this.#again = Math.min(this.#again, write.offset);
  }

  get isSettling(): boolean {
    return this.stage === 'settling' || this.stage === 'exchanging';
  }

  get hasWriters(): boolean {
    return this.#writes.size > 0;
  }

  /** @returns whether something is still to be copied. */
  rewind(): boolean {
    this.at = Math.min(this.at, this.#again);
    this.#again = Number.POSITIVE_INFINITY;
    return this.at < this.sizeBytes;
  }

  /** Marks the next piece. @returns whether nobody writes there. */
  next(): boolean {
    this.length = Math.min(COPIED_AT_ONCE, this.sizeBytes - this.at);
    return ![...this.#writes.values()].some((write) => overlap(write, this.at, this.length));
  }

  copied(): void {
    this.at += this.length;
    this.length = 0;
    this.stage = 'waiting';
  }
}
