import { z } from 'zod';
import { LocalizableView, Timestamp } from './common.js';

export const EventView = z.object({
  id: z.string(),
  at: z.string(),
  kind: z.string(),
  tenant: z.string().nullable(),
  drvm: z.string().nullable(),
  node: z.string().nullable(),
  text: z.string(),
  data: z
    .record(z.string(), z.union([z.string(), z.number()]))
    .describe('The names and numbers in the text; the keys depend on the kind'),
});
export type EventView = z.infer<typeof EventView>;

export const WebhookView = z.object({
  id: z.string(),
  tenant: z.string().nullable().describe('Null when it receives the events of the whole cluster'),
  url: z.string(),
  events: z.array(z.string()).describe('Event kinds; a trailing * matches any suffix'),
  description: z.string(),
  enabled: z.boolean(),
  state: z.enum(['ok', 'retrying', 'disabled']),
  pending: z.int(),
  dead: z.int().describe('Deliveries that were given up; they can be sent again on request'),
  failures: z.int().describe('Failed attempts since the last success'),
  lastSuccessAt: Timestamp.nullable(),
  lastError: z.string().nullable(),
  lastErrorText: LocalizableView.optional().describe('The last error, for translation'),
  createdBy: z.string(),
  createdAt: Timestamp,
});
export type WebhookView = z.infer<typeof WebhookView>;

export const NewWebhookView = WebhookView.extend({ secret: z.string().describe('Shown only once') });
export type NewWebhookView = z.infer<typeof NewWebhookView>;

export const WebhookDeliveryView = z.object({
  id: z.string(),
  webhook: z.string(),
  event: z.string().describe('The id of the event'),
  kind: z.string(),
  state: z.enum(['pending', 'delivered', 'dead']),
  attempts: z.int(),
  status: z.int().nullable().describe('The HTTP status of the last attempt, if it got a response'),
  error: z.string().nullable(),
  createdAt: Timestamp,
  endedAt: Timestamp.nullable(),
});
export type WebhookDeliveryView = z.infer<typeof WebhookDeliveryView>;

export const WebhookTestView = z.object({
  delivered: z.boolean(),
  status: z.int().nullable(),
  error: z.string().nullable(),
  errorText: LocalizableView.optional().describe('The error, for translation'),
  milliseconds: z.number(),
});
export type WebhookTestView = z.infer<typeof WebhookTestView>;
