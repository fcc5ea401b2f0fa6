/** The cells of an OpenDocument spreadsheet as text. Repeated empty rows and cells, which pad a sheet, are only counted. */
import { msg } from '@drvs/contracts/localizable';
import { MAX_CELLS, MAX_COLUMNS, MAX_LINES, MAX_SHEETS, type Sheet, tooLarge } from './sheet.js';
import { type Attributes, visitXml } from './xlsx-parts.js';

const CELLS = ['table-cell', 'covered-table-cell'];
const countOf = (text = '1'): number => Math.max(1, Math.floor(Number(text)) || 1);

/** @param content the part content.xml */
export function odsSheets(content: Uint8Array): Sheet[] {
  const sheets: Sheet[] = [];
  const hiddenStyles = new Set<string | undefined>();
  /** By column: a cell that spans several rows holds for each of them. */
  const spans = new Map<number, { text: string; lastLine: number }>();
  let sheet: Sheet = { name: '', rows: [] };
  let row = { cells: [] as string[], column: 0, repeats: 1 };
  let cell: { attributes: Attributes; text: string } = { attributes: {}, text: '' };
  let [style, line, total, paragraphs, comments] = ['', 1, 0, 0, 0];

  function endCell(): void {
    const { attributes } = cell;
    const text = textOf(attributes, cell.text.trim());
    const end = row.column + countOf(attributes['number-columns-repeated']);
    if (text !== '') {
      if (end > MAX_COLUMNS) throw tooLarge(msg`${MAX_COLUMNS} columns`);
      spans.set(row.column, { text, lastLine: line + countOf(attributes['number-rows-spanned']) - 1 });
      for (let column = row.column; column < end; column++) row.cells[column] = text;
    }
    row.column = end;
  }

  function endRow(): void {
    if (row.cells.length > 0) {
      for (const [column, { text, lastLine }] of spans) if (line <= lastLine) row.cells[column] ??= text;
      const cells = Array.from(row.cells, (text) => text ?? '');
      total += cells.length * row.repeats;
      if (line + row.repeats - 1 > MAX_LINES) throw tooLarge(msg`${MAX_LINES} lines`);
      if (total > MAX_CELLS) throw tooLarge(msg`${MAX_CELLS} cells`);
      for (let copy = 0; copy < row.repeats; copy++) sheet.rows.push({ line: line + copy, cells });
    }
    line += row.repeats;
  }

  const append = (text: string): void => {
    if (paragraphs > 0 && comments === 0) cell.text += text;
  };
  visitXml(content, {
    text: append,
    open(tag, attributes) {
      if (tag === 'style') style = attributes.name ?? '';
      else if (tag === 'table-properties' && attributes.display === 'false') hiddenStyles.add(style);
      else if (tag === 'table-row')
        row = { cells: [], column: 0, repeats: countOf(attributes['number-rows-repeated']) };
      else if (CELLS.includes(tag)) cell = { attributes, text: '' };
      else if (tag === 'annotation') comments++;
      else if (tag === 'p') paragraphs++;
      else if (['s', 'tab', 'line-break'].includes(tag)) append(' ');
      if (tag !== 'table') return;
      [sheet, line] = [{ name: attributes.name ?? '', rows: [] }, 1];
      spans.clear();
      if (!hiddenStyles.has(attributes['style-name']) && sheets.push(sheet) > MAX_SHEETS)
        throw tooLarge(msg`${MAX_SHEETS} sheets`);
    },
    close(tag) {
      if (CELLS.includes(tag)) endCell();
      else if (tag === 'table-row') endRow();
      else if (tag === 'annotation') comments--;
      if (tag !== 'p') return;
      append('\n');
      paragraphs--;
    },
  });
  if (sheets.length === 0) throw new Error('no sheet');
  return sheets;
}

/** Numbers and dates are shown in a locale, so their values count. An error has a value too, which must not. */
function textOf(attributes: Attributes, shown: string): string {
  const { value, formula, 'value-type': type, 'date-value': date, 'boolean-value': truth } = attributes;
  if (type === 'error' || type === 'string') return shown;
  return date ?? truth?.toUpperCase() ?? value ?? (shown || (formula?.replace(/^\w+:/, '') ?? ''));
}
