import { z } from 'zod';
import { Amounts, Timestamp } from './common.js';
import { PLAN_KINDS } from './enumerations.js';
import { PlanStepWhy } from './plans.js';

export const SupposedNodeView = z.object({
  name: z.string(),
  state: z.enum(['up', 'down', 'off', 'powering-on']),
  isNew: z.boolean(),
  capacity: Amounts,
  allocated: Amounts.describe('Guaranteed to DRVMs'),
  used: Amounts,
  slices: z.array(z.object({ drvm: z.string(), allocated: Amounts, used: Amounts })),
});
export type SupposedNodeView = z.infer<typeof SupposedNodeView>;

export const SupposedClusterView = z.object({
  nodes: z.array(SupposedNodeView),
  nodesOn: z.int(),
  watts: z.number(),
  strain: z.number().describe('Processes waiting for a CPU'),
  unmetCpu: z.number().describe('Unmet demand in vCPUs'),
});
export type SupposedClusterView = z.infer<typeof SupposedClusterView>;

const SupposedStep = z.object({
  action: z.string(),
  drvm: z.string().nullable(),
  node: z.string().nullable(),
  from: z.string().nullable(),
  to: z.string().nullable(),
  reason: z.string(),
  why: PlanStepWhy,
});

const Violation = z.object({
  what: z.string(),
  rule: z.enum(['would-be-lost', 'no-place', 'too-much-wanted', 'over-quota']),
  reason: z.string(),
});

export const WhatIfView = z
  .object({
    at: Timestamp,
    before: SupposedClusterView,
    after: SupposedClusterView,
    steps: z.array(SupposedStep).describe('In order; they may name nodes and DRVMs that do not exist yet'),
    violations: z.array(Violation).describe('What would be impossible or lost'),
    plans: z
      .array(z.object({ kind: z.enum(PLAN_KINDS), node: z.string().nullable() }))
      .describe('The plans to request to bring the real cluster as close to this state as possible'),
  })
  .describe('The cluster as it is and as it would be; nothing is changed');
export type WhatIfView = z.infer<typeof WhatIfView>;
