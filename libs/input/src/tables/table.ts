import { type Localizable, msg } from '@drvs/contracts/localizable';
import { InputError, MAX_VALUE_LENGTH, quoted } from '../input-error.js';
import { plain } from '../spelling.js';
import { csvLines, DELIMITERS, parseCsv } from './csv.js';
import { columnLetters, formatOf, type SheetRow } from './sheet.js';
import { readSheets } from './xlsx.js';

export interface Columns<Key extends string> {
  /** The headers of each column. Letter case, accents, spaces and punctuation do not count. */
  headers: Readonly<Record<Key, readonly string[]>>;
  /** A header row has at least one of these. */
  required: readonly NoInfer<Key>[];
}

export interface Cell {
  text: string;
  /** Its header, as the file has it. */
  column: string;
  /** What the header has in brackets: `GiB` for `Memory (GiB)`. */
  unit?: string;
}

export interface TableRow<Key extends string> {
  line: number;
  /** Without the empty ones. */
  cells: Partial<Record<Key, Cell>>;
  /** Why the cells cannot be matched to the columns. */
  fault: InputError | null;
}

export interface Table<Key extends string> {
  rows: TableRow<Key>[];
  /** What the file has that is not read. */
  notices: string[];
  /** The notices, for translation. */
  noticeTexts: Localizable[];
}

interface Header<Key> {
  row: SheetRow;
  columns: ({ key: Key; unit?: string } | null)[];
  known: number;
}

/** Title rows may stand above the header, within this many lines. */
const HEADER_WITHIN_LINES = 50;
const MAX_CELL_LENGTH = 1_000;

/**
 * Reads CSV, xlsx or ods, told apart by content. The header is the row that names the most known columns.
 * @throws InputError for a fault of the whole file
 */
export function readTable<Key extends string>(bytes: Uint8Array, columns: Columns<Key>): Table<Key> {
  if (formatOf(bytes) === 'xls') {
    const message = 'the file is an .xls workbook, or has a password';
    throw new InputError('UnreadableFile', message, 'Save it as .xlsx or CSV, without a password.');
  }
  return formatOf(bytes) === 'zip' ? fromWorkbook(bytes, columns) : fromText(csvLines(bytes), columns);
}

/** The cells of the row that looks like a header, for a person to choose from: the first of the fullest rows near the top. */
export function likelyHeaders(bytes: Uint8Array): string[] {
  if (formatOf(bytes) === 'xls') return [];
  const top = formatOf(bytes) === 'zip' ? null : csvLines(bytes).slice(0, HEADER_WITHIN_LINES);
  const tables = top ? DELIMITERS.map((delimiter) => parseCsv(top, delimiter)) : readSheets(bytes);
  return tables
    .flatMap(({ rows }) => rows.filter(({ line }) => line <= HEADER_WITHIN_LINES))
    .map(({ cells }) => cells.filter((cell) => cell !== '' && cell.length <= MAX_VALUE_LENGTH))
    .reduce((best, cells) => (cells.length > best.length ? cells : best), []);
}

function fromWorkbook<Key extends string>(bytes: Uint8Array, columns: Columns<Key>): Table<Key> {
  const sheets = readSheets(bytes).map((sheet) => ({ ...sheet, header: findHeader(sheet.rows, columns) }));
  const [best, ...others] = sheets.toSorted((a, b) => (b.header?.known ?? 0) - (a.header?.known ?? 0));
  if (!best?.header) throw noHeader(columns);

  const unread = others
    .filter(({ rows }) => rows.length > 0)
    .map(({ name }) => msg`the sheet ${quoted(name)} is not read, only ${quoted(best.name)}`);
  return tableOf(best.rows, best.header, unread);
}

function fromText<Key extends string>(lines: readonly string[], columns: Columns<Key>): Table<Key> {
  const top = lines.slice(0, HEADER_WITHIN_LINES);
  const [best] = DELIMITERS.flatMap((delimiter) => {
    const header = findHeader(parseCsv(top, delimiter).rows, columns);
    return header ? [{ delimiter, header }] : [];
  }).sort((a, b) => b.header.known - a.header.known || b.header.columns.length - a.header.columns.length);
  if (!best) throw noHeader(columns);
  const { rows, fault } = parseCsv(lines, best.delimiter);
  if (fault) throw fault;
  return tableOf(rows, best.header);
}

function noHeader<Key extends string>({ headers, required }: Columns<Key>): InputError {
  const first = (key: string): string | undefined => headers[key as Key][0];
  return new InputError(
    'UnreadableFile',
    msg`the file has no header row with a column ${required.map((key): Localizable => `${first(key)}`).reduce((a, b) => msg`${a} or ${b}`)}`,
    msg`Start it with a row of column names. The known ones are ${Object.keys(headers).map(first).join(', ')}.`,
  );
}

const comparable = (header: string): string =>
  plain(header)
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, '');

function findHeader<Key extends string>(
  rows: readonly SheetRow[],
  { headers, required }: Columns<Key>,
): Header<Key> | null {
  const keys = new Map(
    (Object.keys(headers) as Key[]).flatMap((key) => headers[key].map((name) => [comparable(name), key])),
  );
  const columnOf = (text: string): Header<Key>['columns'][number] => {
    if (text === '' || text.length > MAX_VALUE_LENGTH) return null;
    const whole = keys.get(comparable(text));
    if (whole !== undefined) return { key: whole };
    const [, name = '', unit] =
      /^(.+?) ?[([]([^()[\]]+)[)\]]$/.exec(plain(text)) ??
      /^(.+?)[ _]?([KMGT]i?B|[MG]bps)$/i.exec(plain(text)) ??
      [];
    const key = keys.get(comparable(name));
    return key === undefined ? null : { key, unit: unit?.trim() };
  };
  let best: Header<Key> | null = null;
  for (const row of rows.filter(({ line }) => line <= HEADER_WITHIN_LINES)) {
    const columns = row.cells.map(columnOf);
    const found = new Set(columns.flatMap((column) => (column ? [column.key] : [])));
    if (required.some((key) => found.has(key)) && found.size > (best?.known ?? 0))
      best = { row, columns, known: found.size };
  }
  return best;
}

function tableOf<Key extends string>(
  all: readonly SheetRow[],
  header: Header<Key>,
  more: Localizable[] = [],
): Table<Key> {
  const { line, cells: names } = header.row;
  for (const [at, column] of header.columns.entries()) {
    const first = header.columns.findIndex((other) => other?.key === column?.key);
    if (column === null || first === at) continue;
    const message = msg`line ${line}: the columns ${quoted(names[first]!)} and ${quoted(names[at]!)} mean the same`;
    throw new InputError('UnreadableFile', message, 'Remove or rename one of them.');
  }
  const isHeaderAgain = ({ cells }: SheetRow): boolean =>
    header.known > 1 && names.every((name, at) => (cells[at] ?? '') === name);
  const rows = all.filter((row) => row.line > line && !isHeaderAgain(row));
  const notices = names.slice(0, widthOf(names)).flatMap((name, at) => {
    if (header.columns[at] || (name === '' && !rows.some(({ cells }) => cells[at]))) return [];
    return name === ''
      ? msg`the column ${columnLetters(at)}, which has no header, is not used`
      : msg`the column ${quoted(name)} is not used`;
  });
  if (all.some((row) => row.line < line))
    notices.unshift(msg`the lines above the header, line ${line}, are not read`);
  notices.push(...more);
  return { rows: rows.map((row) => rowOf(row, header)), notices: notices.map(String), noticeTexts: notices };
}

const widthOf = (cells: readonly string[]): number => cells.findLastIndex((cell) => cell !== '') + 1;

function rowOf<Key extends string>({ line, cells: texts }: SheetRow, header: Header<Key>): TableRow<Key> {
  const names = header.row.cells;
  const row: TableRow<Key> = { line, cells: {}, fault: null };
  for (const [at, column] of header.columns.entries()) {
    const text = texts[at] ?? '';
    if (column === null || text === '') continue;
    if (text.length <= MAX_CELL_LENGTH) {
      row.cells[column.key] = { text: text.toWellFormed(), column: names[at]!, unit: column.unit };
    } else {
      const message = msg`its cell under ${quoted(names[at]!)} has more than ${MAX_CELL_LENGTH} characters`;
      row.fault = new InputError(
        'UnreadableFile',
        message,
        'Shorten it, or close the quote that begins there.',
      );
    }
  }
  // An unquoted `1,5` shifts the later cells, which shows even if the last one is empty.
  const isDigits = (text = ''): boolean => /^\d+$/.test(text);
  const isShifted =
    texts.length > names.length &&
    texts.some(
      (text, at) =>
        isDigits(text) && isDigits(texts[at + 1]) && header.columns[at] && !header.columns[at + 1],
    );
  if (widthOf(texts) > widthOf(names) || isShifted) {
    row.fault = new InputError(
      'UnreadableFile',
      msg`it has more cells than the header (${texts.length}, not ${widthOf(names)})`,
      'Put a value that contains the separator in double quotes, such as "1,5", or name the column.',
    );
  }
  return row;
}
