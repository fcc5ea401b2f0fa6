/** What the slices have for jobs. */

import {
  capabilitiesOf,
  defaultPartitionOf,
  type JobRequest,
  KEPT_FROM_JOBS_MIB,
  personalShare,
  type SliceLoans,
} from '@drvs/contracts';
import { type NodeAmounts, type NodeOffer, placeJob } from '@drvs/policy';
import { type Params } from '../../../driver/methods.js';
import { slotsOf } from '../../../supervisor/init/settings.js';
import type { Parts } from '../../../supervisor/primary/parts.js';
import { JobError } from '../job-error.js';
import { countGpuTypes, detectedGpusOf, formatGpus } from './gpu-types.js';
import { partitionNamed, policyOf } from './partitions.js';
import type { ScratchSpace } from './scratch-space.js';

const MIB = 1_048_576;
/** What jobs get of a slice without memory. */
const EMPTY_MIB = -capabilitiesOf('linux').memoryOverheadMiB - KEPT_FROM_JOBS_MIB;
/** Tasks outside jobs take a CPU from the queue when they use this much of it. */
const BUSY_CPU = 0.75;
const NO_LOANS: SliceLoans = { lent: { cpus: 0, memoryMiB: 0 }, borrowed: [] };
const NO_CLASSES = { cpuMilli: 0, memoryMiB: 0 };

export interface JobSlice {
  readonly index: number;
  readonly isOpen: boolean;
  readonly size: NodeAmounts;
  /** What each of those CPUs is of a real one, since a slice's share is rounded up. */
  readonly cpuShare: number;
  /** With all that it may borrow. */
  readonly ceiling: NodeAmounts;
  /** Its size less what tasks outside jobs and the primary use. */
  readonly offered: NodeOffer;
  /** To preemptible jobs of other DRVMs. `size` includes it, and `offered` does not. */
  readonly lent: SliceLoans['lent'];
  /** The same, to the DRVMs of a course. */
  readonly toClasses: NodeAmounts;
  /** What tasks outside jobs may still use before they count. */
  readonly keptMiB: number;
  /** The keys of the GPUs that no job has. */
  readonly freeGpus: string[];
}

export type CapacityDeps = Parts<'table' | 'nodes' | 'peers' | 'spec'>;

/** Those that respond and run a release with jobs. */
export function jobSlices({ nodes, table, spec }: CapacityDeps): JobSlice[] {
  const { linux } = spec();
  const cpuGroups = new Map(linux?.nodes?.map(({ name, cpuGroup }) => [name, cpuGroup]));
  const tasks = Map.groupBy(
    table.outsideJobsOrWithGpus().filter(({ state }) => state !== 'lost'),
    ({ index }) => index,
  );
  return nodes.lastCounted().flatMap(({ index, name: node, isOpen, ...limits }) => {
    const terms = nodes.reportOf(index)?.jobs;
    if (terms === undefined) return [];
    // What it has borrowed belongs to single jobs (borrowing.ts).
    const { lent, borrowed, toClasses = NO_CLASSES } = terms.loans ?? NO_LOANS;
    const cpuMilli = borrowed.reduce(
      (own, loan) => own - loan.cpuMilli,
      limits.cpuMilli + toClasses.cpuMilli,
    );
    const memoryLimitBytes = borrowed.reduce(
      (own, loan) => own - loan.memoryMiB * MIB,
      limits.memoryLimitBytes + toClasses.memoryMiB * MIB,
    );
    const gpuTypes = countGpuTypes(linux, node, terms.gpus);
    const amounts = (milli: number, bytes: number): NodeAmounts => ({
      node,
      cpus: slotsOf({ cpuMilli: Math.max(cpuMilli, milli) }),
      memoryMiB: Math.max(0, Math.floor(Math.max(memoryLimitBytes, bytes) / MIB) - KEPT_FROM_JOBS_MIB),
      gpus: terms.gpus.length,
      gpuTypes,
    });
    // What an idle slice has lent comes back as soon as it is used.
    const size = amounts(terms.guaranteedCpuMilli, 0);
    const here = tasks.get(index) ?? [];
    const others = here.filter(({ record }) => !record.reservation);
    const usedCpus = others.reduce((sum, { cpus }) => sum + (cpus ?? 0), 0);
    const usedMiB = Math.ceil(
      others.reduce((sum, { memoryBytes }) => sum + memoryBytes, nodes.primaryBytesOn(index)) / MIB,
    );
    // With personal accounts, the agent takes CPU time from these tasks as soon as a job uses it.
    const yieldsCpus = others.some(({ record }) => record.account);
    const maxTakenCpus = yieldsCpus ? Math.floor(personalShare(size.cpus)) : Number.POSITIVE_INFINITY;
    const takenGpus = here.flatMap(({ record }) => record.reservation?.gpus ?? []);
    const cpuShare = Math.min(1, Math.max(cpuMilli, terms.guaranteedCpuMilli) / 1_000 / size.cpus);
    const classCpus = cpusGivenUp({ size, cpuShare }, toClasses.cpuMilli);
    return {
      index,
      isOpen,
      size,
      cpuShare,
      ceiling: amounts(terms.ceilingCpuMilli, terms.ceilingMemoryBytes),
      offered: {
        ...size,
        cpuGroup: cpuGroups.get(node),
        cpus: size.cpus - lent.cpus - classCpus - Math.min(maxTakenCpus, Math.floor(usedCpus + 1 - BUSY_CPU)),
        memoryMiB:
          size.memoryMiB -
          lent.memoryMiB -
          toClasses.memoryMiB -
          Math.max(0, usedMiB - KEPT_FROM_JOBS_MIB / 2),
      },
      lent,
      toClasses: { node, cpus: classCpus, memoryMiB: toClasses.memoryMiB, gpus: 0 },
      keptMiB: Math.max(0, KEPT_FROM_JOBS_MIB / 2 - usedMiB),
      freeGpus: terms.gpus.filter((key) => !takenGpus.includes(key)),
    };
  });
}

/** How many CPUs a slice offers less without this much of its share, since it rounds what is left up too. */
export const cpusGivenUp = (
  { size, cpuShare }: Pick<JobSlice, 'size' | 'cpuShare'>,
  cpuMilli: number,
): number =>
  cpuMilli === 0
    ? 0
    : size.cpus - Math.max(0, Math.ceil((Math.round(size.cpus * cpuShare * 1_000) - cpuMilli) / 1_000));

/** In real CPUs. */
export const reservedCpusOf = (
  parts: readonly { node: string; cpus: number }[],
  slices: readonly JobSlice[],
): number =>
  parts.reduce(
    (sum, { node, cpus }) => sum + cpus * (slices.find(({ size }) => size.node === node)?.cpuShare ?? 1),
    0,
  );

/** That of the named or the default partition. Otherwise half of a CPU's share, which leaves room for the tasks outside jobs. */
export function defaultMemoryPerCpuMiB(deps: CapacityDeps, partitionName?: string): number {
  const policy = policyOf(deps);
  const partition = partitionName
    ? partitionNamed(policy, partitionName)
    : defaultPartitionOf(policy.partitions ?? []);
  if (partition?.defaultMemoryPerCpuMiB) return partition.defaultMemoryPerCpuMiB;
  const shares = jobSlices(deps).map(({ size }) => Math.floor(size.memoryMiB / size.cpus / 2));
  return Math.max(KEPT_FROM_JOBS_MIB, shares.length > 0 ? Math.min(...shares) : 0);
}

type Ceiling = NodeAmounts & { parts: number };

/** Adds to a node's slice, which it creates if need be. */
function grow(slices: Ceiling[], node: string, cpuMilli: number, memoryMiB: number, gpus = 0): void {
  const at = slices.findIndex((slice) => slice.node === node);
  const before = slices[at] ?? { cpus: 0, memoryMiB: EMPTY_MIB, gpus: 0 };
  slices[at < 0 ? slices.length : at] = {
    ...before,
    node,
    cpus: slotsOf({ cpuMilli: before.cpus * 1_000 + cpuMilli }),
    memoryMiB: before.memoryMiB + memoryMiB,
    gpus: before.gpus + gpus,
    parts: 0,
  };
}

/** The slices as they will be once the drained nodes are restored. */
function afterRestore({ spec }: Parts<'spec'>, now: readonly Ceiling[]): Ceiling[] {
  const slices = [...now];
  const { linux } = spec();
  for (const { node, nowOn, cpuMilli, memoryMiB, gpus } of linux?.drained ?? []) {
    grow(slices, nowOn, -cpuMilli, -memoryMiB);
    grow(slices, node, cpuMilli, memoryMiB, gpus);
    const restored = slices.find((slice) => slice.node === node)!;
    if (gpus > 0) restored.gpuTypes = countGpuTypes(linux, node, Object.keys(detectedGpusOf(linux, node)));
  }
  return slices.filter(({ memoryMiB }) => memoryMiB > 0);
}

/** The nodes whose slices are neither peers nor drained, so that their size is unknown: they are leaving, arriving or fenced. */
export function unsizedNodesOf({ peers, spec }: Parts<'peers' | 'spec'>): string[] {
  const { nodes = [], drained = [] } = spec().linux ?? {};
  const sized = new Set([...peers.all().map(({ nodeName }) => nodeName), ...drained.map(({ node }) => node)]);
  return nodes.flatMap(({ name }) => (sized.has(name) ? [] : name));
}

/** The nodes of the DRVM's slices, also of those that are parked, leaving or arriving. A fenced node has none. */
export function nodeNamesOf(deps: Parts<'peers' | 'spec'>): string[] {
  const { linux, definition } = deps.spec();
  const parked = (linux?.drained ?? []).flatMap(({ node, nowOn }) => (nowOn === '' ? node : []));
  const moving = unsizedNodesOf(deps).filter(
    (name) => !definition?.parked?.some(({ nodeName }) => nodeName === name),
  );
  return [...new Set([...deps.peers.all().map(({ nodeName }) => nodeName), ...parked, ...moving])];
}

/** A slice that does not respond may be large enough. @returns why a request can never start, and the remedy */
export function misfitOf(
  deps: CapacityDeps,
  scratch: ScratchSpace,
  request: JobRequest,
  slices = jobSlices(deps),
): JobError | undefined {
  const ceilings = slices.map(({ ceiling }) => ({ ...ceiling, parts: 0 }));
  if (ceilings.length < deps.peers.all().length) return undefined;
  const layouts = [ceilings, afterRestore(deps, ceilings)];
  const withScratch = (slice: Ceiling): Ceiling => ({
    ...slice,
    scratchMiB: scratch.maxMiB(slice.node, request),
  });
  if (layouts.some((layout) => placeJob(request, layout.map(withScratch)))) return undefined;
  const allowed = ceilings.filter(({ node }) => !request.excludedNodes?.includes(node));
  const gpusOf = ({ gpus, gpuTypes }: NodeAmounts): string =>
    request.gpuType && gpus > 0 ? formatGpus(gpuTypes) : `${gpus} GPUs`;
  const offer = (describe: (slice: NodeAmounts) => string): string =>
    [...Map.groupBy(allowed.map(withScratch), describe)]
      .map(([size, same]) => `${same.length} ${same.length === 1 ? 'node' : 'nodes'} with ${size}`)
      .join('; ') || 'no node';
  const code = 'InsufficientResources';
  if (layouts.some((layout) => placeJob(request, layout)))
    return new JobError('Temporary disk specification can not be satisfied', {
      code,
      hint: `The job needs ${request.scratchMiB}M of scratch space on each node, and this DRVM offers it ${offer(({ scratchMiB = 0 }) => `${scratchMiB}M`)}. Ask for less with --tmp${scratch.isShared(request) ? ', or for a whole node with --exclusive' : ''}.`,
    });
  return new JobError('Requested node configuration is not available', {
    code,
    hint: `This DRVM offers ${allowed.length < ceilings.length ? 'this job' : 'jobs'} ${offer((slice) => `${slice.cpus} CPUs, ${slice.memoryMiB}M and ${gpusOf(slice)}`)}. Ask for less, or enlarge it with \`drvs drvm resize\`.`,
  });
}

/** What an exclusive part of the request may get. */
export const largestSliceCpus = (slices: readonly JobSlice[], { excludedNodes }: JobRequest): number =>
  Math.max(1, ...slices.flatMap(({ size }) => (excludedNodes?.includes(size.node) ? [] : size.cpus)));

/** @returns whether one of a job's requests fits the slices now, and none would after the drain */
export function unfitAfterDrain(
  deps: CapacityDeps,
  { node, gains }: Params<'job.listUnfit'>,
): (requests: readonly JobRequest[]) => boolean {
  const before = jobSlices(deps).map(({ ceiling }) => ({ ...ceiling, parts: 0 }));
  const after = before.filter((slice) => slice.node !== node);
  for (const [name, own] of Map.groupBy(gains, (gain) => gain.node)) {
    const sum = (amount: 'cpuMilli' | 'memoryMiB'): number =>
      own.reduce((total, gain) => total + gain[amount], 0);
    grow(after, name, sum('cpuMilli'), sum('memoryMiB'));
  }
  // As in the scheduler, a job is not held to a node that has left.
  const withoutNode = (request: JobRequest): JobRequest => ({
    ...request,
    nodes: request.nodes?.filter((name) => name !== node),
  });
  return (requests) =>
    requests.some((request) => placeJob(request, before)) &&
    !requests.some((request) => placeJob(withoutNode(request), after));
}
