import type { JobDetailQuery, JobScriptQuery } from '@/gen/graphql';

export type Job = JobDetailQuery['job'];
export type Report = JobDetailQuery['jobReport'];
export type Script = JobScriptQuery['jobScript'];
