import { z } from 'zod';
import { ErrorSummary, Timestamp } from './common.js';

export const TemplateView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string().nullable().describe('Null when it is for all tenants'),
  description: z.string(),
  body: z.record(z.string(), z.unknown()).describe('A request to create a DRVM, without name and tenant'),
  createdBy: z.string(),
  createdAt: Timestamp,
  generation: z.int(),
});
export type TemplateView = z.infer<typeof TemplateView>;

/** The outcome of one line of an import. */
export const ImportRowView = z.object({
  row: z.int(),
  name: z.string(),
  outcome: z.enum(['created', 'waiting', 'fits', 'refused']),
  nodes: z.array(z.string()),
  operation: z.string().nullable(),
  error: ErrorSummary.nullable(),
});
export type ImportRowView = z.infer<typeof ImportRowView>;
