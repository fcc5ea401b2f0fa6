/** The arguments of pip, and what it prints. It runs in the environment, after micromamba. */
import {
  DrvsError,
  environmentPrefix,
  hashKeyOf,
  msg,
  PIP_BUILD,
  PIP_PREFIX,
  type Platform,
  packageName,
  pipName,
} from '@drvs/contracts';
import { z } from 'zod';
import { activation, uninstallable } from './micromamba.js';

const REQUIREMENTS = '/tmp/requirements.txt';
/** The first argument counts the requirements, which the command follows. */
const WITH_REQUIREMENTS = `printf '%s\\n' "\${@:2:$1}" >${REQUIREMENTS} && exec "\${@:$1+2}"`;

interface PipRequest {
  version: string;
  platform: Platform;
  hashes: Readonly<Record<string, string[]>>;
  pipOptions: readonly string[];
}

/** The activation gives a package that is built from source the environment's compilers. */
const RUN = `${activation()}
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

/** Their errors are part of their output. @param specs requirements, or the packages of an earlier installation */
export function installCommands(request: PipRequest, specs: readonly string[]): string[][] {
  const { version, platform, hashes, pipOptions } = request;
  const isExact = !specs.some((spec) => spec.startsWith(PIP_PREFIX));
  const wanted = specs.map((spec) => {
    // A semicolon that follows a URL at once would be part of it.
    if (!isExact) return spec.slice(PIP_PREFIX.length).replace(/(:\/\/\S*);/, '$1 ;');
    const [name, number] = spec.split('=');
    return spec.includes('@') ? name + spec.slice(spec.indexOf('@')) : `${name}===${number}`;
  });
  const options = ['--no-cache-dir', '--retries', '2', ...pipOptions, ...(isExact ? ['--no-deps'] : [])];
  const install = (...args: string[]): string[] => [
    ...['sh', '-c', 'exec "$@" 2>&1 </dev/null', 'sh'],
    ...pipCommand(version, manylinuxModule(platform), ['install', ...options, ...args]),
  ];
  if (!specs.some((spec) => hashes[hashKeyOf(spec)])) return [install('--', ...wanted)];
  // pip takes hashes only from a file.
  const lines = specs.map((spec, at) => [wanted[at], ...(hashes[hashKeyOf(spec)] ?? [])].join(' --hash='));
  const fromFile = (...args: string[]): string[] => [
    ...['bash', '-c', WITH_REQUIREMENTS, 'bash', String(lines.length), ...lines],
    ...install('--requirement', REQUIREMENTS, ...args),
  ];
  // pip would keep, unchecked, a release that conda has installed for the kernel. The second run checks the dependencies.
  return [fromFile('--force-reinstall', '--no-deps'), ...(options.includes('--no-deps') ? [] : [fromFile()])];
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
export function addedPackages(
  before: string,
  after: string,
  frozen: string,
  { hashes }: Pick<PipRequest, 'hashes'>,
): string[] {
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
    return url ? `${spec}@${url}` : known.has(spec) && !hashes[hashKeyOf(spec)] ? [] : spec;
  });
}

/** The package that this line of pip's output begins to work on. */
export const packageIn = (line: string): string | undefined =>
  /^(?:Collecting| {2}Building wheel for) ([\w.+:/-]+)/.exec(line)?.[1];

/** @param lines the end of the output of an installation that has failed. @param current as `packageIn` last gave it */
export function pipFailure(lines: readonly string[], current: string | undefined): DrvsError {
  const found = (pattern: RegExp): string[] => lines.flatMap((line) => pattern.exec(line)?.[1] ?? []);
  const unsolved = (names: readonly string[], areMissing: boolean): DrvsError =>
    uninstallable(names, { areMissing, isOfPip: true });
  const report = lines.findIndex((line) => /^ERROR: .*(HASHES|require-hashes|verify hashes)/.test(line));
  if (report >= 0) {
    const named = lines.slice(report).flatMap((line) => /^ {4}(\S+?):?(?: |$)/.exec(line)?.[1] ?? []);
    const names = named.map((text) => (/^[a-z+]+:\/\//.test(text) ? hashKeyOf(text) : packageName(text)));
    const hashes = lines[report]!.includes('DO NOT MATCH') ? 'differ' : 'lack';
    return uninstallable(names, { areMissing: false, isOfPip: true, hashes });
  }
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
      conflict.split(/, | and /).flatMap((each) => /^\w[\w.-]*/.exec(each)?.[0] ?? []),
      false,
    );
  const names = found(/^Failed to build (.*)/)[0] ?? current ?? 'pip';
  const reason =
    found(/^\s*(\w*(?:Error|Exception): .*)/).at(-1) ?? found(/^\s*(?:ERROR|error): (.*)/)[0] ?? '?';
  return new DrvsError('InvalidInput', msg`pip could not install ${names}: ${reason}`, {
    hint: "Nothing was changed. A build sees only the node's system folders, and its log has the details. Take the package from conda-forge, or add a line such as python=3.11 for a Python that it supports.",
  });
}
