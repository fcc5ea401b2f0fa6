import { z } from 'zod';
import { ErrorSummary, LocalizableView } from './common.js';
import { ROLES } from './enumerations.js';

export const RosterRowView = z.object({
  line: z.int().describe('The line of the file'),
  name: z.string(),
  displayName: z.string().nullable(),
  email: z.string().nullable(),
  role: z.enum(ROLES).nullable().describe('Null if the row could not be read'),
  outcome: z
    .enum(['created', 'new', 'exists', 'refused'])
    .describe('`new` in a dry run; who exists is not changed'),
  password: z.string().nullable().describe('Of a user who was created; it is not shown again'),
  column: z.string().nullable().describe('The header of the cell that was refused'),
  error: ErrorSummary.nullable(),
});
export type RosterRowView = z.infer<typeof RosterRowView>;

export const RosterView = z.object({
  rows: z.array(RosterRowView),
  notices: z.array(z.string()).describe('What the file has that was not read'),
  noticeTexts: z.array(LocalizableView).optional().describe('The notices, for translation'),
});
export type RosterView = z.infer<typeof RosterView>;
