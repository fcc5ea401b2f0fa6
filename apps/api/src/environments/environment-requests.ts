import { MAX_ENVIRONMENT_PACKAGES } from '@drvs/contracts';
import { decodeText } from '@drvs/input/files';
import { z } from 'zod';
import { Name } from '../identity/tenants/tenants.service.js';
import { PageQuery } from '../platform/http/paging.js';
import { isId } from '../platform/http/reference.js';
import { readEnvironmentFile } from './environment-file.js';
import { type PackageList, readPackages, type Sources } from './package-list.js';
import { MAX_REQUESTED_LENGTH } from './requested.js';

const MAX_FILE_KIB = 128;

const tenant = z.string().max(100).optional().describe("By name or id; by default the caller's own");

export const EnvironmentQuery = PageQuery.extend({ tenant });
export type EnvironmentQuery = z.infer<typeof EnvironmentQuery>;

const Packages = z.array(z.string().max(MAX_REQUESTED_LENGTH)).max(MAX_ENVIRONMENT_PACKAGES).optional();
const SOFTWARE = {
  packages: Packages.describe(
    'Packages of conda-forge, such as pandas or numpy=2.1. R stands for r-base, pip::NAME is a package of pip, variable::NAME=value sets a variable, and channel::NAME ranks a channel',
  ),
  base: Packages.describe(
    'The requested packages that `packages` is an edit of. Later changes by others then stay',
  ),
  file: z
    .base64()
    .max(Math.ceil((MAX_FILE_KIB * 1024) / 3) * 4, 'an environment file has at most 128 KiB')
    .optional()
    .describe('Instead of packages: an environment.yml or a requirements.txt, in base64'),
};
const hasOneSource = ({ packages, file }: { packages?: unknown; file?: unknown }): boolean =>
  (packages === undefined) !== (file === undefined);
const example = { packages: ['pandas', 'matplotlib', 'R'] };

export const Software = z
  .strictObject(SOFTWARE)
  .refine(hasOneSource, { message: 'give either packages or a file', path: ['packages'] })
  .meta({ example });
export type Software = z.infer<typeof Software>;

export const BuildEnvironment = z
  .strictObject({
    name: Name.refine((name) => !isId(name), 'a name may not have the form of an id'),
    tenant,
    replace: z
      .boolean()
      .optional()
      .describe('Replace the packages of an environment that has this name, which is otherwise refused'),
    ...SOFTWARE,
  })
  .refine(hasOneSource, { message: 'give either packages or a file', path: ['packages'] })
  .meta({ example: { name: 'statistics', ...example } });
export type BuildEnvironment = z.infer<typeof BuildEnvironment>;

export const EnvironmentChoice = z.strictObject({
  environment: Name.nullable().describe("One of the tenant's environments; null for none"),
});
export type EnvironmentChoice = z.infer<typeof EnvironmentChoice>;

export const readSoftware = ({ packages = [], file }: Software, sources: Sources): PackageList =>
  file === undefined
    ? readPackages(packages, sources)
    : readEnvironmentFile(decodeText(Buffer.from(file, 'base64')), sources);
