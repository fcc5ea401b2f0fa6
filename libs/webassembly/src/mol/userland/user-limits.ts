import type { Limit, LimitName, ProcessTerms } from '../../abi/process-terms.js';

/** The items of Linux's limits.conf(5) that there are here, and their units: minutes of CPU, KiB of memory. */
const ITEMS: ReadonlyMap<string, { name: LimitName; unit: number }> = new Map([
  ['nproc', { name: 'processes', unit: 1 }],
  ['nofile', { name: 'files', unit: 1 }],
  ['cpu', { name: 'cpu', unit: 60 }],
  ['as', { name: 'memory', unit: 1024 }],
]);

const LINE = /^\s*(\S+)\s+(soft|hard|-)\s+(\S+)\s+(\d{1,12}|unlimited)\s*(?:#.*)?$/;

/**
 * The limits of a process that logs in, by the lines `DOMAIN soft|hard|- ITEM VALUE` of `text`; other lines are skipped.
 * No hard limit is raised by it.
 * @param domains those that mean the user; of two that set a limit the later one counts
 */
export function limitsAtLogin(
  text: string,
  domains: readonly string[],
  present: ProcessTerms['limits'],
): ProcessTerms['limits'] {
  const own = linesFor(text, domains);
  const limits = { ...present };
  for (const [item, { name, unit }] of ITEMS) {
    const wanted = (kind: keyof Limit): number | null => {
      const value = own.findLast((line) => line[3] === item && (line[2] === kind || line[2] === '-'))?.[4];
      if (value === undefined) return present[name][kind];
      return value === 'unlimited' ? null : Number(value) * unit;
    };
    const hard = lesser(wanted('hard'), present[name].hard);
    limits[name] = { soft: lesser(wanted('soft'), hard), hard };
  }
  return limits;
}

/** The bytes that all processes of the user may have on a node, by the item `memory` (KiB), soft or hard; null: no limit. */
export function quotaAtLogin(text: string, domains: readonly string[]): number | null {
  const value = linesFor(text, domains).findLast((line) => line[3] === 'memory')?.[4] ?? 'unlimited';
  return value === 'unlimited' ? null : Number(value) * 1024;
}

function linesFor(text: string, domains: readonly string[]): RegExpExecArray[] {
  const lines = text
    .split('\n')
    .map((line) => LINE.exec(line))
    .filter((line) => line !== null);
  return domains.flatMap((domain) => lines.filter((line) => line[1] === domain));
}

const lesser = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? (a ?? b) : Math.min(a, b);
