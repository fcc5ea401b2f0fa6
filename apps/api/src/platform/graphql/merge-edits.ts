import { isDeepStrictEqual } from 'node:util';

/** The argument `base` of a mutation that otherwise replaces a whole value. */
export const BASE_ARGUMENT = {
  nullable: true,
  description: 'The value that was edited. With it, only the edits apply, and later changes by others stay',
};

type Fields = Record<string, unknown>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const has = (list: readonly unknown[], item: unknown): boolean =>
  list.some((each) => isDeepStrictEqual(each, item));

/**
 * A three-way merge: applies to `current` what differs between `base` and `edited`. Objects merge by field, and lists
 * by their added and removed items. Where both sides changed one value, `edited` wins.
 */
export function mergeEdits<T>(current: T, base: T, edited: T): T {
  if (isDeepStrictEqual(base, current)) return edited;
  if (isDeepStrictEqual(base, edited)) return current;
  if (Array.isArray(current) && Array.isArray(base) && Array.isArray(edited)) {
    const kept = current.filter((item) => has(edited, item) || !has(base, item));
    return [...kept, ...edited.filter((item) => !has(base, item) && !has(kept, item))] as T;
  }
  if (!isFields(current) || !isFields(base) || !isFields(edited)) return edited;
  const merged = Object.keys({ ...current, ...edited }).map((name) => [
    name,
    mergeEdits(current[name], base[name], edited[name]),
  ]);
  return Object.fromEntries(merged.filter(([, value]) => value !== undefined)) as T;
}
