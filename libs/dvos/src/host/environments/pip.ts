/** The arguments of pip, and what it prints. It runs in the environment, after micromamba. */
import {
  DrvsError,
  environmentPrefix,
  msg,
  PIP_BUILD,
  PIP_PREFIX,
  type Platform,
  packageName,
  pipName,
} from '@drvs/contracts';
import { z } from 'zod';
import { ACTIVATE } from './micromamba.js';

/** The activation gives a package that is built from source the environment's compilers. */
const RUN = `${ACTIVATE}
mkdir -p /tmp/pip && printf '%s\\n' "$1" >/tmp/pip/_manylinux.py && shift
PYTHONPATH=/tmp/pip exec "$CONDA_PREFIX/bin/python" -m pip --disable-pip-version-check "$@"`;

/** By this module of PEP 600, pip passes over the wheels that need a newer glibc than some node has. */
const manylinuxModule = ({ glibc }: Platform): string =>
  glibc === undefined
    ? ''
    : `def manylinux_compatible(major, minor, arch): return (major, minor) <= (${glibc.replace('.', ', ')})`;

const pipCommand = (version: string, module: string, args: readonly string[]): string[] => [
  ...['env', `CONDA_PREFIX=${environmentPrefix(version)}`, 'PYTHONUNBUFFERED=1', 'bash', '-c', RUN, 'bash'],
  ...[module, ...args],
];

/** As variables, they also reach the pip that installs a package's build tools. */
export function indexVariables(index: string | undefined): NodeJS.ProcessEnv {
  if (index === undefined) return {};
  const { protocol, hostname } = new URL(index);
  return { PIP_INDEX_URL: index, ...(protocol === 'http:' && { PIP_TRUSTED_HOST: hostname }) };
}

/** Its errors are part of its output. @param specs requirements, or the packages of an earlier installation */
export function installCommand(version: string, platform: Platform, specs: readonly string[]): string[] {
  const isExact = !specs.some((spec) => spec.startsWith(PIP_PREFIX));
  const wanted = specs.map((spec) => {
    if (!isExact) return spec.slice(PIP_PREFIX.length);
    const [name, number] = spec.split('=');
    return spec.includes('@') ? name + spec.slice(spec.indexOf('@')) : `${name}===${number}`;
  });
  const options = ['--no-cache-dir', '--retries', '2', ...(isExact ? ['--no-deps'] : [])];
  const command = pipCommand(version, manylinuxModule(platform), ['install', ...options, '--', ...wanted]);
  return ['sh', '-c', 'exec "$@" 2>&1 </dev/null', 'sh', ...command];
}

/** Contacts the configured indexes and the host of their files. It builds nothing, and runs no activation script. */
export const probeIndexCommand = (version: string): string[] => [
  ...[
    `${environmentPrefix(version)}/bin/python`,
    '-I',
    '-m',
    'pip',
    '--disable-pip-version-check',
    'download',
  ],
  ...[
    '--no-cache-dir',
    '--retries',
    '2',
    '--no-deps',
    '--only-binary',
    ':all:',
    '--dest',
    '/tmp/probe',
    'pip',
  ],
];

export const listCommand = (version: string): string[] => pipCommand(version, '', ['list', '--format=json']);

export const freezeCommand = (version: string): string[] => pipCommand(version, '', ['freeze']);

const Listing = z.array(z.object({ name: z.string(), version: z.string() }));

/**
 * @param frozen the output of `freezeCommand`, which has the commit or the hash of each package from a URL
 * @returns the packages that pip has added or replaced between two outputs of `listCommand`
 */
export function addedPackages(before: string, after: string, frozen: string): string[] {
  const specsOf = (output: string): string[] =>
    Listing.parse(JSON.parse(/^\[.*\]$/m.exec(output)?.[0] ?? output)).map(
      ({ name, version }) => `${pipName(name)}=${version}=${PIP_BUILD}`,
    );
  const known = new Set(specsOf(before));
  const urls = new Map(
    frozen.matchAll(/^(\S+) @ ((?:git\+)?https?:\S+)$/gm).map(([, name, url]) => [pipName(name!), url]),
  );
  return specsOf(after).flatMap((spec) => {
    const url = urls.get(packageName(spec));
    return url ? `${spec}@${url}` : known.has(spec) ? [] : spec;
  });
}

/** The package that this line of pip's output begins to work on. */
export const packageIn = (line: string): string | undefined =>
  /^(?:Collecting| {2}Building wheel for) ([\w.+:/-]+)/.exec(line)?.[1];

/** @param lines the end of the output of an installation that has failed. @param current as `packageIn` last gave it */
export function pipFailure(lines: readonly string[], current: string | undefined): DrvsError {
  const found = (pattern: RegExp): string[] => lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);
  const unsolved = (names: readonly string[], areMissing: boolean): DrvsError =>
    new DrvsError('InvalidInput', msg`these packages cannot be installed: ${names.join(', ')}`, {
      details: { unsolved: [...new Set(names)], areMissing, isOfPip: true },
    });
  const missing = found(/^ERROR: No matching distribution found for ([\w.-]+)/);
  const [outage] = found(/connection broken by (.*)/);
  if (outage && missing.length > 0) {
    return new DrvsError('StateConflict', msg`pip could not reach its index: ${outage}`, {
      hint: 'Nothing was changed. Ask an administrator to check the setting environments.pipIndex, and that the nodes reach it.',
    });
  }
  if (missing.length > 0) return unsolved(missing, true);
  const [conflict] = found(/^ERROR: Cannot install (.*) because these package versions have conflicting/);
  if (conflict)
    return unsolved(
      conflict.split(/, | and /).map((each) => /^[\w.-]*/.exec(each)![0]),
      false,
    );
  const names = found(/^Failed to build (.*)/)[0] ?? current ?? 'pip';
  const reason =
    found(/^\s*(\w*(?:Error|Exception): .*)/).at(-1) ?? found(/^\s*(?:ERROR|error): (.*)/)[0] ?? '?';
  return new DrvsError('InvalidInput', msg`pip could not install ${names}: ${reason}`, {
    hint: "Nothing was changed. A build sees only the node's system folders, and its log has the details. Take the package from conda-forge, or add a line such as python=3.11 for a Python that it supports.",
  });
}
