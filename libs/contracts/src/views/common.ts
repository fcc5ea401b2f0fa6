import { z } from 'zod';

export const Timestamp = z.iso.datetime();

export const Amounts = z.object({
  cpu: z.number().describe('vCPUs; may be a fraction'),
  memoryMiB: z.number(),
  diskGiB: z.number(),
  networkMbps: z.number(),
});
export type Amounts = z.infer<typeof Amounts>;

export const LocalizableView = z
  .union([z.string(), z.object({ id: z.string(), values: z.array(z.unknown()) })])
  .describe('A text, or its id (the English text with {0}, {1}, …) and values, which have the same form');

export const ErrorTextsView = z
  .object({ message: LocalizableView, hint: LocalizableView.optional() })
  .describe('The message and hint, for translation; omitted if neither has values');

export const ErrorSummary = z.object({
  code: z.string(),
  message: z.string(),
  hint: z.string().optional(),
  texts: ErrorTextsView.optional(),
});

/** application/problem+json (RFC 9457). */
export const Problem = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  code: z.string(),
  detail: z.string(),
  hint: z.string().optional(),
  field: z.string().optional(),
  details: z.record(z.string(), z.unknown()).optional(),
  texts: ErrorTextsView.optional(),
});
export type Problem = z.infer<typeof Problem>;

export interface Page<T> {
  items: T[];
  nextCursor: string | null;
}

/** The field beside a list of `warnings`. */
export const WARNING_TEXTS = {
  warningTexts: z.array(LocalizableView).optional().describe('The warnings, for translation'),
};
