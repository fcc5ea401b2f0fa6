import { DEFAULT_CHANNEL, type Localizable, type OperationKind, Platform } from '@drvs/contracts';
import { z } from 'zod';
import { once, type PlannedStep, stepsOf } from '../operations/operation-plan.js';

export const ENVIRONMENT_OPERATIONS: OperationKind[] = ['environment.build', 'environment.delete'];

export const EnvironmentBuild = z.object({
  version: z.uuid(),
  name: z.string(),
  tenant: z.object({ id: z.string(), name: z.string() }),
  /** The course that gets the environment. */
  courseId: z.string().nullable(),
  requested: z.array(z.object({ spec: z.string(), line: z.int().nullable() })),
  channels: z.array(z.string()).default([DEFAULT_CHANNEL]),
  leftOutChannels: z.array(z.string()).default([]),
  /** For the log. */
  notices: z.array(z.string()).default([]),
  noticeTexts: z.array(z.custom<Localizable>()).optional(),
  platform: Platform.default({}),
  /** The packages of an earlier installation, which is repeated. */
  exact: z.array(z.string()).optional(),
  /** The version is recorded already, and is installed where a pool lacks it. */
  isRepair: z.boolean(),
  /** One of each storage pool. */
  nodes: z.array(z.object({ id: z.string(), name: z.string() })),
});
export type EnvironmentBuild = z.infer<typeof EnvironmentBuild>;

export const EnvironmentDeletion = z.object({
  name: z.string(),
  versions: z.array(z.uuid()),
  tenantId: z.string().optional(),
});

export const environmentSteps = (kind: OperationKind): PlannedStep[] =>
  stepsOf(
    kind === 'environment.delete'
      ? [once('delete', "delete the environment's files")]
      : [once('install', 'install the packages'), once('announce', 'give the environment to its DRVMs')],
  );
