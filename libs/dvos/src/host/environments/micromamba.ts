/** The arguments of micromamba, and what it prints. */
import { DrvsError, environmentPrefix, MAX_ENVIRONMENT_PACKAGES, msg, PackageSpec } from '@drvs/contracts';
import { z } from 'zod';
import { INSTALLER } from './sandbox.js';

const MAX_VARIABLES = 200;
const MAX_VARIABLE_LENGTH = 4_096;
/** Tasks have their own. The others belong to the shell that ran the scripts. */
const NOT_TAKEN =
  /^(PATH|HOME|PWD|OLDPWD|SHLVL|_|LC_ALL|CONDA_PREFIX|CONDA_BACKUP_\w*|xml_catalog_files_\w*)$/;

export const createCommand = (
  version: string,
  packages: readonly string[],
  ...options: string[]
): string[] => [
  ...[INSTALLER, 'create', '--yes', '--override-channels', '--channel', 'conda-forge'],
  ...['--prefix', environmentPrefix(version), ...options, ...packages],
];

const Solution = z.object({
  actions: z
    .object({
      LINK: z.array(z.object({ name: z.string(), version: z.string(), build: z.string(), size: z.number() })),
    })
    .optional(),
  log_history: z.array(z.object({ level: z.string(), message: z.string() })).default([]),
});

/** The solver has found no set of packages. */
export class Unsolvable extends DrvsError {
  /** @param report the solver's tree of reasons */
  constructor(readonly report: readonly string[]) {
    const roots = report.flatMap(
      (line) => /^ {0,4}[├└]─ ([\w.+-]+)(.*)/.exec(line)?.slice(1).join('\n') ?? [],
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
 * Reads the output of `create --dry-run --json`.
 * @param failure the end of its standard error, if it has failed
 */
export function readSolution(
  output: string,
  failure?: string,
): { packages: string[]; downloadBytes: number } {
  const { actions, log_history: log } = Solution.catch({ log_history: [] }).parse(jsonOrNull(output));
  if (failure !== undefined || actions === undefined) {
    const errors = log
      .filter(({ level }) => ['error', 'critical'].includes(level))
      .map(({ message }) => message);
    const report = [...errors, failure ?? ''].find((text) => /[├└]─ /.test(text));
    if (report !== undefined) throw new Unsolvable(report.split('\n'));
    throw unreachable(errors[0] ?? failure ?? 'it printed no solution');
  }
  const packages = actions.LINK.map(({ name, version, build }) => `${name}=${version}=${build}`).sort();
  if (packages.length > MAX_ENVIRONMENT_PACKAGES) {
    throw new DrvsError(
      'PayloadTooLarge',
      msg`the environment needs ${packages.length} packages, and the limit is ${MAX_ENVIRONMENT_PACKAGES}`,
      { hint: 'Remove some packages.' },
    );
  }
  return {
    packages: z.array(PackageSpec).parse(packages),
    downloadBytes: actions.LINK.reduce((sum, { size }) => sum + size, 0),
  };
}

export const unreachable = (reason: string): DrvsError =>
  new DrvsError('StateConflict', msg`micromamba could not get the packages: ${reason}`, {
    hint: 'Nothing was changed. Try again; if it persists, ask an administrator to check that the nodes reach conda-forge.',
  });

function jsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Prints the variables that the packages' activation scripts set, each ended by NUL. */
export const activationCommand = (version: string): string[] => [
  ...['env', '-i', `CONDA_PREFIX=${environmentPrefix(version)}`, 'HOME=/tmp', 'bash', '-c'],
  `export PATH=$CONDA_PREFIX/bin:/usr/bin:/bin
for script in "$CONDA_PREFIX"/etc/conda/activate.d/*.sh; do [ ! -r "$script" ] || . "$script" >&2; done
/usr/bin/env -0`,
];

export const readVariables = (output: string): string[] =>
  output
    .split('\0')
    .filter((variable) => /^[A-Za-z_]\w*=\P{Cc}+$/u.test(variable) && variable.length <= MAX_VARIABLE_LENGTH)
    .filter((variable) => !NOT_TAKEN.test(variable.split('=', 1)[0]!))
    .sort()
    .slice(0, MAX_VARIABLES);
