import { z } from 'zod';
import { OPERATION_KINDS, OPERATION_STATES } from '../jobs.js';
import { ErrorSummary, LocalizableView, Timestamp } from './common.js';

export const LostProcess = z
  .object({
    drvm: z.string(),
    pid: z.int(),
    command: z.string(),
    node: z.string(),
    reason: z.string(),
    isRestarted: z.boolean().describe('It was restarted from the beginning (--restart)'),
  })
  .describe('A process that was ended by the failure of its container');
export type LostProcess = z.infer<typeof LostProcess>;

const OperationStep = z.object({
  name: z.string(),
  nameText: LocalizableView.optional().describe('The name, for translation'),
  state: z.enum(['pending', 'running', 'succeeded', 'failed', 'skipped', 'compensated']),
  startedAt: Timestamp.nullable(),
  endedAt: Timestamp.nullable(),
  error: z.string().nullable(),
  errorText: LocalizableView.optional().describe('The error, for translation'),
});

export const OperationView = z.object({
  id: z.string(),
  kind: z.enum(OPERATION_KINDS),
  state: z.enum(OPERATION_STATES),
  progress: z.number(),
  subject: z.string().describe('What it works on, such as drvm/fisica or drvm/fisica/pid/12'),
  steps: z.array(OperationStep),
  result: z.unknown(),
  error: ErrorSummary.nullable(),
  requestedBy: z.string(),
  requestId: z.string().nullable().optional().describe('Under which the API and the agents log it'),
  deadlineAt: Timestamp.nullable().optional().describe('If it has not ended by then, it is rolled back'),
  awaits: z
    .array(z.string())
    .optional()
    .describe('Nodes under manual maintenance; the operation waits until it is continued'),
  lostProcesses: z
    .array(LostProcess)
    .optional()
    .describe('The first 1,000 that its DRVMs lost while it ran; with any, it does not succeed'),
  createdAt: Timestamp,
  endedAt: Timestamp.nullable(),
});
export type OperationView = z.infer<typeof OperationView>;

export const OperationLogView = z.object({
  id: z.string(),
  at: Timestamp,
  step: z.string().nullable().describe('Null for a line about the whole operation'),
  level: z.enum(['info', 'warn', 'error']),
  text: z.string(),
  message: LocalizableView.optional().describe('The text, for translation'),
});
export type OperationLogView = z.infer<typeof OperationLogView>;

export const OperationLogPage = z.object({
  items: z.array(OperationLogView),
  nextCursor: z.string().describe('Where the next page starts; more lines may follow until ended is true'),
  ended: z.boolean().describe('The operation has ended, and this is the last page'),
});
export type OperationLogPage = z.infer<typeof OperationLogPage>;
