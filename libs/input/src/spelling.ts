/** Without accents, invisible marks and outer spaces; other spaces are single, and full-width forms plain. */
export const plain = (text: string): string =>
  text
    .normalize('NFD')
    .replace(/[\p{M}\p{Cf}]/gu, '')
    .replace(/[\uFF01-\uFF5E]/g, (wide) => wide.normalize('NFKC'))
    .replace(/\u2212/g, '-')
    .replace(/\s+/g, ' ')
    .trim();

const MAX_NAME_LENGTH = 63;

/** The nearest valid name of a DRVM or user, `maria-nunez` for `María Núñez`; empty if nothing of the text is left. */
export const suggestName = (text: string): string =>
  plain(text)
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-/, '')
    .slice(0, MAX_NAME_LENGTH)
    .replace(/-$/, '');

/** Levenshtein's: the fewest insertions, deletions and substitutions that turn one text into the other. */
function editDistance(source: string, target: string): number {
  let row = Array.from({ length: target.length + 1 }, (_, column) => column);
  for (const [index, letter] of [...source].entries()) {
    const above = row;
    row = [index + 1];
    for (let column = 0; column < target.length; column++) {
      const substituted = (above[column] as number) + (letter === target[column] ? 0 : 1);
      row.push(Math.min(substituted, (above[column + 1] as number) + 1, (row[column] as number) + 1));
    }
  }
  return row[target.length] as number;
}

/** The key that was probably meant, whatever its case, separators and `DRVS_` prefix; undefined if none is close. */
export function nearestKey(typed: string, keys: readonly string[]): string | undefined {
  const bare = (key: string) => key.toLowerCase().replace(/^drvs|[^a-z0-9]/g, '');
  const wanted = bare(typed.slice(0, MAX_NAME_LENGTH));
  const [nearest] = keys
    .map((key) => ({ key, distance: editDistance(wanted, bare(key)) }))
    .sort((a, b) => a.distance - b.distance);
  if (nearest && nearest.distance <= Math.max(2, wanted.length / 3)) return nearest.key;
  return wanted.length < 3 ? undefined : keys.find((key) => bare(key).includes(wanted));
}
