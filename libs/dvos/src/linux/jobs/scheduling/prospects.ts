/** Decides in one pass where each waiting job could run. One that could run nowhere gets neither room nor licenses. */

import { joinMessages, type Localizable, msg } from '@drvs/contracts';
import { type NodeAmounts, type PlaceRequest, placeJob, type WaitingJob } from '@drvs/policy';
import { isOfFormerUser } from '../../../supervisor/people/former-users.js';
import { projectOf } from '../accounting/projects.js';
import type { JobDeps } from '../job-deps.js';
import { isDisplaced, type Job, leftMsOf, type Submission } from '../records/job-record.js';
import { heldPartsOf } from '../running/job-tasks.js';
import { type CapacityDeps, type JobSlice, jobSlices, misfitOf, nodeNamesOf } from './capacity.js';
import { nodesDueBefore } from './maintenance.js';
import type { StartFailures } from './start-failures.js';

export interface Obstacle {
  /** As `squeue` shows it. */
  readonly reason: string;
  readonly detail?: Localizable;
  /** The job could start in a larger DRVM. */
  readonly lacksResources?: boolean;
}

/** `obstacle` beside a request applies if the job neither starts nor gets a reservation. */
type Prospect = Partial<Pick<WaitingJob, 'request' | 'doubtfulNodes'>> & { obstacle?: Obstacle };

/** By request: a text that a person's equal requests share. */
const keys = new WeakMap<object, string>();

export class Prospects {
  /** What the slices that take jobs have for them. */
  readonly nodes: (NodeAmounts & { parts: number })[];
  readonly #slices: JobSlice[];
  /** A long queue consists of few kinds of jobs. */
  readonly #known = new Map<string, Prospect>();

  constructor(
    private readonly deps: CapacityDeps & JobDeps<'spec'>,
    private readonly failures: StartFailures,
  ) {
    this.#slices = jobSlices(deps);
    this.nodes = this.#slices.flatMap(({ isOpen, offered }) =>
      isOpen ? { ...offered, scratchMiB: deps.jobs.scratch.offeredMiB(offered.node), parts: 0 } : [],
    );
  }

  of(job: Job, submission: Submission): Prospect {
    const { request, user } = submission;
    if (isOfFormerUser(this.deps.spec().linux, submission))
      return {
        obstacle: {
          reason: 'InvalidAccount',
          detail: msg`held because ${user} no longer has access to the DRVM`,
        },
      };
    if (job.run) return this.#decide(job, submission);
    if (!keys.has(request)) keys.set(request, JSON.stringify([user, request]));
    // Only with a GPU does the time limit rule nodes out.
    const takesAllGpus = this.#takesAllGpus(job, submission);
    const hasGpus = request.gpus || request.gpusPerRank || takesAllGpus;
    const key = keys.get(request)! + (hasGpus ? `${job.limitSeconds} ${takesAllGpus}` : '');
    if (!this.#known.has(key)) this.#known.set(key, this.#decide(job, submission));
    return this.#known.get(key)!;
  }

  #decide(job: Job, submission: Submission): Prospect {
    const { deps, nodes } = this;
    const { siteAccounts, drained } = deps.spec().linux ?? {};
    const { owner, user } = submission;
    if (owner && siteAccounts?.includes(owner.name) === false)
      return {
        obstacle: {
          reason: 'InvalidAccount',
          detail: msg`no user of the department has the site account ${owner.name}`,
        },
      };
    const { scratch } = deps.jobs;
    const asked = this.#requestOf(job, submission);
    if (asked.scratchMiB) void scratch.refresh();
    const getsGpus = ({ nodeName }: { nodeName: string }): boolean =>
      asked.takesAllGpus
        ? nodes.some(({ node, gpus }) => node === nodeName && gpus > 0)
        : Boolean(asked.gpus || asked.gpusPerRank);
    const due = nodesDueBefore(deps.peers.all().filter(getsGpus), leftMsOf(job), Date.now());
    const allowed = {
      ...without(asked, due),
      scratchLeftMiB: scratch.isShared(asked) ? scratch.leftMiB(user) : undefined,
    };
    if (placeJob(allowed, nodes)) return this.#afterFailures(job, allowed);
    const lacksNodes = nodes.length < deps.peers.all().length || drained !== undefined || due.length > 0;
    if (lacksNodes) return { obstacle: { reason: 'ReqNodeNotAvail', lacksResources: true } };
    const misfit = misfitOf(deps, scratch, asked, this.#slices);
    if (misfit)
      return {
        obstacle: {
          reason: 'BadConstraints',
          detail: joinMessages([misfit.texts.message, misfit.texts.hint ?? ''], '. '),
        },
      };
    return placeJob({ ...asked, scratchMiB: undefined }, nodes)
      ? { obstacle: { reason: 'Resources', detail: 'it waits for scratch space' } }
      : { obstacle: { reason: 'Resources', lacksResources: true } };
  }

  /** Where GPUs are rationed, a job gets only those that it asks for. One that is to be saved can have none. */
  #takesAllGpus(job: Job, submission: Submission): boolean {
    return (
      submission.request.isExclusive === true &&
      !job.run &&
      !submission.isSavedAtLimit &&
      this.deps.spec().linux?.queue?.maxGpus === undefined &&
      projectOf(this.deps, submission)?.gpuHours === undefined
    );
  }

  #requestOf(job: Job, submission: Submission): PlaceRequest {
    const { request } = submission;
    return {
      ...request,
      takesAllGpus: this.#takesAllGpus(job, submission),
      // A drain takes a node out of the DRVM, and moves a job off the nodes that it has asked for.
      nodes: isDisplaced(job)
        ? undefined
        : request.nodes?.filter((name) => nodeNamesOf(this.deps).includes(name)),
      savedParts: job.run && heldPartsOf(this.deps, job),
    };
  }

  #afterFailures(job: Job, allowed: PlaceRequest): Prospect {
    const failures = this.failures.of(job);
    if (failures.length === 0) return { request: allowed };
    const obstacle = { reason: 'JobLaunchFailure', detail: failures.at(-1)!.detail };
    const request = without(
      allowed,
      failures.flatMap(({ node, retryAt }) => (retryAt > Date.now() ? node : [])),
    );
    return placeJob(request, this.nodes)
      ? { request, doubtfulNodes: failures.map(({ node }) => node), obstacle }
      : { obstacle };
  }
}

const without = (request: PlaceRequest, nodes: readonly string[]): PlaceRequest => ({
  ...request,
  excludedNodes: [...(request.excludedNodes ?? []), ...nodes],
});
