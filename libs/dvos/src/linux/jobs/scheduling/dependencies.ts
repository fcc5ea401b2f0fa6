import { JobError } from '../job-error.js';
import { type Dependency, hasEnded, isDisplaced, isRunning, type Job } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';

type Term = Dependency['terms'][number];

/** Decides dependencies against the table as it is now. A decided term stays so, also when its job has left the history. */
export class Dependencies {
  readonly #verdicts = new Map<string, boolean | undefined>();
  /** By person and name: the job whose turn it is. */
  #singletons: Map<string, Job> | undefined;

  constructor(private readonly table: JobTable) {}

  /** @returns undefined while that is open */
  isMet(job: Job): boolean | undefined {
    if (job.dependency === undefined) return true;
    const verdicts = job.dependency.terms.map((term) => {
      if (term.kind === 'singleton') return this.#hasTurn(job) || undefined;
      term.isMet ??= this.#verdictOf(term);
      return term.isMet;
    });
    return combine(job.dependency, verdicts);
  }

  /** @throws JobError for a job that is unknown */
  requireKnown({ terms }: Dependency): void {
    const unknown = terms.find(
      ({ kind, job }) => kind !== 'singleton' && this.table.select(job).length === 0,
    );
    if (unknown) throw new JobError(`Job dependency problem: there is no job ${unknown.job}`);
  }

  #verdictOf(term: Term): boolean | undefined {
    const key = `${term.kind} ${term.job} ${term.delayMinutes}`;
    if (!this.#verdicts.has(key)) this.#verdicts.set(key, this.#decide(term));
    return this.#verdicts.get(key);
  }

  #decide({ kind, job: name, delayMinutes = 0 }: Term): boolean | undefined {
    const jobs = this.#jobsNamed(name);
    const hasStarted = ({ run, endedAt }: Job): boolean =>
      (run?.startedAt ?? endedAt ?? Number.POSITIVE_INFINITY) + delayMinutes * 60_000 <= Date.now();
    if (kind === 'after') return jobs.every(hasStarted) || undefined;
    if (!jobs.every(hasEnded)) return undefined;
    if (kind === 'afterany') return true;
    if (jobs.length === 0) return false;
    const submission = this.table.submissionOf(jobs[0]!);
    const hasFailed =
      jobs.some(({ state }) => state !== 'COMPLETED') ||
      (name === String(submission.id) && submission.hasForgottenFailure === true);
    return hasFailed === (kind === 'afternotok');
  }

  /** By array, then by index. Thousands of jobs may each wait for one element. */
  readonly #elements = new Map<string, Map<number, Job>>();

  #jobsNamed(name: string): Job[] {
    const [array, index] = name.split('_') as [string, string?];
    if (index === undefined) return this.table.select(name).map(({ job }) => job);
    if (!this.#elements.has(array)) {
      const elements = new Map<number, Job>();
      for (const job of this.table.membersOf(Number(array)))
        for (const each of job.indexes ?? []) elements.set(each, job);
      this.#elements.set(array, elements);
    }
    return [this.#elements.get(array)!.get(Number(index)) ?? []].flat();
  }

  #hasTurn(job: Job): boolean {
    const keyOf = (each: Job): string => `${this.table.submissionOf(each).user}\0${each.name}`;
    this.#singletons ??= new Map(
      this.table
        .active()
        .sort(
          (a, b) =>
            Number(isRunning(a) || isDisplaced(a)) - Number(isRunning(b) || isDisplaced(b)) || b.id - a.id,
        )
        .map((each) => [keyOf(each), each]),
    );
    return this.#singletons.get(keyOf(job)) === job;
  }
}

function combine({ isAny }: Dependency, verdicts: readonly (boolean | undefined)[]): boolean | undefined {
  if (verdicts.includes(isAny)) return isAny;
  return verdicts.includes(undefined) ? undefined : !isAny;
}

/** The terms that are not met. */
export function formatDependency(dependency: Dependency | undefined): string {
  const terms = dependency?.terms
    .filter(({ isMet }) => !isMet)
    .map(
      ({ kind, job, isMet }) => `${kind}${job && `:${job}`}(${isMet === false ? 'failed' : 'unfulfilled'})`,
    );
  return terms?.join(dependency!.isAny ? '?' : ',') || '(null)';
}
