// The figures of a benchmark: printed as a table with a verdict for each target, or as one JSON value with --json.
import { appendFileSync } from 'node:fs';

const sorted = (values) => [...values].sort((a, b) => a - b);

export const median = (values) => sorted(values)[values.length >> 1];

/** @param part 0 to 1 */
export const quantile = (values, part) =>
  sorted(values)[Math.min(values.length - 1, Math.floor(values.length * part))];

const spread = (values) => ({ median: median(values), min: Math.min(...values), max: Math.max(...values) });

export const digits = (value) =>
  Math.abs(value) >= 100 || Number.isInteger(value) ? value.toFixed(0) : value.toPrecision(3);
const inWords = ({ median: middle, min, max }) =>
  min === max ? digits(middle) : `${digits(middle)} [${digits(min)}..${digits(max)}]`;

/**
 * @param ours one value for each round; `peers` those of the same rounds
 * @param wanted `{ least }` or `{ most }` of the ratio where there is a peer, else of our median
 */
export function rowOf({ name, unit, ours, peer = null, peers = null, wanted = null }) {
  const ratios = peers === null ? null : ours.map((own, round) => own / peers[round]);
  const judged = median(ratios ?? ours);
  const isMet = wanted?.least === undefined ? judged <= wanted?.most : judged >= wanted.least;
  return {
    name,
    unit,
    ours: spread(ours),
    peer,
    peers: peers === null ? null : spread(peers),
    ratio: ratios === null ? null : median(ratios),
    ratios: ratios === null ? null : spread(ratios),
    wanted,
    verdict: wanted === null ? null : isMet ? 'met' : 'missed',
  };
}

export class Report {
  #rows = [];

  /** @param measurement as for `rowOf`. Its rounds also go to the file BENCH_ROUNDS, from which `--write` reads them. */
  add(measurement) {
    if (process.env.BENCH_ROUNDS)
      appendFileSync(process.env.BENCH_ROUNDS, `${JSON.stringify(measurement)}\n`);
    const row = rowOf(measurement);
    this.#rows.push(row);
    console.error(`  ${lineOf(row)}`);
    return row;
  }

  /** Standard output gets the table, in Markdown, or with --json one JSON value; and nothing else. */
  end() {
    if (process.argv.includes('--json')) console.log(JSON.stringify(this.#rows, null, 2));
    else console.log(`\n${tableOf(this.#rows)}`);
    const judged = this.#rows.filter(({ verdict }) => verdict !== null);
    const missed = judged.filter(({ verdict }) => verdict === 'missed');
    console.error(`\n${judged.length - missed.length} of ${judged.length} targets met`);
    for (const row of missed) console.error(`  missed: ${lineOf(row)}`);
  }
}

export const targetOf = ({ least, most }) => (least === undefined ? `≤ ${most}` : `≥ ${least}`);

function tableOf(rows) {
  const head = ['what', 'ours', 'peer', 'ratio', 'wanted'];
  const body = rows.map(({ name, unit, ours, peer, peers, ratios, wanted, verdict }) => [
    name,
    `${inWords(ours)} ${unit}`,
    peers ? `${peer}: ${digits(peers.median)} ${unit}` : '',
    ratios ? inWords(ratios) : '',
    wanted ? `${targetOf(wanted)}: ${verdict}` : '',
  ]);
  return markdownTable([head, ...body]);
}

/** @param rows the head and the body, each row a list of cells */
export function markdownTable([head, ...body]) {
  const widths = head.map((_, at) => Math.max(...[head, ...body].map((cells) => cells[at].length)));
  return [head, widths.map((width) => '-'.repeat(width)), ...body]
    .map((cells) => `| ${cells.map((cell, at) => cell.padEnd(widths[at])).join(' | ')} |`)
    .join('\n');
}

function lineOf({ name, unit, ours, peer, peers, ratios, wanted, verdict }) {
  const parts = [`${name}: ${inWords(ours)} ${unit}`];
  if (peers) parts.push(`${peer} ${inWords(peers)}`);
  if (ratios) parts.push(`ratio ${inWords(ratios)}`);
  if (wanted) parts.push(`${targetOf(wanted)}: ${verdict}`);
  return parts.join(', ');
}
