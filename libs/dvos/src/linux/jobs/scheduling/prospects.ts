/** Decides in one pass where each waiting job could run. One that could run nowhere gets neither room nor licenses. */

import { joinMessages, msg, type Partition } from '@drvs/contracts';
import { type NodeOffer, type PlaceRequest, placeJob, type WaitingJob } from '@drvs/policy';
import { isOfFormerUser } from '../../../supervisor/people/former-users.js';
import { treeOf } from '../accounting/project-index.js';
import type { JobDeps } from '../job-deps.js';
import { isDisplaced, type Job, leftMsOf, qosOf, type Submission } from '../records/job-record.js';
import { heldPartsOf } from '../running/job-tasks.js';
import {
  type CapacityDeps,
  type JobSlice,
  jobSlices,
  misfitOf,
  nodeNamesOf,
  unsizedNodesOf,
} from './capacity.js';
import { nodesDueBefore } from './maintenance.js';
import { offersOf } from './node-offers.js';
import { NodeRules } from './node-rules.js';
import type { Obstacle } from './obstacle.js';
import { partitionsOfJob, policyOf, qosNamed, removedPartitions, termsObstacleOf } from './partitions.js';
import { kindOf } from './quick-failures.js';
import type { StartFailures } from './start-failures.js';

/** `obstacle` beside a request applies if the job neither starts nor gets a reservation. */
type Prospect = Partial<Pick<WaitingJob, 'request' | 'doubtfulNodes'>> & { obstacle?: Obstacle };
export type PartitionProspect = Prospect & { partition?: Partition };

/** By request: a text that a person's equal requests share. */
const keys = new WeakMap<object, string>();

export class Prospects {
  /** What the slices that take jobs have for them. */
  readonly nodes: (NodeOffer & { parts: number })[];
  readonly slices: JobSlice[];
  readonly rules: NodeRules;
  /** A long queue consists of few kinds of jobs. */
  readonly #known = new Map<string, Prospect>();

  constructor(
    private readonly deps: CapacityDeps & JobDeps<'spec'>,
    private readonly failures: StartFailures,
  ) {
    this.slices = jobSlices(deps);
    this.nodes = offersOf(deps, this.slices);
    this.rules = new NodeRules(deps);
  }

  /** One for each partition that the job may use, or a single obstacle. */
  of(job: Job, submission: Submission): PartitionProspect[] {
    if (isOfFormerUser(this.deps.spec().linux, submission))
      return [
        {
          obstacle: {
            reason: 'InvalidAccount',
            detail: msg`held because ${submission.user} no longer has access to the DRVM`,
          },
        },
      ];
    const partitions = partitionsOfJob(policyOf(this.deps), job, submission);
    if (partitions.length === 0) return [{ obstacle: removedPartitions(job, submission) }];
    return partitions.map((partition) => ({ ...this.#in(partition, job, submission), partition }));
  }

  #in(partition: Partition, job: Job, submission: Submission): Prospect {
    const { request, user } = submission;
    // A job that has started keeps the terms under which it did.
    if (job.run) return this.#decide(job, submission, partition);
    const obstacle = termsObstacleOf(
      policyOf(this.deps),
      partition,
      job,
      submission,
      treeOf(this.deps).pathOfJob(submission),
    );
    if (obstacle) return { obstacle };
    if (!keys.has(request)) keys.set(request, JSON.stringify([user, request]));
    // Only with a GPU does the time limit rule nodes out.
    const takesAllGpus = this.#takesAllGpus(job, submission, partition);
    const hasGpus = request.gpus || request.gpusPerRank || takesAllGpus;
    const key = partition.name + keys.get(request)! + (hasGpus ? `${job.limitSeconds} ${takesAllGpus}` : '');
    const avoided =
      submission.kind === 'batch' ? this.deps.jobs.quickFailures.avoidedBy(kindOf(job, submission)) : [];
    return this.#known.getOrInsertComputed(key + avoided.join(), () =>
      this.#decide(job, submission, partition, avoided),
    );
  }

  /** @param avoided nodes that the job uses only if it fits no other */
  #decide(job: Job, submission: Submission, partition: Partition, avoided: readonly string[] = []): Prospect {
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
    const asked = this.#requestOf(job, submission, partition);
    if (
      this.rules.excludesAll(
        this.rules.requestIn(partition, { ...asked, constraint: undefined, excludedNodes: undefined }),
      )
    )
      return {
        obstacle: {
          reason: 'PartitionConfig',
          detail: msg`the partition ${partition.name} has no node. A manager can give it one, or \`scontrol update JobId=JOB Partition=NAME\` chooses another`,
        },
      };
    if (this.rules.excludesAll(asked))
      return {
        obstacle: {
          reason: 'BadConstraints',
          detail: msg`its constraint and excluded nodes leave it no node of the partition ${partition.name}. \`scontrol update JobId=JOB Features=\` removes the constraint`,
        },
      };
    const nodeCount = job.run || asked.minParts === 1 ? asked.minParts : this.rules.nodeCountOf(partition);
    if (asked.minParts > nodeCount)
      return {
        obstacle: {
          reason: 'PartitionNodeLimit',
          detail: msg`the most nodes that a job may have in the partition ${partition.name} is ${nodeCount}`,
        },
      };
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
    if (avoided.length > 0 && placeJob(without(allowed, avoided), nodes))
      return this.#afterFailures(
        job,
        this.#narrowed({ ...without(allowed, avoided), suspectNodes: avoided }),
      );
    if (placeJob(allowed, nodes))
      return this.#afterFailures(job, job.run ? allowed : this.#narrowed(allowed));
    const lacksNodes =
      nodes.length < deps.peers.all().length + unsizedNodesOf(deps).length ||
      drained !== undefined ||
      due.length > 0;
    if (lacksNodes) return { obstacle: { reason: 'ReqNodeNotAvail', lacksResources: true } };
    const misfit = misfitOf(deps, scratch, asked, this.slices);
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

  /** Keeps a job within one CPU group, and off what GPU jobs need, unless it could then never start. */
  #narrowed(allowed: PlaceRequest): PlaceRequest {
    const { nodes } = this;
    const grouped = { ...allowed, staysInCpuGroup: true };
    const hasGroups = allowed.maxParts > 1 && nodes.some(({ cpuGroup }) => cpuGroup !== nodes[0]!.cpuGroup);
    const request = hasGroups && placeJob(grouped, nodes) ? grouped : allowed;
    const withoutGpus = nodes.filter(({ gpus }) => gpus === 0);
    const takesWholeNode = request.isExclusive || !(request.memoryMiB || request.memoryPerCpuMiB);
    return !takesWholeNode && withoutGpus.length < nodes.length && placeJob(request, withoutGpus)
      ? { ...request, sparesGpus: true }
      : request;
  }

  /** Where GPUs are rationed, a job gets only those that it asks for. One that is to be saved can have none. */
  #takesAllGpus(job: Job, submission: Submission, partition: Partition): boolean {
    const policy = policyOf(this.deps);
    return (
      submission.request.isExclusive === true &&
      !job.run &&
      !submission.isSavedAtLimit &&
      (policy.maxGpus ?? partition.maxGpus ?? qosNamed(policy, qosOf(submission))?.maxGpus) === undefined &&
      treeOf(this.deps)
        .pathOfJob(submission)
        .every(({ gpuHours, maxGpus }) => (gpuHours ?? maxGpus) === undefined)
    );
  }

  #requestOf(job: Job, submission: Submission, partition: Partition): PlaceRequest {
    const request = this.rules.requestIn(partition, submission.request);
    return {
      ...request,
      takesAllGpus: this.#takesAllGpus(job, submission, partition),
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
