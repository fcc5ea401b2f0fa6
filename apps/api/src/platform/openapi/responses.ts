import {
  type AllocationView,
  type Amounts,
  type ClusterPlanStep,
  type ClusterPlanView,
  Device,
  type DrvmNetworkView,
  type DrvmRulesView,
  type DrvmView,
  type LoanView,
  type NeighboursView,
  NetworkInterface,
  type NewTokenView,
  type NodeDetailView,
  NodeInventory,
  type NodeView,
  OPERATION_KINDS,
  OPERATION_STATES,
  type OperationView,
  PLAN_KINDS,
  type PlanRejectionView,
  PROBATIONS,
  type Problem,
  QUOTA_REQUEST_STATES,
  type QuotaRequestView,
  ROLES,
  type SupposedClusterView,
  type TenantView,
  type TokenView,
  type UserView,
  type WhatIfView,
} from '@drvs/contracts';
import { z } from 'zod';

/** The answers of REST as schemas, for OpenAPI; the compiler holds each to its view in the contracts. */
const time = z.iso.datetime();
const id = z.string();

const AmountsResponse = z.object({
  cpu: z.number().describe('vCPUs'),
  memoryMiB: z.number(),
  diskGiB: z.number(),
  networkMbps: z.number(),
}) satisfies z.ZodType<Amounts>;

export const ProblemResponse = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  code: z.string(),
  detail: z.string(),
  hint: z.string().optional(),
  field: z.string().optional(),
  details: z.record(z.string(), z.unknown()).optional(),
}) satisfies z.ZodType<Problem>;

const RoleResponse = z.enum(ROLES);

export const ViewerResponse = z.object({
  id,
  name: z.string(),
  role: RoleResponse,
  tenant: z.string().nullable(),
  viewUntil: time
    .nullable()
    .describe('Until then one sees what others see, and changes nothing; null when one is oneself'),
  viewed: z.string().nullable().describe('The person who sees so; null for a department'),
  csrfToken: z.string().optional(),
});
export const LoginResponse = z.object({ user: ViewerResponse, csrfToken: z.string() });

export const AllocationResponse = z.object({
  id,
  drvm: z.string(),
  drvmId: id,
  tenant: z.string(),
  node: z.string(),
  index: z.int(),
  cpu: z.number(),
  memoryMiB: z.int(),
  diskGiB: z.int(),
  networkMbps: z.int(),
  exclusive: z.boolean(),
}) satisfies z.ZodType<AllocationView>;

export const NodeResponse = z.object({
  name: z.string(),
  id,
  state: z.enum(['up', 'down', 'draining', 'drained', 'off']),
  capacity: AmountsResponse,
  reserved: AmountsResponse,
  allocated: AmountsResponse,
  used: AmountsResponse,
  exclusiveTo: z.string().nullable(),
  probation: z.enum(PROBATIONS),
  taints: z.array(z.string()),
  rack: z.string().nullable(),
  site: z.string().nullable(),
  labels: z.record(z.string(), z.string()),
  lastSeenAt: time.nullable(),
  agentVersion: z.string(),
  generation: z.int(),
}) satisfies z.ZodType<NodeView>;

export const NodeDetailResponse = NodeResponse.extend({
  host: AmountsResponse,
  interfaces: z.array(NetworkInterface),
  devices: z.array(Device),
  traits: z.array(z.string()),
  enforcement: NodeInventory.shape.enforcement,
  allocations: z.array(AllocationResponse),
}) satisfies z.ZodType<NodeDetailView>;

const SightResponse = z.object({
  node: z.string(),
  state: z.enum(['alive', 'suspect', 'dead']),
  heardAt: time.nullable(),
  roundTripMs: z.number().nullable(),
});

export const NeighboursResponse = z.object({
  node: z.string(),
  consensus: z.object({ leader: z.string(), voters: z.array(z.string()) }).optional(),
  seenBy: z.array(SightResponse),
  sees: z.array(
    SightResponse.extend({ load: z.object({ cpu: z.number(), memoryMiB: z.number(), at: time }).nullable() }),
  ),
}) satisfies z.ZodType<NeighboursView>;

export const TenantResponse = z.object({
  id,
  name: z.string(),
  quota: AmountsResponse.partial(),
  used: AmountsResponse,
  devices: z.object({
    quota: z.record(z.string(), z.int()),
    used: z.record(z.string(), z.int()),
  }),
  weight: z.number(),
  dominantShare: z.object({ share: z.number(), class: z.string().nullable() }),
  generation: z.int(),
}) satisfies z.ZodType<TenantView>;

export const QuotaRequestResponse = z.object({
  id,
  tenant: z.string(),
  state: z.enum(QUOTA_REQUEST_STATES),
  more: AmountsResponse.describe('By which the quota is to grow; 0 where nothing is asked'),
  reason: z.string(),
  requestedBy: z.string(),
  createdAt: time,
  granted: AmountsResponse.nullable().describe('By which it has grown; null unless approved'),
  answer: z.string().describe('What was said with the decision'),
  decidedBy: z.string().nullable(),
  decidedAt: time.nullable(),
}) satisfies z.ZodType<QuotaRequestView>;

export const UserResponse = z.object({
  id,
  name: z.string(),
  tenant: z.string().nullable(),
  role: RoleResponse,
  createdAt: time,
  generation: z.int(),
  password: z.string().optional(),
}) satisfies z.ZodType<UserView>;

export const TokenResponse = z.object({
  id,
  parentId: id.nullable(),
  name: z.string(),
  tenant: z.string().nullable(),
  role: RoleResponse,
  createdAt: time,
  expiresAt: time.nullable(),
  lastUsedAt: time.nullable(),
}) satisfies z.ZodType<TokenView>;

export const NewTokenResponse = z.object({
  token: z.string(),
  id,
  expiresAt: time.nullable(),
}) satisfies z.ZodType<NewTokenView>;

export const EnrolmentTokenResponse = z.object({ token: z.string(), expiresAt: time });

export const DrvmResponse = z.object({
  name: z.string(),
  id,
  tenant: z.string(),
  dvos: z.string(),
  state: z.enum(['creating', 'running', 'stopped', 'degraded', 'failed']),
  detail: z.string(),
  nodes: z.array(
    z.object({
      node: z.string(),
      index: z.int(),
      cpu: z.number(),
      memoryMiB: z.int(),
      diskGiB: z.int(),
      state: z.string(),
      isolation: z.string(),
      isHome: z.boolean(),
      isInStep: z.boolean(),
      ceilingCpu: z.number(),
      heldCpu: z.number(),
    }),
  ),
  replicas: z.int(),
  protection: z
    .object({
      isProtected: z.boolean(),
      reason: z.enum(['not-replicated', 'too-few-nodes', 'no-primary', 'no-replica', 'no-quorum']).nullable(),
      detail: z.string(),
    })
    .optional(),
  createdAt: time,
  generation: z.int(),
}) satisfies z.ZodType<DrvmView>;

export const LoanResponse = z.object({
  id,
  node: z.string(),
  drvm: z.string(),
  drvmId: id,
  tenant: z.string(),
  side: z.enum(['lends', 'borrows']),
  cpu: z.number(),
  guaranteedCpu: z.number(),
  heldCpu: z.number(),
  ceilingCpu: z.number(),
  since: time,
}) satisfies z.ZodType<LoanView>;

export const OperationResponse = z.object({
  id,
  kind: z.enum(OPERATION_KINDS),
  state: z.enum(OPERATION_STATES),
  progress: z.number(),
  subject: z.string(),
  steps: z.array(
    z.object({
      name: z.string(),
      state: z.enum(['pending', 'running', 'succeeded', 'failed', 'skipped', 'compensated']),
      startedAt: time.nullable(),
      endedAt: time.nullable(),
      error: z.string().nullable(),
    }),
  ),
  result: z.unknown(),
  error: z.object({ code: z.string(), message: z.string(), hint: z.string().optional() }).nullable(),
  requestedBy: z.string(),
  deadlineAt: time.nullable().optional(),
  awaits: z.array(z.string()).optional(),
  lostProcesses: z
    .array(
      z.object({
        drvm: z.string(),
        pid: z.int(),
        command: z.string(),
        node: z.string(),
        reason: z.string(),
        isRestarted: z.boolean(),
      }),
    )
    .optional(),
  createdAt: time,
  endedAt: time.nullable(),
}) satisfies z.ZodType<OperationView>;

export const DrvmRulesResponse = z.object({
  drvm: z.string(),
  drvmId: id,
  affinity: z.array(z.string()),
  antiAffinity: z.array(z.string()),
  require: z.array(z.string()),
  forbid: z.array(z.string()),
  tolerate: z.array(z.string()),
  broken: z.array(z.object({ node: z.string(), rule: z.string(), reason: z.string() })),
  generation: z.int(),
}) satisfies z.ZodType<DrvmRulesView>;

export const DrvmNetworkResponse = z.object({
  drvm: z.string(),
  drvmId: id,
  outbound: z.array(z.string()),
  publish: z.array(z.object({ node: z.string(), port: z.int(), to: z.int() })),
  generation: z.int(),
}) satisfies z.ZodType<DrvmNetworkView>;

export const DrvmOperationResponse = z.object({ operation: OperationResponse, drvm: DrvmResponse });

export const DrvmBatchResponse = z.object({
  items: z.array(z.object({ operationId: id, drvm: DrvmResponse })),
});

export const PlanResponse = z.object({
  id,
  kind: z.string(),
  snapshot: z.string(),
  steps: z.array(
    z.object({
      action: z.string(),
      node: z.string(),
      index: z.int(),
      cpu: z.number(),
      memoryMiB: z.int(),
      diskGiB: z.int(),
      networkMbps: z.int(),
      reason: z.string(),
      why: z.object({ code: z.string() }),
    }),
  ),
  gain: z.record(z.string(), z.number()),
  cost: z.record(z.string(), z.number()),
  rejected: z.array(z.object({ what: z.string(), rule: z.string(), reason: z.string() })),
});
export type PlanView = z.infer<typeof PlanResponse>;

const told = {
  reason: z.string(),
  why: z
    .object({ code: z.string(), data: z.record(z.string(), z.union([z.string(), z.number()])) })
    .optional(),
  phase: z.int().optional(),
};
const sliceMove = {
  drvm: z.string(),
  drvmId: id,
  from: z.string(),
  fromId: id,
  to: z.string(),
  toId: id,
  guaranteed: AmountsResponse,
  ceiling: AmountsResponse,
  held: AmountsResponse,
  pids: z.array(z.int()),
  merges: z.boolean(),
  isPart: z.boolean(),
  isHome: z.boolean(),
  bytes: z.number(),
  pauseMs: z.number(),
  seconds: z.number(),
  ...told,
};
const ofNode = { node: z.string(), nodeId: id, ...told };

export const ClusterPlanStepResponse = z.discriminatedUnion('action', [
  z.object({ action: z.enum(['cordon', 'uncordon', 'remove-node']), ...ofNode }),
  z.object({
    action: z.enum(['power-off', 'power-on']),
    watts: z.number(),
    seconds: z.number(),
    ...ofNode,
  }),
  z.object({
    action: z.literal('migrate-process'),
    drvm: z.string(),
    drvmId: id,
    pid: z.int(),
    command: z.string(),
    from: z.string(),
    to: z.string(),
    cpu: z.number(),
    bytes: z.number(),
    pauseMs: z.number(),
    ...told,
  }),
  z.object({ action: z.enum(['move-slice', 'rebuild-slice']), ...sliceMove }),
  z.object({
    action: z.literal('resize-slice'),
    drvm: z.string(),
    drvmId: id,
    before: AmountsResponse,
    after: AmountsResponse,
    ...ofNode,
  }),
]) satisfies z.ZodType<ClusterPlanStep>;

const PlanRejectionResponse = z.object({
  what: z.string(),
  reason: z.string(),
  rule: z.string().optional(),
  when: z.enum(['not-now', 'never']).optional(),
  advice: z.string().optional(),
}) satisfies z.ZodType<PlanRejectionView>;

export const ClusterPlanResponse = z.object({
  id,
  kind: z.enum(PLAN_KINDS),
  node: z.string().nullable(),
  snapshot: z.string(),
  steps: z.array(ClusterPlanStepResponse),
  gain: z.object({
    strainBefore: z.number(),
    strainAfter: z.number(),
    wattsBefore: z.number().default(0),
    wattsAfter: z.number().default(0),
    nodesOnBefore: z.number().default(0),
    nodesOnAfter: z.number().default(0),
    unmetCpuBefore: z.number().default(0),
    unmetCpuAfter: z.number().default(0),
    summary: z.string(),
  }),
  cost: z.object({
    moves: z.int(),
    bytes: z.number(),
    pauseMs: z.number(),
    seconds: z.number(),
    summary: z.string(),
  }),
  rejected: z.array(PlanRejectionResponse),
  origin: z.enum(['request', 'automatic', 'schedule']),
  requestedBy: z.string(),
  createdAt: time,
  expiresAt: time,
  operation: id.nullable(),
}) satisfies z.ZodType<ClusterPlanView>;

const SupposedClusterResponse = z.object({
  nodes: z.array(
    z.object({
      name: z.string(),
      state: z.enum(['up', 'down', 'off', 'powering-on']),
      isNew: z.boolean(),
      capacity: AmountsResponse,
      allocated: AmountsResponse,
      used: AmountsResponse,
      slices: z.array(z.object({ drvm: z.string(), allocated: AmountsResponse, used: AmountsResponse })),
    }),
  ),
  nodesOn: z.int(),
  watts: z.number(),
  strain: z.number().describe('Processes waiting for a CPU'),
  unmetCpu: z.number().describe('vCPUs wanted and not held'),
}) satisfies z.ZodType<SupposedClusterView>;

export const WhatIfResponse = z.object({
  at: time,
  before: SupposedClusterResponse,
  after: SupposedClusterResponse,
  steps: z.array(
    z.object({
      action: z.string(),
      drvm: z.string().nullable(),
      node: z.string().nullable(),
      from: z.string().nullable(),
      to: z.string().nullable(),
      reason: z.string(),
      why: z.object({ code: z.string() }),
    }),
  ),
  violations: z.array(
    z.object({
      what: z.string(),
      rule: z.enum(['would-be-lost', 'no-place', 'too-much-wanted', 'over-quota']),
      reason: z.string(),
    }),
  ),
  plans: z
    .array(z.object({ kind: z.enum(PLAN_KINDS), node: z.string().nullable() }))
    .describe('Plans of the cluster as it is that bring it there, as far as it can be brought'),
}) satisfies z.ZodType<WhatIfView>;

export const AuditResponse = z.object({
  id,
  at: time,
  actor: z.string(),
  tokenId: z.string().nullable(),
  tokenOwner: z.string().nullable(),
  action: z.string(),
  object: z.string(),
  tenant: z.string().nullable(),
  details: z.unknown(),
  hash: z.string(),
});
export const AuditVerificationResponse = z.object({
  intact: z.boolean(),
  entries: z.int(),
  headHash: z.string().nullable(),
  firstBroken: z.string().nullable(),
  archived: z.int(),
  archivedHash: z.string().nullable(),
});

export function pageResponse(item: z.ZodType) {
  return z.object({ items: z.array(item), nextCursor: z.string().nullable() });
}
