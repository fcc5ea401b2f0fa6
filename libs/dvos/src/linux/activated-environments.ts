/** Tracks the environments that tasks and jobs have activated by name. The API does not delete those. */
import { DrvsError, msg } from '@drvs/contracts';
import { environmentsOf, type SoftwareSpec } from '../supervisor/primary/software-environment.js';
import type { TaskTable } from '../supervisor/primary/task-table.js';
import type { Submission } from './jobs/records/job-record.js';
import type { JobTable } from './jobs/records/job-table.js';

export const offers = (spec: SoftwareSpec | undefined, name: string): boolean =>
  environmentsOf(spec).some((each) => each.name === name);

/** The environments that a new job inherits with its submitter's variables. */
export function inheritedEnvironments(
  { otherEnvironments = [] }: SoftwareSpec = {},
  env: Readonly<Record<string, string>> = {},
): string[] | undefined {
  const name = env.DRVS_ENVIRONMENT_NAME;
  return otherEnvironments.some((each) => each.name === name) ? [name!] : undefined;
}

/** An environment can be deleted while the DRVM is stopped. Without it, a job would run the image's programs of the same names. */
export function requireInherited(spec: SoftwareSpec | undefined, { activated = [] }: Submission): void {
  const name = activated.find((each) => !offers(spec, each));
  if (name === undefined) return;
  throw new DrvsError(
    'InvalidInput',
    msg`the environment ${name}, which was active at the submission, is gone; submit the job again`,
  );
}

/** @returns undefined if there is none */
export function activatedEnvironments(tasks: TaskTable, jobs: JobTable): string[] | undefined {
  const names = new Set([
    ...tasks.alive().flatMap(({ record }) => record.activated ?? []),
    ...jobs.active().flatMap((job) => jobs.submissionOf(job).activated ?? []),
  ]);
  return names.size > 0 ? [...names] : undefined;
}
