import { DrvsError, type JobOutput } from '@drvs/contracts';
import type { JobDeps } from '../job-deps.js';
import type { Job } from '../records/job-record.js';
import { serviceLogOf } from '../services/service-log.js';
import { filesOf } from './job-environment.js';
import { tasksOf } from './job-tasks.js';
import { MAX_OUTPUT_BYTES, taskOutputOf } from './task-output.js';

const NOTHING = { text: '', bytes: 0 };

/** The end of a job's output. That of an interactive job went to its terminal. */
export async function outputOf(
  { jobs, files, table }: JobDeps<'files' | 'table'>,
  job: Job,
  stream: 'stdout' | 'stderr',
): Promise<JobOutput> {
  if (jobs.table.submissionOf(job).service) return serviceLogOf(table, job);
  const path = filesOf(job, jobs.table.submissionOf(job))?.[stream];
  const [head] = tasksOf(table, job);
  if (path === undefined) return head ? taskOutputOf(head) : NOTHING;
  if (!path.startsWith('/home/') || !(job.run || job.restarts || jobs.table.submissionOf(job).cron))
    return NOTHING;
  try {
    const { contents, size } = await files.readEnd(
      path,
      MAX_OUTPUT_BYTES,
      jobs.table.submissionOf(job).owner?.uid,
    );
    return { text: Buffer.from(contents).toString(), bytes: size };
  } catch (error) {
    if (DrvsError.from(error).code === 'NotFound') return NOTHING;
    throw error;
  }
}
