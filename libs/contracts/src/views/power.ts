import { z } from 'zod';
import { LocalizableView, Timestamp } from './common.js';
import { POWER_DRIVERS, POWER_STATES } from './enumerations.js';

export const PowerModelView = z.object({
  idleWatts: z.number(),
  fullWatts: z.number(),
  offWatts: z.number(),
  bootSeconds: z.number(),
  restWatts: z.number().describe("Added to the processor's own reading, for the rest of the machine"),
  curve: z
    .array(z.object({ use: z.number(), watts: z.number() }))
    .describe('Watts by CPU utilization, interpolated linearly'),
  origin: z
    .enum(['stated', 'configured'])
    .describe('stated: the defaults; configured: set by an administrator'),
});
export type PowerModelView = z.infer<typeof PowerModelView>;

export const NodePowerView = z.object({
  node: z.string(),
  state: z.enum(POWER_STATES),
  since: Timestamp,
  deadline: Timestamp.nullable().describe('When a transitional state times out'),
  attempts: z.int(),
  failures: z.int().describe('Consecutive failures to power on'),
  reason: z.string(),
  reasonText: LocalizableView.optional().describe('The reason, for translation'),
  driver: z.enum(POWER_DRIVERS),
  settings: z.record(z.string(), z.unknown()).describe("The driver's settings, without secrets"),
  hasSecret: z.boolean(),
  automatic: z.boolean().describe('Whether planners may power it on and off'),
  model: PowerModelView,
  watts: z.number().describe('The current power draw'),
  source: z.enum(['driver', 'rapl', 'command', 'model']).describe('Where watts comes from'),
  generation: z.int(),
});
export type NodePowerView = z.infer<typeof NodePowerView>;

export const PowerReadingView = z.object({
  node: z.string(),
  driver: z.enum(POWER_DRIVERS),
  power: z.enum(['on', 'off', 'unknown']),
  watts: z.number().nullable(),
  detail: z.string(),
  detailText: LocalizableView.optional().describe('The detail, for translation'),
  milliseconds: z.int(),
});
export type PowerReadingView = z.infer<typeof PowerReadingView>;
