/** Slurm's notations for the indexes of an array, `1-9:2,20`, and for lists of hosts, `node[01-03],login`. */
import { JobError } from '../job-error.js';

export const MAX_ARRAY_JOBS = 100_000;
export const MAX_ARRAY_INDEX = 4_000_000;
const MAX_HOSTS = 10_000;

/** @returns them in descending order; null if the text is malformed or past a limit */
export function parseIndexes(text: string): number[] | null {
  const indexes: number[] = [];
  for (const range of text.replace(/^\[(.*)\]$/, '$1').split(',')) {
    const [, first, last = first, step = '1'] = /^(\d+)(?:-(\d+)(?::([1-9]\d*))?)?$/.exec(range) ?? [];
    if (!(Number(first) <= Number(last) && Number(last) <= MAX_ARRAY_INDEX)) return null;
    const [end, stride] = [Number(last), Number(step)];
    for (let index = Number(first); index <= end; index += stride)
      if (indexes.push(index) > MAX_ARRAY_JOBS) return null;
  }
  return indexes.sort((a, b) => b - a).filter((index, position) => index !== indexes[position - 1]);
}

export function formatIndexes(descending: readonly number[]): string {
  const ranges: string[] = [];
  for (let position = descending.length - 1; position >= 0; position--) {
    const first = descending[position]!;
    while (descending[position - 1] === descending[position]! + 1) position--;
    ranges.push(first === descending[position] ? `${first}` : `${first}-${descending[position]}`);
  }
  return ranges.join(',');
}

/** Splits at the commas and blanks outside brackets. */
export const splitList = (text: string): string[] => text.match(/(?:[^\s,[]|\[[^\]]*\]?)+/g) ?? [];

export function parseHosts(text: string): string[] {
  const hosts: string[] = [];
  const invalid = (): JobError => new JobError(`Invalid hostlist: ${text.slice(0, 100)}`);
  for (const word of splitList(text)) {
    const [, prefix, ranges, suffix = ''] =
      /^([^[\]]{0,255})(?:\[([^[\]]+)\]([^[\]]{0,255}))?$/.exec(word) ?? [];
    if (prefix === undefined) throw invalid();
    if (ranges === undefined) hosts.push(prefix);
    for (const range of ranges?.split(',') ?? []) {
      const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(range) ?? [];
      const count = Number(last) - Number(first) + 1;
      if (!(count > 0 && hosts.length + count <= MAX_HOSTS)) throw invalid();
      for (let number = Number(first); number <= Number(last); number++)
        hosts.push(prefix + String(number).padStart(first!.length, '0') + suffix);
    }
  }
  return hosts;
}

export function formatHosts(hosts: readonly string[]): string {
  const groups: { prefix: string; ranges: [first: string, last: string][] }[] = [];
  for (const host of hosts) {
    const digits = /\d{0,9}$/.exec(host)![0];
    const prefix = host.slice(0, host.length - digits.length);
    const group = groups.at(-1);
    const range = group?.prefix === prefix && digits !== '' ? group.ranges.at(-1) : undefined;
    if (!range?.[0]) groups.push({ prefix, ranges: [[digits, digits]] });
    else if (String(Number(range[1]) + 1).padStart(range[0].length, '0') === digits) range[1] = digits;
    else group!.ranges.push([digits, digits]);
  }
  return groups
    .map(({ prefix, ranges }) => {
      const text = ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(',');
      return /^\d*$/.test(text) ? prefix + text : `${prefix}[${text}]`;
    })
    .join(',');
}

/** `2(x3),1` for 2, 2, 2, 1. */
export function formatCounts(counts: readonly number[]): string {
  const words: string[] = [];
  for (let [start, end] = [0, 0]; start < counts.length; start = end) {
    while (counts[end] === counts[start]) end++;
    words.push(end - start === 1 ? `${counts[start]}` : `${counts[start]}(x${end - start})`);
  }
  return words.join(',');
}
