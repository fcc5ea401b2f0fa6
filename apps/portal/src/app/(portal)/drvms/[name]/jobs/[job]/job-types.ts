import type { JobDetailQuery, JobScriptQuery } from '@/gen/graphql';

export type Job = JobDetailQuery['job'];
export type Report = JobDetailQuery['jobReport'];
export type Script = JobScriptQuery['jobScript'];
export type JobArray = NonNullable<Report['array']>;

export interface JobDrvm {
  id: string;
  name: string;
  accounts?: string | null;
}
