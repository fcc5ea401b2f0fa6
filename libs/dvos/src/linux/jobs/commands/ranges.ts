/** Slurm's notations for the indexes of an array, `1-9:2,20`, and for lists of hosts, `node[01-03],login`. */
import { expandHosts } from '@drvs/policy';
import { JobError } from '../job-error.js';

export { formatHosts, formatIndexes, splitList } from '@drvs/policy';

export const MAX_ARRAY_JOBS = 100_000;
export const MAX_ARRAY_INDEX = 4_000_000;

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

/** @throws JobError */
export function parseHosts(text: string): string[] {
  const hosts = expandHosts(text);
  if (hosts === null) throw new JobError(`Invalid hostlist: ${text.slice(0, 100)}`);
  return hosts;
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
