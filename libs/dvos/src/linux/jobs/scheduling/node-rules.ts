/** Turns the rule of a job into the nodes that it excludes now. The set is never stored, since slices come and go. */
import type {
  JobRequest,
  Localizable,
  NodeRule,
  Partition,
  QueueNode,
  SuspendedRules,
} from '@drvs/contracts';
import {
  exclusionsOf,
  InvalidConstraint,
  isInPartition,
  type PlaceRequest,
  parseConstraint,
} from '@drvs/policy';
import type { Parts } from '../../../supervisor/primary/parts.js';
import { JobError } from '../job-error.js';
import type { Job, Submission } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import { partitionsOfJob, policyOf } from './partitions.js';

type RuleDeps = Parts<'spec' | 'peers'>;
type TaskOfJob = { job?: number; pid: number };
type TaskRuleDeps = RuleDeps & {
  readonly jobs: { readonly table: JobTable };
  readonly scheduling: { readonly advanceReservations: { closedTo(task: TaskOfJob): string[] } };
};

const MAX_LISTED_FEATURES = 40;

/** The nodes of the DRVM's slices in any state, and those that a drain has taken slices from. */
export function queueNodesOf({ spec, peers }: RuleDeps): QueueNode[] {
  const { nodes = [], drained = [] } = spec().linux ?? {};
  const known = new Map(nodes.map((node) => [node.name, node]));
  const names = new Set([
    ...peers.all().map(({ nodeName }) => nodeName),
    ...drained.map(({ node }) => node),
    ...known.keys(),
  ]);
  return [...names].map((name) => known.get(name) ?? { name, features: [] });
}

/** Undefined if the job may use any node. */
function ruleOf({ constraint, excludedNodes }: JobRequest, partition: Partition): NodeRule | undefined {
  const hasSomeNodes = Boolean(partition.nodes?.length || partition.features?.length);
  if (!hasSomeNodes && constraint === undefined && excludedNodes === undefined) return undefined;
  return { partition: hasSomeNodes ? partition.name : undefined, constraint, excludedNodes };
}

/** The rule of the job that a task belongs to. */
export function ruleOfTask(deps: TaskRuleDeps, task: TaskOfJob): NodeRule | undefined {
  const job = deps.jobs.table.find(task.job ?? 0);
  if (!job?.run) return undefined;
  const submission = deps.jobs.table.submissionOf(job);
  const rule = ruleOf(submission.request, partitionsOfJob(policyOf(deps), job, submission)[0]!);
  const reservedNodes = deps.scheduling.advanceReservations.closedTo(task);
  return reservedNodes.length > 0 ? { ...rule, reservedNodes } : rule;
}

/** What reservations close now may be open again when the tasks resume, so it is left out. */
export function suspendedRulesOf(
  deps: TaskRuleDeps,
  tasks: readonly { record: TaskOfJob & { node: string } }[],
): SuspendedRules | undefined {
  const all = tasks.flatMap(({ record }) => {
    const { reservedNodes: _, ...rule } = ruleOfTask(deps, record) ?? {};
    return Object.keys(rule).length > 0 ? { node: record.node, rule } : [];
  });
  return all.length > 0 ? [...new Map(all.map((each) => [JSON.stringify(each), each])).values()] : undefined;
}

/** Why a task must not move to a node; undefined if it may. */
export function whyExcluded(deps: TaskRuleDeps, record: TaskOfJob, node: string): Localizable | undefined {
  const rule = ruleOfTask(deps, record);
  const target = rule && queueNodesOf(deps).find(({ name }) => name === node);
  return target && exclusionsOf(rule, policyOf(deps).partitions)(target);
}

/** @returns the nodes that meet the expression. @throws JobError if it is malformed, or names a feature that no node has */
export function nodesMeeting(deps: RuleDeps, expression: string): string[] {
  const nodes = queueNodesOf(deps);
  const known = [...new Set(nodes.flatMap(({ features }) => features))].sort();
  const refuse = (hint: string): JobError => new JobError('Invalid feature specification', { hint });
  try {
    const { names, isMetBy } = parseConstraint(expression);
    const unknown = names.find((name) => !known.includes(name));
    if (unknown === undefined) return nodes.flatMap(({ name, features }) => (isMetBy(features) ? name : []));
    throw refuse(
      `No node of this DRVM has the feature ${unknown}. Its features include ${known.slice(0, MAX_LISTED_FEATURES).join(', ') || 'none'}; see sinfo -o "%N %f".`,
    );
  } catch (error) {
    if (!(error instanceof InvalidConstraint)) throw error;
    throw refuse(`The expression cannot be read: ${error.message}. Join features with &, | and parentheses.`);
  }
}

/** Evaluates each distinct rule once, so an instance must not outlive one pass or request. */
export class NodeRules {
  readonly #excluded = new Map<string, string[]>();
  readonly #partitions = new Map<string | undefined, Partition>();
  #nodes: QueueNode[] | undefined;

  constructor(private readonly deps: RuleDeps) {}

  get nodes(): QueueNode[] {
    this.#nodes ??= queueNodesOf(this.deps);
    return this.#nodes;
  }

  /** The request, with all nodes outside the partition and its constraint in `excludedNodes`. */
  requestIn(partition: Partition, request: JobRequest): PlaceRequest {
    const rule = ruleOf(request, partition);
    const { preference } = request;
    const maxParts = Math.max(
      request.minParts,
      Math.min(request.maxParts, partition.maxNodes ?? request.maxParts),
    );
    if (rule === undefined && preference === undefined && maxParts === request.maxParts) return request;
    return {
      ...request,
      maxParts,
      excludedNodes: rule && this.#excludedBy(rule),
      avoidedNodes: preference === undefined ? undefined : this.#excludedBy({ constraint: preference }),
    };
  }

  /** For each partition that the job may use. A job that has started has exactly one. */
  requestsOf(job: Pick<Job, 'run'>, submission: Submission): PlaceRequest[] {
    return partitionsOfJob(policyOf(this.deps), job, submission).map((partition) =>
      this.requestIn(partition, submission.request),
    );
  }

  /** The partition of a job that has started. */
  partitionAfterStart(job: Job, submission: Submission): Partition {
    return this.#partitions.getOrInsertComputed(
      job.run!.partition,
      () => partitionsOfJob(policyOf(this.deps), job, submission)[0]!,
    );
  }

  /** The nodes to which a job that has started must not move. */
  excludedAfterStart(job: Job, submission: Submission): string[] | undefined {
    const rule = ruleOf(submission.request, this.partitionAfterStart(job, submission));
    return rule && this.#excludedBy(rule);
  }

  /** Infinite without partitions, where the parts of a job may share a node, so that scripts of larger sites run. */
  nodeCountOf(partition: Partition): number {
    if (!policyOf(this.deps).partitions?.includes(partition)) return Number.POSITIVE_INFINITY;
    return this.nodes.filter((node) => isInPartition(partition, node)).length;
  }

  excludesAll({ excludedNodes = [] }: JobRequest): boolean {
    return this.nodes.length > 0 && excludedNodes.length >= this.nodes.length;
  }

  #excludedBy(rule: NodeRule): string[] {
    const isOnlyPartition = rule.constraint === undefined && rule.excludedNodes === undefined;
    return this.#excluded.getOrInsertComputed(
      isOnlyPartition ? rule.partition! : JSON.stringify(rule),
      () => {
        const whyNot = exclusionsOf(rule, policyOf(this.deps).partitions);
        return this.nodes.flatMap((node) => (whyNot(node) ? node.name : []));
      },
    );
  }
}
