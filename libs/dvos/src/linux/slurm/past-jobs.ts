/** Merges the jobs that the primary has with older ones from the job history, for `sacct` and `seff`. */

import {
  FINAL_JOB_STATES,
  type HistoryKey,
  type HistoryPage,
  type HistoryQuery,
  MAIN_PARTITION,
} from '@drvs/contracts';
import { retiredNameOf } from '../../supervisor/people/account-table.js';
import { elementOf, parseRecord, type StoredJob } from '../jobs/history/finished-job.js';
import { countOf, type Submission } from '../jobs/records/job-record.js';
import { type JobName, type JobTable, parseJobName } from '../jobs/records/job-table.js';
import type { SlurmDeps } from './invocation.js';
import { type Listed, mergedNames, STATE_CODES, selectJobs, wantedValuesOf } from './job-selection.js';
import type { Options } from './options.js';

/** With more named elements, the API returns their whole arrays. */
const MAX_QUERIED_ELEMENTS = 20_000;
const API_AWAY = 'the DRVS API did not return the job history, so older jobs are missing; try again later';
const STILL_COPYING =
  'some older jobs are missing, because they are still being copied to the job history; try again shortly';

interface Search {
  /** Of jobs; all if undefined. */
  readonly names: readonly string[] | undefined;
  readonly options: Options;
  readonly user: string;
  /** Jobs that waited or ran at any time between these, in ms since 1970. */
  readonly from: number;
  readonly to: number;
}

/** A part of a search's result, in the order of submission. */
export interface Found {
  readonly jobs: Listed[];
  /** In the last part: why the result may be incomplete. */
  readonly warning?: string;
  /** Absent in the last part. */
  readonly next?: () => Promise<Found>;
}

const keyOf = (listed: Listed): HistoryKey => [listed.submission.at, listed.submission.id, elementOf(listed)];
const compareKeys = (a: HistoryKey, b: HistoryKey): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
const bySubmission = (a: Listed, b: Listed): number => compareKeys(keyOf(a), keyOf(b));

/** It asks the API only if the history can have a job that the primary lacks. @throws JobError for a malformed filter */
export function findJobs(deps: SlurmDeps, search: Search): Found | Promise<Found> {
  const { table, history } = deps.jobs;
  const { names, options, user, from, to } = search;
  const select = (among?: StoredJob[]): Listed[] =>
    selectJobs(deps, names, options, user, among).filter(
      ({ job, submission }) => submission.at <= to && (job.endedAt ?? from) >= from,
    );
  const recent = select().sort(bySubmission);
  const lacking =
    names && mergedNames(names).flatMap((name) => (hasAll(table, name) ? [] : parseJobName(name)));
  const query = queryOf(deps, search, lacking);
  if (query.ids?.length === 0 || query.states?.length === 0) return { jobs: recent };
  const older = new OlderJobs(deps, lacking);
  const { hasSpilled } = table.outbox;
  const partAfter = async (after?: HistoryKey): Promise<Found> => {
    const page: HistoryPage | undefined = await history.page({ ...query, after });
    const next = page?.next;
    const end = next ? recent.findIndex((listed) => compareKeys(keyOf(listed), next) > 0) : -1;
    const own = recent.splice(0, end < 0 ? recent.length : end);
    const jobs = [...own, ...select(older.among(page?.records ?? []))].sort(bySubmission);
    if (next) return { jobs, next: () => partAfter(next) };
    return { jobs, warning: page === undefined ? API_AWAY : hasSpilled ? STILL_COPYING : undefined };
  };
  return partAfter();
}

/** Whether the primary has every job that the name means. */
function hasAll(table: JobTable, name: string): boolean {
  const { id, indexes } = parseJobName(name);
  const members = table.membersOf(id);
  if (members.length === 0) return table.find(id) !== undefined;
  const { array } = table.submissionOf(members[0]!);
  if (members.reduce((sum, job) => sum + countOf(job), 0) >= (array?.count ?? 1)) return true;
  return table.select(name).flatMap((selection) => selection.indexes ?? []).length === indexes?.length;
}

function queryOf(deps: SlurmDeps, { options, user, from, to }: Search, named?: JobName[]): HistoryQuery {
  const { users, states, partitions, accounts } = wantedValuesOf(deps, options, user);
  const elements = named?.every(({ indexes }) => indexes)
    ? named.flatMap(({ indexes }) => indexes!)
    : undefined;
  const isWanted = (state: (typeof FINAL_JOB_STATES)[number]): boolean =>
    [state, STATE_CODES[state], 'ALL'].some((spelling) => states!.includes(spelling));
  return {
    from,
    to,
    users: users && [...new Set(users.flatMap((name) => storedNamesOf(deps, name)))],
    states: states && FINAL_JOB_STATES.filter(isWanted),
    names: options.get('name')?.split(','),
    projects: accounts,
    // A job of a queue without partitions is stored under `main`, and also matches the name that it gave.
    partitions: partitions && [...partitions, MAIN_PARTITION],
    ids: named?.map(({ id }) => id),
    elements: elements && elements.length <= MAX_QUERIED_ELEMENTS ? elements : undefined,
  };
}

/** The history has a job under the name that its account had then. @param wanted a name or a uid */
function storedNamesOf({ people }: SlurmDeps, wanted: string): string[] {
  const account = people.table?.all.find(({ name, uid }) => name === wanted || String(uid) === wanted);
  if (account === undefined) return [wanted];
  const suffix = `.${account.uid}`;
  return [account.name, account.name.endsWith(suffix) ? account.name.slice(0, -suffix.length) : account.name];
}

/** Reduces the history's records to the jobs that were asked for, and that the primary lacked when the search began. */
class OlderJobs {
  /** By the id of their submission: its time, and the elements of each of its records. */
  readonly #kept = new Map<number, { at: number; records: number[][]; elements?: Set<number> }>();
  /** By id: the named elements, or undefined for all. */
  readonly #named: Map<number, Set<number> | undefined> | undefined;

  constructor(
    private readonly deps: SlurmDeps,
    named: JobName[] | undefined,
  ) {
    const { table } = deps.jobs;
    this.#named = named && new Map(named.map(({ id, indexes }) => [id, indexes && new Set(indexes)]));
    for (const job of table.all()) {
      const { id, at } = table.submissionOf(job);
      this.#kept.getOrInsert(id, { at, records: [] }).records.push(job.indexes?.slice() ?? []);
    }
  }

  among(records: readonly string[]): StoredJob[] {
    return records.map(parseRecord).flatMap(({ job, submission }) => {
      const kept = this.#kept.get(submission.id);
      const isSame = kept?.at === submission.at;
      // An id that was given out again means its latest job.
      if (isSame ? job.indexes === undefined : kept && this.#named?.has(submission.id)) return [];
      if (isSame) kept.elements ??= new Set(kept.records.flat());
      const taken = isSame ? kept.elements : undefined;
      const isNamedByNumber = job.id !== submission.id && this.#named?.has(job.id);
      const wanted = isNamedByNumber ? undefined : this.#named?.get(submission.id);
      const indexes = job.indexes?.filter((index) => !taken?.has(index) && (wanted?.has(index) ?? true));
      if (indexes ? indexes.length === 0 : wanted) return [];
      return { job: { ...job, indexes }, submission: this.#withPresentName(submission) };
    });
  }

  /** The jobs of a retired account must not pass for those of the next person of its name. */
  #withPresentName(submission: Submission): Submission {
    const retired = submission.owner && this.deps.people.table?.named(retiredNameOf(submission.owner));
    return retired ? { ...submission, user: retired.name } : submission;
  }
}
