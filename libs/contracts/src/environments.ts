/** Software environments: packages of conda-forge that are installed once in a storage pool, and shared by DRVMs. */
import { z } from 'zod';
import { APPLICATIONS_FOLDER } from './applications.js';

/** Below the pool's folder of applications. It has a folder for each version, which never changes. */
export const ENVIRONMENTS_FOLDER = 'environments';
export const MAX_ENVIRONMENT_PACKAGES = 1_000;

/** Where tasks see a version. */
export const environmentPrefix = (version: string): string =>
  `${APPLICATIONS_FOLDER}/${ENVIRONMENTS_FOLDER}/${version}`;

/** A name with an optional version and build. It cannot name a channel, a file or an option. */
export const PackageSpec = z
  .string()
  .max(200)
  .regex(/^[a-z0-9_][a-z0-9_.+-]*([=<>!~][\w.*+,|=<>!~]+)?$/);

export const packageName = (spec: string): string => spec.split(/[=<>!~]/, 1)[0]!;

export const KernelName = z.enum(['python3', 'ir']);
export type KernelName = z.infer<typeof KernelName>;

/** What an installation has found out. */
export const EnvironmentFacts = z.object({
  /** Each as `name=version=build`. */
  packages: z.array(PackageSpec).max(MAX_ENVIRONMENT_PACKAGES),
  sizeBytes: z.number().min(0),
  /** `NAME=value`, as the packages' activation scripts set them. */
  variables: z.array(z.string()),
});
export type EnvironmentFacts = z.infer<typeof EnvironmentFacts>;

/** The environment of a DRVM, in its spec. */
export const EnvironmentSpec = z.object({
  name: z.string(),
  /** Null while the department has no such environment; no task can start then. */
  version: z.uuid().nullable(),
  variables: EnvironmentFacts.shape.variables,
  kernels: z.array(KernelName),
});
export type EnvironmentSpec = z.infer<typeof EnvironmentSpec>;

const version = z.uuid();

/** API to agent. */
export const EnvironmentMethods = {
  /** Installs a version in this node's pool. Chunks `{ line }` are its log. `details.unsolved` names the packages that cannot be installed. */
  'environment.install': {
    params: z.object({
      version,
      packages: EnvironmentFacts.shape.packages,
      maxBytes: z.number().min(0),
      timeoutMs: z.int().min(1),
      cpuMilli: z.int().min(1),
      memoryMiB: z.int().min(1),
    }),
    result: EnvironmentFacts,
  },
  'environment.check': { params: z.object({ version }), result: z.object({ isInstalled: z.boolean() }) },
  /** Also removes what an interrupted installation has left. */
  'environment.delete': { params: z.object({ version }), result: z.object({}) },
} as const;
