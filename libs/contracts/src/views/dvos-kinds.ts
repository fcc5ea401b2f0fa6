import { z } from 'zod';

export const DvosKindView = z
  .object({
    name: z.string(),
    programFormat: z.string().describe('The file name extension of its programs'),
    memoryOverheadMiB: z.int().describe('Of each slice, for the DVOS itself'),
    migration: z.boolean().describe('Running programs can move between nodes'),
    replicas: z.boolean(),
    consoles: z.boolean(),
    snapshots: z.boolean(),
  })
  .describe('A kind of DVOS and its capabilities');
export type DvosKindView = z.infer<typeof DvosKindView>;
