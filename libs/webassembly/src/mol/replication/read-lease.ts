import { z } from 'zod';

/**
 * For so long a follower may serve reads by itself, from the moment on at which it asked the primary for that.
 *
 * The primary grants it only after all followers have taken one more batch, so that none of them had taken its place by then. Who might act
 * without this follower waits for as long: the primary, before it acknowledges anything that a follower which was removed has not taken; and a
 * follower that takes over, counted from the last batch that it took.
 */
export const LEASE_MS = 500;
/** After a refusal. */
const REFUSED_FOR_MS = 100;

export const Granted = z.object({
  /** All followers have taken the batches up to this one: what they led to will not be undone by the loss of the primary. */
  upTo: z.int(),
  /** This is the one follower that there is, so that whatever it has taken, all have. */
  isOnly: z.boolean(),
});
export type Granted = z.infer<typeof Granted>;

/** A follower's permission to serve reads, by its own clock. */
export class ReadLease {
  #until = Number.NEGATIVE_INFINITY;
  #granted: Granted = { upTo: 0, isOnly: false };
  #isAsked = false;
  #refusedUntil = Number.NEGATIVE_INFINITY;

  /** @param changedBy the latest batch that has changed anything here */
  holds(nowMs: number, changedBy: number): boolean {
    return nowMs < this.#until && (this.#granted.isOnly || changedBy <= this.#granted.upTo);
  }

  /** It is over, or will be soon, or says too little of what was taken since. */
  isDue(nowMs: number, changedBy: number): boolean {
    if (this.#isAsked || nowMs < this.#refusedUntil) return false;
    return nowMs > this.#until - LEASE_MS / 2 || !this.holds(nowMs, changedBy);
  }

  async renew(ask: () => Promise<unknown>): Promise<void> {
    this.#isAsked = true;
    const askedAt = performance.now();
    try {
      this.#granted = Granted.parse(await ask());
      this.#until = askedAt + LEASE_MS;
    } catch {
      this.#refusedUntil = performance.now() + REFUSED_FOR_MS;
    } finally {
      this.#isAsked = false;
    }
  }
}
