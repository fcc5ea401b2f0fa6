import { Changes } from '../../driver/changes.js';
import { fitsShare, withReserve } from '../../driver/fair-share.js';
import type { Task } from '../../supervisor/primary/task.js';

/** More would only lengthen each other's pauses. */
const MAX_AT_ONCE = 4;

/** Moves and checkpoints wait here: one at a time for a task, and a few for the DRVM. */
export class Turns {
  readonly #busy = new Set<Task>();
  /** Those of them that wait to be alone, in order. The first may be alone already. */
  readonly #exclusive = new Set<Task>();
  readonly #changes = new Changes();

  constructor(private readonly signal: AbortSignal) {}

  async take<T>(task: Task, work: () => Promise<T>): Promise<T> {
    const isFree = (): boolean =>
      !this.#busy.has(task) &&
      fitsShare(withReserve(MAX_AT_ONCE), [...this.#busy], task) &&
      this.#exclusive.size === 0;
    while (!isFree()) await this.#changes.until(isFree, this.signal);
    this.#busy.add(task);
    try {
      return await work();
    } finally {
      this.#busy.delete(task);
      this.#exclusive.delete(task);
      this.#changes.notify();
    }
  }

  /** In the task's turn, while the task is not paused. From then on to the end of the turn, no other task is touched. */
  async alone(task: Task): Promise<void> {
    this.#exclusive.add(task);
    this.#changes.notify();
    const isAlone = (): boolean =>
      this.#exclusive.size === this.#busy.size && [...this.#exclusive][0] === task;
    await this.#changes.until(isAlone, this.signal);
  }
}
