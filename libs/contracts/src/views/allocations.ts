import { z } from 'zod';
import { Timestamp } from './common.js';

export const AllocationView = z.object({
  id: z.string(),
  drvm: z.string(),
  drvmId: z.string(),
  tenant: z.string(),
  node: z.string(),
  index: z.int(),
  cpu: z.number(),
  memoryMiB: z.int(),
  diskGiB: z.int(),
  networkMbps: z.int(),
  exclusive: z.boolean(),
});
export type AllocationView = z.infer<typeof AllocationView>;

export const LoanView = z
  .object({
    id: z.string().describe('The id of the slice'),
    node: z.string(),
    drvm: z.string(),
    drvmId: z.string(),
    tenant: z.string(),
    side: z.enum(['lends', 'borrows']),
    cpu: z.number().describe('vCPUs lent or borrowed'),
    guaranteedCpu: z.number(),
    heldCpu: z.number(),
    ceilingCpu: z.number(),
    since: Timestamp,
  })
  .describe('CPU that a slice currently lends from its guarantee, or borrows above it');
export type LoanView = z.infer<typeof LoanView>;
