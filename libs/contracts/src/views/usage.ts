import { z } from 'zod';
import { Timestamp } from './common.js';
import { TELEMETRY_METRICS, USAGE_BY } from './enumerations.js';

export const TelemetrySeries = z.object({
  node: z.string(),
  drvm: z.string().nullable().describe('Null for the whole node'),
  metric: z.enum(TELEMETRY_METRICS).describe('cpu is in vCPUs, pressures in percent of the time'),
  points: z
    .array(z.object({ at: Timestamp, mean: z.number(), max: z.number() }))
    .describe('The start, mean and maximum of each step that has a sample'),
});
export type TelemetrySeries = z.infer<typeof TelemetrySeries>;

export const TelemetryView = z.object({
  from: Timestamp,
  to: Timestamp,
  stepSeconds: z.number(),
  resolutionSeconds: z.number().describe('The interval between the underlying samples'),
  series: z.array(TelemetrySeries),
});
export type TelemetryView = z.infer<typeof TelemetryView>;

const UsageSums = z.object({
  coreHours: z.number(),
  memoryGiBHours: z.number(),
  diskGiBHours: z.number(),
  networkMbpsHours: z.number(),
  usedCoreHours: z.number(),
  usedMemoryGiBHours: z.number(),
  readBytes: z.number(),
  writtenBytes: z.number(),
  ioOperations: z.number(),
  receivedBytes: z.number(),
  sentBytes: z.number(),
  energyKWh: z.number().nullable().describe('Null when it is neither measured nor estimated'),
  gpuHours: z.number().describe('Reserved by jobs'),
  jobs: z.number().describe('Runs that ended'),
});

export const UsageRow = UsageSums.extend({
  tenant: z.string(),
  drvm: z.string().nullable().describe('Null when summed over DRVMs'),
  day: z.string().nullable().describe('Such as 2026-11-24, in UTC; null when summed over days'),
  person: z.string().nullable().describe("Null when summed over people, and for what was nobody's"),
  course: z.string().nullable().describe('Null when summed over courses, and for DRVMs of no course'),
  project: z.string().nullable().describe('Null when summed over projects, and for what no project took'),
});
export type UsageRow = z.infer<typeof UsageRow>;

export const UsageView = z
  .object({
    from: Timestamp,
    to: Timestamp,
    by: z.enum(USAGE_BY),
    items: z.array(UsageRow),
    total: UsageSums,
  })
  .describe('Guaranteed resources over time, and (in the used fields) their measured use');
export type UsageView = z.infer<typeof UsageView>;
