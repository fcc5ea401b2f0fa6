import type { JobArray } from '@drvs/contracts';
import { formatIndexes } from '../commands/ranges.js';
import { type Job, type Submission, shownStateOf } from '../records/job-record.js';

/** Groups the elements of an array by state. @param members the jobs of the submission that the queue still has */
export function arraySummary(submission: Submission, members: readonly Job[]): JobArray {
  return {
    count: submission.array!.count,
    states: [...Map.groupBy(members, shownStateOf)].map(([state, jobs]) => {
      const indexes = jobs.flatMap((job) => job.indexes!).sort((a, b) => b - a);
      return { state, count: indexes.length, indexes: formatIndexes(indexes) };
    }),
    hasForgottenFailure: submission.hasForgottenFailure === true,
  };
}
