/** Applies a queue's policy: to each submission, and to what may start in a pass. */

import { QueuePolicy } from '@drvs/contracts';
import { formatDuration } from '../commands/times.js';
import { JobError } from '../job-error.js';
import { Job, Submission, sizeOf } from '../records/job-record.js';

/** What a job takes of each limited thing. */
export interface Demand {
  readonly user: string;
  readonly cpus: number;
  readonly gpus: number;
  readonly licenses: Readonly<Record<string, number>>;
}

const violation = (reason: string, cause: string): JobError =>
  new JobError(`${reason}\nJob violates accounting/QOS policy: ${cause}`, { code: 'InsufficientResources' });

/** Slurm's reason, what the person or the queue has, and what the job needs of that. */
function limitsOf(policy: QueuePolicy, { user, cpus, gpus, licenses }: Demand) {
  const personal = [
    { reason: 'QOSMaxJobsPerUserLimit', what: 'running jobs', limit: policy.maxRunningJobs, need: 1 },
    { reason: 'QOSMaxCpuPerUserLimit', what: 'CPUs', limit: policy.maxCpus, need: cpus },
    { reason: 'QOSMaxGRESPerUser', what: 'GPUs', limit: policy.maxGpus, need: gpus },
  ].map((each) => ({ ...each, key: `${each.reason} ${user}` }));
  const common = (policy.licenses ?? []).map(({ name, count }) => ({
    reason: 'Licenses',
    what: `licenses of ${name}`,
    limit: count,
    need: Object.hasOwn(licenses, name) ? licenses[name]! : 0,
    key: name,
  }));
  return [...personal, ...common].flatMap(({ limit, ...rest }) =>
    limit === undefined || rest.need === 0 ? [] : { ...rest, limit },
  );
}

/** @param sliceCpus what an exclusive part may get */
export function demandOf(
  job: Pick<Job, 'run'>,
  submission: Pick<Submission, 'user' | 'request'>,
  sliceCpus: number,
): Demand {
  const { user, request } = submission;
  const { cpus, gpus, parts } = sizeOf(job, submission);
  return {
    user,
    gpus,
    cpus: request.isExclusive && !job.run ? Math.max(cpus, parts * sliceCpus) : cpus,
    licenses: request.licenses ?? {},
  };
}

/** @throws JobError for a job that could never start */
export function requireWithinPolicy(policy: QueuePolicy, demand: Demand): void {
  const over = limitsOf(policy, demand).find(({ need, limit }) => need > limit);
  if (over)
    throw violation(over.reason, `it needs ${over.need} ${over.what}, and the limit is ${over.limit}`);
}

/** @returns the job's time limit, with the defaults. @throws JobError */
export function limitSecondsOf(
  { defaultMinutes, maxMinutes }: QueuePolicy,
  asked: number | undefined,
): number | undefined {
  const seconds = asked ?? ((defaultMinutes ?? maxMinutes ?? 0) * 60 || undefined);
  if (maxMinutes === undefined || seconds! <= maxMinutes * 60) return seconds;
  throw new JobError(
    `Requested time limit is invalid (missing or exceeds some limit)\nThe longest is ${formatDuration(maxMinutes * 60)}.`,
  );
}

/** @param queued how many jobs the person would have. @throws JobError */
export function requireQueuedWithin({ maxQueuedJobs }: QueuePolicy, queued: () => number): void {
  if (maxQueuedJobs !== undefined && queued() > maxQueuedJobs)
    throw violation(
      'QOSMaxSubmitJobPerUserLimit',
      `a person may have ${maxQueuedJobs} jobs that wait or run`,
    );
}

/** What the limits leave in one pass. Jobs take from it in their order, so small ones cannot starve a large one. */
export class Allowances {
  readonly #used = new Map<string, number>();

  constructor(private readonly policy: QueuePolicy) {}

  /** For a job that runs. */
  hold(demand: Demand): void {
    for (const { key, need } of limitsOf(this.policy, demand))
      this.#used.set(key, (this.#used.get(key) ?? 0) + need);
  }

  /** @returns how many of `count` equal jobs may start, and the reason if none */
  take(demand: Demand, count: number): { count: number; reason?: string } {
    const limits = limitsOf(this.policy, demand);
    const room = ({ key, limit, need }: (typeof limits)[number]): number =>
      Math.floor((limit - (this.#used.get(key) ?? 0)) / need);
    const full = limits.find((each) => room(each) < 1);
    if (full) {
      // A job beyond a limit that was lowered since holds up nobody.
      if (full.need <= full.limit) this.#used.set(full.key, full.limit);
      return { count: 0, reason: full.reason };
    }
    const taken = Math.min(count, ...limits.map(room));
    for (const { key, need } of limits) this.#used.set(key, (this.#used.get(key) ?? 0) + taken * need);
    return { count: taken };
  }
}
