import { z } from 'zod';
import { ErrorSummary, LocalizableView, Timestamp } from './common.js';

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
  line: z.int().nullable().describe('The line of the file; null for rows given as JSON'),
  name: z.string(),
  outcome: z.enum(['created', 'waiting', 'fits', 'refused']),
  values: z
    .object({
      tenant: z.string().nullable(),
      owner: z.string().nullable(),
      cpu: z.number(),
      memoryMiB: z.int(),
      diskGiB: z.int(),
      networkMbps: z.int(),
      leaseSeconds: z.int().nullable(),
      leaseEndsAt: Timestamp.nullable(),
    })
    .nullable()
    .describe("The row as understood, with the template's values; null if it could not be read"),
  nodes: z.array(z.string()),
  operation: z.string().nullable(),
  column: z.string().nullable().describe('The header of the cell that was refused'),
  error: ErrorSummary.nullable(),
});
export type ImportRowView = z.infer<typeof ImportRowView>;

export const ImportView = z.object({
  rows: z.array(ImportRowView),
  notices: z.array(z.string()).describe('What the file has that was not read'),
  noticeTexts: z.array(LocalizableView).optional().describe('The notices, for translation'),
});
export type ImportView = z.infer<typeof ImportView>;
