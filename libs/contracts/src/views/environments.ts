import { z } from 'zod';
import { LocalizableView, Timestamp } from './common.js';

export const EnvironmentView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string(),
  course: z.string().nullable().describe('The course whose teachers may change it'),
  version: z.int().describe('The number of the current version, which new tasks get'),
  requested: z
    .array(z.string())
    .describe('The packages that were asked for, with their hashes, the options of pip and the variables'),
  packages: z
    .array(z.string())
    .describe('All installed packages, as name=version=build. Those of pip have the build pypi_0'),
  kernels: z.array(z.string()).describe('The Jupyter kernels: python3, and ir for R'),
  sizeBytes: z.number().describe("The size of all versions, which counts in the tenant's disk quota"),
  drvms: z.int().describe('The number of DRVMs that use it'),
  builtBy: z.string(),
  builtAt: Timestamp,
});
export type EnvironmentView = z.infer<typeof EnvironmentView>;

export const EnvironmentPlanView = z.object({
  packages: z
    .array(z.string())
    .describe('The packages that would be requested. Those of pip begin with pip::'),
  notices: z.array(z.string()).describe('What is ignored or changed, with its lines'),
  noticeTexts: z.array(LocalizableView).describe('The notices, for translation'),
});
export type EnvironmentPlanView = z.infer<typeof EnvironmentPlanView>;

export const CourseEnvironmentView = z.object({
  environment: EnvironmentView.nullable(),
  operation: z.string().nullable().describe('The latest build for the course'),
});
export type CourseEnvironmentView = z.infer<typeof CourseEnvironmentView>;
