import { msg, personalShare } from '@drvs/contracts';
import { shareUsedUp } from '../../driver/fair-share.js';

/** With a read for each connection, this stays below the MAX_REQUESTS_UNDER_WAY of a link to an agent or a supervisor. */
const MAX_REQUESTS = 3_200;

/** Counts each person's requests in progress: uploads, waits, and viewers of output. */
export class OpenRequests {
  /** By the person's id. */
  readonly #counts = new Map<string, number>();
  #total = 0;

  /**
   * @param connections of SSH and applications. Each keeps a read open, and they have a limit of their own.
   * @throws DrvsError TooManyRequests
   */
  async run<T>(person: string, work: () => Promise<T>, connections = 0): Promise<T> {
    const own = this.#counts.get(person) ?? 0;
    if (own >= personalShare(MAX_REQUESTS + connections, this.#total - own))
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
