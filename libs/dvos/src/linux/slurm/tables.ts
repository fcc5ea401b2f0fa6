/** The tables of Slurm's accounting commands: `-o JobID,JobName%20`, a ruled heading, and `--parsable`. */

import { JobError } from '../jobs/job-error.js';
import { MAX_COLUMNS, MAX_WIDTH } from './columns.js';
import { Options, wordsOf } from './options.js';

/** A negative width aligns to the left. */
export type TableField<Row> = readonly [name: string, width: number, value: (row: Row) => string | number];

/** @param text words `NAME%WIDTH`, with `_` for a blank. @param values a field without one is empty */
export const tableFields = <Row>(
  text: string,
  values: ReadonlyMap<string, TableField<Row>[2]>,
): TableField<Row>[] =>
  wordsOf(text).map((word) => {
    const [name = '', width] = word.replaceAll('_', ' ').split('%');
    return [name, Number(width), values.get(name) ?? (() => '')];
  });

/** A name may be abbreviated. @param more fields that `ALL` omits. @throws JobError */
export function selectFields<Row>(
  all: readonly TableField<Row>[],
  format: string,
  more: readonly TableField<Row>[] = [],
): TableField<Row>[] {
  const words = format.split(/[\s,]+/).filter(Boolean);
  const fields = [...all, ...more];
  const keyOf = ([name]: TableField<Row>): string => name.toLowerCase().replaceAll(' ', '');
  const selected = words.slice(0, MAX_COLUMNS + 1).flatMap((word): readonly TableField<Row>[] => {
    const [name, width] = word.toLowerCase().split('%') as [string, string?];
    const field =
      fields.find((each) => keyOf(each) === name) ?? fields.find((each) => keyOf(each).startsWith(name));
    if (field === undefined && name !== 'all')
      throw new JobError(
        `Invalid field requested: "${word}"\nThe fields are ${all.map(([known]) => known).join(', ')}.`,
      );
    const given = Math.max(-MAX_WIDTH, Math.min(MAX_WIDTH, Math.trunc(Number(width))));
    return (name === 'all' ? all : [field!]).map(([known, own, value]) => [known, given || own, value]);
  });
  if (selected.length > MAX_COLUMNS) throw new JobError(`a format has at most ${MAX_COLUMNS} fields`);
  return selected;
}

export function* tableLines<Row>(
  columns: readonly TableField<Row>[],
  rows: Iterable<Row>,
  options: Options,
): Generator<string> {
  const isParsable = options.has('parsable') || options.has('parsable2');
  const delimiter = isParsable ? (options.get('delimiter')?.slice(0, MAX_COLUMNS) ?? '|') : ' ';
  const fitted = (text: string, position: number): string => {
    const width = columns[position]![1];
    if (text.length > Math.abs(width)) return `${text.slice(0, Math.abs(width) - 1)}+`;
    return width < 0 ? text.padEnd(-width) : text.padStart(width);
  };
  const line = (texts: string[]): string =>
    (isParsable ? texts : texts.map(fitted)).join(delimiter) + (options.has('parsable2') ? '' : delimiter);
  if (!options.has('noheader')) {
    yield line(columns.map(([name, width]) => (isParsable ? name : name.slice(0, Math.abs(width)))));
    if (!isParsable) yield line(columns.map(([, width]) => '-'.repeat(Math.abs(width))));
  }
  for (const row of rows) yield line(columns.map(([, , value]) => String(value(row))));
}
