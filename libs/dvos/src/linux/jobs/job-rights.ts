/** Who may change a job, or read its output. */
import { isContainerMethod, isGoverned } from '@drvs/contracts';
import { JobDeps } from './job-deps.js';
import { JobError } from './job-error.js';
import { Job } from './job-record.js';
import { Selection } from './job-table.js';

export type RightsDeps = JobDeps<'people' | 'spec'>;

export const denied = (cause: string, hint?: string): JobError =>
  new JobError(`Access/permission denied: ${cause}`, { code: 'NotAllowed', hint });

/** A manager's use of other people's jobs is audited. @throws JobError unless the person may act on all of them */
export function requireOwnJobs(
  { jobs: { table }, people }: JobDeps<'people'>,
  user: string,
  action: string,
  selections: readonly Selection[],
): void {
  const person = people.table?.named(user) ?? { name: user };
  // The verbs of scancel and scontrol, such as `job.hold`, are no methods of their own.
  const method = isContainerMethod(action) ? action : 'job.control';
  for (const { id, owner } of new Set(selections.map(({ job }) => table.submissionOf(job)))) {
    if (owner && owner.uid !== people.table?.named(user)?.uid && !people.rights.manages(user))
      throw denied(`job ${id} belongs to ${owner.name}`);
    people.rights.require(person, action, { owner, subject: `job ${id}` }, method);
  }
}

/** Whether a manager's decisions bind the person. Without accounts or a policy, a DRVM has no managers. */
export const isBound = ({ people, spec }: RightsDeps, user: string): boolean =>
  isGoverned(spec().linux) && !people.rights.manages(user);

/** Whether the person acts as a manager on the job of somebody else. */
export const overrides = ({ jobs, people, spec }: RightsDeps, user: string, job: Job): boolean =>
  isGoverned(spec().linux) && people.rights.manages(user) && jobs.table.submissionOf(job).user !== user;

/** Whether the job runs as another person's site account, on whose behalf not even a manager may start or change it. */
export const isOfOtherSiteAccount = ({ jobs, people }: RightsDeps, user: string, job: Job): boolean =>
  people.hasSiteAccounts && jobs.table.submissionOf(job).user !== user;

/** Records a change as a manager's decision, if it is one. */
export function noteDecision(deps: RightsDeps, user: string, job: Job, name: string): void {
  if (overrides(deps, user, job)) job.decided = [...new Set(job.decided).add(name)];
}
