/**
 * Limits the rate at which each person's consoles and detached tasks print. All output passes through the primary's one
 * thread, so a program that prints in an endless loop would otherwise delay everybody's requests.
 */
import type { Task } from '../primary/task.js';

const BYTES_PER_MS = (4 * 1_048_576) / 1_000;
const BURST_BYTES = 16 * 1_048_576;
const TURN_MS = 25;

type Paced = Pick<Task, 'isThrottled' | 'pace'>;

/** A token bucket. Past it, the person's tasks take turns. */
class Budget {
  readonly #waiting = new Set<Paced>();
  #bytes = BURST_BYTES;
  #atMs = performance.now();

  charge(task: Paced, bytes: number): void {
    this.#add(-bytes);
    if (this.#bytes > 0) return;
    if (this.#waiting.size === 0) this.#awaitTurn();
    task.isThrottled = true;
    this.#waiting.add(task);
  }

  #add(bytes: number): void {
    const nowMs = performance.now();
    this.#bytes = Math.min(BURST_BYTES, this.#bytes + (nowMs - this.#atMs) * BYTES_PER_MS) + bytes;
    this.#atMs = nowMs;
  }

  #awaitTurn(): void {
    setTimeout(() => {
      this.#add(0);
      const [next] = this.#waiting;
      if (next && this.#bytes > 0) {
        this.#waiting.delete(next);
        next.isThrottled = false;
        next.pace();
      }
      if (this.#waiting.size > 0) this.#awaitTurn();
    }, TURN_MS).unref();
  }
}

export class OutputPacer {
  readonly #budgets = new Map<number, Budget>();

  /** Call it before the task's `pace`. */
  charge(uid: number, task: Paced, bytes: number): void {
    if (!this.#budgets.has(uid)) this.#budgets.set(uid, new Budget());
    this.#budgets.get(uid)!.charge(task, bytes);
  }
}
