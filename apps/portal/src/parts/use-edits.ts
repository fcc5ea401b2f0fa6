import { useState } from 'react';

/** The fields of `edited` that differ from `base`. Null and undefined are the same. */
export function editsOf<T extends object>(base: { [K in keyof T]?: unknown }, edited: T): Partial<T> {
  const text = (value: unknown): string => JSON.stringify(value ?? null);
  return Object.fromEntries(
    Object.entries(edited).filter(([name, value]) => text(value) !== text(base[name as keyof T])),
  ) as Partial<T>;
}

/**
 * What a form showed when it opened, whatever has been loaded since. A form saves only its own edits: it sends
 * `editsOf(base, values)`, or `base` beside the values where the mutation replaces them all.
 */
export const useBase = <T>(shown: T): T => useState(shown)[0];
