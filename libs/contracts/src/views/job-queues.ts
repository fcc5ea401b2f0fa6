import { z } from 'zod';
import { JobRow } from '../job-queue.js';
import { ErrorSummary } from './common.js';

export const JobQueueView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  tenant: z.string(),
  active: z.int().describe('The number of jobs that run or wait'),
  jobs: z.array(JobRow).describe('The newest 20 rows of those'),
  error: ErrorSummary.nullable().describe('Why its jobs could not be read'),
});
export type JobQueueView = z.infer<typeof JobQueueView>;
