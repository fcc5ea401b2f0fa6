import { DrvsError, type JobOutput } from '@drvs/contracts';
import type { Task } from '../../../supervisor/primary/task.js';
import type { JobDeps } from '../job-deps.js';
import type { Job } from '../records/job-record.js';
import { filesOf } from './job-environment.js';
import { tasksOf } from './job-tasks.js';

const MAX_BYTES = 256 * 1024;
const NOTHING = { text: '', bytes: 0 };

/** The end of a job's output. That of an interactive job went to its terminal. */
export async function outputOf(
  { jobs, files, table }: JobDeps<'files' | 'table'>,
  job: Job,
  stream: 'stdout' | 'stderr',
): Promise<JobOutput> {
  const path = filesOf(job, jobs.table.submissionOf(job))?.[stream];
  const [head] = tasksOf(table, job);
  if (path === undefined) return head ? taskOutputOf(head) : NOTHING;
  if (!path.startsWith('/home/') || !(job.run || job.restarts)) return NOTHING;
  try {
    const { contents, size } = await files.readEnd(path, MAX_BYTES, jobs.table.submissionOf(job).owner?.uid);
    return { text: Buffer.from(contents).toString(), bytes: size };
  } catch (error) {
    if (DrvsError.from(error).code === 'NotFound') return NOTHING;
    throw error;
  }
}

export async function taskOutputOf({ log }: Task): Promise<JobOutput> {
  const { end } = log;
  const pieces: Uint8Array[] = [];
  for (let offset = Math.max(0, end - MAX_BYTES); offset < end;) {
    const chunks = await log.read(offset);
    if (chunks.length === 0) break;
    pieces.push(...chunks.map(({ bytes }) => bytes));
    offset = chunks.at(-1)!.offset + chunks.at(-1)!.bytes.length;
  }
  return { text: Buffer.concat(pieces).toString(), bytes: end };
}
