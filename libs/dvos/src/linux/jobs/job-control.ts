import type { JobAction } from '@drvs/contracts';
import type { JobDeps } from './job-deps.js';
import { requeue } from './job-end.js';
import { JobError } from './job-error.js';
import type { MailDeps } from './job-mail.js';
import { countOf, hasEnded, isRunning, type Job } from './job-record.js';
import type { Selection } from './job-table.js';
import type { Runs } from './runs.js';

/** Applies `change` to the selected jobs. Resolves when that is durable. */
export async function changeJobs(
  { jobs }: JobDeps,
  selections: readonly Selection[],
  change: (job: Job) => void,
): Promise<void> {
  for (const selection of selections) {
    const job = jobs.table.split(selection);
    change(job);
    jobs.table.saveLater(job);
  }
  jobs.wake();
  await jobs.table.flush();
}

/** It passes over the jobs that have ended, except to requeue them. @throws JobError */
export function controlJobs(
  deps: MailDeps & { runs: Pick<Runs, 'stop'> },
  all: readonly Selection[],
  action: JobAction,
  user: string,
): Promise<void> {
  const { runs } = deps;
  const { table } = deps.jobs;
  const selections = all.filter(({ job }) =>
    action === 'requeue' ? job.state !== 'PENDING' : !hasEnded(job),
  );
  if (action === 'cancel')
    return changeJobs(deps, selections, (job) => runs.stop(job, 'CANCELLED', `cancelled by ${user}`));
  const refuse = (message: string): JobError => new JobError(message, { code: 'StateConflict' });
  if (selections.length === 0)
    throw refuse(action === 'requeue' ? 'Job is pending execution' : 'Job has already finished');
  const added = selections.filter(
    ({ job, indexes }) => hasEnded(job) || (indexes && indexes.length < countOf(job)),
  );
  if (added.length > 0) table.requireRoom({ jobs: 0, records: added.length, weight: 0 });
  if (action !== 'requeue')
    return changeJobs(deps, selections, (job) => Object.assign(job, { isHeld: action === 'hold' }));
  if (selections.some(({ job }) => !table.submissionOf(job).mayRequeue))
    throw refuse('Only batch jobs without --no-requeue can be requeued');
  return changeJobs(deps, selections, (job) => {
    job.detail = `requeued by ${user}`;
    if (isRunning(job)) runs.stop(job, 'PENDING');
    else requeue(deps, job);
  });
}
