import { MIN_SLICE_CPU_MILLI, MIN_SLICE_MEMORY_MIB } from '@drvs/contracts';
import { MAX_SLICES } from '@drvs/policy';
import { z } from 'zod';

/** By name or id. */
const Reference = z.string().min(1).max(200);
const MANY = 100;
const MAX_AMOUNT = 1_000_000_000;
const count = z.int().min(1).max(MANY).default(1);

/** What is supposed of the cluster; what is left out is as it is. */
export const WhatIfRequest = z.strictObject({
  load: z.number().min(0).max(MANY).default(1).describe('Programs want so many times the CPU that they want'),
  addNodes: z
    .array(z.strictObject({ like: Reference.describe('A node that is there'), count }))
    .max(MANY)
    .default([]),
  removeNodes: z.array(Reference).max(1_000).default([]),
  addDrvms: z
    .array(
      z.strictObject({
        tenant: Reference.describe('By whose quota it would go'),
        cpu: z
          .number()
          .min(MIN_SLICE_CPU_MILLI / 1000)
          .max(10_000),
        memoryMiB: z.int().min(MIN_SLICE_MEMORY_MIB).max(MAX_AMOUNT),
        diskGiB: z.int().min(0).max(MAX_AMOUNT).default(1),
        nodes: z.int().min(1).max(MAX_SLICES).optional(),
        count,
        use: z
          .number()
          .min(0)
          .max(1)
          .default(0.5)
          .describe('Of what it is given, the part that it would use'),
      }),
    )
    .max(MANY)
    .default([]),
  removeDrvms: z.array(Reference).max(1_000).default([]),
  planner: z.enum(['none', 'balance', 'consolidate']).default('none').describe('What may be done afterwards'),
});
export type WhatIfRequest = z.infer<typeof WhatIfRequest>;
