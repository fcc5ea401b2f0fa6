import type { TaskParts } from '../../supervisor/primary/parts.js';
import type { Jobs } from './jobs.js';

interface JobParts extends TaskParts {
  readonly jobs: Jobs;
  migrate(pid: number, to: string, requestKey: string): Promise<unknown>;
}

/** The queue, and what else a stage of a job's life uses of the primary. */
export type JobDeps<Name extends keyof JobParts = never> = Pick<JobParts, 'jobs' | Name>;
