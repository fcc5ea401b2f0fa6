/**
 * The jobs that wait or run and the latest that have ended, with their journal `state/jobs.jsonl`: a header, then one line per
 * change of a submission, a job or an account. The waiting jobs of an array are one record, from which each is split to start.
 */
import { z } from 'zod';
import { surplusOf } from '../../../driver/fair-share.js';
import { logFailure } from '../../../driver/log-failure.js';
import { PoolJournal } from '../../../processes/journal.js';
import type { StateFolder } from '../../../processes/state-folder.js';
import { requireReadable } from '../../../supervisor/state/task-journal.js';
import { Account } from '../accounting/job-usage.js';
import { formatIndexes, parseIndexes } from '../commands/ranges.js';
import { CrontabStore } from '../cron/crontab-store.js';
import { HistoryOutbox } from '../history/history-outbox.js';
import { JobError } from '../job-error.js';
import { JobPayloads } from './job-payloads.js';
import { countOf, hasEnded, isRunning, Job, Submission } from './job-record.js';

const FILE = 'jobs.jsonl';
const VERSION = 1;
const Header = z.object({ version: z.int(), lastId: z.int().default(0) });

/** Of the queue, and again of the history. Weights are about the bytes in the journal. */
export const MAX_WEIGHT = 6 * 1_048_576;
/** Choosing what to forget reads the whole history, so it may first grow by this much. */
const HISTORY_SLACK = 256 * 1_024;

/** A record, or some of the jobs that it stands for. */
export interface Selection {
  readonly job: Job;
  readonly indexes?: readonly number[];
}

/** Without `indexes`, it means a job or all of an array. */
export interface JobName {
  readonly id: number;
  readonly indexes?: number[];
}

/** @param name `12`, `12_3`, `12_*` or `12_[4-9%2]`. @throws JobError if it is malformed */
export function parseJobName(name: string): JobName {
  const [, id, range] = /^(\d{1,10})(?:_(.+))?$/.exec(name) ?? [];
  const indexes = range === undefined || range === '*' ? undefined : parseIndexes(range.replace(/%\d+/, ''));
  if (id === undefined || indexes === null) throw new JobError(`Invalid job id ${name.slice(0, 100)}`);
  return { id: Number(id), indexes };
}

/** @param name selects `job`. An element has a number of its own, which differs from that of its array. */
export function namesWholeArray(name: string, job: Job): boolean {
  const { id, indexes } = parseJobName(name);
  return id === job.submission && indexes === undefined;
}

export class JobTable {
  readonly payloads: JobPayloads;
  readonly outbox: HistoryOutbox;
  readonly crontabs: CrontabStore;
  readonly accounts = new Map<string, Account>();
  readonly #active = new Map<number, Job>();
  /** In the order in which they ended, each with its weight. */
  readonly #ended = new Map<number, { job: Job; weight: number }>();
  readonly #submissions = new Map<number, { submission: Submission; jobs: Job[] }>();
  readonly #services = new Set<Job>();
  readonly #keys = new Map<string, number>();
  readonly #journal: PoolJournal<object>;
  /** While `changedDuring` waits. */
  #changed: Set<Job> | undefined;
  #lastId = 0;
  #endedWeight = 0;

  private constructor(state: StateFolder) {
    this.payloads = new JobPayloads(state);
    this.outbox = new HistoryOutbox(state, this);
    this.crontabs = new CrontabStore(state);
    this.#journal = new PoolJournal<object>(state, FILE, () => [
      { version: VERSION, lastId: this.#lastId },
      ...this.accounts.values(),
      ...this.#submissions.values().map(({ submission }) => submission),
      ...this.all(),
    ]);
  }

  static async read(state: StateFolder): Promise<JobTable> {
    const table = new JobTable(state);
    const submissions = new Map<number, Submission>();
    const jobs = new Map<number, Job>();
    await PoolJournal.replay(state, FILE, (line) => {
      const entry = line as { id: number; user: string };
      if ('version' in entry) table.#lastId = requireReadable(FILE, Header.parse(entry), VERSION).lastId;
      else if ('charge' in entry) table.accounts.set(entry.user, Account.parse(entry));
      else if ('request' in entry) submissions.set(entry.id, Submission.parse(entry));
      else jobs.set(entry.id, Job.parse(entry));
    });
    for (const [id, parts] of Map.groupBy(jobs.values(), ({ splitFrom }) => splitFrom ?? 0)) {
      const taken = new Set(parts.flatMap(({ indexes }) => indexes ?? []));
      for (let job = jobs.get(id); job; job = jobs.get(job.splitFrom ?? 0))
        job.indexes = job.indexes?.filter((index) => !taken.has(index));
    }
    for (const job of [...jobs.values()].sort((a, b) => (a.endedAt ?? 0) - (b.endedAt ?? 0) || a.id - b.id)) {
      const submission = submissions.get(job.submission);
      table.#lastId = Math.max(table.#lastId, job.id);
      if (submission) table.#insert(job, submission);
    }
    await Promise.all([table.outbox.open(), table.crontabs.open()]);
    return table;
  }

  active(): Job[] {
    return [...this.#active.values()];
  }

  all(): Job[] {
    return [...this.#ended.values().map(({ job }) => job), ...this.#active.values()];
  }

  /** The jobs of the services, including those that are stopped. */
  services(): Job[] {
    return [...this.#services].filter((job) => this.#isService(job));
  }

  serviceNamed(name: string): Job | undefined {
    return this.services().find((job) => this.submissionOf(job).service!.name === name);
  }

  #isService(job: Job): boolean {
    return this.#services.has(job) && (isRunning(job) || !this.submissionOf(job).service!.isRemoved);
  }

  /** The caller saves it. */
  accountOf(user: string): Account {
    if (!this.accounts.has(user)) this.accounts.set(user, { user, charge: 0, at: 0, months: [] });
    return this.accounts.get(user)!;
  }

  find(id: number): Job | undefined {
    return this.#active.get(id) ?? this.#ended.get(id)?.job;
  }

  byKey(requestKey: string): Job | undefined {
    const id = this.#keys.get(requestKey) ?? 0;
    return this.find(id) ?? this.membersOf(id)[0];
  }

  submissionOf(job: Job): Submission {
    return this.#submissions.get(job.submission)!.submission;
  }

  membersOf(submission: number): readonly Job[] {
    return this.#submissions.get(submission)?.jobs ?? [];
  }

  /** `12`, `12_3` or `12_[4-9%2]`. */
  nameOf(job: Job, indexes: readonly number[] | undefined = job.indexes): string {
    if (indexes === undefined) return String(job.id);
    if (indexes.length === 1) return `${job.submission}_${indexes[0]}`;
    const maxRunning = this.#submissions.get(job.submission)?.submission.array?.maxRunning;
    return `${job.submission}_[${formatIndexes(indexes)}${maxRunning ? `%${maxRunning}` : ''}]`;
  }

  /** @param name as from `nameOf`. An array's id means all its jobs. @throws JobError if it is malformed */
  select(name: string): Selection[] {
    const { id, indexes: wanted } = parseJobName(name);
    const members = this.membersOf(id);
    if (wanted === undefined)
      return (members.length > 0 ? members : [this.find(id) ?? []].flat()).map((job) => ({ job }));
    const set = new Set(wanted);
    return members
      .filter(({ indexes }) => indexes?.some((index) => set.has(index)))
      .map((job) => ({ job, indexes: job.indexes!.filter((index) => set.has(index)) }));
  }

  /** Gives the selected jobs a record of their own, which the caller saves. */
  split({ job, indexes }: Selection): Job {
    if (indexes === undefined || indexes.length === countOf(job)) return job;
    const taken = new Set(indexes);
    if (indexes.length === 1 && indexes[0] === job.indexes!.at(-1)) job.indexes!.pop();
    else job.indexes = job.indexes!.filter((index) => !taken.has(index));
    const part = {
      ...job,
      dependency: structuredClone(job.dependency),
      id: this.nextId(),
      indexes: [...indexes],
      splitFrom: job.id,
    };
    this.outbox.note(job);
    this.#changed?.add(job);
    this.#insert(part, this.submissionOf(job));
    return part;
  }

  nextId(): number {
    return ++this.#lastId;
  }

  get lastId(): number {
    return this.#lastId;
  }

  /** New jobs get higher ids than this one. */
  async reserveIds(lastId: number): Promise<void> {
    this.#lastId = Math.max(this.#lastId, lastId);
    if (lastId > 0) await this.#journal.append({ version: VERSION, lastId: this.#lastId });
  }

  /** Saves the jobs of a backup, and adds those that the table lacks. A submission that it has stays as it is. */
  restore(submission: Submission, jobs: readonly Job[]): Promise<void> {
    for (const job of jobs) if (this.find(job.id) === undefined) this.#insert(job, submission);
    return this.save(...new Set(jobs.map((job) => this.submissionOf(job))), ...jobs);
  }

  /**
   * Resolves when they are durable. After a failure, the table is without them.
   * @param store runs the write, and may repeat it
   */
  async add(
    submission: Submission,
    jobs: readonly Job[],
    store = (write: () => Promise<void>): Promise<void> => write(),
  ): Promise<void> {
    for (const job of jobs) this.#insert(job, submission);
    try {
      await store(() => this.save(submission, ...jobs));
    } catch (error) {
      for (const job of [...this.membersOf(submission.id)]) this.#forget(job);
      // The journal may have them, and the next primary would run them.
      await this.#journal.rewrite().catch(logFailure('withdrawing a job'));
      throw error;
    }
  }

  /** Call it after every change. Resolves when that is durable. */
  async save(...entries: (Job | Submission | Account)[]): Promise<void> {
    for (const entry of entries) {
      if ('state' in entry) this.#file(entry);
      else if ('request' in entry && this.#changed)
        for (const job of this.membersOf(entry.id)) this.#changed.add(job);
    }
    await Promise.all(new Set(entries.map((entry) => this.#journal.append(entry))));
  }

  /** One caller at a time. @returns the jobs that have changed meanwhile, or whose submissions have */
  async changedDuring(wait: Promise<unknown>): Promise<Set<Job>> {
    const changed = new Set<Job>();
    this.#changed = changed;
    await wait.finally(() => {
      this.#changed = undefined;
    });
    return changed;
  }

  /** A failure is made up for by the next write. */
  saveLater(...entries: (Job | Submission | Account)[]): void {
    this.save(...entries).catch(logFailure('storing the job queue'));
  }

  async flush(): Promise<void> {
    if (this.#lastId > 0) await this.#journal.flush();
  }

  /** Gives a retired account's jobs and usage its new name, so that the next person of the former name inherits neither. Its crontab and services go. */
  async renamePerson(from: string, to: string): Promise<void> {
    await this.crontabs.remove(from);
    const own = [...this.#submissions.values()].filter(({ submission }) => submission.user === from);
    for (const { submission } of own) {
      this.#keys.delete(submission.requestKey ?? '');
      Object.assign(submission, { user: to, requestKey: undefined });
      if (submission.service) submission.service.isRemoved = true;
    }
    const usage = this.accounts.get(from);
    // The API has the daily rows under the former name, and would count them again under the new one.
    const cleared = {
      charge: 0,
      months: [],
      projects: undefined,
      treeCharges: undefined,
      counted: undefined,
    };
    const accounts = usage ? [{ ...usage, user: to, days: undefined }, Object.assign(usage, cleared)] : [];
    for (const account of accounts) this.accounts.set(account.user, account);
    return this.save(...accounts, ...own.map(({ submission }) => submission));
  }

  /** Forgets the oldest jobs that have ended, of the people who have the most. One that is not yet copied is spilled first. */
  prune(): void {
    if (this.#endedWeight <= MAX_WEIGHT + HISTORY_SLACK) return;
    const forgettable = [...this.#ended.values()].filter(({ job }) => !this.#isService(job));
    const surplus = surplusOf(MAX_WEIGHT, forgettable, ({ job, weight }) => ({
      uid: this.submissionOf(job).owner?.uid,
      amount: weight,
    }));
    const { copied = [], uncopied } = Object.groupBy(
      surplus.map(({ job }) => job),
      (job) => (this.outbox.has(job) ? 'uncopied' : 'copied'),
    );
    if (uncopied) void this.outbox.spill(uncopied);
    for (const job of copied) {
      if (job.state !== 'COMPLETED') this.submissionOf(job).hasForgottenFailure = true;
      this.#forget(job);
    }
  }

  #insert(job: Job, submission: Submission): void {
    const family = this.#submissions.get(submission.id);
    if (family) family.jobs.push(job);
    else this.#submissions.set(submission.id, { submission, jobs: [job] });
    if (submission.requestKey !== undefined) this.#keys.set(submission.requestKey, submission.id);
    if (submission.service) this.#services.add(job);
    this.#file(job);
  }

  #file(job: Job): void {
    this.#changed?.add(job);
    this.outbox.note(job);
    if (hasEnded(job) ? this.#ended.has(job.id) : this.#active.has(job.id)) return;
    this.#unfile(job);
    if (!hasEnded(job)) {
      this.#active.set(job.id, job);
      return;
    }
    // A stopped service is never forgotten, and must not keep the history over its limit.
    const weight = this.#isService(job)
      ? 0
      : JSON.stringify(job).length + (job.id === job.submission ? this.submissionOf(job).weight : 0);
    this.#ended.set(job.id, { job, weight });
    this.#endedWeight += weight;
  }

  #unfile({ id }: Job): void {
    this.#endedWeight -= this.#ended.get(id)?.weight ?? 0;
    this.#ended.delete(id);
    this.#active.delete(id);
  }

  #forget(job: Job): void {
    const { submission, jobs } = this.#submissions.get(job.submission)!;
    this.#changed?.add(job);
    this.#unfile(job);
    this.#services.delete(job);
    this.outbox.withdraw(job);
    jobs.splice(jobs.indexOf(job), 1);
    if (jobs.length > 0) return;
    this.#submissions.delete(submission.id);
    this.#keys.delete(submission.requestKey ?? '');
    this.payloads.remove(submission.id).catch(logFailure('removing the script of a job'));
  }
}
