/** Who may change a job, or read its output. */
import { JobDeps } from './job-deps.js';
import { JobError } from './job-error.js';
import { Selection } from './job-table.js';

/** A manager's use of other people's jobs is audited. @throws JobError unless the person may act on all of them */
export function requireOwnJobs(
  { jobs: { table }, people }: JobDeps<'people'>,
  user: string,
  action: string,
  selections: readonly Selection[],
): void {
  const person = people.table?.named(user) ?? { name: user };
  for (const { id, owner } of new Set(selections.map(({ job }) => table.submissionOf(job)))) {
    if (owner && owner.uid !== people.table?.named(user)?.uid && !people.rights.manages(user))
      throw new JobError(`Access/permission denied: job ${id} belongs to ${owner.name}`, {
        code: 'NotAllowed',
      });
    people.rights.require(person, action, { owner, subject: `job ${id}` });
  }
}
