/** When the job of a crontab's entry runs next. It is one job, requeued after each run, so its runs cannot overlap. */
import { msg } from '@drvs/contracts';
import { dueTimes } from '@drvs/policy';
import { formatInstant } from '../commands/times.js';
import { setDetail } from '../records/job-detail.js';
import { exitCodeOf, isRunning, isSaved, type Job, type Submission } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import { type MailDeps, mailAbout } from '../running/job-mail.js';

/** The installation of a crontab has checked that its dates come. */
export const nextStartOf = ({ cron }: Pick<Submission, 'cron'>, afterMs: number): number =>
  dueTimes(cron!.schedule, cron!.timeZone).after(afterMs)!;

/** For a job whose run has ended. Its next run is no restart, and so overwrites the output as in Slurm. */
export function awaitNextRun(deps: MailDeps, job: Job): void {
  const { table } = deps.jobs;
  const { stop, startedAt } = job.run!;
  if (stop!.state !== 'PENDING') {
    job.state = stop!.state!;
    mailAbout(deps, job, 'END');
    const at = formatInstant(startedAt);
    setDetail(job, msg`its run of ${at} ended as ${job.state}, with exit code ${exitCodeOf(job) ?? 0}`);
  }
  // A clock that was put back must not repeat a run.
  const notBefore = nextStartOf(table.submissionOf(job), Math.max(Date.now(), startedAt));
  Object.assign(job, {
    state: 'PENDING',
    run: undefined,
    pid: undefined,
    endedAt: undefined,
    restarts: undefined,
    recalls: undefined,
    notBefore,
  });
  table.saveLater(job);
}

/** The entries of a replaced crontab that are still running. The same command of the new crontab waits for them. */
export class FormerEntries {
  readonly #commands: Set<string>;

  constructor(
    private readonly table: JobTable,
    active: readonly Job[],
  ) {
    const running = active
      .filter((job) => isRunning(job) || isSaved(job))
      .map((job) => table.submissionOf(job))
      .filter((submission) => submission.cron && !table.crontabs.lists(submission));
    this.#commands = new Set(running.map(commandKeyOf));
  }

  /** Whether a waiting job belongs to a crontab that was replaced, removed, or not installed completely. */
  isObsolete(job: Job): boolean {
    const { crontabs } = this.table;
    const submission = this.table.submissionOf(job);
    return (
      submission.cron !== undefined &&
      !isSaved(job) &&
      !crontabs.lists(submission) &&
      !crontabs.installing.has(submission.cron.key)
    );
  }

  /** Whether a waiting job may not start yet. */
  holdsBack(job: Job): boolean {
    const submission = this.table.submissionOf(job);
    return (
      submission.cron !== undefined &&
      !isSaved(job) &&
      (!this.table.crontabs.lists(submission) || this.#commands.has(commandKeyOf(submission)))
    );
  }
}

const commandKeyOf = ({ user, cron }: Submission): string => `${cron!.commandHash} ${user}`;
