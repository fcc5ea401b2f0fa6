/** The arguments of micromamba, and what it prints. */
import {
  DEFAULT_CHANNEL,
  DrvsError,
  environmentPrefix,
  type Localizable,
  MAX_ENVIRONMENT_PACKAGES,
  msg,
  PackageSpec,
  type Platform,
  valueOr,
} from '@drvs/contracts';
import { join } from 'shlex';
import { z } from 'zod';
import { INSTALLER } from './sandbox.js';

/** The variables are part of the spec of every DRVM that may activate the environment. */
const MAX_VARIABLES_KIB = 64;
/** Tasks have their own. The others belong to the shell that ran the scripts. */
const NOT_TAKEN =
  /^(PATH|HOME|PWD|OLDPWD|SHLVL|_|LC_ALL|DRVS_\w*|CONDA_PREFIX|CONDA_BACKUP_\w*|xml_catalog_files_\w*)=/;

export const createCommand = (
  { version, channels }: { version: string; channels: readonly string[] },
  packages: readonly string[],
  ...options: string[]
): string[] => [
  ...[
    INSTALLER,
    'create',
    '--yes',
    '--override-channels',
    ...channels.flatMap((name) => ['--channel', name]),
  ],
  ...['--prefix', environmentPrefix(version), ...options, ...packages],
];

/** They replace what the solver would find on this node. */
export const platformVariables = ({ microarchitecture, glibc, cuda }: Platform): NodeJS.ProcessEnv => ({
  CONDA_OVERRIDE_ARCHSPEC: microarchitecture,
  CONDA_OVERRIDE_GLIBC: glibc,
  CONDA_OVERRIDE_CUDA: cuda,
});

const Solution = z.object({
  actions: z
    .object({
      LINK: z.array(
        z.object({
          name: z.string(),
          version: z.string(),
          build: z.string(),
          size: z.number(),
          channel: z.string().default(''),
          md5: z.string().nullish(),
          sha256: z.string().nullish(),
        }),
      ),
    })
    .optional(),
  log_history: z.array(z.object({ level: z.string(), message: z.string() })).default([]),
});

/** The API adds the cause and the lines of the file. */
export const uninstallable = (
  names: readonly string[],
  cause: { areMissing: boolean; isOfPip?: boolean; hashes?: 'differ' | 'lack' },
): DrvsError =>
  new DrvsError('InvalidInput', msg`these packages cannot be installed: ${names.join(', ')}`, {
    details: { unsolved: [...new Set(names)], ...cause },
  });

/** The solver has found no set of packages. */
export class Unsolvable extends DrvsError {
  /** @param report the solver's tree of reasons */
  constructor(readonly report: readonly string[]) {
    const roots = report.flatMap(
      (line) => /^ {0,4}[├└]─ (?:\S+::)?([\w.+-]+)(.*)/.exec(line)?.slice(1).join('\n') ?? [],
    );
    const names = (lines: string[]): string[] => [...new Set(lines.map((line) => line.split('\n')[0]!))];
    const missing = names(roots.filter((line) => line.includes('does not exist')));
    const unsolved = missing.length > 0 ? missing : names(roots);
    super('InvalidInput', msg`these packages cannot be installed: ${unsolved.join(', ')}`, {
      details: { unsolved, areMissing: missing.length > 0 },
    });
  }
}

/**
 * Reads the output of `create --dry-run --json`, and checks its hashes. The installer checks each download against those.
 * @param failure the end of its standard error, if it has failed
 */
export function readSolution(
  output: string,
  { channels, hashes }: { channels: readonly string[]; hashes: Readonly<Record<string, string[]>> },
  failure?: string,
): { packages: string[]; downloadBytes: number } {
  const { actions, log_history: log } = Solution.catch({ log_history: [] }).parse(jsonOrNull(output));
  if (failure !== undefined || actions === undefined) {
    const errors = log
      .filter(({ level }) => ['error', 'critical'].includes(level))
      .map(({ message }) => message);
    const report = [...errors, failure ?? ''].find((text) => /[├└]─ /.test(text));
    if (report !== undefined) throw new Unsolvable(report.split('\n'));
    throw unreachable(errors[0] ?? failure ?? msg`it printed no solution`);
  }
  const differing = actions.LINK.filter(
    ({ name, md5, sha256 }) =>
      Object.hasOwn(hashes, name) &&
      !hashes[name]!.some((hash) => [`md5:${md5}`, `sha256:${sha256}`].includes(hash)),
  );
  if (differing.length > 0)
    throw uninstallable(
      differing.map(({ name }) => name),
      { areMissing: false, hashes: 'differ' },
    );
  const packages = actions.LINK.map(({ name, version, build, channel }) => {
    // It is a URL if the node has a mirror.
    const path = `/${channel.replace(/\/(noarch|linux-\w+)$/, '')}`;
    const other = channels.find((each) => each !== DEFAULT_CHANNEL && path.endsWith(`/${each}`));
    return `${other ? `${other}::` : ''}${name}=${version}=${build}`;
  });
  return {
    packages: lockOf(packages),
    downloadBytes: actions.LINK.reduce((sum, { size }) => sum + size, 0),
  };
}

/** The list that is recorded with a version. */
export function lockOf(packages: readonly string[]): string[] {
  if (packages.length <= MAX_ENVIRONMENT_PACKAGES) return z.array(PackageSpec).parse(packages).sort();
  throw new DrvsError(
    'PayloadTooLarge',
    msg`the environment needs ${packages.length} packages, and the limit is ${MAX_ENVIRONMENT_PACKAGES}`,
    { hint: 'Remove some packages.' },
  );
}

export const unreachable = (reason: Localizable): DrvsError =>
  new DrvsError('StateConflict', msg`micromamba could not get the packages: ${reason}`, {
    hint: 'Nothing was changed. Try again; if it persists, ask an administrator to check that the nodes reach conda-forge.',
  });

function jsonOrNull(text: string): unknown {
  return valueOr(() => JSON.parse(text), null);
}

/** For Python, with a prefix as its argument. Prints the variables that packages list in JSON, as a shell's words `NAME=value`. */
export const PRINT_LISTED_VARIABLES = `import glob, json, shlex, sys
lists = sorted(glob.glob(sys.argv[1] + "/etc/conda/env_vars.d/*"))
print(*(shlex.quote(f"{k}={v}") for path in lists for k, v in json.load(open(path, "rb")).items()))`;

/** For bash, with CONDA_PREFIX set. As in conda, the listed variables and then the `declared` words precede the scripts. */
export const activation = (
  declared = '',
  path = '/usr/bin:/bin',
): string => `export PATH=$CONDA_PREFIX/bin:${path}
[ ! -d "$CONDA_PREFIX/etc/conda/env_vars.d" ] || __listed=$(python3 -I -c '${PRINT_LISTED_VARIABLES}' "$CONDA_PREFIX") || exit
eval "export CONDA_PREFIX $__listed"
export CONDA_PREFIX ${declared}
for __script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do [ ! -r "$__script" ] || . "$__script" >&2; done`;

/** Prints the variables that an activation sets, each ended by NUL. @param declared as `NAME=value` */
export const activationCommand = (version: string, declared: readonly string[]): string[] => [
  ...['env', '-i', `CONDA_PREFIX=${environmentPrefix(version)}`, 'HOME=/tmp', 'bash', '-c'],
  `${activation(join(declared))}\n/usr/bin/env -0`,
];

/** Reads the output of `activationCommand`. */
export function readVariables(output: string): string[] {
  const variables = output
    .split('\0')
    .filter((variable) => /^[A-Za-z_]\w*=/.test(variable) && !NOT_TAKEN.test(variable))
    .sort();
  if (Buffer.byteLength(variables.join('')) <= MAX_VARIABLES_KIB * 1024) return variables;
  const [largest] = variables.toSorted((a, b) => b.length - a.length)[0]!.split('=', 1);
  throw new DrvsError(
    'PayloadTooLarge',
    msg`the packages set more than ${MAX_VARIABLES_KIB} KiB of variables, and the largest is ${largest!}`,
    { hint: 'Nothing was changed. Remove the package that sets this variable.' },
  );
}
