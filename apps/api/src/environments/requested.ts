/**
 * What a version was asked to have, as one list of texts. People edit that list, and backups store it:
 *
 *     numpy=2.1    pip::six==1.16 --hash=sha256:…    pip::--pre    variable::NAME=value    channel::bioconda
 */
import {
  ChannelName,
  hashKeyOf,
  PackageHash,
  PackageSpec,
  PIP_PREFIX,
  PipOption,
  VARIABLE_PREFIX,
} from '@drvs/contracts';
import { z } from 'zod';

/** These entries are in falling order of priority. */
export const CHANNEL_PREFIX = 'channel::';
export const HASH_OPTION = ' --hash=';
/** A package can have hundreds of hashes. */
export const MAX_REQUESTED_LENGTH = 65_536;

const VARIABLE = /^[A-Za-z_]\w{0,199}=\P{Cc}{0,4096}$/u;
/** DRVS or bash sets these. */
const RESERVED_VARIABLE = /^(PATH|HOME|CONDA_(PREFIX|DEFAULT_ENV)|DRVS_\w*|BASH\w*|SHELLOPTS|E?UID|PPID)=/;

interface RequestedParts {
  packages: string[];
  /** By `hashKeyOf`. */
  hashes: Record<string, string[]>;
  pipOptions: string[];
  /** `NAME=value` */
  variables: string[];
}

export const isPackage = (text: string): boolean =>
  ![VARIABLE_PREFIX, CHANNEL_PREFIX, `${PIP_PREFIX}-`].some((prefix) => text.startsWith(prefix));

export const withoutHashes = (text: string): string => text.split(HASH_OPTION, 1)[0]!;

export function requestedParts(requested: readonly string[]): RequestedParts {
  const after = (prefix: string): string[] =>
    requested.flatMap((text) =>
      !isPackage(text) && text.startsWith(prefix) ? text.slice(prefix.length) : [],
    );
  const packages = requested.filter(isPackage);
  const hashed = packages.filter((text) => text.includes(HASH_OPTION));
  const hashes = [...Map.groupBy(hashed, (text) => hashKeyOf(withoutHashes(text)))].map(([key, texts]) => [
    key,
    texts.flatMap((text) => text.split(HASH_OPTION).slice(1)),
  ]);
  return {
    packages: packages.map(withoutHashes),
    hashes: Object.fromEntries(hashes),
    pipOptions: after(PIP_PREFIX),
    variables: after(VARIABLE_PREFIX),
  };
}

export function isRequested(text: string): boolean {
  const { packages, hashes, pipOptions, variables } = requestedParts([text]);
  return (
    text.length <= MAX_REQUESTED_LENGTH &&
    (!text.startsWith(CHANNEL_PREFIX) || ChannelName.safeParse(text.slice(CHANNEL_PREFIX.length)).success) &&
    z.array(PackageSpec).safeParse(packages).success &&
    z.array(PackageHash).safeParse(Object.values(hashes).flat()).success &&
    z.array(PipOption).safeParse(pipOptions).success &&
    variables.every((variable) => VARIABLE.test(variable) && !RESERVED_VARIABLE.test(variable))
  );
}

/** Each is `NAME=value`. Of two with one name, the later one stays. */
export const mergeVariables = (variables: readonly string[]): string[] => [
  ...new Map(variables.map((variable) => [variable.split('=', 1)[0], variable])).values(),
];
