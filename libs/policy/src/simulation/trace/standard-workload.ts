import { isNumber, type TraceFormat, type TraceJob } from './trace-format.js';
import type { TraceRow } from './trace-row.js';

const FIELDS = 18;
/** These records are the parts of a job that was swapped out, which also has one of its own. */
const PARTIAL_STATUSES = [2, 3, 4];

/** Null for -1, which stands for an unknown value. */
const known = (row: TraceRow, index: number, name: string): number | null =>
  Number(row.fields[index]) === -1 ? null : row.number(index, name);

/** The Standard Workload Format of the Parallel Workloads Archive. Times are in seconds, and memory in KiB per processor. */
export const standardWorkload: TraceFormat = {
  name: 'swf',
  about: 'the Standard Workload Format',
  matches: (fields) => fields.length === FIELDS && isNumber(fields[0]),
  parser: () => ({
    open: 0,
    row(row): TraceJob | null {
      if (row.fields.length !== FIELDS)
        throw row.fault('the line', `has ${row.fields.length} fields, not ${FIELDS}`);
      const [submitted, seconds] = [known(row, 1, 'submit time'), known(row, 3, 'run time')];
      const cpus = known(row, 4, 'allocated processors') || known(row, 7, 'requested processors');
      if (submitted === null || !seconds || !cpus || PARTIAL_STATUSES.includes(known(row, 10, 'status') ?? 1))
        return null;
      const kib = known(row, 9, 'requested memory') || known(row, 6, 'used memory') || 0;
      return {
        name: row.text(0, 'job number'),
        fromMs: submitted * 1_000,
        untilMs: (submitted + seconds) * 1_000,
        cpuMilli: Math.ceil(cpus) * 1_000,
        memoryMiB: (cpus * kib) / 1_024,
        level: 1,
        queued: {
          user: row.text(11, 'user'),
          limitMs: Math.max(seconds, known(row, 8, 'requested time') ?? 0) * 1_000,
        },
      };
    },
    end: () => [],
  }),
};
