import { CsvError, parse } from 'csv-parse/sync';
import { usage } from '../failure.js';

/** RFC 4180, and what editors make of it: a BOM, mixed line ends, short rows and stray quotes. Empty rows are left out. */
export function parseCsv(text: string): string[][] {
  try {
    return parse(text, {
      bom: true,
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      relax_quotes: true,
      trim: true,
    }).filter((row) => row.some((cell) => cell !== ''));
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    if (error.code !== 'CSV_QUOTE_NOT_CLOSED') throw usage(`the CSV file is not valid: ${error.message}`);
    throw usage('the CSV file has a quoted field without a closing quote');
  }
}
