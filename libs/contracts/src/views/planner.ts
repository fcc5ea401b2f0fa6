import { z } from 'zod';
import { LocalizableView, Timestamp } from './common.js';
import { PLANNER_KINDS, PLANNER_MODES } from './enumerations.js';

export const PlannerWindow = z
  .object({
    kinds: z.array(z.enum(PLANNER_KINDS)),
    effect: z.enum(['only', 'quiet']).describe('only: only inside the window; quiet: only outside it'),
    days: z.array(z.enum(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'])),
    from: z.string().describe('HH:MM'),
    to: z.string().describe('HH:MM. A window that runs past midnight belongs to the day on which it starts'),
    timeZone: z.string(),
  })
  .describe('When automatic plans may be applied');
export type PlannerWindow = z.infer<typeof PlannerWindow>;

export const PlannerSettingsView = z.object({
  modes: z.record(z.enum(PLANNER_KINDS), z.enum(PLANNER_MODES)),
  policy: z
    .record(z.string(), z.union([z.number(), z.record(z.string(), z.number())]))
    .describe('All values, by their names in docs/reference/policies.md'),
  changed: z.array(z.string()).describe('The policy values that differ from their default'),
  windows: z.array(PlannerWindow),
  generation: z.int(),
  updatedBy: z.string().nullable(),
  updatedAt: Timestamp.nullable(),
});
export type PlannerSettingsView = z.infer<typeof PlannerSettingsView>;

export const ScheduleView = z
  .object({
    name: z.string(),
    id: z.string(),
    cron: z.string().describe('A five-field cron expression, in the time zone'),
    timeZone: z.string(),
    plan: z
      .object({
        kind: z.string(),
        node: z.string().optional(),
        mode: z.string().optional(),
        remove: z.boolean().optional(),
        withinSeconds: z.int().optional().describe('A drain waits this long for what cannot move yet'),
        atLimit: z.string().optional().describe('Then: fail, requeue, save or end'),
        suspend: z.boolean().optional().describe('Then it suspends the DRVMs that have nowhere to run'),
      })
      .describe('As the body of POST /api/v1/plans'),
    enabled: z.boolean(),
    missed: z
      .enum(['skip', 'run-once'])
      .describe('What happens to runs that were due while no API process ran'),
    nextRuns: z
      .array(Timestamp)
      .describe('The next five; empty if there are none or the schedule is disabled'),
    lastRunAt: Timestamp.nullable(),
    lastOutcome: z.enum(['started', 'nothing-to-do', 'refused', 'missed']).nullable(),
    lastDetail: z.string(),
    lastDetailText: LocalizableView.optional().describe('The last detail, for translation'),
    lastOperation: z.string().nullable(),
    createdBy: z.string(),
    createdAt: Timestamp,
    generation: z.int(),
  })
  .describe('When a plan is made and applied automatically');
export type ScheduleView = z.infer<typeof ScheduleView>;
