import { DrvsError, msg } from '@drvs/contracts';
import type { Actor } from '../access/actor.js';

const MAX_PER_CREDENTIAL = 256;
/** A token can create more tokens, but only in its department. */
const MAX_PER_DEPARTMENT = 4_096;

/** Counts the open GraphQL subscriptions and event streams of this API process. */
export class SubscriptionSlots {
  readonly #open = new Map<string, number>();

  /** @returns the function that frees the slot, to be called once. @throws DrvsError TooManyRequests */
  take({ tokenId, userId, tenantId }: Actor): () => void {
    const limits = [
      { key: `credential/${tokenId ?? userId}`, holder: 'token or user', limit: MAX_PER_CREDENTIAL },
      { key: `department/${tenantId}`, holder: 'department', limit: MAX_PER_DEPARTMENT },
    ];
    for (const { key, holder, limit } of limits) {
      if ((this.#open.get(key) ?? 0) >= limit) throw tooManySubscriptions(holder, limit);
    }
    const add = (change: number): void => {
      for (const { key } of limits) {
        const count = (this.#open.get(key) ?? 0) + change;
        if (count === 0) this.#open.delete(key);
        else this.#open.set(key, count);
      }
    };
    add(1);
    return () => add(-1);
  }
}

export function tooManySubscriptions(holder: string, limit: number): DrvsError {
  return new DrvsError('TooManyRequests', msg`this ${holder} already has ${limit} open subscriptions`, {
    hint: 'End the subscriptions that you no longer need.',
    details: { limit, retryAfterSeconds: 5 },
  });
}
