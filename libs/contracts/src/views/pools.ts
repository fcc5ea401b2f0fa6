import { z } from 'zod';

export const PoolView = z.object({
  id: z.string(),
  nodes: z.int().describe('The number of nodes that have it mounted'),
  capacityGiB: z.int().nullable().describe('What may be allocated; null while no node has reported it'),
  allocatedGiB: z.int().describe('The sum of the disks of its DRVMs'),
  usedBytes: z
    .number()
    .nullable()
    .describe('Of its whole file system, which may hold other files too; null if no node responds'),
  freeBytes: z.number().nullable(),
  tenants: z
    .array(z.object({ tenant: z.string(), allocatedGiB: z.int(), usedBytes: z.number() }))
    .describe('The 20 tenants that use the most, with their images and environments'),
  largest: z
    .array(
      z.object({
        kind: z.enum(['drvm', 'image', 'environment']),
        id: z.string(),
        name: z.string(),
        tenant: z.string(),
        owner: z.string().nullable(),
        allocatedGiB: z.int().nullable(),
        usedBytes: z.number().nullable().describe('As last measured; null for a DRVM that has not run yet'),
      }),
    )
    .describe('Its 20 largest users'),
});
export type PoolView = z.infer<typeof PoolView>;
