// Puts a benchmark's figures into the tables of docs/performance.md.
import { digits, markdownTable, targetOf } from './report.mjs';

const TABLE = /^(?:\|.*\|\n)+/gm;
const COLUMNS = ['what', 'benchmark', 'DRVS', 'peer', 'ratio', 'target'];

const cellsOf = (line) =>
  line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim());
const rowsOf = (table) => table.trimEnd().split('\n').toSpliced(1, 1).map(cellsOf);
/** A row may name a part of its benchmark, as `ipc/local` does. */
const benchmarkOf = ([, name = '']) => /^`([^`/]+)/.exec(name)?.[1];
/** One measurement may have several peers. */
const keyOf = ([what, , , peer]) => `${what}\0${peer.replace(/: [^:]*$/, '')}`;

const withRange = ({ median, min, max }, unit = '') =>
  `${digits(median)} ${unit}`.trimEnd() +
  (digits(min) === digits(max) ? '' : ` (${digits(min)} to ${digits(max)})`);

const cellsFor = (benchmark, { name, unit, ours, peer, peers, ratios, wanted, verdict }) =>
  [
    name,
    `\`${benchmark}\``,
    ratios ? `${digits(ours.median)} ${unit}` : withRange(ours, unit),
    peers ? `${peer}: ${digits(peers.median)} ${unit}` : '',
    ratios ? withRange(ratios) : '',
    wanted
      ? `${targetOf(wanted)}${ratios ? '' : ` ${unit}`}`.trimEnd() +
        (verdict === 'missed' ? ': **missed**' : '')
      : '',
  ].map((cell) => cell.trim().replaceAll('|', '\\|'));

/** @type {(page: string) => Set<string>} the benchmarks that have a row */
export const benchmarksOf = (page) =>
  new Set(
    (page.match(TABLE) ?? []).flatMap((table) => rowsOf(table).flatMap((cells) => benchmarkOf(cells) ?? [])),
  );

/** A figure is published if it has a row on the page. */
export function publishedRows(page, benchmark, rows) {
  const present = new Set(
    (page.match(TABLE) ?? [])
      .flatMap(rowsOf)
      .filter((cells) => benchmarkOf(cells) === benchmark)
      .map(keyOf),
  );
  return rows.filter((row) => present.has(keyOf(cellsFor(benchmark, row))));
}

/**
 * A figure replaces the row with its name and peer, wherever that is. Rows that the benchmark no longer measures are removed.
 * @param rows of `rowOf`
 */
export function withFigures(page, benchmark, rows) {
  const fresh = new Map(rows.map((row) => cellsFor(benchmark, row)).map((cells) => [keyOf(cells), cells]));
  if (fresh.size < rows.length) throw new Error(`two figures of ${benchmark} have the same name and peer`);
  const tables = (page.match(TABLE) ?? []).map(rowsOf);
  const own = tables.flat().filter((cells) => benchmarkOf(cells) === benchmark);
  let next = 0;
  return page.replace(TABLE, (text) => {
    const [head, ...body] = tables[next++];
    if (!body.some((cells) => own.includes(cells))) return text;
    if (String(head) !== String(COLUMNS))
      throw new Error(`the table with ${benchmark} needs the columns ${COLUMNS.join(', ')}`);
    const updated = body.flatMap((cells) =>
      own.includes(cells) ? [fresh.get(keyOf(cells))].filter(Boolean) : [cells],
    );
    return `${markdownTable([head, ...updated])}\n`;
  });
}
