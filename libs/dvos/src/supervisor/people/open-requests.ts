import { msg, personalShare } from '@drvs/contracts';
import { shareUsedUp } from '../../driver/fair-share.js';

/** Below the 4,096 calls that a connection to an agent or a supervisor carries at a time. */
const MAX_REQUESTS = 3_200;

/** Counts each person's requests in progress: uploads, waits, and viewers of output. */
export class OpenRequests {
  /** By the person's id. */
  readonly #counts = new Map<string, number>();
  #total = 0;

  /** @throws DrvsError TooManyRequests */
  async run<T>(person: string, work: () => Promise<T>): Promise<T> {
    const own = this.#counts.get(person) ?? 0;
    if (own >= personalShare(MAX_REQUESTS, this.#total - own))
      throw shareUsedUp('TooManyRequests', msg`open requests`);
    this.#add(person, 1);
    try {
      return await work();
    } finally {
      this.#add(person, -1);
    }
  }

  #add(person: string, change: number): void {
    const count = (this.#counts.get(person) ?? 0) + change;
    if (count === 0) this.#counts.delete(person);
    else this.#counts.set(person, count);
    this.#total += change;
  }
}
