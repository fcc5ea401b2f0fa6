import { Heap, type HeapEntry } from './heap.js';

/** setTimeout's longest, about 24 days; a later sleeper is checked again then. */
const MAX_TIMEOUT_MS = 0x7fff_ffff;

/** One timer for all who sleep. Times are those of performance.now(). */
export class AlarmClock<S extends HeapEntry> {
  readonly #sleepers = new Heap<S>();
  #timer: NodeJS.Timeout | null = null;
  #timerAt = Number.POSITIVE_INFINITY;
  #isClosed = false;

  /** @param ring called for each sleeper that is due, after it was removed */
  constructor(private readonly ring: (sleeper: S) => void) {}

  get size(): number {
    return this.#sleepers.size;
  }

  /** Wakes it at `at`, and not at another time that was set before. */
  set(sleeper: S, at: number): void {
    this.clear(sleeper);
    if (at === Number.POSITIVE_INFINITY) return;
    sleeper.heapKey = at;
    this.#sleepers.add(sleeper);
    this.#arm();
  }

  clear(sleeper: S): void {
    if (sleeper.heapIndex >= 0) this.#sleepers.remove(sleeper);
  }

  /** Wakes all whose time has come. */
  check(): void {
    const now = performance.now();
    for (let first = this.#sleepers.peek(); first && first.heapKey <= now; first = this.#sleepers.peek()) {
      this.#sleepers.remove(first);
      this.ring(first);
    }
    this.#arm();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }

  #arm(): void {
    const first = this.#sleepers.peek();
    if (first === undefined || this.#isClosed) return;
    if (this.#timer !== null) {
      if (this.#timerAt <= first.heapKey) return;
      clearTimeout(this.#timer);
    }
    this.#timerAt = first.heapKey;
    // Timers of Node count whole milliseconds and may fire early by a part of one.
    const delay = Math.ceil(Math.min(MAX_TIMEOUT_MS, Math.max(0, first.heapKey - performance.now())));
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.check();
    }, delay);
  }
}
