import { performance } from 'node:perf_hooks';

const LONGEST_MS = 2_147_483_647;

/** Ticks a core without I/O at its deadline: to be called after each of its steps, which costs a comparison. */
export class DeadlineTimer {
  readonly #deadlineMs: () => number;
  readonly #tick: () => void;
  #timer: NodeJS.Timeout | null = null;
  /** Until the end of this turn of the event loop: it has ticked already, and gathers what else comes. */
  #gathering: NodeJS.Immediate | null = null;
  #timerMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(deadlineMs: () => number, tick: () => void) {
    this.#deadlineMs = deadlineMs;
    this.#tick = tick;
  }

  /** The deadline may have changed. One that moved away is checked again when the timer fires. */
  set(): void {
    const dueMs = this.#deadlineMs();
    if (this.#isStopped || this.#gathering !== null || dueMs >= this.#timerMs) return;
    const waitMs = dueMs - performance.now();
    if (waitMs <= 0) {
      // The first of a turn waits for nothing but the rest of what came with it; all others of the turn leave together.
      this.#gathering = setImmediate(() => {
        this.#gathering = null;
        this.#fire();
      });
      process.nextTick(() => this.#fire());
      return;
    }
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timerMs = dueMs;
    this.#timer = setTimeout(
      () => {
        this.#timer = null;
        this.#timerMs = Number.POSITIVE_INFINITY;
        this.#fire();
      },
      Math.min(LONGEST_MS, Math.ceil(waitMs)),
    );
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#gathering !== null) clearImmediate(this.#gathering);
  }

  #fire(): void {
    if (this.#isStopped) return;
    if (performance.now() >= this.#deadlineMs()) this.#tick();
    this.set();
  }
}
