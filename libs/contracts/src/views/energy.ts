import { z } from 'zod';
import { Timestamp } from './common.js';
import { PlanStepWhy } from './plans.js';
import { NodePowerView } from './power.js';

export const EnergySpan = z.object({
  from: Timestamp,
  to: Timestamp,
  kWh: z.number(),
  allOnKWh: z.number().describe('What the nodes would have used if none had been powered off'),
  savedKWh: z.number(),
  measured: z.number().describe('The share that was measured rather than estimated from a model, 0 to 1'),
});
export type EnergySpan = z.infer<typeof EnergySpan>;

const Energy = z.object({ todayKWh: z.number(), monthKWh: z.number() });
const NodeDraw = NodePowerView.pick({ node: true, state: true, watts: true, source: true });

export const EnergyReportView = z
  .object({
    now: z.object({ watts: z.number(), nodesOn: z.int(), nodesOff: z.int() }),
    today: EnergySpan,
    month: EnergySpan,
    nodes: z.array(NodeDraw.extend({ ...Energy.shape, savedKWh: z.number() })),
    drvms: z
      .array(z.object({ drvm: z.string(), tenant: z.string(), ...Energy.shape }))
      .describe("Each DRVM's share by use, plus its part of the nodes' idle power"),
    tenants: z.array(z.object({ tenant: z.string(), ...Energy.shape })),
    unallocatedKWh: z.number().describe('The idle energy of empty nodes'),
    formula: z.string(),
    gramsCO2PerKWh: z.number().describe('The configured carbon intensity of the grid; 0 if not set'),
    forecast: z
      .array(z.object({ at: Timestamp, cpu: z.number(), basis: z.string() }))
      .describe('The expected demand in vCPUs for each of the next hours'),
  })
  .describe('Energy used and saved; a tenant sees only its own part');
export type EnergyReportView = z.infer<typeof EnergyReportView>;

const Recommendation = z.object({
  node: z.string(),
  savedWatts: z.number(),
  moves: z.int(),
  reason: z.string(),
  why: PlanStepWhy.optional(),
});

/** The nodes that could be powered off now, and why the others cannot. */
export const EnergyRecommendationsView = z.object({
  recommendations: z.array(Recommendation),
  rejected: z.array(z.object({ what: z.string(), rule: z.string().optional(), reason: z.string() })),
  summary: z.string(),
});
export type EnergyRecommendationsView = z.infer<typeof EnergyRecommendationsView>;
