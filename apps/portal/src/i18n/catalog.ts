import { type Localizable, localize } from '@drvs/contracts/localizable';

const PLACEHOLDER = /\{\d+\*?\}/;
/** An id with less text of its own, such as `{0} is {1}`, would match sentences that it did not produce. */
const MIN_LITERAL_CHARACTERS = 12;
/** The same for an id that begins with a value, such as `{0} could not be {1}: {2}`. */
const MIN_LITERAL_CHARACTERS_AFTER_VALUE = 17;
/** Bounds the recursion over a text's clauses. A longer text is a program's output. */
const MAX_TEXT_CHARACTERS = 600;
const SEPARATOR = /[.:;] | \(/g;

/**
 * The translations, by id. Some texts reach the portal only in English, with their values filled in: a node's notes, a
 * queued request's reason, a job's detail. These are matched against the ids, whole or else clause by clause.
 */
export class Catalog extends Map<string, string> {
  /** The ids that have values, the most specific first. */
  readonly #templates = [...this.keys()]
    .map((id) => ({ id, literals: id.split(PLACEHOLDER) }))
    .filter(({ literals }) => isSpecific(literals))
    .sort((a, b) => b.literals.join('').length - a.literals.join('').length);

  override get(text: string): string | undefined {
    if (text.length > MAX_TEXT_CHARACTERS || PLACEHOLDER.test(text)) return super.get(text);
    return super.get(text) ?? this.#whole(text) ?? this.#byClauses(text);
  }

  /** A single word is left alone: it may be a name. */
  #whole(text: string): string | undefined {
    if (!text.includes(' ')) return undefined;
    if (this.has(text)) return super.get(text);
    for (const { id, literals } of this.#templates) {
      const values = valuesBetween(literals, text);
      if (values) return localize({ id, values: values.map(asMessage) }, this);
    }
    return undefined;
  }

  /** Translates the longest known beginning, or else skips the first clause, and goes on with the rest. */
  #byClauses(text: string): string | undefined {
    for (const [nth, { 0: separator, index }] of [...[...text.matchAll(SEPARATOR)].entries()].reverse()) {
      const [first, rest] = [text.slice(0, index), text.slice(index + separator.length)];
      const beginning = this.#whole(first) ?? (nth === 0 ? first : undefined);
      if (beginning !== undefined)
        return beginning + separator + (rest.includes(' ') ? localize(rest, this) : rest);
    }
    return undefined;
  }
}

const isSpecific = (literals: readonly string[]): boolean =>
  literals.length > 1 &&
  literals.join('').length >= (literals[0] ? MIN_LITERAL_CHARACTERS : MIN_LITERAL_CHARACTERS_AFTER_VALUE);

/** Several words may be another message. One word is a name or a number. */
const asMessage = (value: string): Localizable => (value.includes(' ') ? { id: value, values: [] } : value);

/** Undefined unless the text is these literals in order, with a value between each two. */
function valuesBetween(literals: readonly string[], text: string): string[] | undefined {
  const [first = '', ...others] = literals;
  if (!text.startsWith(first)) return undefined;
  const values: string[] = [];
  let start = first.length;
  for (const [nth, literal] of others.entries()) {
    const end = nth === others.length - 1 ? text.length - literal.length : text.indexOf(literal, start);
    if (end < start || !text.startsWith(literal, end)) return undefined;
    const value = text.slice(start, end);
    // A value that is joined to a word is its ending, as in `node{0}`.
    if (/[a-z]$/.test(literals[nth] ?? '') && value.includes(' ')) return undefined;
    values.push(value);
    start = end + literal.length;
  }
  return values;
}
