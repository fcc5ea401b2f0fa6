/** What must be durable before a restore replaces `/home`: nothing that began with the former files may go on with the restored ones. */
import { type Localizable, msg } from '@drvs/contracts';
import type { Parts } from '../supervisor/primary/parts.js';
import { changeJobs } from './jobs/commands/job-control.js';
import type { JobDeps } from './jobs/job-deps.js';
import { holdForOwner } from './jobs/records/job-record.js';
import type { Runs } from './jobs/running/runs.js';
import { isRestored } from './queue-backup.js';

const HELD = 'held because /home was restored from a backup';
const DISCARDED = 'its checkpoint was discarded because /home was restored from a backup';

/** Holds all jobs, requeues the saved ones, and ends the tasks that wait in a checkpoint. @returns warnings */
export async function prepareForRestore(
  deps: JobDeps & Parts<'table' | 'tasks'> & { runs: Runs },
): Promise<Localizable[]> {
  const { jobs, table, tasks, runs } = deps;
  const saved = jobs.table.active().filter(({ run }) => run?.save?.checkpoints && !run.stop);
  const all = jobs.table.active().map((job) => ({ job }));
  await changeJobs(deps, all, (job) => {
    if (!isRestored(job)) holdForOwner(job, HELD);
    if (saved.includes(job))
      runs.stop(job, jobs.table.submissionOf(job).mayRequeue ? 'PENDING' : 'NODE_FAIL', DISCARDED);
  });
  for (const task of table.alive()) {
    const { queued, checkpoints } = task.record;
    if (queued?.checkpoint || checkpoints?.last) tasks.abort(task, DISCARDED);
  }
  await table.flush();
  return saved.length > 0
    ? [
        msg`saved jobs that lost their checkpoints: ${saved.length} (\`scontrol release\` runs them from their beginning, unless they may not be requeued)`,
      ]
    : [];
}
