import { DrvsError, type Page } from '@drvs/contracts';
import { z } from 'zod';
import { requireValidInput } from './valid-input.js';

export const MAX_PAGE = 500;
export const DEFAULT_PAGE = 100;

/** Query of every list. A cursor is what the previous page returned; it stays good when rows come and go. */
export const PageQuery = z.object({
  limit: z.coerce.number().int().min(1).max(MAX_PAGE).default(DEFAULT_PAGE),
  cursor: z.string().max(400).optional(),
});
export type PageQuery = z.infer<typeof PageQuery>;

export function encodeCursor(key: string): string {
  return Buffer.from(JSON.stringify([key])).toString('base64url');
}

/** The key after which the page begins; null at the start. */
export function decodeCursor<Key = string>(cursor: string | undefined, key?: z.ZodType<Key>): Key | null {
  if (cursor === undefined || cursor === '') return null;
  try {
    const decoded: unknown = JSON.parse(Buffer.from(cursor, 'base64url').toString('utf8'));
    requireValidInput(decoded);
    return z.tuple([key ?? z.string()]).parse(decoded)[0] as Key;
  } catch {
    throw new DrvsError('InvalidInput', 'the cursor is not valid for this list', {
      field: 'cursor',
      hint: 'Use the nextCursor of the previous page, or omit it to get the first page.',
    });
  }
}

/** `rows` were read with a limit one above the page's, to know whether there is more. */
export function pageOf<Row, View>(
  rows: Row[],
  limit: number,
  keyOf: (row: Row) => string,
  view: (row: Row) => View,
): Page<View> {
  const items = rows.slice(0, limit);
  const last = items.at(-1);
  return {
    items: items.map(view),
    nextCursor: rows.length > limit && last !== undefined ? encodeCursor(keyOf(last)) : null,
  };
}

interface Keyset<Column extends string, Key> {
  /** Arguments for `findMany`. A query with a filter of its own must include `where` in that filter. */
  args: { where: Keyset<Column, Key>['where']; orderBy: Record<Column, 'asc' | 'desc'>; take: number };
  where: Partial<Record<Column, { gt?: Key; lt?: Key }>>;
  of<Row extends Record<Column, Key>, View>(rows: Row[], view: (row: Row) => View): Page<View>;
}

/** Keyset pagination over a unique column. `key` validates the value in the cursor. */
export function keyset<Column extends string, Key = string>(
  { limit, cursor }: PageQuery,
  column: Column,
  order: 'asc' | 'desc',
  key?: z.ZodType<Key>,
): Keyset<Column, Key> {
  const from = decodeCursor(cursor, key);
  const onColumn = <T>(value: T) => ({ [column]: value }) as Record<Column, T>;
  const where = from === null ? {} : onColumn(order === 'asc' ? { gt: from } : { lt: from });
  return {
    args: { where, orderBy: onColumn(order), take: limit + 1 },
    where,
    of: (rows, view) => pageOf(rows, limit, (row) => String(row[column]), view),
  };
}
