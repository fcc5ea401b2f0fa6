import { z } from 'zod';
import { LocalizableView, Timestamp } from './common.js';
import { Outage, PlanStepWhy } from './plans.js';

const Size = z.object({ cpu: z.number(), memoryMiB: z.int(), diskGiB: z.int(), networkMbps: z.int() });
const PlacedSlice = z.object({ node: z.string(), index: z.int(), ...Size.shape });

/** The result of a dry run of a creation or a resize. */
export const PlanView = z.object({
  id: z.string(),
  kind: z.string(),
  snapshot: z.string(),
  steps: z.array(
    z.object({
      action: z.string(),
      ...PlacedSlice.shape,
      reason: z.string(),
      why: PlanStepWhy,
      outages: z.array(Outage).optional(),
    }),
  ),
  localMemoryMiB: z.int().optional().describe('Of the creation of a vm DRVM: the RAM of its guests'),
  remoteMemoryMiB: z.int().optional().describe('What its other slices would lend to its guest'),
  usableDiskGiB: z.number().optional().describe('Of a creation: what the files of the DRVM could occupy'),
  largestJob: z
    .object({ cpus: z.int(), memoryMiB: z.int() })
    .optional()
    .describe('Of the creation of a linux DRVM: the most that a job could get on one node'),
  warnings: z.array(z.string()).optional().describe('Of a creation: why it would not get the usual kind'),
  gain: z.record(z.string(), z.number()),
  cost: z.record(z.string(), z.number()),
  rejected: z.array(z.object({ what: z.string(), rule: z.string(), reason: z.string() })),
});
export type PlanView = z.infer<typeof PlanView>;

export const CandidateView = z
  .object({
    id: z.string().describe('Pass it as the candidate when creating the DRVM'),
    rank: z.int(),
    slices: z.array(
      PlacedSlice.extend({ devices: z.array(z.object({ key: z.string(), type: z.string() })) }),
    ),
    scores: z
      .object({
        fit: z.number(),
        domains: z.number(),
        network: z.number(),
        fragmentation: z.number(),
        energy: z.number(),
        total: z.number(),
      })
      .describe('Each from 0 to 1'),
  })
  .describe('A set of slices that would hold the DRVM');
export type CandidateView = z.infer<typeof CandidateView>;

const RuleCount = z.object({ rule: z.string(), nodes: z.int() });

export const CandidatesView = z.object({
  tenant: z.string(),
  seed: z.int().describe('The same seed on the same cluster gives the same candidates'),
  snapshot: z.string(),
  expiresAt: Timestamp,
  candidates: z.array(CandidateView),
  rules: z.array(RuleCount).describe('How many nodes each rule excluded'),
});
export type CandidatesView = z.infer<typeof CandidatesView>;

/** Whether a request could be met and, if not, why and what would change that. */
export const ExplanationView = z.object({
  verdict: z.enum(['now', 'not-now', 'never']),
  message: z.string(),
  hint: z.string().nullable(),
  quota: z.array(z.object({ class: z.string(), quota: z.number(), used: z.number(), requested: z.number() })),
  short: z.array(z.object({ class: z.string(), requested: z.number(), available: z.number() })),
  rules: z.array(RuleCount.extend({ words: z.string(), change: z.string() })),
  nearest: Size.extend({ nodes: z.int(), devices: z.array(z.object({ type: z.string(), count: z.int() })) })
    .nullable()
    .describe('The largest request, no larger than this one, that would be accepted now'),
  best: CandidateView.omit({ id: true }).nullable(),
});
export type ExplanationView = z.infer<typeof ExplanationView>;

export const WaitingView = z
  .object({
    id: z.string(),
    tenant: z.string(),
    name: z.string(),
    state: z.enum(['waiting', 'admitted', 'refused', 'cancelled']),
    position: z.int().nullable().describe('In admission order, from 1; null when it no longer waits'),
    reason: z.string(),
    reasonText: LocalizableView.optional().describe('The reason, for translation'),
    attempts: z.int(),
    notBefore: Timestamp.nullable(),
    nextLookAt: Timestamp.nullable(),
    requestedBy: z.string(),
    createdAt: Timestamp,
    endedAt: Timestamp.nullable(),
    drvm: z.string().nullable(),
    operation: z.string().nullable(),
  })
  .describe('A queued request to create a DRVM');
export type WaitingView = z.infer<typeof WaitingView>;
