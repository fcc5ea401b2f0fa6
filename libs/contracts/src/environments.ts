/** Software environments: packages of conda and pip that are installed once in a storage pool, and shared by DRVMs. */
import { z } from 'zod';
import { APPLICATIONS_FOLDER } from './applications.js';

/** Below the pool's folder of applications. It has a folder for each version, which never changes. */
export const ENVIRONMENTS_FOLDER = 'environments';
export const MAX_ENVIRONMENT_PACKAGES = 1_000;

/** Where tasks see a version. */
export const environmentPrefix = (version: string): string =>
  `${APPLICATIONS_FOLDER}/${ENVIRONMENTS_FOLDER}/${version}`;

/** Begins a requirement of pip, where a package of conda has its channel. */
export const PIP_PREFIX = 'pip::';
/** It precedes `NAME=value` among what a version was asked to have. */
export const VARIABLE_PREFIX = 'variable::';
/** The build by which conda lists a package that pip has installed. */
export const PIP_BUILD = 'pypi_0';
/** The normal form of PEP 503. */
export const pipName = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-');
export const DEFAULT_CHANNEL = 'conda-forge';

const CHANNEL = /[a-z0-9][\w.-]*(\/label\/[\w.-]+)?/.source;
const CONDA_SPEC = `(${CHANNEL}::)?${/[a-z0-9_][a-z0-9_.+-]*([=<>!~][\w.*+,|=<>!~]+)?/.source}`;
const PIP_PROJECT = /[a-z0-9][\w.-]*(\[[\w.,-]+\])?/.source;
const PIP_MARKER = /(; [\w .'"()=<>!~,*-]+)?/.source;
/** Of an archive or a git repository, without credentials. */
const SOURCE_URL = /(git\+)?https?:\/\/[a-z0-9.-]+(:\d+)?\/[\w.~%+@#=&/-]*/.source;
const NAME = /[a-z0-9][\w.-]*/.source;
const SPECS = [
  `(?!${PIP_PREFIX})${CONDA_SPEC}`,
  `${PIP_PREFIX}${PIP_PROJECT}${/([=<>!~][\w.*+,=<>!~-]+)?/.source}${PIP_MARKER}`,
  `${PIP_PREFIX}(${PIP_PROJECT}@)?${SOURCE_URL}${PIP_MARKER}`,
  `${NAME}=[\\w.+!]+=${PIP_BUILD}@${SOURCE_URL}`,
];

/** It is relative to the nodes' channel alias, so it cannot name a host. */
export const ChannelName = z
  .string()
  .max(100)
  .regex(new RegExp(`^(?!pip$)${CHANNEL}$`), 'expected the name of a channel, such as bioconda');

/** `[channel::]name[version[=build]]`, or `pip::` and a requirement. It cannot name a file or an option. */
export const PackageSpec = z
  .string()
  .max(400)
  .regex(new RegExp(`^(${SPECS.join('|')})$`));

const PIP_OPTIONS = [
  'pre|upgrade|prefer-binary|require-hashes|no-build-isolation|no-deps|no-index',
  /(no-binary|only-binary|trusted-host|use-feature)=[\w.:,-]+/.source,
  `(index-url|extra-index-url|find-links)=${SOURCE_URL}`,
];

/** An option of `pip install` that a file may set. It cannot name a local file. */
export const PipOption = z
  .string()
  .max(400)
  .regex(new RegExp(`^--(${PIP_OPTIONS.join('|')})$`));

/** Of a package's file. */
export const PackageHash = z.string().regex(/^(md5|sha256|sha384|sha512):[0-9a-f]{1,128}$/);

export const channelOf = (spec: string): string | undefined => /^([^:]+)::/.exec(spec)?.[1];
export const packageName = (spec: string): string => spec.replace(/^[^:]+::/, '').split(/[=<>!~[;@]/, 1)[0]!;
export const isOfPip = (spec: string): boolean =>
  spec.startsWith(PIP_PREFIX) || spec.split('@', 1)[0]!.endsWith(`=${PIP_BUILD}`);

/** What a package's hashes are listed under. It is the same for a requested package and for its installed release. */
export const hashKeyOf = (spec: string): string =>
  /(git\+)?https?:\/\/[^#;]*/.exec(spec)?.[0] ?? (isOfPip(spec) ? PIP_PREFIX : '') + packageName(spec);

const DottedVersion = z
  .string()
  .regex(/^\d{1,3}\.\d{1,3}$/)
  .meta({ example: '2.36' });

/** What binary packages require of a node besides its CPU. `cuda` is the newest release that its driver supports. */
export const NodeLibraries = z.object({ glibc: DottedVersion.optional(), cuda: DottedVersion.optional() });
export type NodeLibraries = z.infer<typeof NodeLibraries>;

/** What the solver may assume. The building node supplies whatever is absent. */
export const Platform = NodeLibraries.extend({
  microarchitecture: z
    .string()
    .regex(/^\w{1,20}$/)
    .optional(),
});
export type Platform = z.infer<typeof Platform>;

export const KernelName = z.enum(['python3', 'ir']);
export type KernelName = z.infer<typeof KernelName>;

/** What an installation has found out. */
export const EnvironmentFacts = z.object({
  /** Each as `name=version=build`, after its channel unless that is the default, and before `@` and its URL if it has one. */
  packages: z.array(PackageSpec).max(MAX_ENVIRONMENT_PACKAGES),
  sizeBytes: z.number().min(0),
  /** `NAME=value`, as the packages' activation scripts set them in the build. A task of release 0.5.0 cannot run the scripts itself. */
  variables: z.array(z.string()),
});
export type EnvironmentFacts = z.infer<typeof EnvironmentFacts>;

/** The environment of a DRVM, in its spec. */
export const EnvironmentSpec = z.object({
  name: z.string(),
  /** Null while the department has no such environment; no task can start then. */
  version: z.uuid().nullable(),
  variables: EnvironmentFacts.shape.variables,
  /** Those of its file, which an activation sets before it runs the packages' scripts. */
  declaredVariables: z.array(z.string()).optional(),
  kernels: z.array(KernelName),
});
export type EnvironmentSpec = z.infer<typeof EnvironmentSpec>;

const version = z.uuid();

/** API to agent. */
export const EnvironmentMethods = {
  /** Installs a version in this node's pool. Chunks `{ line, lineText }` are its log. `details.unsolved` names the packages that cannot be installed. */
  'environment.install': {
    params: z.object({
      version,
      packages: EnvironmentFacts.shape.packages,
      /** In falling order of priority. */
      channels: z.array(ChannelName).min(1).default([DEFAULT_CHANNEL]),
      /** By `hashKeyOf`. The file of such a package must have one of its hashes. */
      hashes: z.record(z.string(), z.array(PackageHash)).default({}),
      pipOptions: z.array(PipOption).default([]),
      /** `NAME=value`. The packages' activation scripts see them. */
      variables: z.array(z.string()).default([]),
      pipIndex: z.url().optional(),
      /** The hosts that packages may reach, besides those of the channels and of pip's index. */
      sourceHosts: z.array(z.string()).default([]),
      platform: Platform.default({}),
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
