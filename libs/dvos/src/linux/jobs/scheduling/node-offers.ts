/** What the scheduler may hand out on each node, and which nodes it should spare. */
import { defaultPartitionOf } from '@drvs/contracts';
import { isInPartition, type NodeOffer } from '@drvs/policy';
import { nodesWithLoneCpu } from '../../../supervisor/primary/lone-cpus.js';
import type { JobDeps } from '../job-deps.js';
import type { CapacityDeps, JobSlice } from './capacity.js';
import { queueNodesOf } from './node-rules.js';
import { partitionsOf, policyOf } from './partitions.js';

/** A node with this many times the median memory per CPU is a large-memory node. */
const LARGE_MEMORY_FACTOR = 1.5;
const DEFAULT_KEPT_CPUS_PER_GPU = 1;
/** Each weight exceeds the sum of those after it. */
const SCARCITY = { gpus: 8, largeMemory: 4, otherPartition: 2, loneCpu: 1 };

const memoryPerCpuOf = ({ size }: JobSlice): number => size.memoryMiB / size.cpus;

export function offersOf(
  deps: CapacityDeps & JobDeps,
  slices: readonly JobSlice[],
): (NodeOffer & { parts: number })[] {
  const policy = policyOf(deps);
  const { keptCpusPerGpu = DEFAULT_KEPT_CPUS_PER_GPU } = policy;
  const usual = slices.map(memoryPerCpuOf).sort((a, b) => a - b)[(slices.length - 1) >> 1] ?? 0;
  const all = partitionsOf(policy);
  const special = all.filter(
    (each) => each !== defaultPartitionOf(all) && (each.nodes?.length || each.features?.length),
  );
  const inSpecial = new Set(
    queueNodesOf(deps).flatMap((node) =>
      special.some((each) => isInPartition(each, node)) ? node.name : [],
    ),
  );
  const loneCpus = nodesWithLoneCpu(deps.spec().linux?.nodes);
  return slices
    .filter(({ isOpen }) => isOpen)
    .map((slice) => {
      const { node, gpus } = slice.offered;
      const keptMiB = Math.floor(keptCpusPerGpu * memoryPerCpuOf(slice));
      return {
        ...slice.offered,
        scratchMiB: deps.jobs.scratch.offeredMiB(node),
        scarcity:
          (gpus > 0 ? SCARCITY.gpus : 0) +
          (memoryPerCpuOf(slice) > LARGE_MEMORY_FACTOR * usual ? SCARCITY.largeMemory : 0) +
          (inSpecial.has(node) ? SCARCITY.otherPartition : 0) +
          (loneCpus.has(node) ? SCARCITY.loneCpu : 0),
        keptPerGpu: gpus > 0 ? { cpus: keptCpusPerGpu, memoryMiB: keptMiB } : undefined,
        parts: 0,
      };
    });
}
