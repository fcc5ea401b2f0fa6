import { stringify } from 'csv-stringify/sync';

/** RFC 4180, with the mark by which Excel recognizes UTF-8. A cell that would be taken for a formula is made text. */
export function toCsv<Row extends object>(
  rows: readonly Row[],
  columns: readonly (keyof Row & string)[],
): string {
  return stringify([...rows], {
    columns: [...columns],
    header: true,
    bom: true,
    record_delimiter: 'windows',
    escape_formulas: true,
    // Where Excel splits at semicolons, an unquoted one would begin a new cell.
    quoted_match: /[;\t]/,
  });
}
