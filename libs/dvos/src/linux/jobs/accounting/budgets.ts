/** The hours that projects were charged, and whether their budgets let a job start. */
import { MAX_PROJECT_NAME_LENGTH, msg, type Project, type ProjectCharge } from '@drvs/contracts';
import type { JobDeps } from '../job-deps.js';
import { type Job, type Submission, sizeOf } from '../records/job-record.js';
import type { Obstacle } from '../scheduling/obstacle.js';
import { type Account, type Amounts, addTo } from './job-usage.js';
import { isMember, projectOf, projectsOf, type SpecDeps } from './projects.js';

/** The name under which usage reports list a job. */
export const usageNameOf = ({ account = '' }: Submission): string =>
  account.toLowerCase().slice(0, MAX_PROJECT_NAME_LENGTH).toWellFormed();

const isChargeOf = (project: Project, { name, since }: ProjectCharge): boolean =>
  name === project.name && since === project.since;

export function chargeProject(
  deps: SpecDeps,
  account: Account,
  submission: Submission,
  { cpuHours, gpuHours }: Amounts,
): void {
  const project = projectOf(deps, submission);
  if (project === undefined) return;
  const charge = account.projects?.find((each) => isChargeOf(project, each));
  if (charge) {
    addTo(charge, { cpuHours, gpuHours });
    return;
  }
  const current = account.projects?.filter((each) => projectsOf(deps).some((one) => isChargeOf(one, each)));
  account.projects = [...(current ?? []), { name: project.name, since: project.since, cpuHours, gpuHours }];
}

/** Of all its people, also of those who have left it. */
export function totalChargeOf({ jobs }: JobDeps, project: Project): ProjectCharge {
  const total = { name: project.name, since: project.since, cpuHours: 0, gpuHours: 0 };
  for (const { projects } of jobs.table.accounts.values()) {
    const { cpuHours = 0, gpuHours = 0 } = projects?.find((each) => isChargeOf(project, each)) ?? {};
    addTo(total, { cpuHours, gpuHours });
  }
  return total;
}

/** Decides for one pass which waiting jobs their projects hold back. */
export class Budgets {
  /** A long queue has few combinations of project and person. */
  readonly #known = new Map<string, Obstacle | undefined>();

  constructor(private readonly deps: JobDeps<'spec' | 'people'>) {}

  obstacleOf(job: Job): Obstacle | undefined {
    const submission = this.deps.jobs.table.submissionOf(job);
    if (!submission.hasProject) return undefined;
    const needsGpus = sizeOf(job, submission).gpus > 0;
    const key = `${submission.account} ${needsGpus} ${submission.personId} ${submission.user}`;
    if (!this.#known.has(key)) this.#known.set(key, this.#decide(submission, needsGpus));
    return this.#known.get(key);
  }

  #decide(submission: Submission, needsGpus: boolean): Obstacle | undefined {
    const project = projectOf(this.deps, submission);
    if (project === undefined) return undefined;
    const { name, cpuHours = Number.POSITIVE_INFINITY, gpuHours = Number.POSITIVE_INFINITY } = project;
    if (!isMember(this.deps, project, submission))
      return {
        reason: 'AccountNotAllowed',
        detail: msg`${submission.user} is no longer in the project ${name}`,
      };
    const charged = totalChargeOf(this.deps, project);
    const spent = (reason: string, budget: string): Obstacle => ({
      reason,
      detail: msg`the project ${name} has used its budget of ${budget} hours`,
    });
    if (charged.cpuHours >= cpuHours) return spent('AssocGrpCPUMinutesLimit', `${cpuHours} CPU`);
    return needsGpus && charged.gpuHours >= gpuHours
      ? spent('AssocGrpGRESMinutes', `${gpuHours} GPU`)
      : undefined;
  }
}
