import { z } from 'zod';
import { Timestamp } from './common.js';
import { ALERT_METRICS, ALERT_SEVERITIES } from './enumerations.js';

export const AlertRuleView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string().nullable(),
  metric: z.enum(ALERT_METRICS),
  comparison: z.enum(['above', 'below']),
  threshold: z.number(),
  clearThreshold: z.number().describe('The alert resolves only when the value is back past this'),
  forSeconds: z.int(),
  severity: z.enum(ALERT_SEVERITIES),
  subject: z.string().nullable().describe('Such as node/node1; null for all that the rule may see'),
  mailTo: z.array(z.string()),
  webhooks: z.array(z.string()),
  enabled: z.boolean(),
  isDefault: z.boolean(),
  createdBy: z.string(),
  createdAt: Timestamp,
});
export type AlertRuleView = z.infer<typeof AlertRuleView>;

export const AlertView = z.object({
  id: z.string(),
  rule: z.string(),
  metric: z.enum(ALERT_METRICS),
  severity: z.enum(ALERT_SEVERITIES),
  tenant: z.string().nullable(),
  subject: z.string(),
  state: z.enum(['pending', 'firing', 'resolved']),
  value: z.number().nullable(),
  threshold: z.number(),
  since: Timestamp,
  firedAt: Timestamp.nullable(),
  resolvedAt: Timestamp.nullable(),
  silencedUntil: Timestamp.nullable(),
});
export type AlertView = z.infer<typeof AlertView>;
