import { type DocumentNode, type FieldNode, Kind, type SelectionSetNode, visit } from 'graphql';
import { requireValidInput } from '../../platform/http/valid-input.js';
import { requireBelow } from './query-limits.js';

/*
 * Limits that apply before validation, whose cost grows with the square of a document's size: it compares every two
 * fields of the same response name, and every two fragments (GraphQL specification, "Field Selection Merging").
 */
export const MAX_TOKENS = 5_000;
const MAX_LENGTH = 100_000;
/** Without credentials there is only signing in to do. */
export const MAX_ANONYMOUS_LENGTH = 4_096;
const MAX_DEFINITIONS = 100;
/** With fragments expanded. */
const MAX_SELECTIONS = 5_000;
/** Fields and fragments inside each other. It also stops a fragment cycle. */
const MAX_NESTING = 32;
const MAX_COMPARISONS = 2_000;
/** Comparing two fields prints their arguments; this many characters cost about one more comparison. */
const ARGUMENT_CHARACTERS = 16;

/** The fields that merge into one place of the response. */
interface Merged {
  count: number;
  weight: number;
  readonly children: Map<string, Merged>;
}
const newMerged = (): Merged => ({ count: 0, weight: 0, children: new Map() });

/** @throws DrvsError InvalidInput */
export function requireShortSource(source: string): void {
  requireBelow('length', source.length, MAX_LENGTH);
}

/** Takes a document that may be invalid in any way. @throws DrvsError InvalidInput */
export function requireCheapToValidate(document: DocumentNode): void {
  const { definitions } = document;
  requireBelow('number of definitions', definitions.length, MAX_DEFINITIONS);
  const fragments = new Map(
    definitions.flatMap((each) => (each.kind === Kind.FRAGMENT_DEFINITION ? [[each.name.value, each]] : [])),
  );
  let selections = 0;
  let comparisons = 0;
  /** @param passes validation compares the same fields again for each inline fragment around them */
  const walk = (set: SelectionSetNode, parent: Merged, nesting: number, passes: number): void => {
    requireBelow('depth', nesting, MAX_NESTING);
    for (const selection of set.selections) {
      requireBelow('number of fields', ++selections, MAX_SELECTIONS);
      if (selection.kind === Kind.INLINE_FRAGMENT) {
        walk(selection.selectionSet, parent, nesting + 1, passes + 1);
        continue;
      }
      const isField = selection.kind === Kind.FIELD;
      const name = isField ? (selection.alias ?? selection.name).value : '...';
      const merged = parent.children.getOrInsertComputed(name, newMerged);
      merged.weight = Math.max(merged.weight, isField ? weightOf(selection) : 1);
      comparisons += merged.count++ * merged.weight * passes;
      requireBelow('cost of repeated fields', comparisons, MAX_COMPARISONS);
      const inner = (isField ? selection : fragments.get(selection.name.value))?.selectionSet;
      if (inner) walk(inner, isField ? merged : parent, nesting + 1, passes);
    }
  };
  // Unused fragments are validated too.
  for (const each of definitions) if ('selectionSet' in each) walk(each.selectionSet, newMerged(), 1, 1);
  visit(document, { StringValue: ({ value }) => requireValidInput(value, ['query']) });
}

function weightOf({ arguments: given = [] }: FieldNode): number {
  const characters = (given.at(-1)?.loc?.end ?? 0) - (given[0]?.loc?.start ?? 0);
  return 1 + given.length + characters / ARGUMENT_CHARACTERS;
}
