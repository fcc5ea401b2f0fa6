import { DrvsError, MAX_TABLE_BYTES, msg } from '@drvs/contracts';
import type { Columns, Table } from '@drvs/input/tables';
import { z } from 'zod';

/** Rows of one import at most: a course, not a campus. */
export const MAX_IMPORT_ROWS = 500;

export const TableFile = z
  .base64()
  .max(Math.ceil(MAX_TABLE_BYTES / 3) * 4, `a file has at most ${MAX_TABLE_BYTES / 1024} KiB`)
  .describe('A CSV, xlsx or ods file in base64');

/** @throws InputError or DrvsError for a fault of the whole file; a row's own fault is in the row */
export async function readTableFile<Key extends string>(
  file: string,
  columns: Columns<Key>,
): Promise<Table<Key>> {
  const { readTable } = await import('@drvs/input/tables');
  return withinRowLimit(readTable(Buffer.from(file, 'base64'), columns));
}

export function withinRowLimit<T extends { rows: unknown[] }>(table: T, maxRows = MAX_IMPORT_ROWS): T {
  if (table.rows.length >= 1 && table.rows.length <= maxRows) return table;
  throw new DrvsError('InvalidInput', msg`the file has ${table.rows.length} rows below its header`, {
    field: 'file',
    hint: msg`One import takes 1 to ${maxRows} rows.`,
  });
}
