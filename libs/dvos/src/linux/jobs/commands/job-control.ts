import { type JobAction, msg } from '@drvs/contracts';
import { nextStartOf } from '../cron/recurrence.js';
import type { JobDeps } from '../job-deps.js';
import { JobError } from '../job-error.js';
import { setDetail } from '../records/job-detail.js';
import { hasEnded, holdForOwner, isRunning, isSaved, type Job } from '../records/job-record.js';
import type { Selection } from '../records/job-table.js';
import { requeue } from '../running/job-end.js';
import type { MailDeps } from '../running/job-mail.js';
import type { Runs } from '../running/runs.js';
import { requireRoomToChange } from '../scheduling/queue-room.js';
import { type HoldActor, holdActorOf } from './coordinators.js';
import type { JobActor, RightsDeps } from './job-actor.js';
import { favourOf } from './job-priority.js';
import { denied, isBound, isOfOtherSiteAccount, noteDecision, overrides } from './job-rights.js';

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
  deps: MailDeps & RightsDeps & { runs: Pick<Runs, 'stop'> },
  all: readonly Selection[],
  action: JobAction,
  actor: JobActor,
): Promise<void> {
  const { runs } = deps;
  const { table } = deps.jobs;
  const selections = all.filter(({ job }) =>
    action === 'requeue'
      ? job.state !== 'PENDING' || isSaved(job) || table.submissionOf(job).cron
      : !hasEnded(job),
  );
  if (action === 'cancel')
    return changeJobs(deps, selections, (job) => {
      noteDecision(deps, actor, job, 'cancel');
      runs.stop(job, 'CANCELLED', msg`cancelled by ${actor.user}`);
    });
  if (selections.length === 0)
    throw conflict(action === 'requeue' ? 'Job is pending execution' : 'Job has already finished');
  if (action === 'top' || action === 'untop') return favourJobs(deps, actor, selections, action);
  if (action === 'requeue') for (const { job } of selections) requireRequeueable(deps, actor, job);
  if (action === 'release') requireReleasable(deps, actor, selections);
  requireRoomToChange(table, selections);
  return changeJobs(deps, selections, (job) => {
    if (action === 'release') return release(deps, actor, job);
    if (action !== 'requeue') return hold(deps, holdActorOf(deps, actor, job), job, action);
    setDetail(job, msg`requeued by ${actor.user}`);
    job.decided = job.decided?.filter((name) => name !== 'cancel');
    if (isRunning(job) || isSaved(job)) runs.stop(job, 'PENDING');
    else {
      const submission = table.submissionOf(job);
      // As in Slurm, a recurring job that waits skips its next run.
      if (submission.cron) job.notBefore = nextStartOf(submission, Math.max(Date.now(), job.notBefore ?? 0));
      requeue(deps, job);
    }
  });
}

const conflict = (message: string): JobError => new JobError(message, { code: 'StateConflict' });

function favourJobs(
  deps: RightsDeps,
  actor: JobActor,
  all: readonly Selection[],
  action: 'top' | 'untop',
): Promise<void> {
  const selections = all.filter(({ job }) => action === 'untop' || job.state === 'PENDING');
  if (selections.length === 0) throw conflict('Job is no longer pending execution');
  for (const { job } of selections) favourOf(deps, actor, job, action);
  requireRoomToChange(deps.jobs.table, selections);
  return changeJobs(deps, selections, (job) => Object.assign(job, favourOf(deps, actor, job, action)));
}

function hold(deps: RightsDeps, actor: HoldActor, job: Job, action: 'hold' | 'uhold'): void {
  if (action === 'hold' && overrides(deps, actor, job)) {
    job.adminHold = {
      coversUserHold: job.adminHold?.coversUserHold ?? job.isHeld === true,
      project: actor.project,
    };
    job.isHeld = true;
    return;
  }
  if (!isBound(deps, actor)) job.adminHold = undefined;
  holdForOwner(job);
}

function release(deps: RightsDeps, actor: JobActor, job: Job): void {
  job.isHeld = isOfOtherSiteAccount(deps, actor, job) && (job.adminHold?.coversUserHold ?? job.isHeld);
  job.adminHold = undefined;
  if (!job.isHeld && job.detailCode === 'reservation-gone') setDetail(job, undefined);
}

function requireReleasable(deps: RightsDeps, actor: JobActor, selections: readonly Selection[]): void {
  const byManager = selections.find(({ job }) => job.adminHold);
  const { job: bound } =
    selections.find(({ job }) => job.adminHold && isBound(deps, holdActorOf(deps, actor, job))) ?? {};
  if (bound?.adminHold?.project)
    throw denied(
      `job ${deps.jobs.table.nameOf(bound)} was held by a coordinator`,
      'Ask that coordinator, or a manager of the DRVM, to release it.',
    );
  if (bound)
    throw denied(
      `job ${deps.jobs.table.nameOf(bound)} was held by a manager`,
      'Ask a manager of the DRVM to release it.',
    );
  if (!byManager && selections.some(({ job }) => job.isHeld && isOfOtherSiteAccount(deps, actor, job)))
    throw denied(
      "with the site's accounts, a manager can release only a manager's hold",
      "Ask the job's owner to release it.",
    );
}

function requireRequeueable(deps: RightsDeps, actor: JobActor, job: Job): void {
  const { id, owner, mayRequeue } = deps.jobs.table.submissionOf(job);
  if (isOfOtherSiteAccount(deps, actor, job))
    throw denied(
      "with the site's accounts, only its owner can run a job again",
      'A manager can hold or cancel it.',
    );
  if (job.decided?.includes('cancel') && isBound(deps, actor))
    throw denied(
      `job ${id} was cancelled by a manager`,
      'Ask a manager of the DRVM before you run it again.',
    );
  // Its tasks would pass for those of the name's next holder.
  if (owner && deps.people.table?.named(owner.name)?.uid !== owner.uid)
    throw denied(`the account of job ${id} was retired`, 'Submit its script as a new job.');
  if (!mayRequeue) throw conflict('Only batch jobs without --no-requeue can be requeued');
}
