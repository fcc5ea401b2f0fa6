/**
 * Keeps each element of an array in one entry of the job history. Elements that were cancelled together share an entry, and a requeue
 * or a restore regroups them, so a new entry may overlap stored ones under other keys.
 */
import type { FinishedJob } from '@drvs/contracts';
import { formatIndexes } from '@drvs/policy';

/** An entry of one element needs no `record`. */
export type Entry = Pick<
  FinishedJob,
  'id' | 'submission' | 'element' | 'count' | 'submittedAt' | 'startedAt' | 'endedAt' | 'restarts' | 'record'
>;

/** `known`: how many of its elements the history has counted before, in an entry that is now replaced. */
export type NewEntry = FinishedJob & { known?: number };

export interface Regrouping {
  readonly added: NewEntry[];
  /** The stored entries that lose elements, each with what is left of it. */
  readonly replaced: { entry: Entry; rest: Entry | undefined }[];
}

/** The one field of a primary's record that the API reads. The indexes are in descending order. */
type ArrayRecord = { job: { indexes: number[] } };

export const indexesOf = ({ count, element, record }: Entry): number[] =>
  count === 1 ? [element] : (JSON.parse(record) as ArrayRecord).job.indexes;

/** The rule that `STORE` in job-history.repository.ts applies to entries with the same key. */
const supersedes = (later: Entry, stored: Entry): boolean =>
  (Date.parse(later.endedAt) >= Date.parse(stored.endedAt) || later.restarts > stored.restarts) &&
  (later.startedAt !== null || stored.startedAt === null);

const arrayOf = ({ submission, submittedAt }: Entry): string => `${submission}/${Date.parse(submittedAt)}`;

/** @param jobs no two share an element. @param stored all that overlap one of them, where either has several elements */
export function regroup(jobs: readonly FinishedJob[], stored: readonly Entry[]): Regrouping {
  const holders = new Map<string, Map<number, Entry>>();
  for (const entry of stored) {
    const byIndex = holders.getOrInsertComputed(arrayOf(entry), () => new Map());
    for (const index of indexesOf(entry)) byIndex.set(index, entry);
  }
  const lost = new Map<Entry, Set<number>>();
  const added = jobs.flatMap((job): NewEntry | [] => {
    const byIndex = holders.get(arrayOf(job));
    if (byIndex === undefined) return job;
    const won = indexesOf(job).filter((index) => !byIndex.has(index) || supersedes(job, byIndex.get(index)!));
    const known = won.filter((index) => byIndex.has(index));
    for (const index of known) lost.getOrInsertComputed(byIndex.get(index)!, () => new Set()).add(index);
    const narrowed = withIndexes(job, won);
    return narrowed ? { ...narrowed, known: known.length } : [];
  });
  const replaced = [...lost].map(([entry, indexes]) => {
    const left = indexesOf(entry).filter((index) => !indexes.has(index));
    return { entry, rest: withIndexes(entry, left) };
  });
  return { added, replaced };
}

/** @param indexes some of the entry's own. @returns undefined without any */
function withIndexes<T extends Entry>(entry: T, indexes: number[]): T | undefined {
  if (indexes.length === 0) return undefined;
  if (indexes.length === entry.count) return entry;
  const record = JSON.parse(entry.record) as ArrayRecord;
  const throttle = /%\d+(?=\]$)/.exec(entry.id)?.[0] ?? '';
  return {
    ...entry,
    id: `${entry.submission}_${indexes.length === 1 ? indexes[0] : `[${formatIndexes(indexes)}${throttle}]`}`,
    element: indexes.at(-1)!,
    count: indexes.length,
    record: JSON.stringify({ ...record, job: { ...record.job, indexes } }),
  };
}
