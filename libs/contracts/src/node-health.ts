/** The recurring health check of a node, and why a node is cordoned. */
import { z } from 'zod';
import { LocalizableView, Timestamp } from './views/common.js';

export const HEALTH_PARTS = ['pool', 'scratch', 'folders', 'gpus', 'command', 'prolog', 'epilog'] as const;
export type HealthPart = (typeof HEALTH_PARTS)[number];
export const MAX_REASON_CHARACTERS = 300;

export const HealthItem = z.object({
  name: z.enum(HEALTH_PARTS),
  passed: z.boolean(),
  detail: z.string().describe('What is wrong; empty if the part has passed'),
  detailText: LocalizableView.optional().describe('The detail, for translation'),
  isOfOnePerson: z
    .boolean()
    .optional()
    .describe("The prolog or epilog has failed only for one person's jobs"),
});
export type HealthItem = z.infer<typeof HealthItem>;

/** What the DRVMs of a node need from it. */
export const HealthNeeds = z.object({
  pool: z.boolean(),
  scratch: z.boolean(),
  folders: z.array(z.string()),
  /** By the keys of their devices. */
  gpus: z.array(z.string()),
});
export type HealthNeeds = z.infer<typeof HealthNeeds>;

export const CordonReason = z
  .string()
  .trim()
  .min(1)
  .max(MAX_REASON_CHARACTERS)
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'expected one line of text')
  .describe('Why the node is cordoned. Everybody who uses the node can read it')
  .meta({ example: 'replace a fan' });

export const CordonView = z.object({
  reason: z.string(),
  reasonText: LocalizableView.optional().describe('The reason, for translation'),
  by: z.string(),
  at: Timestamp,
  isAutomatic: z.boolean().describe('A health check has cordoned the node, and may return it to service'),
});
export type CordonView = z.infer<typeof CordonView>;

export const SPARED_CAUSES = ['common', 'person', 'limit', 'off'] as const;

export const HealthView = z.object({
  at: Timestamp,
  items: z.array(HealthItem).describe('The parts that apply to the node'),
  sparedBecause: z
    .enum(SPARED_CAUSES)
    .nullable()
    .describe(
      'Why a node that has failed stays in service. common: other nodes fail too; person: only the jobs of one person fail; limit: the limit of automatic cordons is reached; off: failure handling is off',
    ),
});
export type HealthView = z.infer<typeof HealthView>;
