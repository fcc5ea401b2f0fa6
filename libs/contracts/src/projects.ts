/** The projects of a DRVM's job queue, which Slurm calls accounts. */
import { z } from 'zod';

export const MAX_PROJECTS = 200;
export const MAX_PROJECT_NAME_LENGTH = 64;
/** In all projects of a DRVM together, since they are part of its spec. */
export const MAX_PROJECT_MEMBERSHIPS = 2_000;

export const ProjectName = z
  .string()
  .max(MAX_PROJECT_NAME_LENGTH)
  .regex(/^[a-z0-9][a-z0-9._-]*$/, 'expected lowercase letters, digits, and . _ -')
  .meta({ example: 'optics' });

const Hours = z.number().min(0).max(1_000_000_000);

export const ProjectTerms = z.strictObject({
  members: z
    .array(z.string().max(100))
    .max(MAX_PROJECT_MEMBERSHIPS)
    .describe('The names of the users who may charge it')
    .meta({ example: ['ana'] }),
  cpuHours: Hours.nullable().default(null).describe('Its budget of reserved CPU hours; null for no limit'),
  gpuHours: Hours.nullable().default(null).describe('Its budget of GPU hours; null for no limit'),
  resetUsage: z.boolean().default(false).describe('Counts its hours from zero again'),
});
export type ProjectTerms = z.infer<typeof ProjectTerms>;

/** As the DRVM's request and spec have it. */
export const Project = z.object({
  name: z.string(),
  /** From when its hours count, in ms since 1970. With the name, it identifies the budget. */
  since: z.number(),
  members: z.array(z.object({ id: z.string(), name: z.string(), siteAccount: z.string().optional() })),
  cpuHours: z.number().optional(),
  gpuHours: z.number().optional(),
});
export type Project = z.infer<typeof Project>;

/** The hours that were charged to a budget. */
export const ProjectCharge = Project.pick({ name: true, since: true }).extend({
  cpuHours: z.number(),
  gpuHours: z.number(),
});
export type ProjectCharge = z.infer<typeof ProjectCharge>;

export const ProjectView = z
  .object({
    name: z.string(),
    members: z.array(z.string()),
    since: z.string().describe('From when its hours count'),
    cpuHours: z.number().nullable().describe('Its budget; null for no limit'),
    gpuHours: z.number().nullable(),
    chargedCpuHours: z
      .number()
      .nullable()
      .describe('Including running jobs; null while the DRVM does not respond'),
    chargedGpuHours: z.number().nullable(),
  })
  .describe('A project to which jobs are charged with `sbatch -A`');
export type ProjectView = z.infer<typeof ProjectView>;
