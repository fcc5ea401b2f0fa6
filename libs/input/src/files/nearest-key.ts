import { distance } from 'fastest-levenshtein';

const MAX_KEY_LENGTH = 63;

/** The key that was probably meant, whatever its case, separators and `DRVS_` prefix; undefined if none is close. */
export function nearestKey(typed: string, keys: readonly string[]): string | undefined {
  const bare = (key: string) => key.toLowerCase().replace(/^drvs|[^a-z0-9]/g, '');
  const wanted = bare(typed.slice(0, MAX_KEY_LENGTH));
  const [nearest] = keys
    .map((key) => ({ key, distance: distance(wanted, bare(key)) }))
    .sort((a, b) => a.distance - b.distance);
  if (nearest && nearest.distance <= Math.max(2, wanted.length / 3)) return nearest.key;
  return wanted.length < 3 ? undefined : keys.find((key) => bare(key).includes(wanted));
}
