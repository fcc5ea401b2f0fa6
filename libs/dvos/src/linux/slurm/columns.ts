/** The formats of `squeue` and `sinfo`: `-o "%.8i %j"` and `-O JobID:.8,Name`. */

import { JobError } from '../jobs/job-error.js';
import type { Options } from './options.js';
import { wordsOf } from './options.js';

export type Field<Row> = readonly [
  letter: string,
  name: string,
  heading: string,
  value: (row: Row) => string | number,
];

export interface Column<Row> {
  readonly field: Field<Row>;
  /** 0: as wide as its value. */
  readonly width: number;
  readonly isRightAligned: boolean;
  readonly suffix: string;
}

/** Fields that have no meaning here, with the value that Slurm shows then. @param table words `LETTER|NAME|HEADING|VALUE` */
export const constantFields = <Row>(table: string): Field<Row>[] =>
  wordsOf(table).map((word) => {
    const [letter = '', name = '', heading = '', value = ''] = word.split('|');
    return [letter, name, heading, () => value];
  });

export const MAX_COLUMNS = 200;
export const MAX_WIDTH = 4_096;
const LONG_FORMAT_WIDTH = 20;

/** @throws JobError for a field that DRVS does not have */
export function columnsOf<Row>(
  fields: readonly Field<Row>[],
  options: Options,
  defaultFormat: string,
): Column<Row>[] {
  const column = (
    given: string,
    field: Field<Row> | undefined,
    size: string,
    suffix: string,
  ): Column<Row> => {
    if (field === undefined) throw new JobError(`the field ${given} is not supported by DRVS`);
    return {
      field,
      width: Math.min(MAX_WIDTH, Number(size.replace(/\D/g, ''))),
      isRightAligned: size.startsWith('.'),
      suffix,
    };
  };
  const isAll = /^all$/i.test(options.get('Format') ?? '') || options.get('format') === '%all';
  const long = (isAll ? undefined : options.get('Format'))
    ?.split(',')
    .filter(Boolean)
    .map((word) => {
      const [, name, size = `${LONG_FORMAT_WIDTH}`, suffix = ''] = /^([^:]*)(?::(\.?\d*)(.*))?$/s.exec(word)!;
      return column(
        name!,
        fields.find((field) => name && field[1].toLowerCase() === name!.toLowerCase()),
        size,
        suffix,
      );
    });
  // In Slurm's order.
  const all = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ']
    .flatMap((wanted) => (fields.some(([letter]) => letter === wanted) ? `%${wanted}` : []))
    .join('|');
  const [prefix, ...words] = (isAll ? all : (options.get('format') ?? defaultFormat)).split('%');
  const columns = long ?? [
    column('', ['', '', '', () => ''], '', prefix!),
    ...words.map((word) => {
      const [, size, letter, suffix] = /^([.#-]?\d*)(.?)(.*)$/s.exec(word)!;
      return column(
        `%${letter}`,
        fields.find((field) => letter && field[0] === letter),
        size!,
        suffix!,
      );
    }),
  ];
  if (columns.length > MAX_COLUMNS) throw new JobError(`a format has at most ${MAX_COLUMNS} fields`);
  return columns;
}

export function* linesOf<Row>(
  columns: readonly Column<Row>[],
  rows: Iterable<Row>,
  options: Options,
): Generator<string> {
  const line = (textOf: (field: Field<Row>) => string): string =>
    columns
      .map(({ field, width, isRightAligned, suffix }) => {
        const text = textOf(field).slice(0, width || undefined);
        return (isRightAligned ? text.padStart(width) : text.padEnd(width)) + suffix;
      })
      .join('');
  if (!options.has('noheader')) yield line((field) => field[2]);
  for (const row of rows) yield line((field) => String(field[3](row)));
}

/** @param order letters of fields, each with `-` for descending */
export function comparing<Row>(fields: readonly Field<Row>[], order: string): (a: Row, b: Row) => number {
  const keys = (order.slice(0, MAX_COLUMNS).match(/[+-]?[^,+#-]/g) ?? []).map((word) => {
    const field = fields.find(([letter]) => letter === word.at(-1));
    if (field === undefined) throw new JobError(`--sort=${word} is not supported by DRVS`);
    return { value: field[3], sign: word.startsWith('-') ? -1 : 1 };
  });
  const { compare } = new Intl.Collator('en', { numeric: true });
  return (a, b) =>
    keys.reduce((found, { value, sign }) => found || sign * compare(`${value(a)}`, `${value(b)}`), 0);
}

/** `100M`, `2G` */
export const formatMiB = (mib: number): string =>
  mib === 0 ? '0' : mib % 1_024 === 0 ? `${mib / 1_024}G` : `${mib}M`;
