import type { Task } from '../primary/task.js';
import { Changes } from '../waiting.js';

/** More would only lengthen each other's pauses. */
const MAX_AT_ONCE = 4;

/** Moves and checkpoints wait here: one at a time for a task, and a few for the DRVM. */
export class Turns {
  readonly #busy = new Set<Task>();
  readonly #changes = new Changes();

  constructor(private readonly signal: AbortSignal) {}

  async take<T>(task: Task, work: () => Promise<T>): Promise<T> {
    const isFree = (): boolean => !this.#busy.has(task) && this.#busy.size < MAX_AT_ONCE;
    while (!isFree()) await this.#changes.until(isFree, this.signal);
    this.#busy.add(task);
    try {
      return await work();
    } finally {
      this.#busy.delete(task);
      this.#changes.notify();
    }
  }
}
