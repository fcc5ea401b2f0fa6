/**
 * Limits the rate at which each person's consoles and detached tasks print. All output passes through the primary's one
 * thread, so a program that prints in an endless loop would otherwise delay everybody's requests.
 */
import { TokenBucket } from '@drvs/drvmm-core';
import type { Task } from '../primary/task.js';

const BYTES_PER_SECOND = 4 * 1_048_576;
const BURST_MS = 4_000;
const TURN_MS = 25;

type Paced = Pick<Task, 'isThrottled' | 'pace'>;

/** A token bucket. Past it, the person's tasks take turns. */
class Budget {
  readonly #waiting = new Set<Paced>();
  readonly #bucket = new TokenBucket(BURST_MS);

  constructor() {
    this.#bucket.setRate(BYTES_PER_SECOND, performance.now());
  }

  charge(task: Paced, bytes: number): void {
    const roomBytes = this.#bucket.room(performance.now());
    this.#bucket.spend(bytes);
    if (bytes < roomBytes) return;
    if (this.#waiting.size === 0) this.#awaitTurn();
    task.isThrottled = true;
    this.#waiting.add(task);
  }

  #awaitTurn(): void {
    setTimeout(() => {
      const [next] = this.#waiting;
      if (next && this.#bucket.room(performance.now()) > 0) {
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
