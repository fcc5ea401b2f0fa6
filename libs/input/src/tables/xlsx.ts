/**
 * The cells of a workbook (ECMA-376) as text. Ready-made readers allocate every row and column up to the last cell named,
 * and turn `#REF!` into an empty cell, which here would silently stand for a default.
 */

import { msg } from '@drvs/contracts/localizable';
import { InputError } from '../input-error.js';
import { odsSheets } from './ods.js';
import {
  MAX_CELLS,
  MAX_COLUMNS,
  MAX_LINES,
  MAX_SHEETS,
  type Sheet,
  type SheetRow,
  tooLarge,
} from './sheet.js';
import { type Attributes, unpackParts, visitXml } from './xlsx-parts.js';

interface Workbook {
  strings: string[];
  /** By style number. */
  isDateStyle: boolean[];
  epochMs: number;
  /** Of all sheets so far, with the empty ones before a row's last. */
  cells: number;
}

const DAY_MS = 86_400_000;
/** Spreadsheets show no more digits; the rest is floating-point noise. */
const SIGNIFICANT_DIGITS = 15;

/** The visible sheets, in their order. @throws InputError */
export function readSheets(bytes: Uint8Array): Sheet[] {
  try {
    const parts = unpackParts(bytes);
    const ods = parts.get('content.xml');
    return ods ? odsSheets(ods) : sheetsOf(parts);
  } catch (error) {
    if (error instanceof InputError) throw error;
    const message = 'the file is not an .xlsx workbook, or is damaged';
    throw new InputError('UnreadableFile', message, 'Save it again as .xlsx or CSV.');
  }
}

function sheetsOf(parts: ReadonlyMap<string, Uint8Array>): Sheet[] {
  const paths = new Map<string | undefined, string>();
  visitXml(parts.get('xl/_rels/workbook.xml.rels'), {
    open(_, { Id, Type = '', Target = '' }) {
      const path = (Target.startsWith('/') ? Target.slice(1) : `xl/${Target}`).toLowerCase();
      paths.set(Id, path).set(Type.slice(Type.lastIndexOf('/')), path);
    },
  });
  const part = (key: string | undefined): Uint8Array | undefined => parts.get(paths.get(key) ?? '');
  const book: Workbook = {
    strings: sharedStrings(part('/sharedStrings')),
    isDateStyle: dateStyles(part('/styles')),
    epochMs: Date.UTC(1899, 11, 30),
    cells: 0,
  };
  const visible = new Map<Uint8Array, string>();
  visitXml(parts.get('xl/workbook.xml'), {
    open(tag, { name = '', id, state = 'visible', date1904 }) {
      if (date1904 === '1' || date1904 === 'true') book.epochMs = Date.UTC(1904, 0, 1);
      if (tag !== 'sheet' || state !== 'visible') return;
      const content = part(id);
      if (content === undefined) throw new Error('a sheet is missing');
      visible.set(content, name);
    },
  });
  if (visible.size === 0) throw new Error('no sheet');
  if (visible.size > MAX_SHEETS) throw tooLarge(msg`${MAX_SHEETS} sheets`);
  return [...visible].map(([content, name]) => ({ name, rows: rowsOf(content, book) }));
}

const unescaped = (text: string): string =>
  text.replace(/_x([0-9A-F]{4})_/gi, (_, code: string) => String.fromCharCode(Number.parseInt(code, 16)));

function sharedStrings(part: Uint8Array | undefined): string[] {
  const strings: string[] = [];
  let runs = '';
  let isPhonetic = false;
  visitXml(part, {
    open(tag) {
      if (tag === 'si') runs = '';
      if (tag === 'rPh') isPhonetic = true;
    },
    close(tag, text) {
      if (tag === 't' && !isPhonetic) runs += text;
      if (tag === 'rPh') isPhonetic = false;
      if (tag === 'si') strings.push(unescaped(runs).trim());
    },
  });
  return strings;
}

function dateStyles(part: Uint8Array | undefined): boolean[] {
  const isDateFormat = new Map<number, boolean>();
  const styles: boolean[] = [];
  let isInCellStyles = false;
  visitXml(part, {
    open(tag, { numFmtId, formatCode = '' }) {
      const id = Number(numFmtId);
      if (tag === 'numFmt')
        isDateFormat.set(id, /[dyhs]/i.test(formatCode.slice(0, 255).replace(/"[^"]*"|\[[^\]]*\]|\\./g, '')));
      if (tag === 'cellXfs') isInCellStyles = true;
      if (tag === 'xf' && isInCellStyles)
        styles.push(isDateFormat.get(id) ?? ((id >= 14 && id <= 22) || (id >= 45 && id <= 47)));
    },
    close(tag) {
      if (tag === 'cellXfs') isInCellStyles = false;
    },
  });
  return styles;
}

function addressOf(reference: string): { line: number; column: number } {
  const [, letters = '', digits] = /^([A-Z]{1,3})(\d{1,7})$/.exec(reference) ?? [];
  if (digits === undefined) throw new Error('not a cell address');
  const column = [...letters].reduce((sum, letter) => sum * 26 + letter.charCodeAt(0) - 64, 0) - 1;
  return { line: Number(digits), column };
}

function count(book: Workbook, cells: number): void {
  book.cells += Math.max(cells, 1);
  if (book.cells > MAX_CELLS) throw tooLarge(msg`${MAX_CELLS} cells`);
}

function rowsOf(part: Uint8Array, book: Workbook): SheetRow[] {
  const rows = new Map<number, string[]>();
  const merged: string[] = [];
  let at = { line: 0, column: -1 };
  let cell: { attributes: Attributes; value?: string; formula?: string } = { attributes: {} };
  const put = (text: string): void => {
    if (text === '') return;
    if (!(at.line <= MAX_LINES)) throw tooLarge(msg`${MAX_LINES} lines`);
    if (at.column >= MAX_COLUMNS) throw tooLarge(msg`${MAX_COLUMNS} columns`);
    const cells = rows.get(at.line) ?? [];
    count(book, at.column + 1 - cells.length);
    cells[at.column] = text;
    rows.set(at.line, cells);
  };
  visitXml(part, {
    open(tag, attributes) {
      const { r, ref } = attributes;
      if (tag === 'row') at = { line: r === undefined ? at.line + 1 : addressOf(`A${r}`).line, column: -1 };
      if (tag === 'mergeCell' && ref !== undefined) merged.push(ref);
      if (tag !== 'c') return;
      at = r === undefined ? { ...at, column: at.column + 1 } : addressOf(r);
      cell = { attributes };
    },
    close(tag, text) {
      if (tag === 'v' || tag === 't') cell.value = (cell.value ?? '') + text;
      if (tag === 'f') cell.formula = text;
      if (tag !== 'c') return;
      const { attributes, value, formula } = cell;
      const isUncalculated = formula !== undefined && !value && attributes.t !== 'str';
      put(isUncalculated ? `=${formula}` : textOf(value ?? '', attributes, book));
    },
  });
  fillMerged(rows, merged, book);
  return [...rows]
    .sort(([a], [b]) => a - b)
    .map(([line, cells]) => ({ line, cells: Array.from(cells, (text) => text ?? '') }));
}

/** A cell that spans several rows holds for each of them. */
function fillMerged(rows: ReadonlyMap<number, string[]>, ranges: readonly string[], book: Workbook): void {
  for (const range of ranges) {
    const [first, last = first] = range.split(':').map(addressOf);
    const text = rows.get(first!.line)?.[first!.column];
    if (text === undefined) continue;
    for (let line = first!.line + 1; line <= Math.min(last!.line, MAX_LINES); line++) {
      const cells = rows.get(line);
      count(book, cells ? first!.column + 1 - cells.length : 1);
      if (cells) cells[first!.column] = text;
    }
  }
}

function textOf(value: string, { t: type = 'n', s: style }: Attributes, book: Workbook): string {
  if (value === '') return '';
  if (type === 'b') return value === '1' ? 'TRUE' : 'FALSE';
  if (type === 's') {
    const text = book.strings[Number(value)];
    if (text === undefined) throw new Error('a shared string is missing');
    return text;
  }
  const number = Number(value);
  if (type !== 'n' || !Number.isFinite(number)) return unescaped(value).trim();
  const date = new Date(book.epochMs + Math.round(number * DAY_MS));
  if (book.isDateStyle[Number(style ?? 0)] && !Number.isNaN(date.getTime()))
    return date.toISOString().replace(/(T00:00:00)?\.\d+Z$/, '');
  return String(Number(number.toPrecision(SIGNIFICANT_DIGITS)));
}
