import { z } from 'zod';
import { Timestamp } from './common.js';

export const MailOrigin = z.enum(['alert', 'invitation', 'reset', 'job', 'lease', 'drain', 'test']);
export type MailOrigin = z.infer<typeof MailOrigin>;

export const MailFailureView = z.object({
  id: z.string(),
  origin: MailOrigin.nullable().describe('What sent the mail; null if a release before 0.6.0 queued it'),
  name: z.string().nullable().describe('The alert rule, the user or the node that the origin concerns'),
  recipient: z.string(),
  isRetried: z.boolean().describe('False when DRVS has given the mail up'),
  error: z.string().describe("The mail server's response, or why it was not reached"),
  queuedAt: Timestamp,
});
export type MailFailureView = z.infer<typeof MailFailureView>;

export const MailTestView = z.object({
  recipient: z.string(),
  error: z.string().nullable().describe('Null if the mail server has accepted the message'),
});
export type MailTestView = z.infer<typeof MailTestView>;
