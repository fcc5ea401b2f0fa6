/**
 * The two rules by which the people of a DRVM share its limits (docs/using/people.md).
 * Neither depends on how many people there are, so there is room for somebody who has no account yet.
 */
import { DrvsError, type Localizable, msg, personalShare } from '@drvs/contracts';

/** The capacity at which a person who is alone gets all of `limit`. */
export const withReserve = (limit: number): number => (limit * 5) / 4;

/** An amount of a limited resource, by default 1, and the uid of the person who holds or wants it. */
export interface Claim {
  readonly uid: number | undefined;
  readonly amount?: number;
}

const sumOf = (claims: readonly Claim[]): number => claims.reduce((sum, { amount = 1 }) => sum + amount, 0);

export function fitsShare(capacity: number, held: readonly Claim[], wanted: Claim): boolean {
  const own = sumOf(held.filter(({ uid }) => uid === wanted.uid));
  return own + sumOf([wanted]) <= Math.ceil(personalShare(capacity, sumOf(held) - own));
}

export const shareUsedUp = (
  code: 'InsufficientResources' | 'TooManyRequests',
  resource: Localizable,
): DrvsError =>
  new DrvsError(code, msg`your share of the DRVM's ${resource} is used up`, {
    hint: 'A person gets four fifths of what the others leave. End what you no longer need, or ask a manager of the DRVM.',
  });

/**
 * What a store must drop to stay within its capacity. The newest entries stay, up to half of the capacity, because they may
 * not have been read yet. Of the rest, the person who holds the most loses their oldest first.
 */
export function surplusOf<T>(capacity: number, oldestFirst: readonly T[], claimOf: (entry: T) => Claim): T[] {
  const held = new Map<Claim['uid'], number>();
  let total = 0;
  const ranked = oldestFirst.toReversed().map((entry) => {
    const { uid, amount = 1 } = claimOf(entry);
    const own = (held.get(uid) ?? 0) + amount;
    held.set(uid, own);
    total += amount;
    return { entry, amount, rank: total <= capacity / 2 ? 0 : own };
  });
  if (total <= capacity) return [];
  let kept = 0;
  return ranked
    .sort((a, b) => a.rank - b.rank)
    .flatMap(({ entry, amount }) => {
      kept += amount;
      return kept > capacity && amount > 0 ? [entry] : [];
    });
}
