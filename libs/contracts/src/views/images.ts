import { z } from 'zod';
import { DiskFacts } from '../guest-hardware.js';
import { Timestamp } from './common.js';

export const ImageView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string(),
  digest: z.string().describe('Of its files and environment, as stored'),
  sizeBytes: z.number().describe("Counted in the tenant's disk quota"),
  files: z.int(),
  architecture: z.string(),
  environment: z.array(z.string()).describe('NAME=value, set for its tasks'),
  disk: DiskFacts.optional().describe(
    'Of a disk image: the defaults of its guests, and the disk that each needs',
  ),
  source: z.string().describe('import, pull or build'),
  origin: z
    .string()
    .describe('The reference that was pulled, the base of a build, or the guest that was captured'),
  commands: z.array(z.string()).describe('Those that built it'),
  drvms: z.array(z.string()).describe('The DRVMs that use it'),
  createdBy: z.string(),
  createdAt: Timestamp,
});
export type ImageView = z.infer<typeof ImageView>;
