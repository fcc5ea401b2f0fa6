import { z } from 'zod';
import type { SentText } from '../localizable/index.js';
import { Amounts, LocalizableView, Timestamp } from './common.js';
import { PLAN_KINDS } from './enumerations.js';

export const PlanStepWhy = z
  .object({ code: z.string().describe('One of a fixed set of codes') })
  .describe('The reason in machine-readable form');

export const Outage = z
  .object({
    kind: z
      .enum(['port.closed', 'port.deleted', 'device.released'])
      .describe('The kind of the event that reports it'),
    drvm: z.string(),
    node: z.string(),
    name: z.string().describe("The port's number, or the device's key"),
  })
  .describe('A published port or a device that a DRVM can no longer use after it has left a node');
export type Outage = z.infer<typeof Outage>;

export function describeOutage({ kind, drvm, node, name }: Outage): string {
  switch (kind) {
    case 'port.closed':
      return `the published port ${node}:${name} of ${drvm} is closed until ${drvm} is on ${node} again`;
    case 'port.deleted':
      return `the published port ${node}:${name} of ${drvm} is deleted with ${node}; publish it on another node`;
    case 'device.released':
      return `the device ${node}/${name} is detached from ${drvm}, which leaves ${node}; attach another one`;
  }
}

const Step = z.object({
  reason: z.string(),
  outages: z.array(Outage).optional(),
  why: PlanStepWhy.extend({ data: z.record(z.string(), z.union([z.string(), z.number()])) })
    .optional()
    .describe('The reason in machine-readable form'),
  phase: z
    .int()
    .optional()
    .describe('From 0. The steps of a phase run in parallel; the next phase starts when all have ended'),
});
const NodeStep = z.object({
  node: z.string().describe('The node that the step changes'),
  nodeId: z.string(),
  ...Step.shape,
});

/** A slice, with the processes in it, that moves to another node. */
export const SliceMove = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  from: z.string(),
  fromId: z.string(),
  to: z.string(),
  toId: z.string(),
  guaranteed: Amounts.describe('Of the slice that moves'),
  ceiling: Amounts,
  held: Amounts.describe('The limits after the move'),
  pids: z.array(z.int()).describe('The processes that move with the slice'),
  merges: z.boolean().describe('The DRVM already has a slice on the target, which grows by this one'),
  isPart: z.boolean().describe('Only this part of the slice moves'),
  isHome: z.boolean().describe("The slice is the primary, with the DRVM's servers and files"),
  bytes: z.number(),
  pauseMs: z.number(),
  seconds: z.number(),
});
export type SliceMove = z.infer<typeof SliceMove>;

export const ParkingAction = z
  .enum(['park', 'save', 'suspend', 'keep-stopped', 'unpark'])
  .describe(
    'The slice keeps its allocation and runs nothing until `unpark`. park: its tasks go to the other slices; save: jobs that fit nowhere are saved too; suspend, keep-stopped: the whole DRVM waits',
  );
export type ParkingAction = z.infer<typeof ParkingAction>;

/** Steps carry ids as well as names, because names can be reused. Stored plans are parsed with this. */
export const ClusterPlanStep = z.discriminatedUnion('action', [
  z.object({ action: z.enum(['cordon', 'uncordon', 'remove-node']), ...NodeStep.shape }),
  z.object({
    action: z.enum(['power-off', 'power-on']),
    watts: z.number(),
    seconds: z.number(),
    ...NodeStep.shape,
  }),
  z.object({
    action: z.literal('migrate-process'),
    drvm: z.string(),
    drvmId: z.string(),
    pid: z.int(),
    command: z.string(),
    from: z.string(),
    to: z.string(),
    cpu: z.number().describe('vCPUs that the process uses or waits for'),
    bytes: z.number(),
    pauseMs: z.number(),
    ...Step.shape,
  }),
  z.object({ action: z.enum(['move-slice', 'rebuild-slice']), ...SliceMove.shape, ...Step.shape }),
  z.object({
    action: z.literal('resize-slice'),
    drvm: z.string(),
    drvmId: z.string(),
    before: Amounts.describe('The limits before the resize'),
    after: Amounts.describe('The limits after the resize'),
    parking: ParkingAction.optional(),
    ...NodeStep.shape,
  }),
]);
export type ClusterPlanStep = z.infer<typeof ClusterPlanStep>;

/** A change that a plan considered and rejected. */
export const PlanRejectionView = z.object({
  what: z.string(),
  reason: z.string(),
  reasonText: LocalizableView.optional().describe('The reason, for translation'),
  rule: z.string().optional().describe('One of a fixed set of rules; absent when no rule is the cause'),
  when: z
    .enum(['not-now', 'never'])
    .optional()
    .describe('never: only a different cluster or request makes it possible, not a change of load'),
  advice: z.string().optional().describe('What could be changed to allow it'),
});
export type PlanRejectionView = z.infer<typeof PlanRejectionView>;

export const ClusterPlanView = z.object({
  id: z.string(),
  kind: z.enum(PLAN_KINDS),
  node: z.string().nullable().describe('The node of a drain, restore or evacuation'),
  snapshot: z.string().describe('Identifies the cluster state that the plan was made from'),
  steps: z.array(ClusterPlanStep),
  gain: z
    .object({
      strainBefore: z.number().describe('Processes waiting for a CPU'),
      strainAfter: z.number(),
      wattsBefore: z.number().default(0),
      wattsAfter: z.number().default(0),
      nodesOnBefore: z.number().default(0),
      nodesOnAfter: z.number().default(0),
      unmetCpuBefore: z.number().default(0).describe('Unmet demand in vCPUs'),
      unmetCpuAfter: z.number().default(0),
      summary: z.string(),
    })
    .describe('Estimates for before and after the plan'),
  cost: z.object({
    moves: z.int(),
    bytes: z.number(),
    pauseMs: z.number(),
    seconds: z.number(),
    summary: z.string(),
  }),
  rejected: z.array(PlanRejectionView),
  origin: z.enum(['request', 'automatic', 'schedule']),
  requestedBy: z.string(),
  createdAt: Timestamp,
  expiresAt: Timestamp.describe('After this the plan can no longer be applied'),
  operation: z.string().nullable().describe('The operation that applies it'),
  operationState: z.string().optional().describe('The state of that operation'),
});
export type ClusterPlanView = z.infer<typeof ClusterPlanView>;

/** The result of a `plan.apply` operation, including one that failed or was cancelled. */
export interface PlanOutcome {
  plan: string;
  kind: ClusterPlanView['kind'];
  node: string | null;
  moved: { drvm: string; pid: number; from: string; to: string; bytes: number; pauseMs: number }[];
  slices: {
    drvm: string;
    from: string;
    to: string;
    processes: number;
    bytes: number;
    pauseMs: number;
    home: boolean;
  }[];
  resized: { drvm: string; node: string; before: Amounts; after: Amounts }[];
  /** Slices that were parked or brought back. `isDone` is false if tasks stayed, and with them the slice. */
  parked?: {
    drvm: string;
    node: string;
    action: ParkingAction;
    isDone: boolean;
    movedTasks: number;
    savedJobs: number[];
  }[];
  /** Nodes that were cordoned (closed), uncordoned (opened), powered on or off, or removed. */
  nodes: { node: string; change: 'closed' | 'opened' | 'off' | 'on' | 'removed' }[];
  skipped: { step: string; reason: string }[];
  /** What failed, and what was not begun because of a cancellation. */
  notDone: { step: string; reason: string; reasonText?: SentText }[];
  /** What the plan left where it is, and why. */
  stays: PlanRejectionView[];
  /** Caused by the steps that were carried out. */
  outages?: Outage[];
}

/** The result of a `node.maintain`, of each node in the order in which they were named. */
export interface MaintenanceOutcome {
  /** Of a maintenance of all nodes: those that were `cordoned`, `down` or `off` at its start. */
  leftOut?: { node: string; state: string }[];
  nodes: {
    node: string;
    /** done; or as it was left: closed and not empty, drained, open again before its turn was over, or not begun. */
    state: 'done' | 'closed' | 'drained' | 'opened' | 'untouched';
    /** Why it was not finished. */
    reason: string | null;
    drained: PlanOutcome | null;
    restored: PlanOutcome | null;
  }[];
}
