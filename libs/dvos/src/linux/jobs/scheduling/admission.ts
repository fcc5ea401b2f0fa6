/** Decides at a submission or an update whether a job could ever start in one of its partitions. */
import { defaultPartitionOf, type Partition } from '@drvs/contracts';
import { treeOf } from '../accounting/project-index.js';
import { JobError } from '../job-error.js';
import { qosOf, type Submission } from '../records/job-record.js';
import { barrierOf, INVALID_NODE_COUNT } from './barriers.js';
import { type CapacityDeps, jobSlices, largestSliceCpus, misfitOf, unsizedNodesOf } from './capacity.js';
import { countGpuTypes, detectedGpusOf } from './gpu-types.js';
import { NodeRules, nodesMeeting, queueNodesOf } from './node-rules.js';
import { admits, onlyFor, partitionsOf, partitionsOfJob, policyOf, qosNamed } from './partitions.js';
import { demandOf, limitSecondsOf, requireWithinPolicy } from './queue-limits.js';
import type { ScratchSpace } from './scratch-space.js';

export type Applicant = Omit<Submission, 'id' | 'at' | 'weight'>;

export interface Admission {
  /** The first that takes the job. */
  readonly partition: Partition;
  /** With the defaults. */
  readonly limitSeconds: number | undefined;
}

const UNAVAILABLE = 'Requested node configuration is not available';

/** @param askedSeconds undefined for the default time limit. @throws JobError, with the refusal of the first partition */
export function admit(
  deps: CapacityDeps,
  scratch: ScratchSpace,
  submission: Applicant,
  askedSeconds: number | undefined,
  takesAnyPartition = false,
): Admission {
  const { constraint, preference, gpuType } = submission.request;
  for (const expression of [constraint, preference])
    if (expression !== undefined) nodesMeeting(deps, expression);
  if (gpuType !== undefined) requireGpuType(deps, gpuType);
  const refusals: JobError[] = [];
  for (const partition of candidatesOf(deps, submission, takesAnyPartition)) {
    try {
      return { partition, limitSeconds: admitTo(deps, scratch, partition, submission, askedSeconds) };
    } catch (error) {
      if (!(error instanceof JobError)) throw error;
      refusals.push(error);
    }
  }
  throw (
    refusals[0] ??
    new JobError('Invalid partition name specified', {
      hint: "The job's partition was removed. Choose another with Partition=NAME.",
    })
  );
}

/** `drvs run` and applications that name no partition may use any if the default one refuses them. */
function candidatesOf(deps: CapacityDeps, submission: Applicant, takesAny: boolean): readonly Partition[] {
  const policy = policyOf(deps);
  if (!takesAny) return partitionsOfJob(policy, {}, submission);
  const all = partitionsOf(policy);
  return [...new Set([defaultPartitionOf(all)!, ...all])];
}

/** @returns the job's time limit */
function admitTo(
  deps: CapacityDeps,
  scratch: ScratchSpace,
  partition: Partition,
  submission: Applicant,
  askedSeconds: number | undefined,
): number | undefined {
  const policy = policyOf(deps);
  if (!admits(partition, treeOf(deps).pathOfJob(submission)))
    throw new JobError('Invalid account or account/partition combination specified', {
      hint: onlyFor('partition', partition),
    });
  const qos = qosNamed(policy, qosOf(submission));
  const barrier = barrierOf(partition, qos, submission.request);
  if (barrier)
    throw new JobError(barrier.error, { hint: `${String(barrier.obstacle.detail).replace('the', 'The')}.` });
  // A service gets the longest time limit, and not the default one.
  const terms = submission.service ? { ...partition, defaultMinutes: Number.POSITIVE_INFINITY } : partition;
  const limitSeconds = limitSecondsOf(policy, askedSeconds, terms, qos);
  const rules = new NodeRules(deps);
  const request = rules.requestIn(partition, submission.request);
  const nodeCount = rules.nodeCountOf(partition);
  if (nodeCount === 0)
    throw new JobError(UNAVAILABLE, {
      code: 'InsufficientResources',
      hint: `The partition ${partition.name} has none of this DRVM's nodes. Choose another from sinfo -s, or ask a manager to check its nodes.`,
    });
  const barred = request.nodes?.find((node) => request.excludedNodes?.includes(node));
  if (barred !== undefined || rules.excludesAll(request))
    throw new JobError(UNAVAILABLE, {
      code: 'InsufficientResources',
      hint: `The partition ${partition.name} has no node${barred === undefined ? '' : ` ${barred}`} that --constraint and --exclude allow. See sinfo -o "%P %N %f".`,
    });
  if (request.minParts > nodeCount)
    throw new JobError(INVALID_NODE_COUNT, {
      hint: `The job needs ${request.minParts} nodes, and the partition ${partition.name} has ${nodeCount}. See sinfo -s.`,
    });
  const mayFitLater = unsizedNodesOf(deps).some((node) => !request.excludedNodes?.includes(node));
  const misfit = !mayFitLater && misfitOf(deps, scratch, request);
  if (misfit) throw misfit;
  const sliceCpus = largestSliceCpus(jobSlices(deps), request);
  requireWithinPolicy(policy, demandOf({}, submission, sliceCpus, partition.name));
  return limitSeconds;
}

function requireGpuType(deps: CapacityDeps, type: string): void {
  const { linux } = deps.spec();
  const counts = [
    ...jobSlices(deps).map(({ size }) => size.gpuTypes),
    ...queueNodesOf(deps).map(({ name }) =>
      countGpuTypes(linux, name, Object.keys(detectedGpusOf(linux, name))),
    ),
  ];
  const known = [...new Set(counts.flatMap((each) => Object.keys(each ?? {})))].filter(Boolean).sort();
  if (known.includes(type)) return;
  throw new JobError(UNAVAILABLE, {
    code: 'InsufficientResources',
    hint: `This DRVM has no GPU of the type ${type}${known.length > 0 ? `, only ${known.join(', ')}` : ''}. Leave the type out, or ask a manager to name it with \`drvs job gpu-type set\`.`,
  });
}
