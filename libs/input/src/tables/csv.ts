import { msg } from '@drvs/contracts/localizable';
import { CsvError, parse } from 'csv-parse/sync';
import { decodeText } from '../files/text-files.js';
import { InputError } from '../input-error.js';
import { MAX_COLUMNS, MAX_LINES, type SheetRow, tooLarge } from './sheet.js';

export const DELIMITERS = [',', ';', '\t', '|'] as const;

/** With line feeds only, and without the empty rows that spreadsheets leave at the end. @throws InputError */
export function csvLines(bytes: Uint8Array): string[] {
  const lines = decodeText(bytes)
    .replaceAll('\x1a', '')
    .split(/\r\n|\n|\r/);
  lines.length = lines.findLastIndex((line) => /[^\s,;|]/.test(line)) + 1;
  if (lines.length > MAX_LINES) throw tooLarge(msg`${MAX_LINES} lines`);
  return lines;
}

/** RFC 4180, also with short rows and stray quotes. After a fault, `rows` holds the rows before it. */
export function parseCsv(
  lines: readonly string[],
  delimiter: string,
): { rows: SheetRow[]; fault: InputError | null } {
  const rows: SheetRow[] = [];
  let line = 1;
  const take = (cells: string[]): null => {
    if (cells.findLastIndex((cell) => cell !== '') >= MAX_COLUMNS)
      throw tooLarge(msg`${MAX_COLUMNS} columns`);
    if (cells.some((cell) => cell.trim() !== ''))
      rows.push({ line, cells: cells.map((cell) => cell.trim()) });
    line += cells.join('').split('\n').length;
    return null;
  };
  try {
    parse(lines.join('\n'), {
      delimiter,
      record_delimiter: '\n',
      relax_column_count: true,
      relax_quotes: true,
      trim: true,
      on_record: take,
    });
    return { rows, fault: null };
  } catch (error) {
    if (error instanceof InputError) return { rows, fault: error };
    if (!(error instanceof CsvError)) throw error;
    const what =
      error.code === 'CSV_QUOTE_NOT_CLOSED' ? msg`without a closing quote` : msg`with text after its end`;
    const hint = 'Put the whole cell in double quotes, and write a quote inside it twice.';
    return {
      rows,
      fault: new InputError('UnreadableFile', msg`line ${line} has a quoted cell ${what}`, hint),
    };
  }
}
