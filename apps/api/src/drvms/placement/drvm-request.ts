import { randomUUID } from 'node:crypto';
import {
  AccountMode,
  ApplicationName,
  capabilitiesOf,
  DrvsError,
  DvosKind,
  GuestOptions,
  KEPT_FROM_JOBS_MIB,
  MAX_GUESTS,
  MIN_SLICE_CPU_MILLI,
  MIN_SLICE_MEMORY_MIB,
  msg,
  type PlanView,
  requireFeature,
  usableDiskGiB,
} from '@drvs/contracts';
import {
  MAX_SLICES,
  minNodesFor,
  type NodeSnapshot,
  type PlacementPlan,
  type PlacementRequest,
  type RejectedNode,
  type RejectionRule,
} from '@drvs/policy';
import { z } from 'zod';
import { Name } from '../../identity/tenants/tenants.service.js';
import { reworded } from '../../operations/reworded.js';
import type { Actor } from '../../platform/access/actor.js';
import { fromAmounts, sumAmounts, toAmounts } from '../../platform/resources/amounts.js';
import { OwnerReference } from '../model/drvm-owner.js';
import { plannedGuestMemory, vmSpecAsked } from './guest-request.js';
import { hostNeedsOf, NO_AFFINITIES, PLACEMENT_TERMS, placementRules } from './placement-terms.js';

const MAX_REPLICAS = 5;

export const NewDrvm = z.strictObject({
  name: Name,
  /** By name or id; without it the actor's own. */
  tenant: z.string().max(100).optional(),
  owner: OwnerReference.optional().describe('A user of the tenant, to whom the DRVM is then private'),
  dvos: DvosKind.optional().describe(
    'Default: the setting site.defaultDvos, which is linux on a new site; mol if no node offers linux',
  ),
  image: z
    .string()
    .regex(/^[a-z0-9-]{1,63}(@sha256:[0-9a-f]{64})?$/, 'expected NAME or NAME@DIGEST')
    .optional()
    .describe(
      "One of the tenant's images, NAME or NAME@DIGEST; by default `host` for linux, and Debian for vm",
    ),
  environment: Name.optional().describe("For linux: one of the tenant's software environments"),
  accounts: AccountMode.optional().describe(
    'For linux: `personal` gives each person a uid and a private home, and `site` their account and home on the nodes; `shared` is one account for all. Default: `personal`, and `shared` with an owner',
  ),
  guests: z
    .int()
    .min(1)
    .max(MAX_GUESTS)
    .optional()
    .describe('For vm: how many guests share its slices; by default 1'),
  ...GuestOptions.shape,
  applications: z
    .array(ApplicationName)
    .max(10)
    .optional()
    .describe('For linux: those that its card offers; by default jupyterlab and vscode'),
  /** vCPUs over all nodes. */
  cpu: z
    .number()
    .min(MIN_SLICE_CPU_MILLI / 1000)
    .max(10_000),
  memoryMiB: z.int().min(MIN_SLICE_MEMORY_MIB).max(1_000_000_000),
  diskGiB: z.int().min(0).max(1_000_000_000).default(1),
  networkMbps: z.int().min(0).max(100_000_000).default(0),
  /** How many nodes, or which; without it the policy decides. */
  nodes: z
    .union([z.int().min(1).max(MAX_SLICES), z.array(z.string().max(100)).min(1).max(MAX_SLICES)])
    .optional(),
  exclusive: z.boolean().default(false),
  /** The number of nodes with a replica of its primary, so that it survives the loss of any; more than 1 takes three nodes at least. */
  replicas: z.int().min(1).max(MAX_REPLICAS).default(1),
  replicate: z
    .boolean()
    .optional()
    .describe('Replicate the programs that are run in it by default; needs replicas'),
  /** Without it: `spread` over the nodes asked for, `pack` into as few as suffice when none were. */
  policy: z.enum(['spread', 'pack']).optional(),
  onDemand: z
    .boolean()
    .optional()
    .describe('It is created stopped, starts when it is used, and holds CPU and memory only while it runs'),
  ...PLACEMENT_TERMS,
  /** Only plan: nothing is changed, and the plan is returned. */
  dryRun: z.boolean().default(false),
});
export type NewDrvm = z.infer<typeof NewDrvm>;
/** A request after `withDefaults`. */
export type SettledDrvm = NewDrvm & { dvos: DvosKind };

/** By whose quota it is to go. @throws DrvsError InvalidInput where none is named, and the actor belongs to none */
export function tenantAsked({ tenantId }: Actor, { tenant }: Pick<NewDrvm, 'tenant'>): string {
  const reference = tenant ?? tenantId;
  if (reference !== null) return reference;
  throw new DrvsError('InvalidInput', 'a DRVM belongs to a department', {
    field: 'tenant',
    hint: 'Name the department; see `drvs tenant list`.',
  });
}

export function placementRequestOf(input: SettledDrvm, affinities = NO_AFFINITIES): PlacementRequest {
  const vm = vmSpecAsked(input);
  if (input.replicas > 1 && !vm) requireFeature(input.dvos, 'replicas', 'replicas');
  if (input.replicate) requireReplicas(input);
  const total = fromAmounts(input);
  const nodes = nodesFor(input);
  const replicas = vm ? 1 : input.replicas;
  // Disk is given in whole GiB, and a slice without any cannot hold a replica.
  if (replicas > 1 && total.diskGiB < replicas) total.diskGiB = minNodesFor(replicas);
  return {
    ...placementRules(input, total, affinities),
    host: hostNeedsOf(input.dvos, input.image),
    ...(vm?.guests === 1 && { hasLenders: true }),
    ...(capabilitiesOf(input.dvos).slurmJobs && { hasEvenSlices: true }),
    total,
    nodes,
    replicas,
    exclusive: input.exclusive,
    policy: input.policy ?? (nodes === null ? 'pack' : 'spread'),
  };
}

/** @throws DrvsError InvalidInput when the DRVM cannot replicate processes */
export function requireReplicas({ dvos, replicas }: { dvos: string; replicas: number }): void {
  requireFeature(dvos, 'replicas', 'replicate');
  if (replicas > 1) return;
  throw new DrvsError('InvalidInput', 'a process can be replicated only in a DRVM that has replicas', {
    field: 'replicate',
    hint: 'Create the DRVM with at least three nodes and `--replicas 2`, or run the program without `--replicate`.',
  });
}

/** @throws DrvsError InvalidInput when they are too few for what is to be kept on them */
function nodesFor({ nodes, replicas }: NewDrvm): NonNullable<NewDrvm['nodes']> | null {
  if (replicas === 1) return nodes ?? null;
  const least = minNodesFor(replicas);
  if (nodes === undefined) return least;
  if ((typeof nodes === 'number' ? nodes : nodes.length) >= least) return nodes;
  throw new DrvsError('InvalidInput', msg`a DRVM that keeps ${replicas} replicas needs ${least} nodes`, {
    field: 'nodes',
    hint: 'Two nodes cannot tell whether the other one is lost or cut off; a third, however small its slice, can.',
  });
}

/**
 * The plan as people and scripts read it. A caller limited to a tenant sees where its slices go and why, and of all other
 * nodes how many were left out for which reason.
 */
export function planViewOf(
  plan: PlacementPlan,
  asked: Pick<SettledDrvm, 'dvos' | 'replicas' | 'guests'>,
  snapshot: readonly NodeSnapshot[],
  isForWholeCluster: boolean,
): PlanView {
  const byId = new Map(snapshot.map((node) => [node.id, node]));
  const free = sumAmounts(snapshot.filter(({ state }) => state === 'up').map((node) => node.free));
  const taken = sumAmounts(plan.slices.map(({ amounts }) => amounts));
  return {
    id: randomUUID(),
    kind: 'drvm.create',
    snapshot: new Date().toISOString(),
    steps: plan.slices.map(({ nodeId, node, index, amounts, reason, why }) => {
      const before = byId.get(nodeId)?.free;
      const left =
        isForWholeCluster && before
          ? `; ${(before.cpuMilli - amounts.cpuMilli) / 1000} vCPU and ${before.memoryMiB - amounts.memoryMiB} MiB stay free`
          : '';
      return { action: 'drvm.place', node, index, ...toAmounts(amounts), reason: `${reason}${left}`, why };
    }),
    ...plannedGuestMemory(asked, plan),
    usableDiskGiB: usableDiskGiB(
      asked,
      plan.slices.map(({ index, amounts }) => ({ diskGiB: amounts.diskGiB, isHome: index === 0 })),
    ),
    largestJob: largestJobOf(asked.dvos, plan),
    gain: { slices: plan.slices.length },
    cost: isForWholeCluster
      ? {
          cpuFreeAfter: (free.cpuMilli - taken.cpuMilli) / 1000,
          memoryMiBFreeAfter: free.memoryMiB - taken.memoryMiB,
          diskGiBFreeAfter: free.diskGiB - (capabilitiesOf(asked.dvos).pooledFiles ? 0 : taken.diskGiB),
        }
      : {},
    rejected: isForWholeCluster
      ? plan.rejected.map(({ node, rule, reason }) => ({ what: node, rule, reason }))
      : countByRule(plan.rejected).map(([rule, nodes]) => ({
          what: `${nodes} node${nodes === 1 ? '' : 's'}`,
          rule,
          reason: rule,
        })),
  };
}

/** On the slice with the most memory. */
function largestJobOf(dvos: string, { slices }: PlacementPlan): PlanView['largestJob'] {
  const { slurmJobs, memoryOverheadMiB } = capabilitiesOf(dvos);
  if (!slurmJobs) return undefined;
  const { cpuMilli, memoryMiB } = slices
    .map(({ amounts }) => amounts)
    .sort((a, b) => b.memoryMiB - a.memoryMiB)[0]!;
  return { cpus: Math.ceil(cpuMilli / 1_000), memoryMiB: memoryMiB - memoryOverheadMiB - KEPT_FROM_JOBS_MIB };
}

export function countByRule(rejected: readonly RejectedNode[]): [RejectionRule, number][] {
  return [...Map.groupBy(rejected, ({ rule }) => rule)].map(([rule, nodes]) => [rule, nodes.length]);
}

/** A refusal without the names of the nodes and what each of them has free. */
export function withoutNodes(error: DrvsError): DrvsError {
  if (error.code !== 'InsufficientResources' || !error.details) return error;
  const { rejected: _, ...details } = error.details;
  return reworded(error, error.texts.message, details);
}
