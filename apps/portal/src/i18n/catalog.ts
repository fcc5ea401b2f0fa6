/**
 * Translates the texts of errors. A catalog maps each English template, such as `there is no DRVM {0}`, to its translation.
 * The values are read from the text, so errors that were stored earlier, or come from a node, are translated too.
 * In a translation `{0}` is the value as it is, and `{0*}` is the value translated in turn.
 */

/** A longer text stays as it is. */
const MAX_LENGTH = 1_000;
const MAX_DEPTH = 4;
/** A template with fewer letters, such as `{0} is {1}`, fits too many sentences: its values must be single words, or known. */
const DISTINCT_LENGTH = 12;

interface Entry {
  /** The text before, between and after the values. */
  literals: string[];
  length: number;
  translation: string;
}

export class Catalog {
  /** The most specific first. */
  readonly #entries: Entry[];

  constructor(translations: Readonly<Record<string, string>>) {
    this.#entries = Object.entries(translations)
      .map(([template, translation]) => {
        const literals = template.split(/\{\d\}/);
        return { literals, length: literals.join('').length, translation };
      })
      .sort((a, b) => b.length - a.length);
  }

  /** Undefined if no template fits. */
  translate(text: string, depth = 0): string | undefined {
    if (text.length > MAX_LENGTH || depth > MAX_DEPTH) return undefined;
    for (const { literals, length, translation } of this.#entries) {
      const values = valuesOf(text, literals);
      if (values === null) continue;
      const isUnknown = (value: string, nth: number): boolean =>
        value.includes(' ') &&
        (!translation.includes(`{${nth}*}`) || this.#value(value, depth + 1) === value);
      if (length < DISTINCT_LENGTH && values.some(isUnknown)) continue;
      // `node1: 512 has no unit` is not about the amount `node1: 512`.
      if (literals[0] === '' && values[0]!.includes(': ') && isUnknown(values[0]!, 0)) continue;
      return translation.replace(/\{(\d)(\*?)\}/g, (_, nth: string, star: string) => {
        const value = values[Number(nth)] ?? '';
        return star ? this.#value(value, depth + 1) : value;
      });
    }
    return undefined;
  }

  /** A value may be a list. */
  #value(text: string, depth: number): string {
    const whole = this.translate(text, depth);
    if (whole !== undefined) return whole;
    const parts = text.split(/([;,] )/);
    return parts.length === 1 ? text : parts.map((part) => this.translate(part, depth) ?? part).join('');
  }
}

function valuesOf(text: string, literals: readonly string[]): string[] | null {
  const [first, last] = [literals[0]!, literals.at(-1)!];
  if (literals.length === 1) return text === first ? [] : null;
  const end = text.length - last.length;
  if (end < first.length || !text.startsWith(first) || !text.endsWith(last)) return null;
  const values: string[] = [];
  let at = first.length;
  for (const literal of literals.slice(1, -1)) {
    const found = text.indexOf(literal, at);
    if (found < 0 || found + literal.length > end) return null;
    values.push(text.slice(at, found));
    at = found + literal.length;
  }
  return [...values, text.slice(at, end)];
}
